/*
 * Targets that leave a pool's map alone because their device has failed, and return to it, while
 * their rank runs. The rules of apply.c hold.
 *
 * A return raises the target's up_ver. A report that was made with an older map is then void: it
 * may have been delayed, and would mark a target DOWN that serves.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/state_rebuild.h"

/* A rank that is DOWN joins again first, because that says from when its targets lack changes. */
static int
target_of(struct ap *a, struct st_pool **ret_pool, struct st_target **ret_target)
{
	const struct st_rank *rank = state_rank(a->st, a->cmd->rank);
	struct st_pool *pool = pool_of(a);
	struct st_target *t =
	    pool != NULL ? state_target(pool, a->cmd->rank, target_device_args_get(a->cmd).index)
			 : NULL;

	if (rank == NULL || t == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if (rank->incarnation != a->cmd->incarnation)
		return -DER_STALE;
	if (rank->state != SYS_ST_JOINED || state_rank_is_down(a->st, rank->rank))
		return -DER_BUSY;
	*ret_pool = pool;
	*ret_target = t;
	return 0;
}

int
apply_target_out(struct ap *a)
{
	struct st_pool *pool = NULL;
	struct st_target *t = NULL;
	int rc = target_of(a, &pool, &t);

	if (rc != 0)
		return rc;
	if (a->cmd->known_map_version >= t->up_ver) {
		/* Only a part that could not be created (leader/provision.c) needs no consent to be
		 * formatted. */
		if (t->storage == TGT_STORAGE_BLANK && a->cmd->rc == 0)
			st_target_on(t, EV_STORAGE_USED);
		state_target_failed(a->st, pool, t, target_device_args_get(a->cmd).lacks_from);
	}
	ap_reply_rep(a, pool->map_version, NULL);
	return 0;
}

int
apply_target_back(struct ap *a)
{
	struct st_pool *pool = NULL;
	struct st_target *t = NULL;
	int rc = target_of(a, &pool, &t);

	if (rc != 0)
		return rc;
	if (st_target_broken(t))
		st_target_on(t, EV_STORAGE_REPAIRED);
	for (struct st_target *gap = pool->targets + pool->target_nr; gap < st_records_end(pool);
	     gap++)
		if (gap->id == t->id && st_target_broken(gap))
			st_target_on(gap, EV_STORAGE_RETRY);
	if (t->state == TGT_ST_DOWN) {
		state_rank_up(a->st, state_rank(a->st, t->rank), 0);
	} else {
		state_map_changed(a->st, pool);
		/* A rank reports all of its targets that resync at once. */
		for (struct st_target *o = pool->targets; o < st_records_end(pool); o++)
			if (o == t || (o->rank == t->rank && o->state == TGT_ST_UP))
				st_target_restart_resync(o, pool->map_version);
		state_rebuild_plan(a->st, pool, false);
	}
	ap_reply_rep(a, pool->map_version, NULL);
	return 0;
}
