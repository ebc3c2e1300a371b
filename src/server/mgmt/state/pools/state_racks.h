/*
 * Decides whether a container survives failures that are all in one rack, even if they exceed its
 * rd_fac. Before an engine stores an object that would not survive the loss of a rack, it has the
 * service set the container's flag `wide`. Without that flag, all objects of the container survive.
 */
#ifndef MGMT_STATE_RACKS_H
#define MGMT_STATE_RACKS_H

#include "server/mgmt/state/state.h"

struct pool_map;

/* Return the pool's layout as a map, or NULL unless the pool places by racks. The caller releases
 * it with pool_map_put(). */
struct pool_map *state_racks_layout(const struct state *st, const struct st_pool *pool);
/* Tell whether moving the pool to these seats (cluster/map/seat.h) would make some object class
 * unable to survive the loss of a rack. */
bool state_racks_widened_by(const struct state *st, const struct st_pool *pool,
			    struct map_seats next);
/* Tell whether the targets that pass the test are all in one rack, and the container's redundant
 * objects can do without that rack. */
bool state_rack_tolerates(const struct state *st, const struct st_cont *cont,
			  bool (*test)(const void *arg, const struct st_target *t),
			  const void *arg);

#endif
