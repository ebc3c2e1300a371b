/* The groups that a rebuild leaves on targets that are down. Like state.h, all of this is pure. */
#ifndef MGMT_STATE_SKIP_H
#define MGMT_STATE_SKIP_H

#include "server/mgmt/state/state_groups.h"

/* Give the goal a RULE_SKIP for the group. False: it has one. */
bool state_group_skip(struct st_pool *pool, uint32_t hash, uint32_t ranks);
/* Have the bypasses so far moved all groups that were available and not held? stored_only: judge
 * only by the classes that their sources have found. */
bool state_interims_complete(const struct state *st, const struct st_pool *pool, bool rank_level,
			     bool stored_only);
/* If so: has one of them replaced a member in every group that had these members? */
bool state_group_has_moved(const struct st_pool *pool, const struct st_group *g);

#endif
