/*
 * Migrating many files. Several transfers run at once, as coroutines of one thread. A file that is
 * in use gets further attempts for a few seconds, because closes and the ends of write delegations
 * reach the servers late. One that finds no room gets another when the old arrays are freed.
 *
 * All changes are made under one session, which a rollback ends before it changes anything.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/code_probe.h"
#include "client/dfs/migrate/transfer.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"

enum {
	LANES = 8,
	BATCH_NR = 128,
	PAUSE_MS = 100,
	/* How long until the targets and the quotas get the space of a freed array back. */
	RECLAIM_MS = 3000,
	BUSY_PAUSE_MS = 1500,
	AGENT_WAIT_MS = 30000,
	BUSY_MS = DELEG_WRITE_MS + 500,
	FREEING_MS = DELEG_REOPEN_MS + 5000, /* after that an old array is left to a sweep */
};

/* A file to migrate or, if t.inode is NULL, an orphan that is to be freed. */
struct task {
	struct list link;
	struct transfer t;
	/* When the next attempt is due, and after when no more are made. */
	uint64_t due_ns, last_ns;
	uint32_t path_failures;
	bool copied;
	char path[];
};

struct migrator {
	dfs_t *dfs;
	struct dfs_migration *m;
	uint64_t session;
	/* The tasks that wait: for their first attempt, for their commit, for their users to close
	 * the file, for free space, and for the freeing of an old array. */
	struct list ready, copied, busy, roomless, orphans;
	struct shortage shortage;
	struct reserve reserve;
	uint64_t freed_ns;
	uint32_t added_nr;
	bool ending;
	int rc;
};

static void
file_end(struct migrator *g, struct task *k, int rc)
{
	k->t.result.path = k->path;
	k->t.result.rc = rc;
	k->t.result.unprotected =
	    (rc == 0 || rc == EALREADY) && k->path_failures < class_failures(k->t.result.oclass);
	if (rc != ENOENT && (rc == 0 || g->rc == 0))
		g->m->done(g->m, &k->t.result);
	inode_put(g->dfs, k->t.inode);
	free(k);
}

/* Free the transfer's orphan now, or queue it for later. If memory runs out, it is left to a
 * sweep. */
static void
orphan_queue(struct migrator *g, struct transfer *t)
{
	struct task *k;

	if (t->stage.e.mode != 0 && !transfer_is_too_large(t))
		g->freed_ns = mono_ns();
	if (t->stage.e.mode == 0 || (!t->may_have_won && stage_free(g->dfs, &t->stage) == 0))
		return;
	k = calloc(1, sizeof(*k));
	if (k == NULL)
		return;
	k->t.stage = t->stage;
	k->due_ns = mono_ns() + ARRAY_GRACE_MS * MS_NS;
	k->last_ns = k->due_ns + FREEING_MS * MS_NS;
	list_push_back(&g->orphans, &k->link);
}

static void
orphan_run(struct migrator *g, struct task *k)
{
	if (stage_free(g->dfs, &k->t.stage) != EBUSY || mono_ns() > k->last_ns) {
		g->freed_ns = mono_ns();
		free(k);
		return;
	}
	k->due_ns = mono_ns() + BUSY_PAUSE_MS * MS_NS;
	list_push_back(&g->orphans, &k->link);
}

static void
file_run(struct migrator *g, struct task *k)
{
	const uint64_t began_ns = mono_ns();
	int rc = ECANCELED;

	k->t.shortage = g->shortage;
	if (g->rc == 0)
		rc = k->copied ? transfer_commit(&k->t) : transfer_prepare(&k->t);
	else
		transfer_abandon(&k->t);
	k->copied = rc == 0 && !k->copied;
	if (k->copied) {
		k->due_ns = k->t.commit_ns;
		list_push_back(&g->copied, &k->link);
		return;
	}
	orphan_queue(g, &k->t);
	if (rc != 0 && dc_session_ended(g->dfs->coh, g->session, false))
		g->rc = ESTALE;
	else if (rc == ECANCELED && g->rc == 0)
		g->rc = rc;
	if (rc == ENOSPC && g->rc == 0 && k->t.alone &&
	    reserve_is_reached(&g->reserve, &k->t.result))
		g->rc = rc;
	if (rc == EBUSY && k->last_ns == 0)
		k->last_ns = mono_ns() + BUSY_MS * MS_NS;
	if (rc == EBUSY && began_ns < k->last_ns) {
		k->due_ns = mono_ns() + BUSY_PAUSE_MS * MS_NS;
		list_push_back(&g->busy, &k->link);
	} else if (no_room(rc) && !k->t.alone && !transfer_is_too_large(&k->t)) {
		list_push_back(&g->roomless, &k->link);
	} else {
		if (rc == 0 && k->t.result.raw_bytes < k->t.result.old_raw_bytes)
			g->shortage.rc = 0;
		else if (no_room(rc) && !transfer_is_too_large(&k->t))
			g->shortage = (struct shortage){rc, project_of(k->t.inode->oid),
							k->t.result.raw_bytes};
		file_end(g, k, rc);
	}
}

static struct task *
first_take(struct list *tasks, uint64_t due_ns)
{
	struct task *k = list_first(tasks, struct task, link);

	if (k == NULL || k->due_ns > due_ns)
		return NULL;
	list_del(&k->link);
	return k;
}

static struct task *
due_take(struct list *tasks)
{
	return first_take(tasks, mono_ns());
}

/* Take the next file whose step is due. After an error, only the files that are already copied are
 * taken, so that they are abandoned. */
static struct task *
file_take(struct migrator *g)
{
	struct task *k;

	if (g->rc != 0)
		return first_take(&g->copied, UINT64_MAX);
	k = due_take(&g->copied);
	if (k == NULL)
		k = due_take(&g->ready);
	return k != NULL ? k : due_take(&g->busy);
}

/* Does the migration hold space that it will give back, in copies that are not committed or in old
 * arrays? */
static bool
holds_room(const struct migrator *g)
{
	return !list_empty(&g->copied) || !list_empty(&g->orphans);
}

/* Has the pool got back all the space that the migration has held? */
static bool
has_all_room(const struct migrator *g)
{
	return !holds_room(g) && mono_ns() - g->freed_ns > RECLAIM_MS * MS_NS;
}

static int
lane_run(void *arg, uint32_t lane)
{
	struct migrator *g = arg;
	struct task *k;

	while (g->rc != ESTALE) {
		if (g->rc == 0 && !g->m->progress(g->m))
			g->rc = ECANCELED;
		if ((k = due_take(&g->orphans)) != NULL)
			orphan_run(g, k);
		else if ((k = file_take(g)) != NULL)
			file_run(g, k);
		else
			break;
	}
	return 0;
}

/* Try the files again that have found no space, one after the other. A file has failed for good
 * only if it fails while no other file has two arrays. */
static void
roomless_run(struct migrator *g)
{
	struct task *k;

	while (g->rc == 0 && (k = due_take(&g->roomless)) != NULL) {
		const struct list *last = g->roomless.prev;

		k->t.alone = has_all_room(g);
		file_run(g, k);
		if (g->roomless.prev != last)
			break;
	}
}

static bool
has_to_wait(const struct migrator *g)
{
	if (g->rc == 0 && (!list_empty(&g->roomless) || (g->ending && !list_empty(&g->busy))))
		return true;
	return g->ending && g->rc != ESTALE && holds_room(g);
}

static int
work_job(void *arg)
{
	struct migrator *g = arg;
	int rc;

	while ((rc = together(LANES, lane_run, g)) == 0) {
		if (has_all_room(g))
			roomless_run(g);
		if (!has_to_wait(g) || (rc = daos_der2errno(dc_sleep(PAUSE_MS * MS_NS))) != 0)
			break;
	}
	if (g->rc == 0)
		g->rc = rc;
	return 0;
}

static int
work(struct migrator *g)
{
	int rc = daos_der2errno(dc_session_run(g->session, work_job, g));

	if (g->rc == 0)
		g->rc = rc;
	return g->rc;
}

/* Get a session, and wait for it if necessary. A new leader of the service confirms no session
 * before it has heard from the node's agent. */
static int
session_await(dfs_t *dfs, uint64_t *ret_session)
{
	const uint64_t until_ns = mono_ns() + AGENT_WAIT_MS * MS_NS;
	int rc;

	while ((rc = dc_session_get(dfs->coh, ret_session)) == -DER_AGAIN && mono_ns() < until_ns &&
	       (rc = dc_sleep(BUSY_PAUSE_MS * MS_NS)) == 0)
		CODE_PROBE("migration-awaits-session", true);
	return daos_der2errno(rc);
}

int
dfs_migration_begin(dfs_t *dfs, struct dfs_migration *m)
{
	struct migrator *g;
	uint64_t session;
	int rc = writable(dfs);

	if (rc != 0)
		return rc;
	m->oclass = dc_class_narrow(dfs->coh, m->oclass);
	if (m->oclass != 0 && !dc_class_fits(dfs->coh, m->oclass))
		return EINVAL;
	rc = session_await(dfs, &session);
	if (rc != 0)
		return rc;
	g = m->state = malloc(sizeof(*g));
	if (g == NULL)
		return ENOMEM;
	*g = (struct migrator){.dfs = dfs, .m = m, .session = session};
	list_init(&g->ready);
	list_init(&g->copied);
	list_init(&g->busy);
	list_init(&g->roomless);
	list_init(&g->orphans);
	(void)orphans_sweep(dfs, false); /* for what a killed migration has left */
	reserve_measure(&g->reserve, dfs, true);
	return 0;
}

static int
inode_of_found(dfs_t *dfs, const struct dfs_found *f, struct dfs_inode **ret_inode)
{
	struct dfs_entry e;

	if (f->entry == NULL) {
		*ret_inode = inode_ref(f->obj->inode);
		return 0;
	}
	e = *f->entry;
	return inode_of_entry(
	    dfs, &e, &(struct sighting){.at = AT_NAME, .dir = f->parent->inode, .name = f->name},
	    NULL, ret_inode);
}

/* The failures that the superblock and all directories down to this object tolerate. */
static uint32_t
path_failures(const dfs_t *dfs, const dfs_obj_t *obj)
{
	uint32_t least = class_failures(daos_obj_id2class(dfs->super_oid));

	inode_path_lock(obj->inode);
	for (const struct dfs_inode *at = obj->inode; at != NULL; at = at->dir)
		if (S_ISDIR(at->type))
			least = min(least, class_failures(daos_obj_id2class(at->oid)));
	inode_path_unlock(obj->inode);
	return least;
}

int
dfs_migration_add(struct dfs_migration *m, const struct dfs_found *file)
{
	struct migrator *g = m->state;
	const size_t len = strlen(file->path) + 1;
	struct task *k = calloc(1, sizeof(*k) + len);
	int rc;

	if (k == NULL)
		return g->rc = ENOMEM;
	memcpy(k->path, file->path, len);
	k->t = (struct transfer){.dfs = g->dfs, .m = m, .reserve = &g->reserve};
	k->path_failures = path_failures(g->dfs, file->entry != NULL ? file->parent : file->obj);
	rc = file->entry != NULL ? transfer_plan(g->dfs, m, file->entry, &k->t.result) : 0;
	if (rc == 0)
		rc = inode_of_found(g->dfs, file, &k->t.inode);
	if (rc != 0)
		file_end(g, k, rc);
	else
		list_push_back(&g->ready, &k->link);
	return ++g->added_nr % BATCH_NR == 0 ? work(g) : g->rc;
}

int
dfs_migration_end(struct dfs_migration *m)
{
	struct migrator *g = m->state;
	struct list *lists[] = {&g->ready, &g->copied, &g->busy, &g->roomless, &g->orphans}, *pos,
		    *next;
	int rc;

	g->ending = true;
	rc = work(g);
	for (size_t i = 0; i < countof(lists); i++)
		list_for_each_safe (pos, next, lists[i])
			file_end(g, list_entry(pos, struct task, link), ENOENT);
	if (dc_session_ended(g->dfs->coh, g->session, true))
		rc = ESTALE;
	free(g);
	m->state = NULL;
	return rc;
}
