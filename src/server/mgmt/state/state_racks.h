/*
 * Losses within one rack. An engine has a container marked as wide before it stores an object there
 * that the loss of a rack could cost. Without that mark, the service can vouch for all its objects.
 */
#ifndef MGMT_STATE_RACKS_H
#define MGMT_STATE_RACKS_H

#include "server/mgmt/state/state.h"

struct pool_map;

/* Return the pool's layout, or NULL unless it places by racks. The caller puts it. */
struct pool_map *state_racks_layout(const struct state *st, const struct st_pool *pool);
/* Are the targets that pass the test in one rack, without which the container's redundant objects
 * can go on? */
bool state_rack_tolerates(const struct state *st, const struct st_cont *cont,
			  bool (*test)(const void *arg, const struct st_target *t),
			  const void *arg);

#endif
