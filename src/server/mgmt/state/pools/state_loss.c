/*
 * Takes targets out of a pool, and computes how many failures its containers still tolerate.
 *
 * The first half of the file answers questions. A rebuild can leave groups incomplete, if too few
 * fault domains are left or too many targets were down. A container that may have such groups
 * survives fewer failures than its rd_fac says (state_cont_margin()).
 *
 * Commands call the second half when the pool stops counting on a target. The target leaves and is
 * rebuilt elsewhere, or it is abandoned with its data, or its storage was replaced (wiped), or its
 * storage turns out to be reverted (outdated). A target without data lacks everything and moves to
 * the front of the order of failures, so that no resync waits for it. Reverted storage keeps its
 * shards without redundancy, and those that may be the last copy of their group. state_cost.c
 * records the data that is lost.
 */
#define LOG_FACILITY "mgmt"

#include <sys/param.h>

#include <daos_prop.h>

#include "server/mgmt/state/must.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_cost.h"
#include "server/mgmt/state/pools/state_racks.h"
#include "server/mgmt/state/pools/state_rule.h"
#include "server/mgmt/state/pools/state_groups.h"

/* --- what containers can do without --- */

/* Count the fault domains that have a target which passes the test, up to `enough`. */
static uint32_t
domains_with(const struct state *st, const struct st_pool *pool, bool rank_level,
	     bool (*test)(const void *arg, const struct st_target *t), const void *arg,
	     uint32_t enough)
{
	uint32_t nr =
	    enough > 0 ? state_census(st, pool, rank_level ? BY_RANK : BY_DOMAIN, test, arg) : 0;

	return MIN(nr, enough);
}

static uint64_t
rd_fac(const struct st_cont *cont)
{
	return prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0);
}

static bool
is_rank_level(const struct st_cont *cont)
{
	return prop_num(&cont->props, DAOS_PROP_CO_REDUN_LVL, 0) == DAOS_PROP_CO_REDUN_RANK;
}

/* Every class with redundancy tolerates one failure, also where rd_fac is 0. */
static uint32_t
tolerated(const struct st_cont *cont)
{
	return (uint32_t)MAX(rd_fac(cont), 1);
}

static bool
is_in(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && !t->entering;
}

/* Returns true if the target can supply a further member of a group. A recalled former owner only
 * replaces a member, so it fills no vacancy of a narrow pool. */
static bool
adds_member(const void *arg, const struct st_target *t)
{
	const struct state *st = arg;

	return is_in(NULL, t) && (t->recalled == 0 || old_system_rule(st, OLD_RELEASE_7));
}

/* Return how many more failures a group with this rd_fac tolerates, if the last rebuild has given
 * it as many members as there are fault domains. */
static uint32_t
margin_of(const struct state *st, const struct st_pool *pool, uint32_t fac, bool rank_level)
{
	uint32_t width = pool->move.width;

	return oclass_margin(fac, width,
			     domains_with(st, pool, rank_level, adds_member, st, width));
}

bool
state_cont_is_partial(const struct st_cont *cont)
{
	const struct st_pool *pool = cont->pool;

	if (tolerated(cont) >= pool->move.partial_fac[is_rank_level(cont)])
		return false;
	for (uint32_t i = 0; i < st_record_nr(pool); i++)
		if (pool->targets[i].role == TGT_ROLE_PARTIAL)
			return true;
	return state_rules_leave_vacant(pool);
}

uint32_t
state_cont_margin(const struct state *st, const struct st_cont *cont)
{
	return state_cont_is_partial(cont)
		   ? 0
		   : margin_of(st, cont->pool, tolerated(cont), is_rank_level(cont));
}

/* Tell whether the other target left in the same departure as this PARTIAL one, and failed no
 * later. */
static bool
failed_no_later(const void *arg, const struct st_target *other)
{
	const struct st_target *t = arg;

	return other->role != TGT_ROLE_IN && other->out_seq == t->out_seq && other->fseq <= t->fseq;
}

bool
state_target_keeps(const struct state *st, const struct st_cont *cont, const struct st_target *t)
{
	const struct st_pool *pool = cont->pool;
	bool rank_level = is_rank_level(cont);

	if (!map_role_keeps(t->role) || rd_fac(cont) == 0)
		return map_role_keeps(t->role);
	if (t->role != TGT_ROLE_PARTIAL || !state_cont_is_partial(cont))
		return false;
	for (uint32_t i = 0; i < st_record_nr(pool); i++)
		if (pool->targets[i].role == TGT_ROLE_PARTIAL &&
		    pool->targets[i].out_seq < t->out_seq)
			return true;
	/* A group drops the members that failed first, as many as it tolerates, and keeps the later
	 * ones. Members that were vacant already count among them. */
	return state_rules_leave_vacant(pool) || state_left_narrow_pool(st, pool, rank_level, t) ||
	       domains_with(st, pool, rank_level, failed_no_later, t, UINT32_MAX) >
		   margin_of(st, pool, tolerated(cont), rank_level);
}

bool
state_pool_narrow(const struct state *st, const struct st_pool *pool)
{
	bool by_node = false;

	if (pool->move.width == 0)
		return false;
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		by_node |= !is_rank_level(pool->conts.v[i]);
	return pool->conts.nr > 0 &&
	       pool->move.width > domains_with(st, pool, !by_node, is_in, NULL, pool->move.width);
}

bool
state_pool_incomplete(const struct state *st, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		if (rd_fac(pool->conts.v[i]) != 0 && state_cont_is_partial(pool->conts.v[i]))
			return true;
	return state_pool_narrow(st, pool);
}

bool
state_cont_margin_covers(const struct state *st, const struct st_cont *cont,
			 bool (*test)(const void *arg, const struct st_target *t), const void *arg)
{
	uint32_t margin = state_cont_margin(st, cont);

	return domains_with(st, cont->pool, is_rank_level(cont), test, arg, margin + 1) <= margin;
}

bool
state_cont_tolerates_without(const struct state *st, const struct st_cont *cont,
			     bool (*test)(const void *arg, const struct st_target *t),
			     const void *arg)
{
	return state_cont_margin_covers(st, cont, test, arg) ||
	       state_rack_tolerates(st, cont, test, arg);
}

bool
state_cont_tolerates(const struct state *st, const struct st_cont *cont,
		     bool (*test)(const void *arg, const struct st_target *t), const void *arg)
{
	uint32_t most = tolerated(cont);

	return domains_with(st, cont->pool, is_rank_level(cont), test, arg, most + 1) <= most;
}

/* Can every container do without the targets that are absent? */
static bool
all_tolerate_absent(const struct state *st, const struct st_pool *pool)
{
	for (uint32_t i = 0, seen = 0; i < pool->conts.nr; i++)
		if (!state_protection_seen(pool->conts.v[i], &seen) &&
		    !state_cont_tolerates_without(st, pool->conts.v[i], st_any_absent, NULL))
			return false;
	return true;
}

/* Return the lowest rd_fac of a redundant container. If no more ranks than that are left, a rebuild
 * cannot restore the redundancy of any container. */
static uint64_t
least_tolerated(const struct st_pool *pool)
{
	uint64_t least = state_pool_tolerated(pool);

	for (uint32_t i = 0; i < pool->conts.nr; i++)
		if (rd_fac(pool->conts.v[i]) != 0)
			least = MIN(least, rd_fac(pool->conts.v[i]));
	return least;
}

bool
state_may_leave(const struct st_pool *pool)
{
	bool grows = false;
	uint32_t left = 0, last_rank = MGMT_RANK_NONE;

	/* the targets of a rank are adjacent */
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];

		/* If targets left now, the groups of this older copy would keep an empty member or
		 * miss its resync. */
		if ((st_target_has_last_copy(t) && t->role == TGT_ROLE_IN) || t->recalled != 0)
			return false;
		grows |= t->role == TGT_ROLE_NEW && t->goal == TGT_ROLE_IN;
		if (t->gap == 0 && is_in(NULL, t) && t->state != TGT_ST_DOWN &&
		    t->rank != last_rank) {
			last_rank = t->rank;
			left++;
		}
	}
	return left > least_tolerated(pool) || (grows && left > 0);
}

/* --- the status of containers --- */

static struct daos_co_status
status_of(const struct st_cont *cont)
{
	struct daos_co_status status;

	daos_prop_val_2_co_status(prop_num(&cont->props, DAOS_PROP_CO_STATUS, 0), &status);
	return status;
}

void
state_cont_status_set(struct st_cont *cont, uint32_t status)
{
	must0(prop_set_num(&cont->props, DAOS_PROP_CO_STATUS,
			   DAOS_PROP_CO_STATUS_VAL(status, 0, cont->pool->map_version)));
}

void
state_unclean_clear(struct st_pool *pool)
{
	for (uint32_t i = 0; i < st_record_nr(pool); i++)
		if (map_role_keeps(pool->targets[i].leave) && pool->targets[i].state == TGT_ST_DOWN)
			return;
	uvec_for_each (cont, struct st_cont, &pool->conts) {
		struct daos_co_status status = status_of(cont);

		if (status.dcs_status == DAOS_PROP_CO_UNCLEAN && status.dcs_pm_ver > cont->loss_ver)
			state_cont_status_set(cont, DAOS_PROP_CO_HEALTHY);
	}
}

/* --- what becomes of the targets --- */

/* Tell whether order_as_empty() moves the target. The empty targets of a rank move together, so
 * that they resync side by side. */
static bool
moves_to_front(const struct target_set *set, const struct st_target *t)
{
	if (st_target_has_last_copy(t))
		return false;
	return target_set_has(set, t) || (t->leave != 0 && t->leave != TGT_ROLE_PARTIAL) ||
	       (st_target_blank(t) && u32s_has(set->ranks, set->rank_nr, t->rank));
}

/* Move the set, and the other targets that are being replaced, to the front of the order of
 * failures, so that no resync waits for them. They must then lack everything, because an earlier
 * failure never lacks less than a later one. Targets that leave as PARTIAL keep their places. */
static void
order_as_empty(struct st_pool *pool, const struct target_set *set)
{
	uint32_t fseq = pool->map_version;

	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];

		if (st_target_absent(t) && !moves_to_front(set, t) && t->fseq <= fseq)
			fseq = t->fseq > 0 ? t->fseq - 1 : 0;
	}
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		if (!st_target_absent(t) || !moves_to_front(set, t))
			continue;
		st_target_absence_begin(t, fseq, 1, false);
		st_target_confirmations_forget(t);
	}
	state_resync_order_reset(pool);
}

/* Tell whether another absent target failed before the set. That target's resync might need the set
 * as a source, while the set's rebuild waits for that resync. Neither would end. */
static bool
may_block_resync(const struct st_pool *pool, const struct target_set *set)
{
	uint32_t last_fseq = 0, first_other = UINT32_MAX;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (target_set_has(set, t))
			last_fseq =
			    MAX(last_fseq, st_target_absent(t) ? t->fseq : pool->map_version);
		else if (st_target_absent(t))
			first_other = MIN(first_other, t->fseq);
	}
	return first_other <= last_fseq || old_writes_off(pool, set);
}

/* Record the least rd_fac with which every group can do without the absent targets. Containers with
 * a lower one may have shards on PARTIAL targets. */
static void
partial_fac_update(const struct state *st, struct st_pool *pool, bool rank_level)
{
	uint32_t nr = domains_with(st, pool, rank_level, st_any_absent, NULL, UINT32_MAX), fac = nr;

	while (fac <= DAOS_PROP_CO_REDUN_RF4 && margin_of(st, pool, fac, rank_level) < nr)
		fac++;
	st_move_set_partial(&pool->move, MAX(pool->move.partial_fac[false], rank_level ? 0 : fac),
			    MAX(pool->move.partial_fac[true], rank_level ? fac : 0));
}

/* Tell whether the target is being replaced and still has its copy. After a further failure it must
 * become PARTIAL too, because that copy may be the last one of some groups. */
static bool
is_half_rebuilt(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && t->leave != 0 && !st_target_wanted_out(t) &&
	       t->copy_to != 0;
}

void
state_targets_leave(struct state *st, struct st_pool *pool, const struct target_set *set)
{
	uint32_t role = TGT_ROLE_OUT;

	state_map_changed(st, pool);
	uvec_for_each (cont, struct st_cont, &pool->conts) {
		if (rd_fac(cont) != 0)
			continue;
		role = TGT_ROLE_EXCLUDED;
		if (status_of(cont).dcs_status == DAOS_PROP_CO_HEALTHY)
			state_cont_status_set(cont, DAOS_PROP_CO_UNCLEAN);
	}
	if (!all_tolerate_absent(st, pool)) {
		role = TGT_ROLE_PARTIAL;
		partial_fac_update(st, pool, false);
		partial_fac_update(st, pool, true);
	} else if (may_block_resync(pool, set)) {
		/* This is avoided if possible, because the targets must then resync everything. */
		order_as_empty(pool, set);
	}
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (target_set_has(set, t) || (role == TGT_ROLE_PARTIAL && is_half_rebuilt(t)))
			st_target_leave(t, t->role == TGT_ROLE_PARTIAL ? TGT_ROLE_PARTIAL : role);
	st_move_retry(&pool->move);
	state_rebuild_plan(st, pool, true);
}

bool
state_partials_retire(const struct state *st, struct st_pool *pool)
{
	const uint32_t *facs = pool->move.partial_fac;
	uint32_t node_fac, rank_fac;
	bool any = false;

	if (facs[true] == 0)
		return false;
	/* After an interim rebuild the targets are still members, so the possible groups would not
	 * show the vacancies yet. */
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->role == TGT_ROLE_IN && t->leave == TGT_ROLE_PARTIAL)
			return false;
	node_fac = state_groups_complete_fac(st, pool, false);
	rank_fac = state_groups_complete_fac(st, pool, true);
	st_move_set_partial(&pool->move, MIN(facs[false], node_fac), MIN(facs[true], rank_fac));
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		if (rd_fac(pool->conts.v[i]) == 0 || state_cont_is_partial(pool->conts.v[i]))
			return false;
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if (t->role == TGT_ROLE_PARTIAL && t->state == TGT_ST_DOWN) {
			st_target_leave(t, TGT_ROLE_OUT);
			any = true;
		}
	}
	return any;
}

void
state_targets_abandon(struct state *st, struct st_pool *pool, const struct target_set *set,
		      bool for_good)
{
	bool needs_older_copies, resync_from_empty = for_good || may_block_resync(pool, set);

	state_map_changed(st, pool);
	needs_older_copies = state_loss_record(st, pool, set);
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		if (!target_set_has(set, t))
			continue;
		st_target_bring_to(t, TGT_ST_DOWN);
		st_target_leave(t, TGT_ROLE_OUT);
		st_target_on(t, EV_CANCEL_ENTRY);
		if (for_good)
			st_target_set_copy(t, 0);
		if (needs_older_copies && t->role == TGT_ROLE_IN)
			st_target_on(t, EV_GIVE_UP);
		resync_from_empty |= needs_older_copies || t->copy_to == 0;
	}
	/* This is avoided if possible, because the targets must then resync everything. */
	if (resync_from_empty)
		order_as_empty(pool, set);
	st_move_retry(&pool->move);
	state_rebuild_plan(st, pool, true);
}

bool
state_rank_may_release(const struct st_pool *pool, uint32_t rank)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->rank == rank && (map_role_has_shards(t->role) || t->goal != t->role))
			return false;
	return true;
}

void
state_targets_wiped(struct state *st, struct st_pool *pool, const struct target_set *set)
{
	state_map_changed(st, pool);
	state_loss_record(st, pool, set);
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		if (!target_set_has(set, t) || t->storage == TGT_STORAGE_RELEASED)
			continue;
		st_target_forget_copy(t);
		st_target_bring_to(t, t->role == TGT_ROLE_IN ? TGT_ST_UP : TGT_ST_UPIN);
		st_target_stay(t);
		st_target_on(t, EV_STORAGE_ERASED);
	}
	order_as_empty(pool, set);
	/* One report covers all resyncing targets of a rank, so they all begin again. */
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		if (u32s_has(set->ranks, set->rank_nr, t->rank) &&
		    (t->state == TGT_ST_UP || st_target_blank(t)))
			st_target_restart_resync(t, pool->map_version);
	}
	st_move_retry(&pool->move);
	state_rebuild_plan(st, pool, true);
}

bool
state_copy_counts(const void *arg, const struct st_target *t)
{
	return t->loss != TGT_LOSS_GIVEN_UP;
}

static bool
is_in_set(const void *set, const struct st_target *t)
{
	return target_set_has(set, t);
}

static void
reverted_record(const struct state *st, struct st_pool *pool, struct loss_question q,
		uint64_t epoch, bool keeps_copies)
{
	struct target_set set = *q.set;

	if (!old_system_rule(st, OLD_RECLAIMS))
		set.only = state_copy_counts;
	q.set = &set;
	if (state_census(st, pool, BY_RANK, is_in_set, &set) > 0)
		state_loss_record_reverted(st, pool, &q, epoch, keeps_copies);
}

void
state_targets_outdated(struct state *st, struct st_pool *pool, const struct loss_question *q,
		       uint64_t epoch, bool keeps_copies)
{
	state_map_changed(st, pool);
	st_move_forget_copies(&pool->move);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_former(t) && target_set_has(q->set, t))
			st_target_forget_copy(t);
	if (epoch != 0)
		reverted_record(st, pool, *q, epoch, keeps_copies);
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i];

		if (!target_set_has(q->set, t))
			continue;
		if (t->state != TGT_ST_DOWN || keeps_copies)
			st_target_down(t, st->now_ms);
		if (!keeps_copies)
			st_target_forget_copy(t);
		st_target_on(t, EV_STORAGE_ERASED);
	}
	if (!keeps_copies)
		order_as_empty(pool, q->set);
	st_move_retry(&pool->move);
	state_rebuild_plan(st, pool, true);
}
