/*
 * The counts of this process (see counts.h). Threads add to them with atomic operations. A child of
 * fork() inherits the mapping, so the workers of a program count with their parent. Only the
 * process that made the file dumps or removes it.
 */
#define LOG_FACILITY "client"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "client/core/job_id.h"
#include "base/log.h"
#include "client/metrics/counts.h"
#include "client/metrics/counts_layout.h"
#include "runtime/xs.h"

struct counts *_Atomic counts_own;

static struct {
	pid_t pid;
	char path[COUNTS_PATH_LEN];
	char dump_dir[PATH_MAX]; /* an absolute path, or "" if there is no dump */
	char dump_path[PATH_MAX];
} own;

static const char *
env_text(const char *name)
{
	const char *value = name != NULL ? getenv(name) : NULL;

	return value != NULL && value[0] != '\0' ? value : NULL;
}

static bool
env_is_on(const char *name)
{
	const char *value = env_text(name);

	return value != NULL && strcmp(value, "0") != 0 && strcasecmp(value, "false") != 0 &&
	       strcasecmp(value, "no") != 0 && strcasecmp(value, "off") != 0;
}

static void
jobid_find(char *jobid, size_t len)
{
	char host[HOST_NAME_MAX + 1] = "";

	if (job_id()[0] != '\0') {
		snprintf(jobid, len, "%s", job_id());
		return;
	}
	gethostname(host, sizeof(host) - 1);
	snprintf(jobid, len, "%s-%d", host, (int)getpid());
}

static uint64_t
now_ns(void)
{
	struct env env;

	env_init_real(&env);
	return env_mono_ns(&env);
}

/* Note the directory of the dump as an absolute path, because the program may change its directory
 * before it exits. */
static void
dump_dir_note(const char *dir)
{
	char cwd[PATH_MAX];

	if (dir[0] != '/' && getcwd(cwd, sizeof(cwd)) != NULL)
		snprintf(own.dump_dir, sizeof(own.dump_dir), "%s/%s", cwd, dir);
	else
		snprintf(own.dump_dir, sizeof(own.dump_dir), "%s", dir);
}

static int
remove_if_stale(const struct counts_found *found, void *arg)
{
	if (found->uid == geteuid() && !found->running &&
	    (!(found->counts.flags & COUNTS_RETAINED) || found->idle_s > COUNTS_KEEP_S))
		unlink(found->path);
	return 0;
}

void
counts_start(void)
{
	const char *dump_dir = env_text("D_CLIENT_METRICS_DUMP_DIR");
	struct counts *head, *counts;
	uint32_t flags = 0;

	if (env_is_on("D_CLIENT_METRICS_RETAIN"))
		flags |= COUNTS_RETAINED;
	if (env_is_on("D_CLIENT_METRICS_REGISTER"))
		flags |= COUNTS_RETAINED | COUNTS_REGISTERED;
	if (counts_enabled() ||
	    (flags == 0 && dump_dir == NULL && !env_is_on("D_CLIENT_METRICS_ENABLE")))
		return;
	head = calloc(1, sizeof(*head));
	if (head == NULL)
		return;
	head->pid = own.pid = getpid();
	head->flags = flags;
	head->active_ns = now_ns();
	jobid_find(head->jobid, sizeof(head->jobid));
	snprintf(head->program, sizeof(head->program), "%s", program_invocation_short_name);
	if (dump_dir != NULL)
		dump_dir_note(dump_dir);
	counts_each(remove_if_stale, NULL);
	counts = counts_create(head, own.path);
	if (counts == NULL)
		log_err("client metrics are off: %s: %s", own.path, strerror(errno));
	free(head);
	atomic_store(&counts_own, counts);
}

void
counts_dump(void)
{
	int en;

	if (!counts_enabled() || own.pid != getpid() || own.dump_dir[0] == '\0')
		return;
	en = counts_write_csv(counts_own, own.dump_dir, own.dump_path, sizeof(own.dump_path));
	if (en == 0)
		return;
	log_err("D_CLIENT_METRICS_DUMP_DIR: cannot write to %s: %s", own.dump_dir, strerror(en));
	own.dump_dir[0] = '\0';
}

static void __attribute__((destructor)) counts_exit(void)
{
	struct counts *counts = counts_own;

	if (counts == NULL || own.pid != getpid())
		return;
	__atomic_store_n(&counts->active_ns, now_ns(), __ATOMIC_RELAXED);
	counts_dump();
	if (!(counts->flags & COUNTS_RETAINED))
		unlink(own.path);
}

/* Find or take the slot of a pool. Nobody waits for a slot that is being named, because its process
 * may have died. So two slots can have the same pool, and readers add them up. */
static struct counts_pool *
slot_of(struct counts *counts, const uint8_t uuid[16])
{
	for (uint32_t i = 0; i < COUNTS_POOL_MAX; i++) {
		struct counts_pool *slot = &counts->pools[i];
		uint64_t state = __atomic_load_n(&slot->state, __ATOMIC_ACQUIRE);

		if (state == COUNTS_SLOT_FREE &&
		    __atomic_compare_exchange_n(&slot->state, &state, COUNTS_SLOT_TAKEN, false,
						__ATOMIC_ACQUIRE, __ATOMIC_ACQUIRE)) {
			memcpy(slot->uuid, uuid, sizeof(slot->uuid));
			__atomic_store_n(&slot->state, COUNTS_SLOT_NAMED, __ATOMIC_RELEASE);
			return slot;
		}
		if (state == COUNTS_SLOT_NAMED && memcmp(slot->uuid, uuid, sizeof(slot->uuid)) == 0)
			return slot;
	}
	__atomic_store_n(&counts->pools[COUNTS_POOL_MAX].state, COUNTS_SLOT_NAMED,
			 __ATOMIC_RELEASE);
	return &counts->pools[COUNTS_POOL_MAX];
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the builtin writes it */
static void
add(uint64_t *counter, uint64_t nr)
{
	if (nr != 0)
		__atomic_fetch_add(counter, nr, __ATOMIC_RELAXED);
}

void
counts_add(const uint8_t pool[16], const struct counts_request *req)
{
	struct counts *counts = counts_own;
	enum op_kind kind = op_kind_of(req->opc);
	uint64_t ns = req->end_ns - req->begin_ns;
	struct op_stats *stats;

	if (kind == OP_KIND_NR)
		return;
	stats = &slot_of(counts, pool)->ops[kind];
	add(&stats->error_nr, op_result_of(req->status) == OP_FAILED);
	add(&stats->retry_nr, req->retry_nr);
	add(&stats->bytes, req->status == 0 ? req->bytes : 0);
	add(&stats->sum_ns, ns);
	add(&stats->buckets[op_bucket_of(ns)], 1);
	__atomic_store_n(&counts->active_ns, req->end_ns, __ATOMIC_RELAXED);
}
