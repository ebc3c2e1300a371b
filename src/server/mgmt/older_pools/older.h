/* Recovery without the present features. Like state.h, all of this is pure. */
#ifndef MGMT_OLDER_POOLS_H
#define MGMT_OLDER_POOLS_H

#include "server/mgmt/state/state.h"

/* Without FEAT_ABSENCES: may a rank that has lost its lease be marked down? */
bool older_may_mark(const struct state *st, const struct st_pool *pool, uint32_t rank);
/* Without FEAT_PARTIAL_REBUILD: state_may_leave(), when so many ranks are not down. */
bool older_may_leave(const struct state *st, const struct st_pool *pool, uint32_t rank_nr);
/* Without FEAT_GROUP_RECOVERY: the percentage that this space_rb reserves. */
uint32_t older_space_pct(uint32_t space_rb);

#endif
