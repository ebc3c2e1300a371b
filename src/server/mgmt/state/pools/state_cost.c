/*
 * Computes what containers lose if the storage of some targets ("the set") is given up, and records
 * that loss. The leader asks for the cost before it replaces storage or forces an exclusion
 * (leader/cost.c). state_loss.c records the loss when the command is applied.
 *
 * Of the absent members of a group, the one that went down last has every write (away.c). Those
 * that went down earlier have older copies. If a container's rd_fac covers the set together with
 * those, the loss costs nothing. Otherwise some groups are rolled back to the older copies, or are
 * lost. The cost of a container is a set of flags: it loses its data without redundancy
 * (COST_UNPROTECTED), recent writes (COST_RECENT) or redundant data (COST_GONE), or it would lose
 * more if the targets in doubt were lost too (COST_AT_RISK).
 *
 * Recording a loss has three effects. The container becomes UNCLEAN. It stores the pool map of that
 * moment, from which the engines compute the outcome for each group (server/dtx/loss_outcome.c).
 * And the absent targets get a new order of failures, so that they resync from the newest copy to
 * the oldest, and the empty ones last.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/state/pools/state_cost.h"

#include <sys/param.h>

#include <daos_prop.h>

#include "base/code_probe.h"
#include "base/hlc.h"
#include "base/time_units.h"
#include "proto/feature.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/id_use.h"
#include "server/mgmt/state/must.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/state/pools/state_groups.h"

enum { EPOCH_AHEAD_MS = 1000 }; /* how far a write's epoch may be ahead of the system time */

struct loss {
	const struct state *st;
	const struct loss_question *q;
	uint32_t last_fseq; /* the highest written_until() of the members in the set */
	uint64_t last_ms;   /* when the last target of the set went down, or now */
	/* The PARTIAL target of the set that went down last, or NULL. Its groups have kept it as a
	 * member. */
	const struct st_target *kept;
	uint64_t reverted_to; /* not 0: the set has reverted storage from this epoch */
};

static uint64_t
epoch_of_ms(uint64_t ms)
{
	return hlc_from_ns(ms * MS_NS);
}

/* Return the first map version whose writes the target may lack. */
static uint32_t
written_until(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && !st_target_absent(t) ? UINT32_MAX : t->fseq;
}

static struct loss
loss_of(const struct state *st, const struct st_pool *pool, const struct loss_question *q)
{
	struct loss loss = {.st = st, .q = q};

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!target_set_has(q->set, t))
			continue;
		if (t->role == TGT_ROLE_IN)
			loss.last_fseq = MAX(loss.last_fseq, written_until(t));
		if (t->role == TGT_ROLE_PARTIAL && (loss.kept == NULL || t->fseq > loss.kept->fseq))
			loss.kept = t;
		loss.last_ms = MAX(loss.last_ms, t->state == TGT_ST_DOWN ? t->down_ms : st->now_ms);
	}
	return loss;
}

/* --- the targets --- */

static bool
in_set(const struct loss *loss, const struct st_target *t)
{
	return target_set_has(loss->q->set, t);
}

/* Return the epoch up to which an absent target has all writes, or 0 if it has no usable copy. */
static uint64_t
copy_of(const struct state *st, const struct st_target *t)
{
	if (old_system_rule(st, OLD_NO_OLDER_COPIES))
		return 0;
	/* A target that went down before the system was converted has no copy_to. */
	return t->copy_to != 0 ? t->copy_to : t->lacks_from > 1 ? t->lacks_from : 0;
}

/* Tell whether the target is outside the set, and may lack writes that only the set has. */
static bool
may_be_older(const struct loss *loss, const struct st_target *t)
{
	if (in_set(loss, t))
		return false;
	if (t->role == TGT_ROLE_PARTIAL)
		return loss->kept != NULL && t->out_seq == loss->kept->out_seq &&
		       t->fseq <= loss->kept->fseq;
	return t->role == TGT_ROLE_IN && st_target_absent(t) && t->fseq <= loss->last_fseq;
}

/* Return copy_of() if may_be_older(), and otherwise 0. A vacant member has no copy once the kept
 * member has returned, because the vacant one deletes its shard then. */
static uint64_t
older_copy(const struct loss *loss, const struct st_target *t)
{
	if (!may_be_older(loss, t) || (t->role == TGT_ROLE_PARTIAL && loss->kept != NULL &&
				       loss->kept->up_ver > loss->kept->fseq))
		return 0;
	return copy_of(loss->st, t);
}

static bool
is_in_doubt(const struct loss *loss, const struct st_target *t)
{
	return loss->q->in_doubt != NULL && !in_set(loss, t) && loss->q->in_doubt(loss->q->arg, t);
}

/* Tell whether a member lacks the newest writes after the loss. A recalled former owner does not
 * count, because it only replaces another member. */
static bool
lacks_newest(const void *loss, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && !st_target_former(t) &&
	       (in_set(loss, t) || may_be_older(loss, t));
}

static bool
lacks_all(const void *loss, const struct st_target *t)
{
	return lacks_newest(loss, t) && older_copy(loss, t) == 0;
}

static bool
may_lack_newest(const void *loss, const struct st_target *t)
{
	return lacks_newest(loss, t) || (t->role == TGT_ROLE_IN && is_in_doubt(loss, t));
}

static bool
is_member_in_doubt(const void *loss, const struct st_target *t)
{
	return map_role_has_shards(t->role) && is_in_doubt(loss, t);
}

/* Return the epoch of the oldest of the older copies, or 0. */
static uint64_t
oldest_copy(const struct st_pool *pool, const struct loss *loss)
{
	uint64_t oldest = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		uint64_t copy = older_copy(loss, t);

		if (copy != 0 && (oldest == 0 || copy < oldest))
			oldest = copy;
	}
	return oldest;
}

/* --- the cost --- */

static bool
is_partial_without_copy(const void *loss, const struct st_target *t)
{
	return t->role == TGT_ROLE_PARTIAL &&
	       (in_set(loss, t) || (may_be_older(loss, t) && older_copy(loss, t) == 0));
}

/* Return an upper bound on the cost. It assumes that one group has a member on every target that
 * lacks something. */
static uint32_t
cost_bound(const struct st_cont *cont, const struct loss *loss)
{
	const struct st_pool *pool = cont->pool;
	const struct state *st = loss->st;
	bool unprotected = prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0) == 0;
	bool member = false, keeps = false, partial, exceeds;
	uint32_t cost;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!in_set(loss, t))
			continue;
		member |= t->role == TGT_ROLE_IN;
		keeps |= state_target_keeps(st, cont, t);
	}
	cost = unprotected && (member || keeps) ? COST_UNPROTECTED : 0;
	partial = keeps && loss->kept != NULL && state_cont_is_partial(cont);
	exceeds = member && !state_cont_tolerates_without(st, cont, lacks_newest, loss);
	if ((partial || exceeds) && oldest_copy(pool, loss) != 0)
		cost |= COST_RECENT;
	if (exceeds && !state_cont_tolerates_without(st, cont, lacks_all, loss))
		cost |= COST_GONE;
	if (partial && ((cost & COST_RECENT) == 0 ||
			!state_cont_tolerates(st, cont, is_partial_without_copy, loss)))
		cost |= COST_GONE;
	/* If the kept member does not return, a vacant member has the only copy. */
	if (((member && !state_cont_tolerates_without(st, cont, may_lack_newest, loss)) ||
	     (loss->kept != NULL && state_cont_is_partial(cont))) &&
	    st_pool_any(pool, is_member_in_doubt, loss))
		cost |= COST_AT_RISK;
	return cost;
}

struct group_cost {
	const struct st_pool *pool;
	const struct loss *loss;
	uint32_t cost;
};

static uint32_t
cost_flags(void *arg, const struct st_target *t)
{
	const struct group_cost *c = arg;

	return in_set(c->loss, t) | is_in_doubt(c->loss, t) << 1;
}

static uint32_t fseq_after(const struct st_pool *pool, const struct loss *loss,
			   const struct st_target *t);

static uint32_t
cost_fseq(void *arg, const struct st_target *t)
{
	const struct group_cost *c = arg;

	return fseq_after(c->pool, c->loss, t);
}

/* Tell whether the group may have written without this member, before the map version `until`. */
static bool
has_missed(const struct loss *loss, const struct st_group *g, const struct st_target *t,
	   uint32_t until)
{
	if (!may_be_older(loss, t))
		return false;
	/* The target is being replaced. Only a recorded loss stops the rebuild from giving up its
	 * copy. */
	if (t->leave != 0 && t->leave != TGT_ROLE_PARTIAL)
		return true;
	if (t->fseq > until)
		return false;
	if (until == UINT32_MAX && loss->q->ahead) /* the map still has the set up */
		return true;
	return t->fseq == until || !st_target_intact(t) || older_copy(loss, t) == 0 ||
	       absence_need(&t->absence, t->fseq, until) <=
		   MIN(g->tolerated, ABSENCE_TOLERATED_MAX);
}

/* Add the cost for one possible group, by counting the members that lack writes or have no copy. */
static void
cost_visit(void *arg, const struct st_group *g)
{
	uint32_t until = 0, lacking_nr = 0, empty_nr = 0, doubted_nr = 0;
	struct group_cost *c = arg;
	bool hit = false;

	for (const struct st_member *m = g->members; m < g->members + g->nr; m++) {
		if (in_set(c->loss, m->record)) {
			hit = true;
			until = MAX(until, written_until(m->record));
		}
	}
	for (const struct st_member *m = g->members; hit && m < g->members + g->nr; m++) {
		if (m->vacant || in_set(c->loss, m->record) ||
		    has_missed(c->loss, g, m->record, until)) {
			lacking_nr++;
			empty_nr += m->vacant || older_copy(c->loss, m->record) == 0;
		} else {
			doubted_nr += is_in_doubt(c->loss, m->record);
		}
	}
	c->cost |= (lacking_nr + doubted_nr > g->tolerated ? COST_AT_RISK : 0) |
		   (lacking_nr > g->tolerated ? COST_RECENT : 0) |
		   (empty_nr > g->tolerated ? COST_GONE : 0);
}

/* Return the container's cost: the upper bound, refined by the possible groups. The groups cannot
 * refine the bound while an earlier loss is being repaired, because older copies may have emptied
 * shards that the map does not show. */
static uint32_t
cost_of(const struct st_cont *cont, const struct loss *loss)
{
	struct group_cost c = {.pool = cont->pool, .loss = loss, .cost = COST_UNPROTECTED};
	struct group_search search = {cost_flags, cost_fseq, cost_visit, &c};
	uint32_t bound = cost_bound(cont, loss);

	if ((bound & ~COST_UNPROTECTED) == 0 || st_pool_has(cont->pool, st_target_in_loss) ||
	    !state_groups_visit(loss->st, cont->pool, state_protection(cont), &search))
		return bound;
	return (c.cost & ~bound & COST_RECENT) != 0 ? bound : bound & c.cost;
}

/* Compute the cost for each kind of protection in the pool, and return the union of the flags. */
static uint32_t
costs_of(const struct st_pool *pool, const struct loss *loss, uint32_t *ret_costs)
{
	uint32_t all = 0;

	for (uint32_t i = 0, seen = 0; i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];
		uint32_t cost;

		if (state_protection_seen(cont, &seen))
			continue;
		cost = cost_of(cont, loss);
		all |= cost;
		if (ret_costs != NULL)
			ret_costs[state_protection_idx(cont)] = cost;
	}
	return all;
}

static struct loss_span
span_of(const struct st_pool *pool, const struct loss *loss)
{
	return (struct loss_span){.from = oldest_copy(pool, loss),
				  .to = epoch_of_ms(loss->last_ms + EPOCH_AHEAD_MS)};
}

uint32_t
state_loss_cost(const struct state *st, const struct st_pool *pool, const struct loss_question *q,
		uint32_t *ret_costs, struct loss_span *span)
{
	struct loss loss = loss_of(st, pool, q);
	uint32_t cost = costs_of(pool, &loss, ret_costs);

	if (span != NULL && (cost & COST_RECENT) != 0) {
		struct loss_span own = span_of(pool, &loss);

		span->from = span->to == 0 ? own.from : MIN(span->from, own.from);
		span->to = MAX(span->to, own.to);
	}
	return cost;
}

bool
state_loss_affects(const struct state *st, const struct st_pool *pool, const struct target_set *set)
{
	return state_loss_cost(st, pool, &(struct loss_question){.set = set}, NULL, NULL) != 0;
}

bool
state_loss_affects_cont(const struct state *st, const struct st_cont *cont,
			const struct target_set *set)
{
	const struct loss_question q = {.set = set};
	struct loss loss = loss_of(st, cont->pool, &q);

	return cost_of(cont, &loss) != 0;
}

/* --- the order of the failures --- */

/* Tell whether this absent target's copy is at least as new as that epoch. */
static bool
copy_is_as_new(const struct state *st, const struct st_target *t, uint64_t epoch)
{
	uint64_t down_ms = t->first_down_ms != 0 ? t->first_down_ms : t->down_ms;

	return copy_of(st, t) != 0 &&
	       (st_target_reverted(t) ? t->copy_to : epoch_of_ms(down_ms)) >= epoch;
}

/* Return how far a PARTIAL target may move forward in the order of failures. It must not pass a
 * target that left with it and was given up. Placement would then give their common groups new
 * members, and the recorded loss would not show that those groups are lost. */
static uint32_t
earliest_fseq(const struct st_pool *pool, const struct st_target *t)
{
	uint32_t fseq = 0;

	for (const struct st_target *o = pool->targets; o < st_records_end(pool); o++)
		if ((st_target_map_role(o) == TGT_ROLE_OUT ||
		     st_target_map_role(o) == TGT_ROLE_EXCLUDED) &&
		    o->out_seq == t->out_seq && o->fseq <= t->fseq)
			fseq = MAX(fseq, o->fseq);
	return fseq;
}

/* Return the last fseq that is before those of the PARTIAL targets with a newer copy. */
static uint32_t
fseq_before_newer(const struct st_pool *pool, const struct loss *loss, const struct st_target *t)
{
	uint32_t fseq = t->fseq;

	for (const struct st_target *o = pool->targets; o < st_records_end(pool); o++)
		if (o->role == TGT_ROLE_PARTIAL && older_copy(loss, o) != 0 && o->fseq <= fseq &&
		    copy_is_as_new(loss->st, o, loss->reverted_to))
			fseq = o->fseq > 0 ? o->fseq - 1 : 0;
	return fseq;
}

/* Return the new fseq of a PARTIAL target of the set. It moves before the members with a newer
 * copy, so that placement makes it vacant and keeps one of those. */
static uint32_t
vacant_fseq(const struct st_pool *pool, const struct loss *loss, const struct st_target *t)
{
	const uint32_t fseq = fseq_before_newer(pool, loss, t);

	if (fseq == t->fseq)
		return fseq;
	CODE_PROBE("empty-target-goes-first", loss->reverted_to == 0 && fseq > 0);
	/* An empty target moves to the very front, so that it does not share its fseq with reverted
	 * storage that moves forward later. */
	return MAX(loss->reverted_to != 0 ? fseq : 0, earliest_fseq(pool, t));
}

/* Return the fseq that the target has after the loss. Only those of PARTIAL targets change here. */
static uint32_t
fseq_after(const struct st_pool *pool, const struct loss *loss, const struct st_target *t)
{
	if (t->role != TGT_ROLE_PARTIAL)
		return t->fseq;
	if (old_pool_rule(pool, OLD_NO_GROUPS))
		return in_set(loss, t) ? fseq_before_newer(pool, loss, t) : t->fseq;
	if (in_set(loss, t))
		return vacant_fseq(pool, loss, t);
	/* An empty target can share its fseq with an older copy, which placement must keep. */
	if (loss->reverted_to == 0 && !old_system_rule(loss->st, OLD_RELEASE_8) &&
	    may_be_older(loss, t) && copy_of(loss->st, t) == 0)
		return vacant_fseq(pool, loss, t);
	/* A target that was empty when it left also moves to the front, as in vacant_fseq(). */
	if (loss->reverted_to != 0 && loss->kept != NULL && t->copy_to == 0 &&
	    t->fseq == vacant_fseq(pool, loss, loss->kept))
		return earliest_fseq(pool, t);
	return t->fseq;
}

static void
partials_reorder(struct st_pool *pool, struct loss loss)
{
	struct st_target kept;

	if (loss.kept == NULL)
		return;
	kept = *loss.kept; /* its fseq changes below */
	loss.kept = &kept;
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		st_target_reorder(t, fseq_after(pool, &loss, t));
}

static bool
is_absent_member(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && st_target_absent(t);
}

/* Return the fseq for reverted storage, which is that of the first member with a newer copy. */
static uint32_t
reverted_fseq(const struct st_pool *pool, const struct loss *loss)
{
	uint32_t fseq = pool->map_version;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (is_absent_member(t) && !in_set(loss, t) &&
		    copy_is_as_new(loss->st, t, loss->reverted_to))
			fseq = MIN(fseq, t->fseq);
	return fseq;
}

/* Tell whether an unfinished resync has added some later writes to the target's copy. */
static bool
is_mixed(const struct st_target *t)
{
	/* After renumber(), its fseq no longer shows that it has returned in between. */
	bool failed_twice = t->first_down_ms != 0 && t->down_ms > t->first_down_ms;

	CODE_PROBE("mixed-after-renumbering", failed_twice && is_absent_member(t) &&
						  t->state != TGT_ST_UP && t->up_ver <= t->fseq);
	return is_absent_member(t) &&
	       (t->state == TGT_ST_UP || t->up_ver > t->fseq || failed_twice);
}

static bool
is_other_absent(const void *loss, const struct st_target *t)
{
	return is_absent_member(t) && !in_set(loss, t);
}

static bool
was_being_filled(const void *arg, const struct st_target *t)
{
	const struct loss *loss = arg;

	return in_set(loss, t) && is_absent_member(t) && copy_of(loss->st, t) == 0;
}

/* Tell whether the target has a mixed copy, and a newer copy is not up to date either. Each then
 * has writes that the other lacks, and an ordinary resync would not make them equal. */
static bool
diverges(const struct st_pool *pool, const struct loss *loss, const struct st_target *t)
{
	if (!is_mixed(t) || st_target_former(t) || older_copy(loss, t) == 0)
		return false;
	if (loss->reverted_to != 0 && !copy_is_as_new(loss->st, t, loss->reverted_to))
		return !st_target_has_last_copy(t) || !st_pool_any(pool, was_being_filled, loss);
	for (const struct st_target *o = pool->targets; o < st_records_end(pool); o++)
		if (o->fseq > t->fseq && o->rank != t->rank && older_copy(loss, o) != 0)
			return true;
	return false;
}

/* Make each diverged target resync from the beginning. It empties the shards that their groups do
 * not need. If no group can need any, the whole target counts as empty. */
static void
restart_diverged(struct st_pool *pool, const struct loss *loss)
{
	bool useless = loss->reverted_to != 0;

	for (uint32_t i = 0, seen = 0; useless && i < pool->conts.nr; i++)
		useless =
		    state_protection_seen(pool->conts.v[i], &seen) ||
		    state_cont_tolerates_without(loss->st, pool->conts.v[i], is_other_absent, loss);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!diverges(pool, loss, t))
			continue;
		st_target_set_copy(t, copy_of(loss->st, t));
		st_target_lack_from(t, 1);
		if (useless && !st_target_has_last_copy(t) &&
		    !copy_is_as_new(loss->st, t, loss->reverted_to))
			st_target_forget_copy(t);
	}
}

/* Tell whether a comes before b in the new order. Equal values of fseq occur among targets that
 * have left, and between reverted storage and the first newer copy. */
static bool
precedes(const struct loss *loss, const struct st_target *a, const struct st_target *b)
{
	if (a->fseq != b->fseq)
		return a->fseq < b->fseq;
	if (in_set(loss, a) != in_set(loss, b))
		return in_set(loss, a);
	return a->copy_to < b->copy_to;
}

/* Give the absent members a new order of failures: first all without a copy, then the others from
 * the oldest copy to the newest. The last failure resyncs first, so each one finds the newer copies
 * up to date. */
static void
renumber(struct st_pool *pool, const struct loss *loss)
{
	struct st_target *end = st_records_end(pool);
	uint32_t base = ++pool->map_version;

	for (struct st_target *t = pool->targets; t < end; t++)
		if (is_absent_member(t) && t->copy_to == 0)
			st_target_reorder(t, base);
	for (;;) {
		struct st_target first = {.copy_to = 0};

		for (const struct st_target *t = pool->targets; t < end; t++)
			if (is_absent_member(t) && t->fseq < base &&
			    (first.copy_to == 0 || precedes(loss, t, &first)))
				first = *t;
		if (first.copy_to == 0)
			return;
		pool->map_version++;
		for (struct st_target *t = pool->targets; t < end; t++)
			if (is_absent_member(t) && t->fseq < base && !precedes(loss, &first, t))
				st_target_reorder(t, pool->map_version);
	}
}

/* Tell whether the target's rank followed a history that a recovery of the service has discarded.
 * It then has only an older copy, however late it went down. */
static bool
has_other_history(const struct loss *loss, const struct st_target *t)
{
	const struct st_rank *rank = state_rank(loss->st, t->rank);

	return loss->reverted_to != 0 && rank != NULL && rank->diverged_at != 0 &&
	       is_other_absent(loss, t) && copy_of(loss->st, t) != 0;
}

/* Make the pool wait for the older copies, even for targets that it was about to replace. */
static void
older_copies_await(struct st_pool *pool, const struct loss *loss)
{
	struct st_target *end = st_records_end(pool);

	for (struct st_target *t = pool->targets; t < end; t++) {
		if (older_copy(loss, t) != 0 || has_other_history(loss, t))
			st_target_on(t, EV_LAST_COPY);
		if (!is_absent_member(t) || in_set(loss, t))
			continue;
		st_target_set_copy(t, copy_of(loss->st, t));
		if (t->copy_to != 0)
			st_target_stay(t);
	}
}

static void
resync_begin(struct st_pool *pool, struct st_target *t)
{
	st_target_on(t, EV_RESYNC);
	st_target_lack_from(t, 1);
	state_resync_again(pool, t->rank);
}

/* Start the resync of last copies whose state is UPIN. Such a target is PARTIAL, and has not
 * resynced because it was a vacant member. */
static void
last_copies_resync(struct st_pool *pool)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_has_last_copy(t) && t->state == TGT_ST_UPIN)
			resync_begin(pool, t);
}

/* Make the former owners members again, with the oldest copies. They count as reverted storage,
 * because they may have missed EC aggregations too. */
static void
recall_formers(struct st_pool *pool, const struct loss *loss)
{
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (!st_target_former(t) || t->copy_to == 0 || t->recalled != 0 ||
		    in_set(loss, t) || state_rank_is_removed(loss->st, t->rank))
			continue;
		st_target_recall(t);
		if (t->state == TGT_ST_UPIN)
			resync_begin(pool, t);
	}
}

/* --- the record --- */

/* Tell whether the target's older copy has waited for a newer one ever since the last loss. */
static bool
never_began_resync(const struct st_pool *pool, const struct st_target *t)
{
	for (const struct st_target *o = pool->targets;
	     st_target_has_last_copy(t) && o < st_records_end(pool); o++)
		if (st_target_has_last_copy(o) && is_absent_member(o) && o->fseq > t->fseq &&
		    o->rank != t->rank)
			return true;
	return false;
}

/* Describe a target in the map of a recorded loss. The fields have special meanings there
 * (Mgmt.Loss): DOWN is a lost target, UP an older copy, and lacks_from the epoch of its copy. */
static void
target_describe(const struct st_pool *pool, const void *arg, const struct st_target *t,
		Mgmt__Target *m)
{
	const struct loss *loss = arg;

	m->fseq = fseq_after(pool, loss, t);
	/* A member that is up to date has taken part in all writes so far
	 * (loss_member_kept_writes()). */
	if (t->role == TGT_ROLE_IN && !st_target_absent(t))
		m->fseq = pool->map_version;
	m->state = TGT_ST_UPIN;
	if (in_set(loss, t)) {
		m->state = TGT_ST_DOWN;
		m->lacks_from = loss->reverted_to != 0       ? loss->reverted_to
				: st_target_has_last_copy(t) ? t->copy_to
							     : 0;
		m->lacks_unsure = loss->reverted_to != 0;
		if (m->lacks_unsure && t->role == TGT_ROLE_IN)
			m->fseq = reverted_fseq(pool, loss);
	} else if (may_be_older(loss, t)) {
		m->state = TGT_ST_UP;
		m->lacks_from = older_copy(loss, t);
		m->lacks_unsure = st_target_reverted(t);
		/* Nothing shows whether a PARTIAL target had begun a resync before it left. */
		if (m->lacks_from != 0 && (is_mixed(t) || t->role == TGT_ROLE_PARTIAL))
			m->copy |= TGT_COPY_MIXED;
		if (diverges(pool, loss, t))
			m->copy |= TGT_COPY_DIVERGED;
		if (is_absent_member(t) && never_began_resync(pool, t))
			m->copy |= TGT_COPY_WAITS;
		m->up_ver = loss->reverted_to != 0 && !is_in_doubt(loss, t) &&
			    copy_is_as_new(loss->st, t, loss->reverted_to);
	} else if (is_member_in_doubt(loss, t)) {
		m->state = TGT_ST_UP;
		m->lacks_from = loss->reverted_to;
	}
}

/* Return the pool map that is stored with the loss. */
static Mgmt__PoolMap *
loss_map(struct arena *a, const struct st_pool *pool, const struct loss *loss)
{
	Mgmt__PoolMap *map = must(state_layout_msg(a, loss->st, pool, target_describe, loss));

	for (uint32_t i = 0; i < pool->conts.nr; i++)
		map->loss_ver =
		    MAX(map->loss_ver, ((const struct st_cont *)pool->conts.v[i])->loss_ver);
	return map;
}

/* Append a loss to the container's packed list. Protobuf allows that by concatenation. */
static void
loss_append(const struct state *st, struct st_cont *cont, Mgmt__Loss *loss)
{
	bool posix =
	    prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX;
	Mgmt__Losses list = MGMT__LOSSES__INIT;
	struct blob *all = &cont->losses;
	struct arena arena = {0};
	uint64_t next = cont->oid_next;
	const Mgmt__IdUse *use = posix && !old_system_rule(st, OLD_RELEASE_9)
				     ? id_use_concede(&arena, cont, &next)
				     : must(id_use_unpack(&arena, cont));

	/* Objects with later ids are not affected. That holds only for libdfs, which gets all its
	 * ids from the service. */
	loss->oid_from = posix ? next : UINT64_MAX;
	loss->program_ranges = use->program_ranges;
	loss->n_program_ranges = use->n_program_ranges;
	list.losses = &loss;
	list.n_losses = 1;
	all->data =
	    must(mem_realloc(all->data, all->len + mgmt__losses__get_packed_size(&list), 1));
	all->len += mgmt__losses__pack(&list, all->data + all->len);
	arena_fini(&arena);
	cont->loss_ver = loss->map->version;
	st_move_loss(&cont->pool->move, cont->loss_ver);
	state_absences_forget(cont->pool);
	st_move_forget_copies(&cont->pool->move);
}

bool
state_loss_record(const struct state *st, struct st_pool *pool, const struct target_set *set)
{
	struct st_target *end = st_records_end(pool);
	struct loss_question q = {.set = set};
	struct loss loss = loss_of(st, pool, &q);
	Mgmt__PoolMap *map = NULL;
	struct arena arena = {0};
	struct loss_span span;
	uint32_t costs[PROTECTION_NR] = {0};
	bool recent = false;

	if ((costs_of(pool, &loss, costs) & COST_GONE) != 0) {
		recall_formers(pool, &loss);
		costs_of(pool, &loss, costs);
	}
	span = span_of(pool, &loss);
	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		uint32_t cost = costs[state_protection_idx(pool->conts.v[i])];
		Mgmt__Loss m = MGMT__LOSS__INIT;

		if (cost == 0)
			continue;
		map = map != NULL ? map : loss_map(&arena, pool, &loss);
		m.map = map;
		m.from = (cost & COST_RECENT) != 0 ? span.from : 0;
		m.to = (cost & COST_RECENT) != 0 ? span.to : 0;
		m.gone = m.to != 0 && cost != COST_RECENT;
		old_loss_trim(st, pool, &q, &m);
		loss_append(st, pool->conts.v[i], &m);
		state_cont_status_set(pool->conts.v[i], DAOS_PROP_CO_UNCLEAN);
		recent |= m.to != 0;
	}
	arena_fini(&arena);
	if (recent) {
		restart_diverged(pool, &loss);
		older_copies_await(pool, &loss);
	}
	partials_reorder(pool, loss);
	for (struct st_target *t = pool->targets; t < end; t++) {
		if (!in_set(&loss, t))
			continue;
		/* If no container records a loss, the copy stays usable for a later one. */
		if (map != NULL)
			st_target_set_copy(t, 0);
		if (st_target_has_last_copy(t))
			st_target_on(t, EV_LAST_COPY_END);
	}
	if (recent) {
		renumber(pool, &loss);
		last_copies_resync(pool);
	}
	return recent;
}

/* Record reverted storage in the containers. Those that may have lost writes become UNCLEAN. If the
 * storage keeps last copies, the others get an accepted record, which their targets need. */
static void
reverted_append(struct st_pool *pool, struct loss *loss, uint64_t epoch, bool keeps_copies)
{
	const struct state *st = loss->st;
	uint64_t parted_at = state_rank(st, *loss->q->set->ranks)->parted_at;
	uint32_t costs[PROTECTION_NR] = {0};
	bool marks = !old_system_rule(st, OLD_RELEASE_9);
	Mgmt__Loss m = MGMT__LOSS__INIT;
	struct arena arena = {0};

	if (marks)
		costs_of(pool, loss, costs);
	loss->reverted_to = m.from = epoch;
	m.parted_at = keeps_copies ? parted_at : 0;
	m.to = epoch_of_ms(st->now_ms + EPOCH_AHEAD_MS);
	/* A group with a vacant member may have no copy left, and the checker must reset it. */
	m.gone = state_pool_incomplete(st, pool);
	if (keeps_copies)
		restart_diverged(pool, loss);
	m.map = loss_map(&arena, pool, loss);
	old_loss_trim(st, pool, loss->q, &m);
	uvec_for_each (cont, struct st_cont, &pool->conts) {
		uint32_t cost = costs[state_protection_idx(cont)];
		/* No other rank has what users have written in a discarded history. */
		bool lost = (keeps_copies ? cost : cost & COST_UNPROTECTED) != 0 ||
			    (marks && parted_at != 0);
		bool accepted = !lost && cont->accepted_ver >= cont->loss_ver;

		if (!lost && !keeps_copies)
			continue;
		loss_append(st, cont, &m);
		if (accepted)
			cont->accepted_ver = cont->loss_ver;
		else
			state_cont_status_set(cont, DAOS_PROP_CO_UNCLEAN);
	}
	arena_fini(&arena);
}

void
state_loss_record_reverted(const struct state *st, struct st_pool *pool,
			   const struct loss_question *q, uint64_t epoch, bool keeps_copies)
{
	struct st_target *end = st_records_end(pool);
	struct loss loss = loss_of(st, pool, q);

	reverted_append(pool, &loss, epoch, keeps_copies);
	if (!keeps_copies)
		return;
	older_copies_await(pool, &loss);
	partials_reorder(pool, loss);
	for (struct st_target *t = pool->targets; t < end; t++) {
		if (!in_set(&loss, t) || (t->role != TGT_ROLE_IN && t->role != TGT_ROLE_PARTIAL))
			continue;
		st_target_copy_begin(t, epoch, st->now_ms);
		st_target_on(t, EV_REVERT);
		st_target_on(t, EV_LAST_COPY);
		if (t->role == TGT_ROLE_IN) {
			st_target_bring_to(t, TGT_ST_DOWN);
			st_target_absence_begin(t, reverted_fseq(pool, &loss), 1, false);
			st_target_stay(t);
		}
	}
	renumber(pool, &loss);
	last_copies_resync(pool);
	/* Resyncs begin again, because their targets may have prepared writes that are now given
	 * up. */
	for (struct st_target *t = pool->targets; t < end; t++)
		if (t->state == TGT_ST_UP)
			st_target_restart_resync(t, pool->map_version);
}

void
state_loss_accept(struct state *st, struct st_cont *cont)
{
	if (state_exclusions_affect(st, cont)) {
		state_exclusions_complete(st, cont->pool);
		state_cont_status_set(cont, DAOS_PROP_CO_HEALTHY);
	}
	if (cont->accepted_ver >= cont->loss_ver)
		return;
	cont->accepted_ver = cont->loss_ver;
	state_map_changed(st, cont->pool);
	st_move_loss(&cont->pool->move, cont->pool->map_version);
}
