/* Placement for a caller that knows no objects: README.md, "Possible groups". */
#ifndef CLUSTER_MAP_POSSIBLE_H
#define CLUSTER_MAP_POSSIBLE_H

#include "cluster/map/map.h"

/* Only target_id, gap and vacant are set. NULL: the group also has a member that is not known. */
typedef void place_possible_fn(void *arg, const struct place_shard *members);

/* Pass each form that a group can have now, if it tolerates so many failures and has these members.
 * Nothing has happened to its other members, and it has never lacked a fault domain. */
void place_possible(const struct pool_map *map, const uint32_t *ids, uint32_t nr,
		    uint32_t tolerated, place_possible_fn *fn, void *arg);

#endif
