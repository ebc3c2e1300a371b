/*
 * Decides which returned target resyncs next. state_rebuild_plan() asks after each change of a
 * target. By default that is the one that went down last, because it has every write that the
 * others have.
 *
 * An earlier target need not always wait, though. Engines confirm to the service before a group
 * first writes without an absent member (cluster/map/absence.h), and this file records that. It
 * then lets the earlier target overtake the later ones. The groups in which it may need a later
 * target go into a gap, which waits.
 *
 * The last two sections handle a slow resync, whose target may already serve the groups in which it
 * has missed nothing, and PARTIAL targets that return out of order. See server/rebuild/README.md,
 * "Who resyncs when".
 */
#include <string.h>
#include <sys/param.h>

#include "cluster/map/interim.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_rule.h"

/* --- confirmations --- */

uint32_t
state_unconfirmed(const struct st_pool *pool)
{
	uint32_t most = 0;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t))
			most = MAX(most, absence_unconfirmed(&t->absence));
	return most;
}

void
state_absences_confirm(struct st_pool *pool, uint32_t tolerated)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		st_target_confirm(t, tolerated, pool->map_version);
}

void
state_absences_forget(struct st_pool *pool)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		st_target_confirmations_forget(t);
	state_resync_order_reset(pool);
}

/* Make the target's resync begin at this epoch, if that is earlier. */
static void
lack_lower(struct st_pool *pool, struct st_target *t, uint64_t lacks_from)
{
	if (t->lacks_from <= lacks_from)
		return;
	st_target_lack_from(t, lacks_from);
	if (t->lacks_unsure && lacks_from != 1)
		st_target_set_copy(t, MIN(t->copy_to, lacks_from));
	state_resync_again(pool, t->rank);
}

/* A resync can begin earlier only if the sources have kept the history of that time, which they do
 * for another absence and after a power cut. Otherwise it must compare everything. That is not
 * allowed after a loss, where lacks_from 1 would mean an empty target. */
void
state_absences_extend_back(struct state *st, struct st_pool *pool, uint64_t epoch,
			   enum absence_cover how)
{
	bool history_kept = false, after_loss = false, any = false;
	uint32_t last_fseq = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		after_loss |= st_target_in_loss(t);
		history_kept |=
		    t->lacks_from > 1 &&
		    (t->lacks_from < epoch || (t->lacks_unsure && how != ABSENCE_COVER_EVERYTHING));
	}
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->state != TGT_ST_DOWN || t->lacks_from < epoch ||
		    (after_loss && !t->lacks_unsure))
			continue;
		last_fseq = MAX(last_fseq, t->fseq);
		any = true;
	}
	if (!any || (!history_kept && (after_loss || how == ABSENCE_COVER_ESTIMATE)))
		return;
	state_map_changed(st, pool);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->fseq > last_fseq)
			continue;
		lack_lower(pool, t, epoch - 1);
		if (!history_kept)
			lack_lower(pool, t, 1);
	}
	state_rebuild_plan(st, pool, false);
}

/* --- members of the layout --- */

/* Return an upper bound on the absent members of any group. */
static uint32_t
absent_nr(const struct state *st, const struct st_pool *pool)
{
	enum census_unit unit = BY_DOMAIN;

	uvec_for_each (cont, const struct st_cont, &pool->conts)
		if (prop_num(&cont->props, DAOS_PROP_CO_REDUN_LVL, 0) == DAOS_PROP_CO_REDUN_RANK)
			unit = BY_RANK;
	return state_census(st, pool, unit, st_any_absent, NULL);
}

static void
wake(struct st_pool *pool, struct st_target *t)
{
	if (t->order == ORDER_WAITS)
		state_resync_again(pool, t->rank);
	st_target_wake(t);
}

void
state_resync_order_wake(struct st_pool *pool, uint32_t fseq)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->order == ORDER_WAITS && t->fseq < fseq && fseq <= t->decided_fseq)
			wake(pool, t);
}

void
state_resync_order_reset(struct st_pool *pool)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		wake(pool, t);
}

/* Return the highest fseq of the absent targets of other ranks, or 0. */
static uint32_t
last_failure(const struct st_pool *pool, uint32_t rank)
{
	uint32_t fseq = 0;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && t->rank != rank)
			fseq = MAX(fseq, t->fseq);
	return fseq;
}

/* The rank has reported that an undecided transaction blocks its resync, so it stops overtaking and
 * waits. If no other member is absent, that transaction needs targets that have left. The rank then
 * leaves too, and is reintegrated without the groups of that transaction. */
int
state_rank_blocked(struct state *st, struct st_pool *pool, uint32_t rank, uint32_t up_ver)
{
	uint32_t last_fseq = last_failure(pool, rank);
	bool any = false, overtook = false;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (last_fseq == 0 && st_target_down_with_shards(t))
			last_fseq = UINT32_MAX;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->rank != rank || t->up_ver != up_ver || t->fseq >= last_fseq)
			continue;
		if (last_fseq == UINT32_MAX ? t->state != TGT_ST_UP || st_target_in_loss(t)
					    : t->order != ORDER_OVERTAKES)
			continue;
		overtook |= t->order == ORDER_OVERTAKES;
		any = true;
		st_target_on(t, EV_WAIT);
		st_target_set_decided(t, last_fseq);
	}
	if (!any)
		return -DER_STALE;
	state_map_changed(st, pool);
	if (overtook)
		state_resync_again(pool, rank);
	state_rebuild_plan(st, pool, false);
	return 0;
}

/* The targets and gaps that resync next. They belong to one rank and have one fseq. */
struct next_resync {
	uint32_t rank, fseq;
	uint32_t last_fseq; /* of the other ranks' absent targets */
	uint32_t absent_nr; /* the most absent members that a group can have */
	bool may_split;     /* gaps may be opened */
	bool after_loss;    /* older copies are waiting for their turn */
	bool fills_gaps;    /* the gap of an empty target may overtake too */
};

static bool
resyncs_next(const struct next_resync *resync, const struct st_target *t)
{
	return t->rank == resync->rank && t->fseq == resync->fseq && t->state == TGT_ST_UP &&
	       t->order != ORDER_WAITS;
}

/* Tell whether the target has no data. One that merely has to compare everything still has its copy
 * and its confirmations. */
static bool
counts_as_empty(const struct st_target *t)
{
	return t->lacks_from == 1 && (t->copy_to == 0 || t->absence.missed_ver[0] == 0);
}

/* Tell whether a group can have sources while it lacks both an empty member and another one. */
static bool
may_fill_gaps(const struct st_pool *pool)
{
	return !old_pool_rule(pool, OLD_EMPTY_WAITS) && state_pool_tolerated(pool) > 1;
}

void
state_resync_order_refilled(struct st_pool *pool, const struct st_target *own)
{
	if (own->gap != 0 || !counts_as_empty(own) || !may_fill_gaps(pool))
		return;
	for (struct st_target *t = pool->targets + pool->target_nr; t < st_records_end(pool); t++) {
		if (t->id == own->id && counts_as_empty(t))
			st_target_wake(t);
	}
}

/* Tell whether the target leaves the groups that it shares with later failures to its gap. An
 * overtaken member must later compare all that the overtaker has copied. After an empty overtaker
 * that is everything, which would make a mere restart slow. So the gap of an empty target goes
 * ahead only when all its other groups are done. */
static bool
defers_shared_groups(const struct next_resync *resync, const struct st_target *t)
{
	return counts_as_empty(t) && (t->gap == 0 || !resync->fills_gaps || resync->after_loss);
}

/* Return the target's absence_need() for the failure other_fseq. After a loss, a target waits for
 * every later failure in the groups that the two targets share. */
static uint32_t
need_of(const struct next_resync *resync, const struct st_target *t, uint32_t other_fseq)
{
	if ((defers_shared_groups(resync, t) || resync->after_loss) && other_fseq > t->fseq)
		return ABSENCE_NEED_ALWAYS;
	return absence_need(counts_as_empty(t) ? &(struct absence){{0}} : &t->absence, t->fseq,
			    other_fseq);
}

/* Tell whether the record may have groups in which it must wait for a later failure. */
static bool
needs_gap(const struct next_resync *resync, const struct st_target *t)
{
	return resyncs_next(resync, t) && resync->last_fseq > t->decided_fseq &&
	       need_of(resync, t, resync->last_fseq) < MIN(resync->absent_nr, ABSENCE_NEED_NONE);
}

/* Find the returned targets that went down last. Returns whether they overtake a later failure. */
static bool
next_resync_find(const struct state *st, const struct st_pool *pool, struct next_resync *resync)
{
	const struct st_target *next = NULL;
	bool later = false;

	resync->may_split = !old_pool_rule(pool, OLD_NO_GROUPS);
	resync->fills_gaps = may_fill_gaps(pool);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->state == TGT_ST_UP && t->order != ORDER_WAITS &&
		    (next == NULL || t->fseq > next->fseq))
			next = t;
		resync->after_loss |= st_target_absent(t) && st_target_in_loss(t);
		/* placement does not know the groups of a recalled target */
		resync->may_split &= t->recalled == 0;
	}
	if (next == NULL)
		return false;
	resync->may_split &= !st_target_in_loss(next);
	resync->rank = next->rank;
	resync->fseq = next->fseq;
	resync->last_fseq = last_failure(pool, next->rank);
	resync->absent_nr = absent_nr(st, pool);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!st_target_absent(t) || t->fseq < next->fseq)
			continue;
		if (!resync->may_split && (!st_target_intact(t) || needs_gap(resync, t) ||
					   (t->fseq == next->fseq && t->rank != next->rank)))
			return false;
		later |= t->fseq > next->fseq;
	}
	return later;
}

/* Tell whether two neighbouring records are alike, so that they can share a gap number and its
 * rules. */
static bool
shares_rules(const struct st_target *prev, const struct st_target *t)
{
	return t->id == prev->id + 1 && t->gap == prev->gap && t->lacks_from == prev->lacks_from &&
	       memcmp(&t->absence, &prev->absence, sizeof(t->absence)) == 0;
}

/* Record in the map how much the target needs each absent target of another rank. Placement
 * computes from these rules which groups belong to the gap. */
static void
absent_rules_add(struct st_pool *pool, const struct next_resync *resync,
		 const struct st_target *own)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && t->rank != own->rank)
			state_rule_add(pool,
				       (struct map_rule){.kind = RULE_ABSENT,
							 .id = t->id,
							 .nr = 1,
							 .gap = t->gap,
							 .value = need_of(resync, own, t->fseq)});
}

static void
gaps_open(struct st_pool *pool, const struct next_resync *resync)
{
	uint32_t unused = 0, last = 0;

	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		struct st_target *t = &pool->targets[i], *shared;
		uint32_t gap;

		if (!needs_gap(resync, t)) {
			last = 0;
			continue;
		}
		if (last == 0 || !shares_rules(t - 1, t)) {
			unused = state_gap_number(pool);
			last = 0;
		}
		shared = state_gap_to_share(pool, t);
		gap = shared != NULL ? shared->gap : unused;
		if (gap != last)
			absent_rules_add(pool, resync, t);
		st_target_set_decided(t, resync->last_fseq);
		state_gap_open(pool, i, gap);
		last = gap;
	}
}

/* Decide who overtakes, and open the gaps for that. The overtaken targets get the overtaker's
 * lacks_from. The overtaker may store as replicas what they store as parity, so they must copy all
 * that it has copied. */
static void
members_plan(const struct state *st, struct st_pool *pool)
{
	uint64_t lacks_from = UINT64_MAX;
	struct next_resync resync = {0};
	bool any;

	state_gaps_close(pool);
	any = next_resync_find(st, pool, &resync);
	if (any)
		gaps_open(pool, &resync);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		bool overtakes = any && resyncs_next(&resync, t);

		if (t->order == ORDER_OVERTAKES && !overtakes && t->state == TGT_ST_UP)
			state_resync_again(pool, t->rank);
		if (overtakes)
			st_target_on(t, EV_OVERTAKE);
		else if (t->order == ORDER_OVERTAKES)
			st_target_on(t, EV_OVERTAKE_END);
		if (t->order == ORDER_WAITS && !st_target_absent(t))
			st_target_on(t, EV_WAIT_END);
		if (overtakes && !defers_shared_groups(&resync, t))
			lacks_from = MIN(lacks_from, t->lacks_from);
	}
	for (struct st_target *t = pool->targets; any && t < st_records_end(pool); t++)
		if (t->fseq > resync.fseq)
			lack_lower(pool, t, lacks_from);
}

/* --- members that have missed nothing --- */

static bool
may_have_missed_nothing(const struct st_target *t)
{
	return t->state == TGT_ST_UP && t->role == TGT_ROLE_IN && t->leave == 0 &&
	       t->order != ORDER_WAITS && !st_target_failed(t) && t->copy_to != 0 &&
	       !counts_as_empty(t);
}

struct returned {
	const struct st_target *own;
	uint32_t tolerated;
};

/* Tell whether the record was absent at every write that the returned target may have missed. If a
 * group cannot do without all such members, the group has had no such write. */
static bool
was_absent_too(const void *arg, const struct st_target *t)
{
	const struct returned *r = arg;

	return t == r->own || (st_target_absent(t) && absence_need(&r->own->absence, r->own->fseq,
								   t->fseq) > r->tolerated);
}

bool
state_rank_may_serve_early(const struct state *st, const struct st_pool *pool, uint32_t rank)
{
	struct target_span span = state_rank_targets(pool, rank);
	struct returned r = {.own = span.first};

	while (r.own < span.end && !may_have_missed_nothing(r.own))
		r.own++;
	if (r.own == span.end || pool->rule_nr >= SKIP_RULE_MAX / 2)
		return false;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_in_loss(t))
			return false;
	for (uint32_t i = 0, seen = 0; i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		r.tolerated = MAX(state_protection(cont).rd_fac, 1);
		if (!state_protection_seen(cont, &seen) &&
		    !state_cont_tolerates_without(st, cont, was_absent_too, &r))
			return true;
	}
	return false;
}

void
state_early_gaps_open(struct st_pool *pool, uint32_t rank)
{
	struct target_span span = state_rank_targets(pool, rank);
	uint32_t first = span.first - pool->targets, end = span.end - pool->targets, gap = 0;

	for (uint32_t i = first; i < end; i++) {
		const struct st_target *t = &pool->targets[i];

		if (!may_have_missed_nothing(t)) {
			gap = 0;
			continue;
		}
		if (gap == 0 || !shares_rules(t - 1, t) || t[-1].fseq != t->fseq) {
			gap = state_gap_number(pool);
			state_rule_add(pool, (struct map_rule){.kind = RULE_ABSENT,
							       .id = t->id,
							       .nr = end - i,
							       .value = ABSENCE_NEED_RESYNC});
			absent_rules_add(pool, &(struct next_resync){0}, t);
		}
		state_gap_resyncing(pool, i, gap);
	}
}

/* --- targets that have left as PARTIAL --- */

static bool
left_with(const struct st_target *t, const struct st_target *other)
{
	return t->role != TGT_ROLE_IN && t->role != TGT_ROLE_NEW && t->out_seq == other->out_seq;
}

/* Return the fseq of the targets that failed next after this one, if the two may swap their places,
 * and otherwise 0. */
static uint32_t
next_failure_fseq(const struct st_pool *pool, const struct st_target *back)
{
	uint32_t fseq = UINT32_MAX;

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (left_with(t, back) && t->fseq > back->fseq)
			fseq = MIN(fseq, t->fseq);
	if (fseq == UINT32_MAX ||
	    absence_need(&back->absence, back->fseq, fseq) != ABSENCE_NEED_NONE)
		return 0;
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!left_with(t, back) || (t->fseq != fseq && t->fseq != back->fseq))
			continue;
		if (t->role != TGT_ROLE_PARTIAL || !st_target_intact(t))
			return 0;
		if (t->fseq == fseq ? t->state != TGT_ST_DOWN || t->up_ver > t->fseq
				    : t->rank != back->rank)
			return 0;
	}
	return fseq;
}

/* Placement keeps the PARTIAL members that failed last. If nothing was written between two
 * failures, their order does not matter. So a returned target swaps places with one that is still
 * down, and the groups that waited for the latter become available. Returns false if there is no
 * later failure to swap with. */
static bool
partial_swap_order(struct st_pool *pool, const struct st_target *back)
{
	uint32_t from = back->fseq, to = next_failure_fseq(pool, back);

	if (to == 0)
		return false;
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (left_with(t, back) && t->fseq == from) {
			st_target_reorder(t, to);
		} else if (left_with(t, back) && t->fseq == to) {
			st_target_reorder(t, from);
			st_target_forget_return(t);
		}
	}
	return true;
}

void
state_resync_order_plan(const struct state *st, struct st_pool *pool)
{
	uint32_t last_fseq = 0;

	if (old_system_rule(st, OLD_BOUNDED_ABSENCES))
		return;
	members_plan(st, pool);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->role != TGT_ROLE_PARTIAL || t->state != TGT_ST_UPIN ||
		    t->up_ver != pool->map_version || t->fseq == last_fseq)
			continue;
		while (partial_swap_order(pool, t))
			;
		last_fseq = t->fseq;
	}
}
