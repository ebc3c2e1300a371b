/*
 * Tries a drain or an extension on a copy of a pool, so that the leader can judge it before it
 * commits the command. apply_rebuild.c has the functions, because they share the command's steps.
 */
#ifndef MGMT_APPLY_SUPPOSE_H
#define MGMT_APPLY_SUPPOSE_H

#include "server/mgmt/state/state_rebuild.h"

/* Return a copy of the pool with the goals that the change would set. It shares the containers and
 * the properties with the pool, so those are valid only until the next yield. */
struct st_pool ap_pool_suppose(const struct state *st, const struct st_pool *pool,
			       const struct target_set *set, bool drain);
void ap_pool_supposed_fini(struct st_pool *copy);

#endif
