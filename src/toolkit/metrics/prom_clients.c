/* The counts of this machine's client processes as metrics: see prom.h. */
#include <pwd.h>
#include <string.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "client/metrics/counts_layout.h"
#include "toolkit/metrics/prom.h"

/* Any user can create files; a daemon that reads them must not grow without bound. */
enum { PROCESS_MAX = 4096 };

struct listing {
	const struct prom_clients *which;
	FILE *out;
	json_t *seen; /* labels of the processes so far */
	struct prom_ops ops;
};

static bool
is_wanted(const struct prom_clients *which, const struct counts_found *found)
{
	const struct counts *c = &found->counts;

	return (which->jobid == NULL || strcmp(which->jobid, c->jobid) == 0) &&
	       (which->pid == 0 || which->pid == c->pid) &&
	       (!which->only_registered || (c->flags & COUNTS_REGISTERED)) &&
	       (found->running || ((c->flags & COUNTS_RETAINED) &&
				   (which->ended_s == 0 || found->idle_s <= which->ended_s)));
}

static void
label_user(struct prom_labels *labels, uid_t uid)
{
	struct passwd entry, *user = NULL;
	char buf[4096];

	if (getpwuid_r(uid, &entry, buf, sizeof(buf), &user) == 0 && user != NULL)
		prom_label(labels, "user", user->pw_name);
	else
		prom_label_number(labels, "user", uid);
}

static int
process_add(const struct counts_found *found, void *arg)
{
	struct listing *l = arg;
	struct prom_labels labels = {0};

	if (!is_wanted(l->which, found) || json_object_size(l->seen) == PROCESS_MAX)
		return 0;
	prom_label(&labels, "jobid", found->counts.jobid);
	label_user(&labels, found->uid);
	prom_label(&labels, "program", found->counts.program);
	prom_label_number(&labels, "pid", found->counts.pid);
	/* Pids repeat, but a series must not. */
	if (json_object_get(l->seen, labels.text) != NULL)
		prom_label(&labels, "file", strrchr(found->path, '/') + 1);
	if (json_object_set_new(l->seen, labels.text, json_true()) != 0)
		return -DER_NOMEM;
	prom_sample(l->out, "daos_client_running", &labels, found->running);
	for (uint32_t i = 0; i <= COUNTS_POOL_MAX; i++) {
		const struct counts_pool *pool = &found->counts.pools[i];
		struct prom_labels with_pool;
		char uuid[37];

		if (pool->state != COUNTS_SLOT_NAMED)
			continue;
		with_pool = labels;
		uuid_unparse_lower(pool->uuid, uuid);
		prom_label(&with_pool, "pool_uuid", uuid);
		prom_ops_add(&l->ops, &with_pool, pool->ops);
	}
	return 0;
}

int
prom_clients_write(FILE *out, const struct prom_clients *which)
{
	struct listing l = {.which = which, .out = out, .seen = json_object()};
	int rc, nr;

	prom_metric(out, "daos_client_running", "1 while the process runs, 0 after it has ended.");
	rc = counts_each(process_add, &l);
	if (prom_ops_write(out, "daos_client", &l.ops) != 0)
		rc = -DER_NOMEM;
	nr = (int)json_object_size(l.seen);
	json_decref(l.seen);
	return rc != 0 ? rc : nr;
}
