/* Recovery without the present features: see older.h. */
#include "server/mgmt/older_pools/older.h"

#include "server/mgmt/state/state_move.h"

enum { DOMAINS_MIN = 3 }; /* with fewer, ranks are counted */

static bool
is_member(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN;
}

/* The set may be NULL. */
static bool
is_away_or_in_set(const void *set, const struct st_target *t)
{
	return st_target_absent(t) || (set != NULL && target_set_has(set, t));
}

/* Nothing records what a rank has missed, so further ones stay unmarked and hold up writes. */
bool
older_can_do_without(const struct state *st, const struct st_pool *pool, const uint32_t *ranks,
		     uint32_t nr)
{
	const struct target_set set = {.ranks = ranks, .rank_nr = nr};
	enum census_unit unit =
	    state_census(st, pool, BY_PATH, is_member, NULL) >= DOMAINS_MIN ? BY_PATH : BY_RANK;
	uint32_t away_nr = state_census(st, pool, unit, is_away_or_in_set, &set);

	if (away_nr >= state_census(st, pool, unit, is_member, NULL))
		return false;
	/* More may resync than the bound allows (state_rank_doubt()). They must not wait for one of
	 * them that fails again. */
	if ((st->features & FEAT_LAST_COPIES) != 0 &&
	    away_nr == state_census(st, pool, unit, is_away_or_in_set, NULL))
		return true;
	return away_nr <= state_pool_tolerated(pool);
}

bool
older_writes_off(const struct st_pool *pool, const struct target_set *set)
{
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && !target_set_has(set, t))
			return true;
	return false;
}

/* No group can stay on targets that have left. */
bool
older_may_leave(const struct state *st, const struct st_pool *pool, uint32_t rank_nr)
{
	return rank_nr > state_pool_tolerated(pool) && state_all_tolerate_absent(st, pool);
}

/* Earlier releases stored the default and ignored it, so their pools may be fuller than it allows.
 */
uint32_t
older_space_pct(uint32_t space_rb)
{
	enum { DEFAULT_PCT = 5 };

	return space_rb > DEFAULT_PCT ? space_rb : 0;
}
