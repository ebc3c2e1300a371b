/* Recovery without the present features: see older.h. */
#include "server/mgmt/older_pools/older.h"

#include "server/mgmt/state/state_move.h"

/* Nothing records what a rank has missed, so further ones stay unmarked and hold up writes. */
bool
older_may_mark(const struct state *st, const struct st_pool *pool, uint32_t rank)
{
	return state_can_do_without(st, pool, &rank, 1);
}

/* No group can stay on targets that have left. */
bool
older_may_leave(const struct state *st, const struct st_pool *pool, uint32_t rank_nr)
{
	return rank_nr > state_pool_tolerated(pool) && state_all_bear_away(st, pool);
}

/* Earlier releases stored the default and ignored it, so their pools may be fuller than it allows.
 */
uint32_t
older_space_pct(uint32_t space_rb)
{
	enum { DEFAULT_PCT = 5 };

	return space_rb > DEFAULT_PCT ? space_rb : 0;
}
