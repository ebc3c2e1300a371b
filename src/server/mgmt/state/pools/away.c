/*
 * Ranks that are away, in the maps of their pools: UPIN -> DOWN -> UP -> UPIN.
 *
 * DOWN: the rank's storage is not given up, its shards are missing; groups that have other members
 * go on without it. The map keeps from when on it may lack changes. UP: it is back, takes part in
 * changes, and fetches what it missed; a rank that goes away again before it has everything is DOWN
 * as of the first time.
 *
 * Who went first catches up last, and from those who went later. So it never lacks less than they
 * do: what they take from a third in another form, it must fetch in that form too.
 *
 * state_resync_order.c has the exceptions to that order.
 *
 * Every rank without a lease is marked, except the last one, and except in pools whose property
 * self_heal does not say "exclude".
 *
 * A target that has lost its part of a pool goes from UPIN to UP at once, and lacks everything.
 * That is for pools in which everything has copies, while no other rank is DOWN. Others that are UP
 * may be waiting for what its damage hides; so if every container bears all of them and this one,
 * it goes too, as if it had gone first: they do not wait for it then, but it waits for them.
 * Should its rank go DOWN meanwhile, the other targets there went later, and it waits for these
 * too: so a rank that has caught up speaks for those of its targets that went last.
 *
 * A target whose engine cannot open its shard is DOWN by itself (failed) while its rank runs. A
 * target whose role is not IN is in no redundancy group: it comes and goes without lacking
 * anything, unless it has the last copy of some (state_cost.c).
 */
#include <sys/param.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/state_fence.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/state_rebuild.h"

static bool
target_behind(const struct st_target *t)
{
	return t->state == TGT_ST_UP;
}

static bool
rank_has(const struct st_pool *pool, uint32_t rank, bool (*test)(const struct st_target *t))
{
	struct target_span span = state_rank_targets(pool, rank);

	for (const struct st_target *t = span.first; t < span.end; t++)
		if (test(t))
			return true;
	return false;
}

/* DOWN with its rank. */
static bool
target_down(const struct st_target *t)
{
	return t->state == TGT_ST_DOWN && !st_target_failed(t);
}

static bool
target_member(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN;
}

static bool
target_in(const struct st_target *t)
{
	return t->state == TGT_ST_UPIN && target_member(t);
}

static bool
target_may_go(const struct st_target *t)
{
	return t->state == TGT_ST_UPIN || target_behind(t);
}

uint64_t
state_pool_tolerated(const struct st_pool *pool)
{
	uint64_t most = prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0);

	if (most < 1)
		most = 1;
	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		uint64_t fac = prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0);

		if (fac > most)
			most = fac;
	}
	return most;
}

static bool
is_away_or_in_set(const void *set, const struct st_target *t)
{
	return st_target_absent(t) || (map_role_has_shards(t->role) && target_set_has(set, t));
}

static bool
is_away_or_of_rank(const void *rank, const struct st_target *t)
{
	return st_target_absent(t) || t->rank == *(const uint32_t *)rank;
}

static bool
excludes(const struct st_pool *pool)
{
	return (prop_num(&pool->props, DAOS_PROP_PO_SELF_HEAL, DAOS_SELF_HEAL_AUTO_EXCLUDE) &
		DAOS_SELF_HEAL_AUTO_EXCLUDE) != 0;
}

/* Would another rank gain anything if this one were marked down? */
static bool
others_run(const struct st_pool *pool, uint32_t rank)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->rank != rank && target_member(t) && t->state != TGT_ST_DOWN)
			return true;
	return false;
}

static bool
may_go(const struct state *st, const struct st_pool *pool, uint32_t rank)
{
	if (pool->state != POOL_ST_READY || !rank_has(pool, rank, target_may_go))
		return false;
	if (!rank_has(pool, rank, target_member))
		return true;
	return excludes(pool) && others_run(pool, rank) && !old_rank_must_stay(st, pool, rank);
}

/* Ranks that run are taken out only if every group of the best protected containers goes on without
 * them, or if they are current in no group. */
static bool
groups_go_on(const struct state *st, const struct st_pool *pool, const uint32_t *ranks, uint32_t nr)
{
	const struct target_set set = {.ranks = ranks, .rank_nr = nr};
	bool serves = false, others_serve = false;
	uint32_t best = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		serves |= target_in(t) && target_set_has(&set, t);
		others_serve |= target_in(t) && !target_set_has(&set, t);
	}
	for (uint32_t i = 0; !serves && i < nr; i++)
		serves = state_rank_may_serve_early(st, pool, ranks[i]);
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		best = MAX(best, state_protection(pool->conts.v[i]).rd_fac);
	for (uint32_t i = 0, seen = 0; serves && i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		if (state_protection(cont).rd_fac == best && !state_protection_seen(cont, &seen) &&
		    !state_groups_tolerate(st, cont, is_away_or_in_set, &set))
			return false;
	}
	return others_serve;
}

bool
state_ranks_may_go(const struct state *st, const uint32_t *ranks, uint32_t nr)
{
	enum { MOST = 256 };

	uvec_for_each (pool, const struct st_pool, &st->pools) {
		uint32_t needed[MOST], needed_nr = 0;

		for (uint32_t k = 0; pool->state == POOL_ST_READY && k < nr; k++) {
			if (!rank_has(pool, ranks[k], target_may_go) ||
			    !rank_has(pool, ranks[k], target_member))
				continue;
			if (needed_nr == MOST)
				return false;
			needed[needed_nr++] = ranks[k];
		}
		if (needed_nr > 0 && !(excludes(pool) && groups_go_on(st, pool, needed, needed_nr)))
			return false;
	}
	return true;
}

bool
state_rank_may_go(const struct state *st, uint32_t rank)
{
	uint32_t i;

	for (i = 0; i < st->pools.nr; i++)
		if (may_go(st, st->pools.v[i], rank))
			return true;
	return false;
}

void
state_resync_again(struct st_pool *pool, uint32_t rank)
{
	struct target_span span = state_rank_targets(pool, rank);

	for (struct st_target *t = span.first; t < span.end; t++)
		if (target_behind(t))
			st_target_restart_resync(t, pool->map_version);
	for (struct st_target *t = pool->targets + pool->target_nr; t < st_records_end(pool); t++)
		if (t->rank == rank && target_behind(t))
			st_target_restart_resync(t, pool->map_version);
}

/* All who went before that target lack what it lacks. Who is catching up begins again. */
static void
share_lack(struct st_pool *pool, const struct st_target *later)
{
	/* The rank's previous target has just done the same. */
	if (later->gap == 0 && later->index > 0 && st_target_absent(later - 1) &&
	    later[-1].fseq == pool->map_version && later->fseq == pool->map_version &&
	    later[-1].lacks_from == later->lacks_from)
		return;
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		if (!st_target_absent(t) || t->fseq >= later->fseq ||
		    t->lacks_from <= later->lacks_from)
			continue;
		st_target_lack_from(t, later->lacks_from);
		state_resync_again(pool, t->rank);
	}
}

static void
go_down(const struct state *st, struct st_pool *pool, struct st_target *t, uint64_t lacks_from,
	bool unsure)
{
	if (target_in(t)) {
		st_target_absence_begin(t, pool->map_version, lacks_from, unsure);
		st_target_copy_begin(t, t->lacks_from, st->now_ms);
		st_target_confirmations_begin(t);
		old_absence_trim(st, t);
		share_lack(pool, t);
	}
	st_target_down(t, st->now_ms);
}

static void
unsettle(const struct state *st, struct st_pool *pool, const struct st_rank *rank)
{
	if (!rank->handed_over)
		pool->unsettled_ms = st->now_ms;
}

uint32_t
state_rank_down(struct state *st, const struct st_rank *rank, uint64_t lacks_from, bool unsure)
{
	uint32_t nr = 0;
	uint32_t k;

	uvec_for_each (pool, struct st_pool, &st->pools) {
		if (!may_go(st, pool, rank->rank))
			continue;
		state_map_version_per_target(
		    st, pool, &(struct target_set){.ranks = &rank->rank, .rank_nr = 1});
		unsettle(st, pool, rank);
		pool->map_version++;
		pool->changed_at = nr == 0 ? ++st->sys_version : st->sys_version;
		nr++;
		for (k = 0; k < st_record_nr(pool); k++) {
			struct st_target *t = &pool->targets[k];

			if (t->rank == rank->rank && target_may_go(t))
				go_down(st, pool, t, lacks_from, unsure);
		}
		state_rebuild_plan(st, pool, false);
	}
	return nr;
}

void
state_targets_down(struct state *st, struct st_pool *pool, const struct target_set *set,
		   uint64_t lacks_from)
{
	uint32_t rank = MGMT_RANK_NONE;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!target_set_has(set, t) || !target_may_go(t))
			continue;
		if (t->rank != rank) /* each gets its own place in the order of failures */
			state_map_changed(st, pool);
		rank = t->rank;
		go_down(st, pool, t, lacks_from, true);
	}
}

/* Has the rank sources for a resync, and do all of them answer? */
static bool
can_resync(const struct st_pool *pool, uint32_t rank, const uint32_t *absent, uint32_t absent_nr)
{
	bool any = false;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->rank == rank || t->state != TGT_ST_UPIN || !map_role_has_shards(t->role))
			continue;
		if (st_target_failed(t) || u32s_has(absent, absent_nr, t->rank))
			return false;
		any = true;
	}
	return any;
}

/* No write goes on without the rank, so the bound on the ranks that are away does not apply. */
void
state_rank_doubt(struct state *st, const struct st_rank *rank, uint64_t lacks_from, bool unsure,
		 const uint32_t *absent, uint32_t absent_nr)
{
	uvec_for_each (pool, struct st_pool, &st->pools) {
		if (pool->state != POOL_ST_READY || !rank_has(pool, rank->rank, target_in) ||
		    !can_resync(pool, rank->rank, absent, absent_nr))
			continue;
		state_map_changed(st, pool);
		for (uint32_t k = 0; k < st_record_nr(pool); k++)
			if (pool->targets[k].rank == rank->rank && target_in(&pool->targets[k]))
				go_down(st, pool, &pool->targets[k], lacks_from, unsure);
	}
}

bool
state_target_may_fail(const struct state *st, const struct st_pool *pool, const struct st_target *t)
{
	return !st_target_failed(t) || (target_may_go(t) && may_go(st, pool, t->rank));
}

void
state_target_failed(struct state *st, struct st_pool *pool, struct st_target *t,
		    uint64_t lacks_from)
{
	bool goes = may_go(st, pool, t->rank);

	if (!state_target_may_fail(st, pool, t))
		return;
	state_map_changed(st, pool);
	for (struct st_target *record = t; record < st_records_end(pool); record++) {
		if (record->id != t->id)
			continue;
		st_target_on(record, EV_STORAGE_FAILED);
		if (goes && target_may_go(record))
			go_down(st, pool, record, lacks_from, false);
	}
	state_rebuild_plan(st, pool, false);
}

void
state_rank_restarted(struct state *st, const struct st_rank *rank)
{
	state_fence_note_restart(st, rank->rank);
	uvec_for_each (pool, struct st_pool, &st->pools) {
		bool any = false;

		for (uint32_t k = 0; k < st_record_nr(pool); k++) {
			struct st_target *t = &pool->targets[k];

			if (t->rank == rank->rank)
				unsettle(st, pool, rank);
			if (t->rank != rank->rank || !st_target_broken(t))
				continue;
			/* A consent to format a copy ends here, but a part may be yet to create. */
			st_target_on(t, t->copy_to == 0 ? EV_STORAGE_RETRY : EV_STORAGE_REPAIRED);
			any = true;
		}
		if (any) {
			state_map_changed(st, pool);
			state_rebuild_plan(st, pool, false);
		}
	}
}

uint32_t
state_rank_up(struct state *st, const struct st_rank *rank, uint64_t whole_to)
{
	uint32_t nr = 0;
	uint32_t k;

	uvec_for_each (pool, struct st_pool, &st->pools) {
		bool was_left = false;

		if (!rank_has(pool, rank->rank, target_down))
			continue;
		unsettle(st, pool, rank);
		pool->map_version++;
		pool->changed_at = nr == 0 ? ++st->sys_version : st->sys_version;
		nr++;
		for (k = 0; k < st_record_nr(pool); k++) {
			struct st_target *t = &pool->targets[k];

			if (t->rank != rank->rank || !target_down(t))
				continue;
			if (t->lacks_unsure && whole_to < t->lacks_from) {
				st_target_correct_estimate(t, whole_to);
				share_lack(pool, t);
			}
			st_target_return(t, pool->map_version);
			if (st_target_given_up(t))
				continue; /* it leaves, and deletes its shards */
			was_left |= t->leave != 0;
			st_target_stay(t);
		}
		state_resync_again(pool, rank->rank);
		if (was_left) {
			st_move_retry(&pool->move);
			state_unclean_clear(pool);
		}
		/* New owners have fetched from others what this rank would give in another form. */
		state_rebuild_plan(st, pool, was_left && state_rebuild_has_goal(pool));
	}
	return nr;
}

bool
state_rank_is_down(const struct state *st, uint32_t rank)
{
	uint32_t i;

	for (i = 0; i < st->pools.nr; i++)
		if (rank_has(st->pools.v[i], rank, target_down))
			return true;
	return false;
}

bool
state_rank_is_in(const struct state *st, uint32_t rank)
{
	uint32_t i;

	for (i = 0; i < st->pools.nr; i++)
		if (rank_has(st->pools.v[i], rank, target_in))
			return true;
	return false;
}

/* How many ranks may be lost, whatever they hold. Clients keep to a container's rd_fac. */
static uint64_t
borne(const struct state *st, const struct st_pool *pool)
{
	uint64_t least = pool->conts.nr == 0 ? 1 : UINT64_MAX;

	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		uint64_t fac = prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0);

		if (fac != 0)
			fac = state_cont_margin(st, cont);
		if (fac < least)
			least = fac;
	}
	return least;
}

/* One that could not be opened is DOWN while it waits for the other ranks. */
static bool
may_start_empty(const struct st_target *t)
{
	return target_member(t) && (target_may_go(t) || (st_target_failed(t) && t->leave == 0));
}

int
state_target_may_anew(const struct state *st, const struct st_pool *pool, uint32_t rank,
		      uint32_t index)
{
	if (!excludes(pool) || borne(st, pool) == 0 || pool->rank_nr < 2)
		return -DER_NO_PERM;
	if (pool->state != POOL_ST_READY ||
	    state_census(st, pool, BY_RANK, is_away_or_of_rank, &rank) > borne(st, pool))
		return -DER_BUSY;
	/* What is DOWN comes back with all it has, this one does not. */
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];

		if (t->rank != rank ? st_target_absent(t) && !target_behind(t)
				    : t->index == index && !may_start_empty(t))
			return -DER_BUSY;
	}
	return 0;
}

int
state_target_anew(struct state *st, struct st_pool *pool, uint32_t rank, uint32_t index)
{
	struct target_set set = {.ranks = &rank, .rank_nr = 1, .indexes = &index, .index_nr = 1};
	int rc = state_target_may_anew(st, pool, rank, index);

	if (rc == 0)
		state_targets_wiped(st, pool, &set);
	return rc;
}

/* Is it vacant in groups whose kept member is down? It has then resynced nothing of them. */
static bool
awaits_kept(const struct st_pool *pool, const struct st_target *t)
{
	for (const struct st_target *o = pool->targets;
	     t->role == TGT_ROLE_PARTIAL && o < st_records_end(pool); o++)
		if (o->role == TGT_ROLE_PARTIAL && o->state == TGT_ST_DOWN &&
		    o->out_seq == t->out_seq && o->fseq > t->fseq)
			return true;
	return false;
}

/* Returns whether it has missed the first purge of the present rebuild. */
static bool
mark_up_to_date(const struct st_pool *pool, struct st_target *t)
{
	st_target_resynced(t);
	if (!awaits_kept(pool, t))
		st_target_forget_copy(t);
	return !old_pool_rule(pool, OLD_NO_GROUPS) && t->gap == 0 &&
	       t->up_ver < pool->move.kept_ver;
}

static void
plan_with_returned(const struct state *st, struct st_pool *pool, bool unpurged)
{
	/* A rebuild has begun without it, so its old shards would pass for copies of that one. */
	if (unpurged)
		st_move_forget_copies(&pool->move);
	/* It may have deleted the copies of an extension's step, to make room. */
	state_rebuild_plan(st, pool, unpurged || pool->move.goal_rest != pool->move.rest);
}

int
state_rank_caught_up(struct state *st, struct st_pool *pool, uint32_t rank, uint32_t up_ver)
{
	uint32_t nr = 0, last_fseq = 0;
	bool unpurged = false;
	uint32_t i;

	for (i = 0; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];

		if (t->rank != rank || (t->state == TGT_ST_DOWN && st_target_failed(t)) ||
		    st_target_given_up(t))
			continue;
		if (target_down(t) || (st_target_absent(t) && t->up_ver != up_ver))
			return -DER_STALE;
		nr += st_target_absent(t) && t->order != ORDER_WAITS;
		if (st_target_absent(t) && t->order != ORDER_WAITS && t->fseq > last_fseq)
			last_fseq = t->fseq;
	}
	if (nr == 0)
		return 0; /* a repetition */
	pool->map_version++;
	pool->changed_at = ++st->sys_version;
	/* The gaps come first, because the report does not speak for those that wake here. */
	for (i = st_record_nr(pool); i-- > 0;) {
		struct st_target *t = &pool->targets[i];

		if (t->rank != rank || !target_behind(t) || st_target_given_up(t))
			continue;
		if (t->fseq < last_fseq || t->order == ORDER_WAITS) {
			/* a repetition does not speak for it */
			st_target_restart_resync(t, pool->map_version);
			continue;
		}
		state_resync_order_refilled(pool, t);
		unpurged |= mark_up_to_date(pool, t);
	}
	state_resync_order_wake(pool, last_fseq);
	plan_with_returned(st, pool, unpurged);
	return 0;
}

int
state_rank_serve_early(struct state *st, struct st_pool *pool, uint32_t rank)
{
	uint32_t first_gap = st_record_nr(pool);
	bool unpurged = false;

	if (!state_rank_may_serve_early(st, pool, rank))
		return -DER_STALE;
	state_map_changed(st, pool);
	state_early_gaps_open(pool, rank);
	for (const struct st_target *g = pool->targets + first_gap; g < st_records_end(pool); g++)
		unpurged |= mark_up_to_date(pool, state_target(pool, rank, g->index));
	/* The resyncs so far have passed over the groups that now go on. */
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (target_behind(t))
			st_target_restart_resync(t, pool->map_version);
	plan_with_returned(st, pool, unpurged);
	return 0;
}
