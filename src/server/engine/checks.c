/*
 * Checks in the background whether this engine would still do its part after the next fault. It
 * must be able to start again, and its devices and links must work although nobody has used them
 * lately.
 *
 * Each check is a coroutine of its own, because any of them may hang. Heartbeats and metrics only
 * read the last results. A check changes nothing about the engine's service: deleted files still
 * hold their data while they are open, and a drain can save it.
 */
#define LOG_FACILITY "engine"

#include "server/engine/checks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/conversion.h"
#include "runtime/io_thread.h"
#include "server/engine/storage/devices.h"
#include "server/engine/storage/mirror.h"
#include "server/engine/life.h"
#include "server/mgmt/recovery/image.h"
#include "store/crypt/crypt.h"
#include "store/dev/spread.h"

enum {
	AWAIT_MS = 400,
	OVERDUE_MS = 2000,
	UNASKED_MS = 10000,
	/* After a run, a check rests for REST_FACTOR times its duration, but at most for
	 * REST_MAX_MS. */
	REST_FACTOR = 10,
	REST_MAX_MS = 1000,
	WROTE_MS = 1, /* a device that has taken a write within this needs no probe */
	PROBE_NR = 5,
	PROBE_PAUSE_MS = 200,
	/* The free space that the engine's directory needs, for a segment of the replica's log and
	 * a copy of the state. */
	ROOM_BYTES = 8 << 20,
	LOST_NAME_LEN = 256,
};

/* CHECK_BULK + t probes the bulk device of target t. */
enum { CHECK_SPACE, CHECK_META_FILES, CHECK_BULK_FILES, CHECK_KEY, CHECK_META, CHECK_BULK };

struct check {
	struct engine *engine;
	uint32_t kind;
	bool running;
	uint64_t begin_ns, rest_until_ns;
	uint64_t work_ns;     /* drive_work_ns() at its beginning */
	Met__Trouble trouble; /* the result of its last probe of a device */
};

struct tier_space {
	uint64_t free_bytes, total_bytes;
};

struct engine_checks {
	struct co_waitq ended;
	struct tier_space space[DEV_TIER_NR];
	struct tier_space own_space; /* of the engine's directory */
	char lost[DEV_TIER_NR][LOST_NAME_LEN];
	uint64_t damaged_raft_id;
	char key_error[CRYPT_ERR_LEN];
	uint32_t nr;
	struct check all[];
};

int
engine_checks_init(struct engine *e)
{
	uint32_t nr = CHECK_BULK + e->conf.target_nr;

	e->checks = mem_calloc(1, sizeof(*e->checks) + nr * sizeof(struct check));
	if (e->checks == NULL)
		return -DER_NOMEM;
	co_waitq_init(&e->checks->ended);
	e->checks->nr = nr;
	for (uint32_t i = 0; i < nr; i++)
		e->checks->all[i] = (struct check){.engine = e, .kind = i};
	return 0;
}

void
engine_checks_fini(struct engine *e)
{
	free(e->checks);
}

static struct dev_dir *
dir_of(const struct engine *e, enum dev_tier tier)
{
	return tier == DEV_TIER_META ? e->conf.dir : e->conf.bulk_dir;
}

/* --- space --- */

/* Return whether the tier is as large as its device. Otherwise its size is configured, or it does
 * not exist. */
static bool
has_size_of_device(const struct engine *e, enum dev_tier tier)
{
	return dir_of(e, tier) != NULL &&
	       (tier == DEV_TIER_META ? e->conf.scm_bytes : e->conf.nvme_bytes) == 0;
}

static void co_fn
space_ask(struct engine *e, enum dev_tier tier)
{
	struct dev_dir *dir = dir_of(e, tier);
	struct tier_space s;

	if (dir->ops->space(dir, &s.free_bytes, &s.total_bytes) != 0)
		return;
	if (tier == DEV_TIER_META)
		e->checks->own_space = s;
	if (tier == DEV_TIER_META && (dev_roles_any(engine_roles(e)) & DEV_ROLE_META) != 0)
		dev_spread_space(e->conf.bulk_dir, DEV_ROLE_META, &s.free_bytes, &s.total_bytes);
	e->checks->space[tier] = s;
}

void co_fn
engine_space_refresh(struct engine *e)
{
	for (enum dev_tier tier = 0; tier < DEV_TIER_NR; tier++)
		if (has_size_of_device(e, tier))
			space_ask(e, tier);
}

static void
tier_space(const struct engine *e, enum dev_tier tier, uint64_t *ret_total, uint64_t *ret_free)
{
	bool meta = tier == DEV_TIER_META;
	uint64_t used = 0;

	if (has_size_of_device(e, tier)) {
		*ret_total = e->checks->space[tier].total_bytes;
		*ret_free = e->checks->space[tier].free_bytes;
		return;
	}
	for (uint32_t i = 0; i < e->sb->pool_nr; i++)
		used +=
		    (meta ? e->sb->pools[i].scm_bytes : e->sb->pools[i].nvme_bytes) * e->target_nr;
	*ret_total = meta ? e->conf.scm_bytes : e->conf.nvme_bytes;
	*ret_free = *ret_total > used ? *ret_total - used : 0;
}

void
engine_space(struct engine *e, uint64_t *scm_total, uint64_t *scm_free, uint64_t *nvme_total,
	     uint64_t *nvme_free)
{
	tier_space(e, DEV_TIER_META, scm_total, scm_free);
	tier_space(e, DEV_TIER_BULK, nvme_total, nvme_free);
}

static bool
meta_is_full(const struct engine_checks *c)
{
	return c->own_space.total_bytes != 0 && c->own_space.free_bytes < ROOM_BYTES;
}

/* --- files --- */

struct losses {
	bool copy, replica, mirror;
	char name[LOST_NAME_LEN]; /* the first name of the other lost files */
};

/* Note a file that was deleted or changed. Returns true if that loss is made good: the engine
 * writes its copy and its mirrors again, and the service replaces a replica. */
static bool
note_lost(const char *name, void *arg)
{
	struct losses *l = arg;
	bool copy = strcmp(name, COPY_FILE) == 0 || strcmp(name, NEWS_FILE) == 0;
	bool replica = strncmp(name, MS_PREFIX ".", strlen(MS_PREFIX ".")) == 0;
	bool mirror = strncmp(name, DEV_MIRROR_PREFIX, strlen(DEV_MIRROR_PREFIX)) == 0;

	l->mirror |= mirror;
	l->copy |= copy;
	l->replica |= replica;
	if (copy || replica || mirror || strcmp(name, STAMPS_FILE) == 0 ||
	    strcmp(name, UNCONVERTED_FILE) == 0 ||
	    strncmp(name, KEPT_PREFIX, strlen(KEPT_PREFIX)) == 0)
		return true;
	if (l->name[0] == '\0' || strcmp(name, l->name) < 0)
		snprintf(l->name, sizeof(l->name), "%s", name);
	return false;
}

static void co_fn
check_files(struct engine *e, enum dev_tier tier)
{
	uint64_t raft_id = e->mgmt != NULL ? mgmt_raft_id(e->mgmt) : 0;
	struct engine_checks *c = e->checks;
	struct losses l = {0};

	if (dir_of(e, tier) == NULL || dev_dir_verify(dir_of(e, tier), note_lost, &l) != 0)
		return;
	if (l.name[0] != '\0' && c->lost[tier][0] == '\0')
		log_crit(
		    "%s was deleted or changed by another program; do not restart this engine, "
		    "and see 'dmg system query'",
		    l.name);
	strcpy(c->lost[tier], l.name);
	if (l.replica && raft_id != 0) {
		log_err("another program has deleted or changed files of the management service");
		c->damaged_raft_id = raft_id;
	}
	if (l.copy && l.name[0] == '\0')
		e->copy.copy_due = e->copy.news_due = true;
	for (uint32_t i = 0; l.mirror && i < e->conf.device_nr; i++)
		engine_mirror_attached(e, i);
}

/* --- the master key --- */

struct key_ask {
	const struct engine_conf *conf;
	char error[CRYPT_ERR_LEN];
};

static int
key_ask_run(void *arg)
{
	struct key_ask *ask = arg;

	return ask->conf->check_keys(ask->error, ask->conf->cb_arg);
}

static void co_fn
check_key(struct engine *e)
{
	struct key_ask ask = {.conf = &e->conf};
	int rc = e->conf.check_keys != NULL ? io_thread_call(key_ask_run, &ask) : 0;

	if (rc != -DER_ALREADY && rc != -DER_NOMEM) /* a lack of memory keeps the last answer */
		strcpy(e->checks->key_error, rc != 0 ? ask.error : "");
}

/* --- devices --- */

/* Probe a device with a few writes. The watch sees these requests too, so a device that hangs or
 * keeps failing goes out of service. */
static Met__Trouble co_fn
probe(struct dev_watch *watch, enum dev_tier tier, int co_fn (*write)(void *arg), void *arg)
{
	uint64_t wrote_ns = watch->tiers[tier].wrote_ns;
	int rc = 0;

	if (wrote_ns != 0 && xs_now_ns(watch->xs) - wrote_ns < WROTE_MS * MS_NS)
		return MET__TROUBLE__NONE;
	for (int i = 0; i < PROBE_NR; i++) {
		uint64_t stall_ns = watch->tiers[tier].stall_ns;

		rc = write(arg);
		if (rc != -DER_IO && watch->tiers[tier].stall_ns == stall_ns)
			return MET__TROUBLE__NONE;
		co_sleep_ns(PROBE_PAUSE_MS * MS_NS);
	}
	return rc == -DER_IO ? MET__TROUBLE__FAILS : MET__TROUBLE__STALLS;
}

static int co_fn
meta_write(void *arg)
{
	struct engine *e = arg;

	return e->stopping ? 0 : sb_write(e->sb);
}

static void
enter_one(struct pool_shard *shard, void *arg)
{
	struct pool_shard **entered = arg;

	if (*entered == NULL && shard->conf.nvme_bytes > 0 && pool_shard_reenter(shard) == 0)
		*entered = shard;
}

static int co_fn
bulk_write(void *arg)
{
	struct target *t = arg;
	struct pool_shard *shard = NULL;
	int rc;

	pool_tab_walk(&t->pools, enter_one, (void *)&shard);
	if (shard == NULL)
		return 0;
	rc = vos_pool_probe_bulk(shard->vos);
	pool_shard_leave(shard);
	return rc;
}

static int co_fn
bulk_probe_there(void *arg)
{
	struct target *t = arg;

	return (int)probe(&t->watch, DEV_TIER_BULK, bulk_write, t);
}

static Met__Trouble co_fn
bulk_probe(struct target *t)
{
	int rc = xs_call_remote(t->xs, bulk_probe_there, t);

	return rc > 0 ? (Met__Trouble)rc : MET__TROUBLE__NONE;
}

/* --- running them --- */

static void co_fn
check_run(void *arg)
{
	struct check *check = arg;
	struct engine *e = check->engine;
	uint64_t now;

	switch (check->kind) {
	case CHECK_SPACE:
		engine_space_refresh(e);
		break;
	case CHECK_META_FILES:
		space_ask(e, DEV_TIER_META);
		check_files(e, DEV_TIER_META);
		engine_mirror_retry(e);
		break;
	case CHECK_BULK_FILES:
		check_files(e, DEV_TIER_BULK);
		break;
	case CHECK_KEY:
		check_key(e);
		break;
	case CHECK_META:
		check->trouble = probe(&e->watch, DEV_TIER_META, meta_write, e);
		break;
	default:
		check->trouble = bulk_probe(&e->targets[check->kind - CHECK_BULK]);
	}
	now = xs_now_ns(e->sys);
	check->rest_until_ns =
	    now + MIN(REST_FACTOR * (now - check->begin_ns), REST_MAX_MS * MS_NS);
	check->running = false;
	co_waitq_wake_all(&e->checks->ended);
	engine_helper_end(e);
}

static uint64_t
drive_work_ns(const struct check *check)
{
	struct engine *e = check->engine;

	if (check->kind < CHECK_BULK)
		return atomic_load(&e->meta_drive.work_ns);
	return atomic_load(&target_drive(&e->targets[check->kind - CHECK_BULK])->work_ns);
}

static void
check_start(struct check *check)
{
	uint64_t now = xs_now_ns(check->engine->sys);

	if (check->running || now < check->rest_until_ns)
		return;
	check->begin_ns = now;
	check->work_ns = drive_work_ns(check);
	check->running = engine_helper(check->engine, check_run, check) == 0;
}

/* No check runs until the engine has joined, because its storage may be another system's, or
 * outdated. */
void
engine_checks_start(struct engine *e)
{
	if (!atomic_load(&e->has_joined))
		return;
	life_reach_check(e);
	for (uint32_t i = 0; i < e->checks->nr; i++)
		check_start(&e->checks->all[i]);
}

static bool
is_overdue(const struct check *check)
{
	return check->running &&
	       xs_now_ns(check->engine->sys) - check->begin_ns >= OVERDUE_MS * MS_NS;
}

static bool
any_pending(const struct engine_checks *c)
{
	for (uint32_t i = 0; i < c->nr; i++)
		if (c->all[i].running && !is_overdue(&c->all[i]))
			return true;
	return false;
}

void co_fn
engine_checks_await(struct engine *e)
{
	uint64_t until = xs_now_ns(e->sys) + AWAIT_MS * MS_NS;

	while (any_pending(e->checks) && co_waitq_wait(&e->checks->ended, until) == 0)
		;
}

static Met__Trouble
trouble_of(const struct check *check, bool keeps_stalling)
{
	bool unexplained = is_overdue(check) &&
			   xs_now_ns(check->engine->sys) - check->begin_ns >=
			       drive_work_ns(check) - check->work_ns + DEV_WATCH_SLOW_MS * MS_NS;

	return unexplained || keeps_stalling ? MET__TROUBLE__STALLS : check->trouble;
}

void
engine_checks_describe(struct engine *e, Met__Reply *rep, Met__Checks *msg)
{
	struct engine_checks *c = e->checks;
	bool meta_stalls = dev_watch_keeps_stalling(&e->watch, DEV_TIER_META);

	for (size_t i = 0; i < rep->n_targets; i++) {
		Met__Target *t = rep->targets[i];

		t->bulk_trouble =
		    trouble_of(&c->all[CHECK_BULK + i], t->bulk_trouble != MET__TROUBLE__NONE);
		meta_stalls |= t->meta_stalls;
	}
	met__checks__init(msg);
	msg->pending = any_pending(c);
	msg->meta = trouble_of(&c->all[CHECK_META], meta_stalls);
	msg->meta_full = meta_is_full(c);
	msg->lost_file = c->lost[c->lost[DEV_TIER_META][0] != '\0' ? DEV_TIER_META : DEV_TIER_BULK];
	msg->key_error = c->key_error;
	if (e->conf.fault_domain != NULL)
		msg->fault_path = (char *)e->conf.fault_domain;
	msg->neighbours_crowded =
	    e->conf.neighbours_crowded != NULL && e->conf.neighbours_crowded();
	msg->log_write_bytes = e->conf.log_write_bytes;
	msg->replica_damaged = e->mgmt != NULL && mgmt_raft_id(e->mgmt) == c->damaged_raft_id;
	msg->n_unanswered = life_reach_unanswered(e, &msg->unanswered);
	engine_mirror_describe(e, msg);
	rep->checks = msg;
}

void
engine_checks_beat(struct engine *e, Mgmt__HeartbeatReq *req)
{
	struct engine_checks *c = e->checks;
	struct check *files = &c->all[CHECK_META_FILES];

	if (has_size_of_device(e, DEV_TIER_META) || has_size_of_device(e, DEV_TIER_BULK))
		check_start(&c->all[CHECK_SPACE]);
	if (files->begin_ns == 0 || xs_now_ns(e->sys) - files->begin_ns >= UNASKED_MS * MS_NS)
		check_start(files);
	req->unfit_for_replica = meta_is_full(c) || c->lost[DEV_TIER_META][0] != '\0';
	req->listed = e->conf.listed;
	req->lost_files = c->lost[DEV_TIER_META][0] != '\0' || c->lost[DEV_TIER_BULK][0] != '\0';
	req->damaged_raft_id = c->damaged_raft_id;
}
