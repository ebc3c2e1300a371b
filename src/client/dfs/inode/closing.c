/*
 * Returning the delegations of files that were closed. Closing a small file sends nothing by
 * itself: its delegation is queued, and one request returns many to a target. Meanwhile another
 * client can still remove the file, which only takes longer. Each thread of a program has a queue
 * of its own. dfuse sends them by a timer, so it has one queue.
 */
#include <stdlib.h>

#include "client/dfs/inode/opens.h"
#include "client/dfs/inode/orphan.h"

enum {
	TARGETS_MAX = 32, /* the most targets that have a queued request */
	WAIT_MS = 1000,   /* after this time, the next close sends the queued request */
	GATHER_MS = 25,   /* the wait for delegations that keep other mounts from caching */
};

/* A queued request that returns delegations to one target. It may outlive its mount. */
struct closing {
	struct list link;
	struct orphans *owner;
	uint32_t shard; /* its index in owner->closings */
	daos_handle_t coh;
	uint64_t user, since_ns;
	bool frees; /* the mount may free orphans */
	struct dc_deleg_target target;
	struct deleg_list list;
};

static struct closing *
closing_find_locked(struct closings *all, const struct file_grant *g)
{
	struct list *pos;

	list_for_each (pos, &all->list) {
		struct closing *c = list_entry(pos, struct closing, link);

		if (c->user == g->user && c->target.rank == g->target.rank &&
		    c->target.index == g->target.index && c->list.nr < DELEG_LIST_MAX)
			return c;
	}
	return NULL;
}

static struct closing *
closing_take_locked(struct closing *c)
{
	list_del(&c->link);
	c->owner->closings[c->shard].nr--;
	c->owner->refs++;
	return c;
}

static void
closing_queue_locked(struct closing *c)
{
	c->since_ns = mono_ns();
	list_push_back(&c->owner->closings[c->shard].list, &c->link);
	c->owner->closings[c->shard].nr++;
}

/* Queue the return of a delegation. Returns a request that the caller should send now, or NULL.
 * With `now`, that is the one with this delegation. */
static struct closing *
closing_add(dfs_t *dfs, daos_obj_id_t oid, const struct file_grant *g, bool now)
{
	const uint32_t shard = dfs->serves ? 0 : thread_shard();
	struct closings *all = &dfs->orphans->closings[shard];
	struct closing *c, *oldest;

	/* A child of fork() leaves its parent's delegations alone. */
	if (g->grant == 0 || dfs->unmounted ||
	    (g->user != dfs_user(dfs) &&
	     !deleg_user_precedes(g->user, dfs_user(dfs), dfs->predecessor_nr)))
		return NULL;
	shard_lock(shard);
	c = closing_find_locked(all, g);
	if (c == NULL && (c = malloc(sizeof(*c))) != NULL) {
		*c = (struct closing){.owner = dfs->orphans,
				      .shard = shard,
				      .coh = dfs->coh,
				      .user = g->user,
				      .frees = dfs->amode != O_RDONLY,
				      .target = g->target};
		closing_queue_locked(c);
	}
	if (c != NULL)
		c->list.v[c->list.nr++] = (struct deleg_ref){oid, g->grant};
	oldest = list_first(&all->list, struct closing, link);
	if (c != NULL && (now || c->list.nr == DELEG_LIST_MAX))
		closing_take_locked(c);
	else if (oldest != NULL &&
		 (all->nr > TARGETS_MAX || mono_ns() - oldest->since_ns > WAIT_MS * MS_NS))
		c = closing_take_locked(oldest);
	else
		c = NULL;
	shard_unlock(shard);
	return c;
}

/* Send a request. Its answer names the files that another client wants to free. Returns whether
 * `asked` is one of them; the mount remembers the others as orphans. */
static bool
closing_send(struct closing *c, daos_obj_id_t asked)
{
	struct orphans *t = c->owner;
	int rc = dc_deleg_close(c->coh, c->user, c->target, &c->list);
	bool wanted = false;

	for (uint32_t i = 0; rc == 0 && c->frees && i < c->list.nr; i++) {
		if (same_oid(c->list.v[i].oid, asked))
			wanted = true;
		else if (daos_obj_id2type(c->list.v[i].oid) == DAOS_OT_ARRAY_BYTE)
			orphans_add(t, c->list.v[i].oid, 0);
	}
	/* An open delegation does not expire, so a request that has failed is queued again. */
	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_NO_HDL && !t->ending) {
		const uint32_t shard = c->shard;

		shard_lock(shard);
		closing_queue_locked(c);
		shard_unlock(shard);
	} else {
		free(c);
	}
	orphans_put(t);
	return wanted;
}

static int
closing_job(void *arg)
{
	closing_send(arg, (daos_obj_id_t){0});
	return 0;
}

void
grant_close_later(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g)
{
	struct closing *c = closing_add(dfs, oid, &g, false);

	if (c != NULL)
		later_run(closing_job, c);
}

void
grant_close_soon(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g)
{
	struct closing *c = closing_add(dfs, oid, &g, true);

	if (c != NULL)
		later_run(closing_job, c);
}

bool
grant_close(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g)
{
	struct closing *c = closing_add(dfs, oid, &g, true);

	return c != NULL && closing_send(c, oid);
}

struct flushing {
	struct orphans *owner;
	uint32_t shard, left_nr[THREAD_SHARD_NR];
};

static int
flush_worker(void *arg, uint32_t worker)
{
	struct flushing *f = arg;

	while (f->shard < THREAD_SHARD_NR) {
		struct closing *c;

		if (f->left_nr[f->shard]-- == 0) {
			f->shard++;
			continue;
		}
		shard_lock(f->shard);
		c = list_first(&f->owner->closings[f->shard].list, struct closing, link);
		if (c != NULL)
			closing_take_locked(c);
		shard_unlock(f->shard);
		if (c != NULL)
			closing_job(c);
	}
	return 0;
}

static void
closings_flush(struct orphans *t)
{
	struct flushing f = {.owner = t};
	uint32_t nr = 0;

	for (uint32_t i = 0; i < THREAD_SHARD_NR; i++)
		nr += f.left_nr[i] = t->closings[i].nr;
	if (nr > 0)
		together(nr < TARGETS_MAX ? nr : TARGETS_MAX, flush_worker, &f);
}

static int
gathering_job(void *arg)
{
	struct orphans *t = arg;

	(void)dc_sleep(GATHER_MS * MS_NS);
	t->closings_gather = false;
	closings_flush(t);
	orphans_put(t);
	return 0;
}

void
grant_close_gathered(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g)
{
	grant_close_later(dfs, oid, g);
	if (g.grant == 0 || !dfs->serves || dfs->unmounted ||
	    atomic_exchange(&dfs->orphans->closings_gather, true))
		return;
	dfs->orphans->refs++;
	later_run(gathering_job, dfs->orphans);
}

bool
dfs_closings_send(dfs_t *dfs, bool *ret_orphans)
{
	struct orphans *t = dfs->orphans;
	bool left = false;

	closings_flush(t);
	for (uint32_t i = 0; i < THREAD_SHARD_NR; i++)
		left |= t->closings[i].nr > 0;
	dfs_lock(DFS_LOCK_MOUNTS);
	*ret_orphans = t->added;
	t->added = false;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return left;
}

/* An earlier dfuse that has crashed leaves delegations that nobody has a record of. It may also
 * leave orphans, so a sweep follows. */
bool
predecessors_close(dfs_t *dfs)
{
	if (dfs->predecessors_open && dfs->resumed_nr == 0 &&
	    dc_deleg_close_former(dfs->coh, dfs_user(dfs), dfs->predecessor_nr) == 0) {
		dfs->predecessors_open = false;
		atomic_store(&dfs->orphans->swept_ns, 0);
	}
	return dfs->predecessors_open;
}

void
closings_free(struct orphans *t)
{
	struct list *pos, *next;

	for (uint32_t i = 0; i < THREAD_SHARD_NR; i++)
		list_for_each_safe (pos, next, &t->closings[i].list)
			free(list_entry(pos, struct closing, link));
}
