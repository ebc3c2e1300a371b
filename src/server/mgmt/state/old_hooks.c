/*
 * The old rules that act within a command (old_hooks.h). A log of an earlier release must replay to
 * the same state as it did there. Each hook therefore restores some old rules, and does nothing in
 * a state whose features have ended them.
 */
#include "server/mgmt/state/old_hooks.h"

#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/pools/state_cost.h"

bool
old_lacks(uint64_t features, unsigned bit)
{
	return (bit >= OLD_RELEASE_7 || (features & FEAT_LEVEL_7) == 0) &&
	       (features >> bit & 1) == 0;
}

bool
old_system_rule(const struct state *st, enum old_system_rule rule)
{
	return old_lacks(st->features, rule);
}

bool
old_pool_rule(const struct st_pool *pool, enum old_pool_rule rule)
{
	return old_lacks(pool->features, rule);
}

bool
old_placement_is_kept(const struct st_pool *pool)
{
	return pool->keeps_placement || (pool->features & FEAT_LEVEL_8) == 0;
}

static bool
is_in_layout(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN;
}

bool
old_is_absent_or_of(const void *rank, const struct st_target *t)
{
	return st_target_absent(t) || (rank != NULL && t->rank == *(const uint32_t *)rank);
}

/* --- the hooks --- */

/* Old rule: a rank was not marked down if more fault domains would then be absent than the largest
 * rd_fac of the pool, or if all of them would be. */
bool
old_rank_must_stay(const struct state *st, const struct st_pool *pool, uint32_t rank)
{
	enum { DOMAINS_MIN = 3 }; /* with fewer, ranks are counted */
	enum census_unit unit;
	uint32_t away_nr;

	if (!old_system_rule(st, OLD_BOUNDED_ABSENCES))
		return false;
	unit =
	    state_census(st, pool, BY_PATH, is_in_layout, NULL) >= DOMAINS_MIN ? BY_PATH : BY_RANK;
	away_nr = state_census(st, pool, unit, old_is_absent_or_of, &rank);
	if (away_nr >= state_census(st, pool, unit, is_in_layout, NULL))
		return true;
	/* More may resync than the bound allows, and one of them may fail again. */
	if (!old_system_rule(st, OLD_NO_OLDER_COPIES) &&
	    away_nr == state_census(st, pool, unit, old_is_absent_or_of, NULL))
		return false;
	return away_nr > state_pool_tolerated(pool);
}

/* Old rule: targets that left counted as empty if any other target was absent, whichever had failed
 * first. Today they do so only if they may block that target's resync. */
bool
old_writes_off(const struct st_pool *pool, const struct target_set *set)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && !target_set_has(set, t))
			return old_pool_rule(pool, OLD_NO_GROUPS);
	return false;
}

/* Old rules: nothing recorded how recent the copy of a target was when it went down. Nor did
 * engines confirm its absence, so it may have missed any write. */
void
old_absence_trim(const struct state *st, struct st_target *t)
{
	if (old_system_rule(st, OLD_NO_OLDER_COPIES))
		st_target_copy_begin(t, 0, 0);
	if (old_system_rule(st, OLD_BOUNDED_ABSENCES))
		st_target_confirmations_forget(t);
}

/* Old rules: while a target with shards was down, no new target entered the layout, and no returned
 * one did. A drain did not wait for an extension. */
void
old_scope_trim(const struct state *st, const struct st_pool *pool, struct goal_scope *scope)
{
	scope->extends &= !old_pool_rule(pool, OLD_WHOLE_REBUILDS);
	scope->rejoins &= !old_pool_rule(pool, OLD_NO_GROUPS);
	scope->drains_wait &= !old_system_rule(st, OLD_RELEASE_7);
}

/*
 * Make the record of a loss what the old rules stored:
 *
 * - Reverted storage never counted as leaving a group without any copy.
 * - The map of the loss named no earlier loss, and no target that waits for a later failure.
 * - A PARTIAL target that was not lost counted as up to date. If it was in doubt beside reverted
 *   storage, it counted as an older copy from the beginning of the loss.
 * - Most members kept their own place in the order of failures. While a rebuild had to complete
 *   every group, they had none.
 *
 * Only the question about reverted storage has targets in doubt, which tells the two kinds apart.
 */
void
old_loss_trim(const struct state *st, const struct st_pool *pool, const struct loss_question *q,
	      Mgmt__Loss *loss)
{
	const bool reverted = q->in_doubt != NULL;
	const bool has_copies = !old_system_rule(st, OLD_NO_OLDER_COPIES);

	if (reverted && old_system_rule(st, OLD_RELEASE_7))
		loss->gone = false;
	if (!old_pool_rule(pool, OLD_NO_GROUPS))
		return;
	loss->map->loss_ver = 0;
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];
		const bool is_lost = target_set_has(q->set, t), is_member = t->role == TGT_ROLE_IN;
		Mgmt__Target *m = loss->map->targets[i];

		m->copy &= ~TGT_COPY_WAITS;
		if (!has_copies && !is_lost && t->role == TGT_ROLE_PARTIAL) {
			m->state = reverted && q->in_doubt(q->arg, t) ? TGT_ST_UP : TGT_ST_UPIN;
			m->lacks_from = m->state == TGT_ST_UP ? loss->from : 0;
			m->lacks_unsure = false;
		}
		if (is_member && ((is_lost && reverted) || (has_copies && !st_target_absent(t))))
			continue;
		if (old_pool_rule(pool, OLD_WHOLE_REBUILDS))
			m->fseq = 0;
		else if (is_member)
			m->fseq = t->fseq;
	}
}
