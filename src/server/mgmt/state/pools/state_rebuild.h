/*
 * The interface of the files that plan rebuilds, order resyncs and give up targets. These functions
 * read and change only the replicated state, so every replica computes the same result.
 * server/rebuild/README.md describes the protocol and its terms. A gap is a further record of a
 * returned target, for the groups whose resync has to wait. These functions treat it like a target.
 */
#ifndef MGMT_STATE_REBUILD_H
#define MGMT_STATE_REBUILD_H

#include "cluster/map/map.h"
#include "server/mgmt/state/pools/census.h"

/* Some targets of a pool: those of the listed ranks with the listed indexes. An empty list stands
 * for all. */
struct target_set {
	const uint32_t *ranks;
	uint32_t rank_nr;
	const uint32_t *indexes;
	uint32_t index_nr;
	bool (*only)(const void *arg, const struct st_target *t); /* NULL, or a further condition */
	const void *arg;
};

static inline bool
target_set_has(const struct target_set *set, const struct st_target *t)
{
	return (set->rank_nr == 0 || u32s_has(set->ranks, set->rank_nr, t->rank)) &&
	       (set->index_nr == 0 || u32s_has(set->indexes, set->index_nr, t->index)) &&
	       (set->only == NULL || set->only(set->arg, t));
}

/* Tell whether a target or a gap passes the test. */
static inline bool
st_pool_has(const struct st_pool *pool, bool (*test)(const struct st_target *t))
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (test(t))
			return true;
	return false;
}

static inline bool
st_pool_any(const struct st_pool *pool, bool (*test)(const void *arg, const struct st_target *t),
	    const void *arg)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (test(arg, t))
			return true;
	return false;
}

/* Tell whether the target is down or resyncing, so that its groups lack a member. */
static inline bool
st_target_absent(const struct st_target *t)
{
	return (t->role == TGT_ROLE_IN || t->lacks_from != 0) && t->state != TGT_ST_UPIN;
}

/* st_target_absent() as a callback for state_census() and the like. */
static inline bool
st_any_absent(const void *arg, const struct st_target *t)
{
	return st_target_absent(t);
}

/* Return the target's role in the map. */
static inline uint32_t
st_target_map_role(const struct st_target *t)
{
	return t->recalled != 0 ? t->recalled : t->role;
}

/* Return the target's flags of enum tgt_copy. */
static inline uint32_t
st_target_copy_flags(const struct st_target *t)
{
	return (t->copy_to != 0 ? TGT_COPY_KEPT : 0) |
	       (t->copy_to != 0 && st_target_former(t) ? TGT_COPY_FORMER : 0) |
	       (t->recalled != 0 ? TGT_COPY_RECALLED : 0) | (t->entering ? TGT_COPY_ENTERING : 0) |
	       (t->storage == TGT_STORAGE_RELEASED ? TGT_COPY_RELEASED : 0);
}

/* Tell whether the target is down, and the pool waits for it instead of rebuilding its shards. */
static inline bool
st_target_waited_for(const struct st_target *t)
{
	return t->state == TGT_ST_DOWN && map_role_has_shards(t->role) && t->leave == 0;
}

/* Tell whether the target has shards and cannot answer, but was not given up for good. */
static inline bool
st_target_unresponsive(const struct st_target *t)
{
	return (t->state == TGT_ST_DOWN || st_target_failed(t)) && map_role_has_shards(t->role) &&
	       (t->leave != TGT_ROLE_OUT || t->copy_to != 0);
}

/* Tell whether the target is down and has left the layout, but keeps shards that could not be
 * rebuilt. */
static inline bool
st_target_down_with_shards(const struct st_target *t)
{
	return map_role_keeps(t->role) && t->state == TGT_ST_DOWN;
}

/* Tell whether a recorded loss involves the target's copy. Such copies resync strictly from the
 * newest to the oldest (state_cost.c). */
static inline bool
st_target_in_loss(const struct st_target *t)
{
	return t->loss != TGT_LOSS_NONE || st_target_reverted(t) || t->recalled != 0;
}

/* Tell whether the target still has the data with which it went down, and no loss involves it. */
static inline bool
st_target_intact(const struct st_target *t)
{
	return t->copy_to != 0 && t->lacks_from != 1 && !st_target_in_loss(t);
}

/* Tell whether a rebuild that changes roles must wait until this target is up to date or leaves. */
static inline bool
st_target_blocks_rebuild(const struct st_target *t)
{
	return (map_role_has_shards(t->role) || t->goal == TGT_ROLE_IN) && t->leave == 0 &&
	       !st_target_works(t);
}

/* --- away.c --- */

/* What MS_CMD_CAUGHT_UP reports about a rank's resync. RESYNC_BLOCKED means that the resync needs a
 * target that is down. RESYNC_SLOW comes from the leader, when groups have waited for the resync
 * for too long. */
enum resync_report { RESYNC_DONE, RESYNC_BLOCKED, RESYNC_SLOW };

/* Let a rank whose resync is slow serve the groups in which it has missed nothing, and resync the
 * others as a gap. -DER_STALE: it has no such groups. */
int state_rank_serve_early(struct state *st, struct st_pool *pool, uint32_t rank);

/* Mark the set down, whatever the pool's self_heal says. lacks_from is an estimate. The caller must
 * call state_rebuild_plan() afterwards. */
void state_targets_down(struct state *st, struct st_pool *pool, const struct target_set *set,
			uint64_t lacks_from);

/* Restart the resync of all of the rank's resyncing targets, because one report covers them all. */
void state_resync_again(struct st_pool *pool, uint32_t rank);

/* --- state_rebuild.c --- */

/* Begin a new version of the pool's map. */
void state_map_changed(struct state *st, struct st_pool *pool);
/* Make the map's version rise by one for each of these targets, because programs written for DAOS
 * wait for that version. Call it before the change that takes the targets out. */
void state_map_version_per_target(const struct state *st, struct st_pool *pool,
				  const struct target_set *set);
/* Decide the order of the resyncs and the goals after a target has changed, within the same map
 * version. With restart, the rebuild begins again, and what it has copied so far does not count. */
void state_rebuild_plan(const struct state *st, struct st_pool *pool, bool restart);
/* Which targets may get the role that an administrator asks for. */
struct goal_scope {
	bool none_missing; /* all targets, because none with shards is down or leaves */
	bool rejoins;      /* those that are wanted in the layout */
	bool extends;      /* the new ones */
	bool drains_wait;  /* no target that is being drained, because an extension goes first */
};
/* Choose only the goals, which is the second half of state_rebuild_plan(). */
void state_goals_plan(const struct state *st, struct st_pool *pool, bool restart);
bool state_rebuild_has_goal(const struct st_pool *pool);
/* Return the percentage of the bulk tier that writers must now leave free for a rebuild. */
uint32_t state_rebuild_space_pct(const struct st_pool *pool);
/* Return the phase as the map shows it: MOVE_WAIT while the rebuild cannot go on. */
uint32_t state_rebuild_phase(const struct st_pool *pool);
/* Return a target that the rebuild waits for, or NULL. */
const struct st_target *state_rebuild_waits_for(const struct st_pool *pool);
/* Like state_rebuild_waits_for(), but if that target's resync waits for a later failure, return the
 * target that failed last. */
const struct st_target *state_rebuild_root_blocker(const struct st_pool *pool);
/* Tell whether targets may be reintegrated now, although a PARTIAL target is down. */
bool state_rebuild_may_rejoin(const struct st_pool *pool);
/* Tell whether an extension that has run out of space can go on in smaller batches. */
bool state_extension_may_split(const struct st_pool *pool);
/* Tell whether a renewal to these seats must wait until the failed targets are replaced. It need
 * not if the pool moves in batches already, and the seats give the failed targets' shards to other
 * ranks. Those ranks may have the only room for them. */
bool state_renewal_waits(const struct st_pool *pool, struct map_seats next);
/* Return how many buckets an extension or renewal is moving, or 0 if the move cannot be divided. A
 * drain cannot, because it comes with the last batch. */
uint32_t state_extension_batch_nr(const struct st_pool *pool);
/* Tell whether the round of copying that is about to begin can be limited to one batch. */
bool state_rebuild_may_batch(const struct st_pool *pool);
/* Limit the goal to the batch of groups whose map_batch_key() is below `end`. */
int state_rebuild_batch(struct state *st, struct st_pool *pool, uint32_t end);
/* Tell whether the rebuild may skip groups; state_rebuild_skip() skips some. `words` has pairs of a
 * group's hash and the bits of its ranks, as in Eng.TargetSpace.move_held. */
bool state_rebuild_may_skip(const struct st_pool *pool);
int state_rebuild_skip(struct state *st, struct st_pool *pool, const uint32_t *words, uint32_t nr);
/* Tell whether this rebuild ends with a map without rules, which changes the placement of some
 * groups. */
bool state_rebuild_drops_rules(const struct st_pool *pool);
/* Advance the rebuild to the phase of the step, once all targets have ended the present one. After
 * MOVE_SWITCH, MOVE_PURGE gives the shards to their new owners. The result is true then, and the
 * caller must call state_rebuild_plan_switched(). */
bool state_rebuild_step(struct state *st, struct st_pool *pool, const Ms__MoveStep *step);
void state_rebuild_plan_switched(const struct state *st, struct st_pool *pool);
/* Return the time from the beginning of the last rebuild until its end, its stop, or now. */
uint64_t state_rebuild_ran_ms(const struct st_move *move, uint64_t now_ms);
/* Begin a new map version, with a renewal if one is due (state_seats.h). Call it after a rank has
 * been removed, or the pool upgraded. */
void state_rebuild_renew(struct state *st, struct st_pool *pool);
/* End the rebuild with rc. That cancels a drain, reintegration or extension, but failed targets
 * stay due to leave. The caller must plan afterwards. */
void state_rebuild_cancel(struct st_pool *pool, int rc);
/* Handle a target's failure with rc: plan a smaller rebuild if that can help, and otherwise end
 * it. */
void state_rebuild_fail(struct state *st, struct st_pool *pool, int rc);

/* --- state_resync_order.c --- */

/* Decide which returned targets may resync before those that went down after them. */
void state_resync_order_plan(const struct state *st, struct st_pool *pool);
/* End the wait of the resyncs that need the targets with this fseq, which have now resynced. */
void state_resync_order_wake(struct st_pool *pool, uint32_t fseq);
/* Let the gaps of a target that was empty resync, because it has copied all its other groups. */
void state_resync_order_refilled(struct st_pool *pool, const struct st_target *own);
/* End all waits, so that the order of resyncs is decided again after the order of failures has
 * changed. */
void state_resync_order_reset(struct st_pool *pool);
/* Make the rank's resync wait, because it cannot finish without the targets that it has overtaken.
 * -DER_STALE: the report is about an earlier resync. */
int state_rank_blocked(struct state *st, struct st_pool *pool, uint32_t rank, uint32_t up_ver);
/* Tell whether some group may be unavailable only because of this rank's resync, although the rank
 * has missed no write of that group. */
bool state_rank_may_serve_early(const struct state *st, const struct st_pool *pool, uint32_t rank);
/* Give each resyncing target of the rank a gap for the groups in which it may have missed
 * writes. */
void state_early_gaps_open(struct st_pool *pool, uint32_t rank);
/* Return the highest tolerance for which engines must still confirm an absence before they write,
 * or 0. The map carries it as `unconfirmed`. */
uint32_t state_unconfirmed(const struct st_pool *pool);
/* Record that groups that tolerate so many failures may write without their absent members, from
 * this map version on. */
void state_absences_confirm(struct st_pool *pool, uint32_t tolerated);
/* Make the resyncs of the targets that are down begin before this epoch, so that they include an
 * old write that is still undecided. */
void state_absences_extend_back(struct state *st, struct st_pool *pool, uint64_t epoch,
				enum absence_cover how);
/* Assume from now on that the targets that are down may have missed anything. */
void state_absences_forget(struct st_pool *pool);

/* --- state_loss.c --- */

/* Return how many fault domains the container can lose, besides those that have left the layout. A
 * class with redundancy tolerates one failure, also where rd_fac is 0. */
uint32_t state_cont_margin(const struct state *st, const struct st_cont *cont);
/* May the container have shards on this target, which has left the layout? */
bool state_target_keeps(const struct state *st, const struct st_cont *cont,
			const struct st_target *t);
/* Tell whether the targets that pass the test are in no more fault domains than that margin. */
bool state_cont_margin_covers(const struct state *st, const struct st_cont *cont,
			      bool (*test)(const void *arg, const struct st_target *t),
			      const void *arg);
/* Like state_cont_margin_covers(), but also true if the targets are all in one rack that the
 * container can lose. After false, the more exact state_groups_tolerate() may still return true. */
bool state_cont_tolerates_without(const struct state *st, const struct st_cont *cont,
				  bool (*test)(const void *arg, const struct st_target *t),
				  const void *arg);
/* Tell whether some group has more members than the pool has fault domains left. */
bool state_pool_narrow(const struct state *st, const struct st_pool *pool);
/* Tell whether a rebuild has left groups of redundant containers without all their members. */
bool state_pool_incomplete(const struct state *st, const struct st_pool *pool);
/* May the targets that are DOWN be rebuilt elsewhere without giving up any data? */
bool state_may_leave(const struct st_pool *pool);
/* Stop waiting for the set, whose targets are DOWN. What cannot be rebuilt stays on them. */
void state_targets_leave(struct state *st, struct st_pool *pool, const struct target_set *set);
/* Make the PARTIAL targets that are down leave for good, if no group has a shard left on them.
 * Returns whether there are any. */
bool state_partials_retire(const struct state *st, struct st_pool *pool);
/* Give up the data of the set, whose targets cannot answer any more, and record what is lost.
 * Without for_good, the pool may still use their copies if it loses a newer one before they are
 * rebuilt. */
void state_targets_abandon(struct state *st, struct st_pool *pool, const struct target_set *set,
			   bool for_good);
/* Tell whether the rank holds nothing of the pool, and is not about to. */
bool state_rank_may_release(const struct st_pool *pool, uint32_t rank);
/* Record that the targets of the set begin again with empty storage. */
void state_targets_wiped(struct state *st, struct st_pool *pool, const struct target_set *set);
/* Mark containers HEALTHY that are UNCLEAN only because targets were excluded, once all those are
 * back. */
void state_unclean_clear(struct st_pool *pool);

#endif
