/*
 * Applies the commands that change which targets a pool uses. An administrator excludes, drains,
 * reintegrates, adds, replaces or releases targets. The leader stops waiting for targets that are
 * down, and advances the rebuild through its phases. Engines confirm absences and report storage
 * that they cannot open.
 *
 * Each command records its facts in the targets, and state/state_rebuild.c derives the rebuild from
 * those. Like all commands, these must be deterministic (apply.c).
 */
#define LOG_FACILITY "mgmt"

#include <string.h>

#include "base/hlc.h"
#include "base/time_units.h"
#include "proto/default_redundancy.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_cost.h"
#include "server/mgmt/state/pools/state_interim.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/state/pools/state_seats.h"
#include "server/mgmt/state/old_hooks.h"

static struct st_pool *
ready_pool_of(struct ap *a)
{
	struct st_pool *pool = pool_of(a);

	return pool != NULL && pool->state == POOL_ST_READY ? pool : NULL;
}

/* --- what an administrator asks for --- */

/* Publish a new map and plan the rebuild, even if the last one has failed. */
static void
plan_again(struct state *st, struct st_pool *pool)
{
	state_map_changed(st, pool);
	st_move_retry(&pool->move);
	state_rebuild_plan(st, pool, false);
}

/* Tell whether this drain or reintegration would wait for the targets of pending exclusions, which
 * must then be made final. The reintegration of such a target that has returned may wait instead,
 * because the other excluded targets may return too. */
static bool
needs_completion(const struct st_pool *pool, const struct target_set *set, uint32_t op)
{
	bool moves = false, blocks = op != TARGETS_REINTEGRATE;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		blocks |= t->exclusion == EXCLUSION_PENDING && t->leave == TGT_ROLE_EXCLUDED;
		if (op == TARGETS_REINTEGRATE)
			moves |= st_target_needs_rebuild(t) && target_set_has(set, t) &&
				 (t->role == TGT_ROLE_OUT || st_target_blank(t));
		else
			moves |= st_target_needs_rebuild(t) && st_target_wanted_out(t);
	}
	return op != TARGETS_EXTEND && moves && blocks;
}

/* Give released targets blank storage again. Like those of an extension, they count as running
 * until the leader finds otherwise. */
static void
reallocate(struct st_pool *pool, const struct target_set *set)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->storage != TGT_STORAGE_RELEASED || !target_set_has(set, t))
			continue;
		st_target_on(t, EV_REALLOCATE);
		st_target_on(t, EV_RETURN);
		st_target_stay(t);
		st_target_restart_resync(t, pool->map_version + 1);
	}
}

static void
admin_event(struct st_pool *pool, const struct target_set *set, enum target_event event)
{
	if (event == EV_INCLUDE)
		reallocate(pool,
			   &(struct target_set){.ranks = set->ranks, .rank_nr = set->rank_nr});
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (target_set_has(set, t))
			st_target_on(t, event);
}

/* Record that an administrator wants the set in or out of the layout. op is an enum targets_op. */
static int
admin_set(struct state *st, struct st_pool *pool, const struct target_set *set, uint32_t op)
{
	bool out = op == TARGETS_EXCLUDE || op == TARGETS_DRAIN;

	admin_event(pool, set, op == TARGETS_EXCLUDE ? EV_EXCLUDE : out ? EV_DRAIN : EV_INCLUDE);
	if (needs_completion(pool, set, op))
		state_exclusions_complete(st, pool);
	if (out)
		state_map_version_per_target(st, pool, set);
	plan_again(st, pool);
	return 0;
}

static bool
is_selected(const void *arg, const struct st_target *t)
{
	return t->selected;
}

/* Exclude the set. The targets that work are drained, and the data of the others is given up.
 * Without force, the command fails if that would lose data. cmd->ranks lists the ranks without a
 * lease. */
static int
exclude(struct ap *a, struct st_pool *pool, const struct target_set *set,
	const Mgmt__PoolTargetsReq *req)
{
	uint64_t lacks_from = hlc_from_ns((a->st->now_ms - MS_LACKS_MS) * MS_NS);
	struct target_set unresponsive = {.only = is_selected};
	bool force = req->force, any = false;
	int rc = 0;

	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];
		bool no_lease = u32s_has(a->cmd->ranks, (uint32_t)a->cmd->n_ranks, t->rank);

		t->selected = target_set_has(set, t) &&
			      (st_target_unresponsive(t) || (no_lease && t->state != TGT_ST_DOWN));
		any |= t->selected;
	}
	if (any && !force && state_loss_affects(a->st, pool, &unresponsive))
		rc = -DER_RF;
	else if (any && !(force && req->revocable &&
			  state_exclusion_defer(a->st, pool, &unresponsive, lacks_from)))
		state_targets_abandon(a->st, pool, &unresponsive, force);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		t->selected = false;
		if (force && st_target_former(t) && t->recalled == 0 && target_set_has(set, t))
			st_target_forget_copy(t);
	}
	return rc != 0 ? rc : admin_set(a->st, pool, set, TARGETS_EXCLUDE);
}

static void
rank_add(struct st_pool *pool, const struct st_rank *rank)
{
	uint32_t pos = pool->rank_nr;

	if (u32s_has(pool->ranks, pool->rank_nr, rank->rank))
		return;
	pool->ranks = must(mem_realloc(pool->ranks, ++pool->rank_nr, sizeof(*pool->ranks)));
	for (; pos > 0 && pool->ranks[pos - 1] > rank->rank; pos--)
		pool->ranks[pos] = pool->ranks[pos - 1];
	pool->ranks[pos] = rank->rank;
	pool->targets = must(mem_realloc(pool->targets, st_record_nr(pool) + rank->target_nr,
					 sizeof(*pool->targets)));
	memmove(pool->targets + pool->target_nr + rank->target_nr, pool->targets + pool->target_nr,
		pool->gap_nr * sizeof(*pool->targets));
	for (uint32_t i = 0; i < rank->target_nr; i++)
		pool->targets[pool->target_nr++] =
		    st_target_added(pool->target_id_next++, rank->rank, i, pool->map_version + 1);
}

static void
default_rd_fac_set(struct st_pool *pool, uint64_t rd_fac)
{
	must0(prop_set_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, rd_fac));
	must0(prop_set_num(&pool->props, PROP_PO_DEFAULT_RD_FAC, rd_fac));
}

static void
default_rd_fac_raise(const struct state *st, struct st_pool *pool)
{
	const uint64_t rd_fac = prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0);
	const uint32_t due = state_pool_rd_fac_due(st, pool);

	if (due <= rd_fac)
		return;
	must0(prop_set_num(&pool->props, PROP_PO_FIRST_RD_FAC,
			   prop_num(&pool->props, PROP_PO_FIRST_RD_FAC, rd_fac)));
	default_rd_fac_set(pool, due);
}

static bool
is_member(const void *st, const struct st_target *t)
{
	return state_member(st, t->rank) != NULL && t->storage != TGT_STORAGE_RELEASED;
}

/* A replacement adds the new server first, and must leave the default as it was. */
void
ap_default_rd_fac_lower(const struct state *st, struct st_pool *pool)
{
	const uint64_t rd_fac = prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0);
	const uint64_t due =
	    MAX(prop_num(&pool->props, PROP_PO_FIRST_RD_FAC, rd_fac),
		pool_default_rd_fac(state_census(st, pool, BY_DOMAIN, is_member, st)));

	if (due < rd_fac && prop_num(&pool->props, PROP_PO_RD_FAC_CHOSEN, 0) == 0)
		default_rd_fac_set(pool, due);
}

static int
extend(struct state *st, struct st_pool *pool, const struct target_set *set)
{
	int rc;

	for (uint32_t i = 0; i < set->rank_nr; i++)
		if (state_rank(st, set->ranks[i]) == NULL)
			return -DER_NONEXIST;
	for (uint32_t i = 0; i < set->rank_nr; i++)
		rank_add(pool, state_rank(st, set->ranks[i]));
	rc = admin_set(st, pool, set, TARGETS_EXTEND);
	if (rc == 0 && !old_system_rule(st, OLD_RELEASE_9))
		default_rd_fac_raise(st, pool);
	return rc;
}

struct st_pool
ap_pool_suppose(const struct state *st, const struct st_pool *pool, const struct target_set *set,
		bool drain)
{
	const size_t rule_bytes = pool->rule_nr * sizeof(*pool->rules);
	struct st_pool copy = *pool;

	copy.targets = must(mem_dup(pool->targets, st_record_nr(pool) * sizeof(*pool->targets)));
	copy.ranks = must(mem_dup(pool->ranks, pool->rank_nr * sizeof(*pool->ranks)));
	copy.rules = rule_bytes > 0 ? must(mem_dup(pool->rules, rule_bytes)) : NULL;
	copy.seats = copy.next_seats = (struct map_seats){0};
	must0(state_seats_set(&copy, &copy.seats, pool->seats));
	must0(state_seats_set(&copy, &copy.next_seats, pool->next_seats));
	for (uint32_t i = 0; !drain && i < set->rank_nr; i++)
		if (state_rank(st, set->ranks[i]) != NULL)
			rank_add(&copy, state_rank(st, set->ranks[i]));
	admin_event(&copy, set, drain ? EV_DRAIN : EV_INCLUDE);
	copy.map_version++;
	st_move_retry(&copy.move);
	state_goals_plan(st, &copy, false);
	return copy;
}

/* Allow the engines to format the failed storage of the set. The engines ask again when they get
 * the pool's settings. */
static int
replace(struct ap *a, struct st_pool *pool, const struct target_set *set)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool->target_nr; i++) {
		struct st_target *t = &pool->targets[i];

		if (target_set_has(set, t) && st_target_broken(t)) {
			st_target_on(t, EV_ALLOW_FORMAT);
			nr++;
		}
	}
	if (nr > 0)
		pool->changed_at = ++a->st->sys_version;
	ap_reply_rep(a, nr, NULL);
	return 0;
}

/* Free the space of ranks that have no shards. Their engines delete the storage when they get the
 * map. A rebuild that has failed is not started again. */
static int
release(struct state *st, struct st_pool *pool, const struct target_set *set)
{
	for (uint32_t i = 0; i < set->rank_nr; i++)
		if (!state_rank_may_release(pool, set->ranks[i]))
			return -DER_BUSY;
	state_map_changed(st, pool);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!u32s_has(set->ranks, set->rank_nr, t->rank))
			continue;
		st_target_forget_copy(t);
		st_target_on(t, EV_RELEASE);
	}
	ap_default_rd_fac_lower(st, pool);
	state_rebuild_plan(st, pool, false);
	return 0;
}

int
ap_pool_targets(struct ap *a, struct st_pool *pool, const Mgmt__PoolTargetsReq *req)
{
	struct target_set set = {.ranks = req->ranks,
				 .rank_nr = (uint32_t)req->n_ranks,
				 .indexes = req->indexes,
				 .index_nr = (uint32_t)req->n_indexes};

	switch (req->op) {
	case TARGETS_EXCLUDE:
		return exclude(a, pool, &set, req);
	case TARGETS_DRAIN:
	case TARGETS_REINTEGRATE:
		return admin_set(a->st, pool, &set, req->op);
	case TARGETS_EXTEND:
		return extend(a->st, pool, &set);
	case TARGETS_REPLACE:
		return replace(a, pool, &set);
	case TARGETS_RELEASE:
		return release(a->st, pool, &set);
	case TARGETS_ACCEPT_LOSS:
		state_exclusions_complete(a->st, pool);
		return 0;
	case TARGETS_REBUILD_START:
	case TARGETS_REBUILD_STOP:
		st_move_stop(&pool->move, req->op == TARGETS_REBUILD_STOP, a->st->now_ms);
		plan_again(a->st, pool);
		return 0;
	default:
		return -DER_INVAL;
	}
}

int
apply_pool_targets(struct ap *a)
{
	struct st_pool *pool = ready_pool_of(a);

	if (pool == NULL)
		return -DER_NONEXIST;
	REQ(Mgmt__PoolTargetsReq, mgmt__pool_targets_req);
	return ap_pool_targets(a, pool, req);
}

/* --- what the service does by itself --- */

int
apply_targets_leave(struct ap *a)
{
	struct targets_leave_args args = targets_leave_args_get(a->cmd);
	struct target_set overdue = {.only = is_selected};
	struct st_pool *pool = ready_pool_of(a);
	bool any = false;

	if (pool == NULL)
		return -DER_NONEXIST;
	if (args.interim)
		return state_interim_begin(a->st, pool, args.down_by_ms);
	if (!state_may_leave(pool))
		return -DER_RF;
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		t->selected = st_target_waited_for(t) && t->down_ms <= args.down_by_ms;
		any |= t->selected;
	}
	if (any)
		state_targets_leave(a->st, pool, &overdue);
	for (uint32_t i = 0; i < st_record_nr(pool); i++)
		pool->targets[i].selected = false;
	return any ? 0 : -DER_ALREADY;
}

int
apply_absence_confirm(struct ap *a)
{
	struct absence_cover_args cover = absence_cover_args_get(a->cmd);
	struct st_pool *pool = ready_pool_of(a);

	if (pool == NULL)
		return -DER_NONEXIST;
	if (a->cmd->known_map_version != pool->map_version)
		return -DER_STALE;
	if (cover.epoch != 0)
		state_absences_extend_back(a->st, pool, cover.epoch, cover.how);
	else
		state_absences_confirm(pool, absence_confirm_args_get(a->cmd).tolerated);
	return 0;
}

int
apply_move_step(struct ap *a)
{
	struct st_pool *pool = ready_pool_of(a);
	const Ms__MoveStep *step = a->cmd->step;

	if (pool == NULL || step == NULL)
		return -DER_NONEXIST;
	if (step->map_version != pool->map_version)
		return -DER_STALE; /* the targets have finished the phase of another map */
	if (a->cmd->rc != 0) {
		state_rebuild_fail(a->st, pool, a->cmd->rc);
		return 0;
	}
	if (step->n_held > 0)
		return state_rebuild_skip(a->st, pool, step->held, (uint32_t)step->n_held);
	if (step->part_end != 0)
		return state_rebuild_batch(a->st, pool, step->part_end);
	if (state_rebuild_step(a->st, pool, step))
		state_rebuild_plan_switched(a->st, pool);
	return 0;
}

/* An engine cannot open a target's storage. If that may be formatted, the target starts empty.
 * Otherwise it is marked down, and the engine gets -DER_BUSY. */
int
apply_target_failed(struct ap *a)
{
	const struct st_rank *rank = state_rank(a->st, a->cmd->rank);
	struct st_pool *pool = ready_pool_of(a);
	uint32_t index = target_failed_args_get(a->cmd).index;
	struct target_set set = {
	    .ranks = &a->cmd->rank, .rank_nr = 1, .indexes = &index, .index_nr = 1};
	struct st_target *t = pool != NULL ? state_target(pool, a->cmd->rank, index) : NULL;

	if (rank == NULL || t == NULL)
		return -DER_NONEXIST;
	if (rank->incarnation != a->cmd->incarnation)
		return -DER_STALE;
	if (!st_target_blank(t)) {
		state_target_failed(a->st, pool, t, target_failed_args_get(a->cmd).lacks_from);
		return -DER_BUSY;
	}
	state_targets_wiped(a->st, pool, &set);
	ap_reply_rep(a, pool->map_version, NULL);
	return 0;
}
