/*
 * Plans a pool's rebuild, and records its progress.
 *
 * Commands only record facts about a target: that the pool no longer waits for it (`leave`), or
 * what an administrator wants (`admin`). From these, state_rebuild_plan() derives each target's
 * goal, and restarts the rebuild if a goal has changed. The leader calls state_rebuild_step()
 * through the log whenever all targets have finished a phase. The step after the last round makes
 * the goals the roles, or commits one batch.
 *
 * Failed targets are replaced first, because each shard that moves then has a source. A drain or a
 * reintegration can move any shard, so it waits until every target with shards is up. An extension
 * does not wait, because placement leaves the groups alone that cannot move. Nor does a
 * reintegration while a PARTIAL target is down, because it restores redundancy.
 */
#include <sys/param.h>

#include <daos_errno.h>

#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/state/pools/state_skip.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_rule.h"
#include "server/mgmt/state/pools/state_seats.h"
#include "server/mgmt/state/pools/state_interim.h"

enum { RENEWAL_STRIDE = MAP_BUCKET_NR / 8 }; /* a renewal moves at most 1/8 at a time */

void
state_map_changed(struct state *st, struct st_pool *pool)
{
	pool->map_version++;
	pool->changed_at = ++st->sys_version;
	pool->unsettled_ms = st->now_ms;
}

void
state_map_version_per_target(const struct state *st, struct st_pool *pool,
			     const struct target_set *set)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool->target_nr; i++)
		nr += target_set_has(set, &pool->targets[i]);
	if (nr > 1 && !old_system_rule(st, OLD_STRICT_RESULTS))
		pool->map_version += nr - 1;
}

/* Tell whether the pool has stopped waiting for the target, and a rebuild has yet to change its
 * role. */
static bool
is_leaving(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN ? t->leave != 0
				      : map_role_keeps(t->role) && t->leave == TGT_ROLE_OUT;
}

static bool
is_partial(const struct st_target *t)
{
	return t->role == TGT_ROLE_PARTIAL || t->leave == TGT_ROLE_PARTIAL;
}

static bool
has_goal(const struct st_target *t)
{
	return t->goal != t->role;
}

static bool
ends_partial(const struct st_target *t)
{
	return t->goal == TGT_ROLE_PARTIAL && t->gap == 0;
}

/* Tell whether the target will be out of the layout, but keep the shards that cannot be rebuilt. */
static bool
ends_keeping(const struct st_target *t)
{
	return map_role_keeps(t->goal) && t->gap == 0;
}

/* Dropping the rules can change the members of any group. So the rules stay while some groups must
 * remain on targets that have left. */
bool
state_rebuild_drops_rules(const struct st_pool *pool)
{
	bool skipped = state_rules_have(pool, RULE_STAYS, RULES_PAST) ||
		       state_rules_have(pool, RULE_SKIP, RULES_PAST) ||
		       state_rules_have(pool, RULE_SKIP, RULES_NEXT);

	return state_rules_have(pool, RULE_ANY, RULES_PAST) && pool->move.status == 0 &&
	       !st_pool_has(pool, skipped ? ends_keeping : ends_partial);
}

bool
state_rebuild_has_goal(const struct st_pool *pool)
{
	return pool->move.goal_rest != pool->move.rest || st_pool_has(pool, has_goal) ||
	       state_rebuild_drops_rules(pool);
}

static bool
is_replaced(const struct st_target *t)
{
	return (t->leave != 0 && (!st_target_wanted_out(t) || has_goal(t))) ||
	       (t->role == TGT_ROLE_IN && has_goal(t));
}

/* The space that the property space_rb reserves is for rebuilds. While a target is being
 * replaced or drained, or the layout is renewed, that reserve no longer limits the writers. */
uint32_t
state_rebuild_space_pct(const struct st_pool *pool)
{
	if (state_renews(pool) || st_pool_has(pool, is_replaced))
		return 0;
	return (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_SPACE_RB, 0);
}

/* Return the role that an administrator's last command asks for, as far as the target can take
 * it. */
static uint32_t
wanted_role(const struct st_pool *pool, const struct st_target *t)
{
	if (t->gap != 0) /* a gap has no goal, and disappears with the rules */
		return t->role;
	/* A rank cannot keep its seat once a renewal has begun to move data. */
	if (st_target_wanted_out(t) || state_seat_is_gone(pool->seats, t->rank) ||
	    (pool->move.rest != 0 && state_seat_is_gone(pool->next_seats, t->rank)))
		return t->role == TGT_ROLE_NEW ? TGT_ROLE_NEW : TGT_ROLE_OUT;
	return st_target_works(t) ? TGT_ROLE_IN : t->role;
}

static bool
overtakes(const struct st_target *t)
{
	return t->order == ORDER_OVERTAKES;
}

/* Tell whether the target's resync needs one that has left the layout (state_rank_blocked()). */
static bool
waits_for_departed(const struct st_target *t)
{
	return t->order == ORDER_WAITS && t->decided_fseq == UINT32_MAX;
}

/* A target cannot finish its resync before all targets that failed after it have returned. If one
 * of those leaves as PARTIAL, the resyncing target leaves too. Otherwise the rebuild would wait for
 * it forever. */
static void
dependents_leave(struct st_pool *pool)
{
	uint32_t last_fseq = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && t->state == TGT_ST_DOWN && t->leave == TGT_ROLE_PARTIAL)
			last_fseq = MAX(last_fseq, t->fseq);
	if (st_pool_has(pool, overtakes)) /* a resync that overtakes waits for nobody */
		last_fseq = 0;
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->state == TGT_ST_DOWN || st_target_given_up(t))
			continue;
		if (st_target_absent(t) && (t->fseq < last_fseq || waits_for_departed(t)))
			st_target_leave(t, TGT_ROLE_PARTIAL);
		else
			st_target_stay(t);
	}
}

static bool
is_being_added(const struct st_target *t)
{
	return t->role == TGT_ROLE_NEW && t->goal == TGT_ROLE_IN;
}

/* Tell whether the target keeps an extension from moving in batches. It does if some of its groups
 * cannot move, or if its copy is useful only in the present layout. */
static bool
pins_layout(const struct st_target *t)
{
	return (is_leaving(t) &&
		(t->leave != TGT_ROLE_OUT || t->gap != 0 || t->state != TGT_ST_DOWN)) ||
	       st_target_down_with_shards(t) || (t->gap == 0 && map_role_keeps(t->goal)) ||
	       t->recalled != 0;
}

/* Return how many of the MAP_BUCKET_NR hash buckets of groups an extension or renewal has yet
 * to move. */
static uint32_t
buckets_left(const struct st_pool *pool)
{
	if (pool->move.rest == 0 && (state_renews(pool) || st_pool_has(pool, is_being_added)))
		return MAP_BUCKET_NR;
	return pool->move.rest;
}

bool
state_renewal_waits(const struct st_pool *pool, struct map_seats next)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (is_leaving(t) && (pool->move.stride == 0 || !state_seat_is_gone(next, t->rank)))
			return true;
	return false;
}

/* Tell whether no further bucket can move now. */
static bool
buckets_are_pinned(const struct st_pool *pool, bool renews)
{
	return pool->move.status != 0 || state_interim_runs(pool) ||
	       st_pool_has(pool, pins_layout) ||
	       (renews && state_renewal_waits(pool, pool->next_seats));
}

/* Choose the buckets that the extension moves next: all, or `stride` of them. Returns whether that
 * choice has changed. */
static bool
extension_batch_plan(struct st_pool *pool)
{
	struct st_move *move = &pool->move;
	const uint32_t was = move->goal_rest;
	uint32_t stride = move->stride, left;

	if (state_renews(pool) && (stride == 0 || stride > RENEWAL_STRIDE))
		stride = RENEWAL_STRIDE;
	if (move->rest == 0 && was == 0 && stride == 0)
		return false;
	left = buckets_left(pool);
	st_move_set_buckets(move, left > 0 ? stride : 0, move->rest);
	if (!buckets_are_pinned(pool, state_renews(pool)))
		st_move_set_buckets(move, move->stride,
				    stride != 0 && stride < left ? left - stride : 0);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->role == TGT_ROLE_NEW)
			st_target_set_entering(t, is_being_added(t) && move->goal_rest != 0);
	return move->goal_rest != was;
}

/* An extension also moves shards between the old targets, which may be full. A smaller batch needs
 * less room there, and frees more than it takes. */
bool
state_extension_may_split(const struct st_pool *pool)
{
	return !state_interim_runs(pool) && buckets_left(pool) - pool->move.goal_rest > 1 &&
	       !st_pool_has(pool, pins_layout);
}

/* Tell whether drains must wait for an extension that moves in batches. A drain concerns all groups
 * at once, and those of later batches would lack the room and the fault domains that it adds. */
static bool
drains_await_extension(const struct st_pool *pool)
{
	return pool->move.stride != 0 && !state_renews(pool) && buckets_left(pool) > 0 &&
	       !buckets_are_pinned(pool, false);
}

static bool
is_being_drained(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && has_goal(t) && t->state != TGT_ST_DOWN;
}

uint32_t
state_extension_batch_nr(const struct st_pool *pool)
{
	if (pool->move.goal_rest == 0 && st_pool_has(pool, is_being_drained))
		return 0;
	return state_extension_may_split(pool) || pool->move.goal_rest != pool->move.rest
		   ? buckets_left(pool) - pool->move.goal_rest
		   : 0;
}

/* Record that the next batch replaces the failed targets in the groups whose key is below `end`. */
static void
batch_rules_add(struct st_pool *pool, uint32_t end)
{
	bool interim = state_interim_runs(pool);

	state_rules_cancel(pool, RULE_BATCH);
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (interim ? state_interim_replaces(pool, t) : is_leaving(t))
			state_rule_add(pool, (struct map_rule){.kind = RULE_BATCH,
							       .id = t->id,
							       .nr = 1,
							       .map_ver = pool->map_version,
							       .value = end});
}

static bool
is_partial_down(const struct st_target *t)
{
	return t->role == TGT_ROLE_PARTIAL && t->state == TGT_ST_DOWN && t->gap == 0;
}

bool
state_rebuild_may_rejoin(const struct st_pool *pool)
{
	return st_pool_has(pool, is_partial_down);
}

/* Begin the rebuild towards the present goals, with its first phase. */
static void
rebuild_restart(const struct state *st, struct st_pool *pool)
{
	struct st_move *move = &pool->move;

	state_rules_cancel(pool, RULE_BATCH);
	/* Each batch of an extension also replaces the failed targets in its groups, because the
	 * batch makes the room for those copies. */
	if (move->goal_rest != 0 && move->goal_rest != move->rest)
		batch_rules_add(pool, UINT32_MAX);
	if (state_interim_runs(pool))
		batch_rules_add(pool, INTERIM_LAST_BATCH);
	if (!state_rebuild_has_goal(pool))
		st_move_forget_copies(move);
	st_move_begin(move, pool->map_version, st->now_ms);
}

void
state_rebuild_plan(const struct state *st, struct st_pool *pool, bool restart)
{
	uint32_t rule_nr = pool->rule_nr, gap_nr = pool->gap_nr;

	state_resync_order_plan(st, pool);
	dependents_leave(pool);
	state_exclusions_update(st, pool);
	if (state_interim_runs(pool) && (restart || rule_nr != pool->rule_nr ||
					 gap_nr != pool->gap_nr || !state_interim_is_valid(pool))) {
		state_rules_cancel(pool, RULE_INTERIM);
		restart = true;
	}
	state_goals_plan(st, pool, restart);
}

void
state_goals_plan(const struct state *st, struct st_pool *pool, bool restart)
{
	bool interim = state_interim_runs(pool);
	struct goal_scope scope = {.extends = true, .drains_wait = drains_await_extension(pool)};
	/* A drain or reintegration may move any group, so it also drains the excluded targets that
	 * have returned. */
	bool reshuffles = st_pool_has(pool, st_target_needs_rebuild);
	struct st_move *move = &pool->move;

	state_seats_readmit(pool);
	scope.none_missing =
	    !st_pool_has(pool, is_leaving) && !st_pool_has(pool, st_target_down_with_shards);
	scope.rejoins =
	    !interim && state_rebuild_may_rejoin(pool) && !st_pool_has(pool, is_leaving);
	old_scope_trim(st, pool, &scope);
	if (state_rules_leave_vacant(pool)) /* any container may have incomplete groups */
		st_move_set_partial(move, DAOS_PROP_CO_REDUN_RF4 + 1, DAOS_PROP_CO_REDUN_RF4 + 1);
	else if (!st_pool_has(pool, is_partial))
		st_move_set_partial(move, 0, 0);
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];
		uint32_t goal = t->role;

		if (move->status == 0 && is_leaving(t))
			goal = t->leave;
		/* this goal holds only within the batches, and never becomes a role */
		else if (interim)
			goal = state_interim_replaces(pool, t) ? TGT_ROLE_PARTIAL : t->role;
		else if (move->status == 0 && t->recalled != 0)
			goal = t->recalled;
		else if ((t->exclusion == EXCLUSION_RETURNED && !reshuffles) ||
			 (scope.drains_wait && t->role == TGT_ROLE_IN))
			goal = t->role;
		else if (move->status == 0 &&
			 (scope.none_missing || (scope.rejoins && !st_target_wanted_out(t)) ||
			  (scope.extends && t->role == TGT_ROLE_NEW)))
			goal = wanted_role(pool, t);
		restart |= goal != t->goal;
		st_target_set_goal(t, goal);
	}
	if (move->rest == 0 && state_seats_plan(st, pool, !buckets_are_pinned(pool, false))) {
		st_move_set_buckets(move, 0, move->goal_rest);
		restart = true;
	}
	restart |= extension_batch_plan(pool);
	restart |= state_rules_rejoin(pool, scope.rejoins && st_pool_has(pool, st_target_rejoins));
	if (pool->rule_nr > 0 && move->phase != MOVE_PURGE)
		restart |= state_rebuild_has_goal(pool) == (move->phase == MOVE_NONE);
	if (restart) {
		state_rules_cancel(pool, RULE_SKIP);
		rebuild_restart(st, pool);
	} else if (move->phase == MOVE_SWITCH) {
		/* SWITCH blocks requests, and a changed target may delay it */
		st_move_enter(move, MOVE_COPY, move->kept_ver);
	}
}

/* Tell whether the target changes its role for another reason than that it is down. */
static bool
has_other_goal(const struct st_target *t)
{
	return has_goal(t) &&
	       (t->role != TGT_ROLE_IN || t->state != TGT_ST_DOWN || t->gap != 0 || t->leave == 0);
}

/* Return the key at which the next batch ends, or 0 if all groups move at once. */
static uint32_t
next_batch_end(const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind == RULE_BATCH && pool->rules[i].out_seq == 0)
			return pool->rules[i].value;
	return 0;
}

bool
state_rebuild_may_batch(const struct st_pool *pool)
{
	uint32_t end = next_batch_end(pool);

	return pool->move.phase == MOVE_COPY && pool->move.copied_to == 0 &&
	       pool->move.goal_rest == pool->move.rest &&
	       (end == INTERIM_LAST_BATCH ||
		(end == 0 && st_pool_has(pool, has_goal) && !st_pool_has(pool, has_other_goal)));
}

int
state_rebuild_batch(struct state *st, struct st_pool *pool, uint32_t end)
{
	if (!state_rebuild_may_batch(pool) || end <= pool->move.part_end)
		return -DER_INVAL;
	state_map_changed(st, pool);
	st_move_set_part_end(&pool->move, end);
	batch_rules_add(pool, end);
	return 0;
}

bool
state_rebuild_may_skip(const struct st_pool *pool)
{
	return state_interim_runs(pool) || st_pool_has(pool, ends_keeping);
}

int
state_rebuild_skip(struct state *st, struct st_pool *pool, const uint32_t *words, uint32_t nr)
{
	bool any = false;

	for (uint32_t i = 0; i + 1 < nr; i += 2)
		any |= state_group_skip(pool, words[i], words[i + 1]);
	if (!any)
		return -DER_ALREADY;
	state_map_changed(st, pool);
	rebuild_restart(st, pool);
	return 0;
}

const struct st_target *
state_rebuild_waits_for(const struct st_pool *pool)
{
	if (state_interim_runs(pool))
		return NULL;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_blocks_rebuild(t))
			return t;
	return NULL;
}

const struct st_target *
state_rebuild_root_blocker(const struct st_pool *pool)
{
	const struct st_target *awaited = state_rebuild_waits_for(pool);

	if (awaited == NULL || !(awaited->order == ORDER_WAITS ||
				 (awaited->state == TGT_ST_UP && !st_pool_has(pool, overtakes))))
		return awaited;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && t->fseq > awaited->fseq)
			awaited = t;
	return awaited;
}

uint32_t
state_rebuild_phase(const struct st_pool *pool)
{
	if (pool->move.phase == MOVE_NONE)
		return MOVE_NONE;
	return pool->move.stopped || state_rebuild_waits_for(pool) != NULL ? MOVE_WAIT
									   : pool->move.phase;
}

/* Return an upper bound on the width of a group whose members are all absent. No source can
 * report such a group. */
static uint32_t
absent_group_width(const struct st_pool *pool)
{
	uint32_t nr = 0, last_rank = MGMT_RANK_NONE;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		bool leaves =
		    t->goal == TGT_ROLE_PARTIAL || (t->role == TGT_ROLE_IN && is_leaving(t));

		if (leaves && t->rank != last_rank) {
			last_rank = t->rank;
			nr++;
		}
	}
	return MAX(nr, pool->move.width);
}

static bool
changes_other_role(const struct st_target *t)
{
	return has_goal(t) && t->role != TGT_ROLE_IN;
}

/* Tell whether the target has run since a batch replaced it, and has thus deleted its shards of
 * that batch. */
static bool
has_purged_batch(const struct st_pool *pool, const struct st_target *t)
{
	for (uint32_t i = 0; i < pool->rule_nr; i++)
		if (pool->rules[i].kind == RULE_BATCH &&
		    map_rule_has_target(&pool->rules[i], t->id) &&
		    t->up_ver > pool->rules[i].map_ver)
			return true;
	return false;
}

/* Decide which targets are former owners after this rebuild. A target that is replaced while it is
 * down keeps its shards. They are useful only while the layout that they belong to can be computed
 * (pool_map_former()), and no target is PARTIAL, because that would not resync from them. */
static void
formers_update(struct st_pool *pool)
{
	bool undoable = pool->gap_nr == 0 && !st_pool_has(pool, changes_other_role) &&
			!st_pool_has(pool, ends_partial) && pool->move.goal_rest == pool->move.rest;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		bool former = has_goal(t) ? t->state == TGT_ST_DOWN && !st_target_reverted(t) &&
						!st_target_given_up(t) && t->recalled == 0 &&
						!has_purged_batch(pool, t)
					  : st_target_former(t);

		if (former && undoable && t->copy_to != 0)
			st_target_on(t, EV_FORMER_BEGIN);
		else if (st_target_former(t))
			st_target_on(t, EV_FORMER_END);
	}
}

/* End the status of former owner for targets that run, so that they delete their shards. That is
 * safe after a purge, because all members have just answered. Returns whether any status ended. */
static bool
release_formers(struct st_pool *pool)
{
	bool none_absent = !st_pool_has(pool, st_target_absent), any = false;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (st_target_former(t) && t->state == TGT_ST_UPIN &&
		    (none_absent || has_goal(t))) {
			st_target_forget_copy(t);
			any = true;
		}
	}
	return any;
}

/* Make the goals the roles. The sequence numbers must match those with which cluster/map has placed
 * the goal: the departures come after all earlier changes, and the entries after the departures. */
static void
goals_commit(struct st_pool *pool)
{
	bool kept = false, partial = false, drops = state_rebuild_drops_rules(pool);
	bool rejoins = state_rules_have(pool, RULE_STAYS, RULES_NEXT);
	const bool drains_wait = state_renews(pool) && pool->move.goal_rest != 0 &&
				 pool->move.goal_rest != pool->move.rest;
	uint32_t out_seq = state_rules_depart(pool);

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		kept |= ends_keeping(t);
		partial |= ends_partial(t);
	}
	st_move_set_width(&pool->move,
			  MAX(pool->move.goal_width, partial ? absent_group_width(pool) : 0));
	formers_update(pool);
	if (rejoins)
		state_gaps_rejoin(pool, out_seq + 1);
	if (drops)
		pool->rule_nr = pool->gap_nr = 0;
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->role == TGT_ROLE_IN && drains_wait) /* the last batch drains it */
			continue;
		if (t->role == TGT_ROLE_IN && t->goal != TGT_ROLE_IN) {
			st_target_depart(t, out_seq);
			/* Vacant members delete their shards once this target returns. An earlier
			 * return must not count. */
			if (t->goal == TGT_ROLE_PARTIAL && t->state == TGT_ST_DOWN)
				st_target_forget_return(t);
		}
		if (t->goal != TGT_ROLE_PARTIAL && !st_target_former(t))
			st_target_forget_copy(t);
		st_target_reach_goal(t, is_being_added(t) && kept ? out_seq + 1 : t->in_seq);
	}
	st_move_forget_copies(&pool->move);
}

/* Make a finished batch part of the layout. Its rules become past ones, and those that still apply
 * are added again for the next batch. */
static void
batch_commit(struct st_pool *pool)
{
	bool interim = state_interim_runs(pool),
	     more_batches = next_batch_end(pool) != INTERIM_LAST_BATCH;
	uint32_t out_seq = state_rules_depart(pool);

	if (interim)
		st_move_set_width(&pool->move, MAX(pool->move.width, pool->move.goal_width));
	/* The kinds up to RULE_MERGE describe the gaps, which stay open. */
	for (uint32_t i = 0, nr = pool->rule_nr; i < nr; i++) {
		struct map_rule rule = pool->rules[i];

		if (rule.out_seq == out_seq &&
		    (rule.kind <= RULE_MERGE ||
		     ((rule.kind == RULE_INTERIM || rule.kind == RULE_SKIP) && interim &&
		      more_batches))) {
			rule.out_seq = 0;
			state_rule_add(pool, rule);
		}
	}
	if (interim && more_batches)
		batch_rules_add(pool, INTERIM_LAST_BATCH);
	else if (interim)
		st_move_set_part_end(&pool->move, 0);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (is_being_added(t))
			st_target_reach_goal(t, t->in_seq);
}

/* Record the new layout, with the buckets that an extension or renewal has moved. */
static void
extension_batch_commit(struct st_pool *pool)
{
	if (state_renews(pool) && pool->move.goal_rest == 0)
		state_seats_commit(pool);
	st_move_switched(&pool->move, pool->map_version);
	for (uint32_t i = 0; pool->move.rest == 0 && i < st_record_nr(pool); i++)
		st_target_set_entering(&pool->targets[i], false);
}

uint64_t
state_rebuild_ran_ms(const struct st_move *move, uint64_t now_ms)
{
	uint64_t end_ms = move->phase == MOVE_NONE || move->stopped ? move->step_ms : now_ms;

	return end_ms > move->begin_ms ? end_ms - move->begin_ms : 0;
}

/* Plan what follows a change of the layout. If only cleanup or a renewal's next batch is left,
 * users see the same rebuild, so the start time and the counters stay. */
void
state_rebuild_plan_switched(const struct state *st, struct st_pool *pool)
{
	struct st_move *move = &pool->move, done = *move;

	state_rebuild_plan(st, pool, false);
	if (state_rebuild_has_goal(pool) && !(state_renews(pool) && move->rest != 0))
		return;
	if (!state_rebuild_has_goal(pool) && state_partials_retire(st, pool))
		state_rebuild_plan(st, pool, false);
	st_move_continue(move, &done);
}

bool
state_rebuild_step(struct state *st, struct st_pool *pool, const Ms__MoveStep *step)
{
	struct st_move *move = &pool->move;
	bool cut_over = move->phase == MOVE_SWITCH && step->phase == MOVE_PURGE;

	state_map_changed(st, pool);
	/* The first batch may lack the groups that are too wide for the next seats, and nothing
	 * could take those seats back after it. */
	if (!old_system_rule(st, OLD_RELEASE_8) && state_renews(pool) && move->rest == 0 &&
	    move->phase != MOVE_PURGE && step->width > move->width) {
		st_move_set_width(move, step->width);
		state_rebuild_plan(st, pool, true);
		return false;
	}
	st_move_report(move, step, st->now_ms);
	/* Each working target has finished a phase, which shows that its storage exists. */
	for (uint32_t i = 0; i < st_record_nr(pool); i++)
		if (st_target_works(&pool->targets[i]))
			st_target_on(&pool->targets[i], EV_STORAGE_USED);
	if (move->phase != MOVE_PURGE || !release_formers(pool))
		st_move_enter(move, step->phase, pool->map_version);
	state_seats_forget(st, pool);
	if (!cut_over)
		return false;
	if (state_rules_have(pool, RULE_BATCH, RULES_NEXT))
		batch_commit(pool);
	else
		goals_commit(pool);
	extension_batch_commit(pool);
	return true;
}

void
state_rebuild_renew(struct state *st, struct st_pool *pool)
{
	if (pool->state != POOL_ST_READY || old_placement_is_kept(pool))
		return;
	state_map_changed(st, pool);
	state_rebuild_plan(st, pool, false);
	state_seats_forget(st, pool);
}

void
state_rebuild_cancel(struct st_pool *pool, int rc)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (has_goal(t) && !is_leaving(t) && t->recalled == 0)
			st_target_on(t, t->role == TGT_ROLE_IN ? EV_CANCEL_DEPARTURE
							       : EV_CANCEL_ENTRY);
	st_move_fail(&pool->move, rc);
}

void
state_rebuild_fail(struct state *st, struct st_pool *pool, int rc)
{
	state_map_changed(st, pool);
	if (rc == -DER_NOSPACE && state_extension_may_split(pool)) {
		st_move_set_buckets(&pool->move,
				    MAX((buckets_left(pool) - pool->move.goal_rest) / 8, 1),
				    pool->move.goal_rest);
		state_rebuild_plan(st, pool, true);
		return;
	}
	/* The rebuild goes on. The target that has met the corrupt value names its group in the
	 * next round, and that group is then skipped. */
	if (rc == -DER_RF && state_interim_runs(pool)) {
		if (pool->rule_nr < SKIP_RULE_MAX)
			return;
		rc = -DER_CSUM;
	}
	state_rebuild_cancel(pool, rc);
	if (state_interim_begin(st, pool, 0) != 0)
		state_rebuild_plan(st, pool, false);
}
