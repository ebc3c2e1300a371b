/* Recovery without the present features. Like state.h, all of this is pure. */
#ifndef MGMT_OLDER_POOLS_H
#define MGMT_OLDER_POOLS_H

#include "server/mgmt/state/state.h"

/* Without FEAT_ABSENCES: may these ranks be marked down? The fault domains that are absent must not
 * outnumber the largest rd_fac. */
bool older_can_do_without(const struct state *st, const struct st_pool *pool, const uint32_t *ranks,
			  uint32_t nr);
/* Without FEAT_GROUP_RECOVERY: does a set that leaves count as empty? It does beside any other
 * absence. */
struct target_set;
bool older_writes_off(const struct st_pool *pool, const struct target_set *set);
/* Decide state_may_leave() for a pool without FEAT_PARTIAL_REBUILD, in which so many ranks are not
 * down. */
bool older_may_leave(const struct state *st, const struct st_pool *pool, uint32_t rank_nr);
/* Return the percentage that this space_rb reserves without FEAT_GROUP_RECOVERY. */
uint32_t older_space_pct(uint32_t space_rb);

#endif
