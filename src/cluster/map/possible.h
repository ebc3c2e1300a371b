/*
 * Placement for the management service, which must judge the effect of failures but knows no object
 * ids. It supposes a group with certain members, and placement replays the pool's departures for
 * that group. See README.md, "Possible groups".
 */
#ifndef CLUSTER_MAP_POSSIBLE_H
#define CLUSTER_MAP_POSSIBLE_H

#include "cluster/map/map.h"

/* Receives one result. Only target_id, gap and vacant of the members are set. members is NULL if
 * the group has got a replacement, whose target depends on the object. */
typedef void place_possible_fn(void *arg, const struct place_shard *members);

/* Call fn for each state that a group can have now, if it tolerates so many failures and had the
 * targets in `ids`. The caller supposes that its other members never failed or moved, and that it
 * always had enough fault domains. */
void place_possible(const struct pool_map *map, const uint32_t *ids, uint32_t nr,
		    uint32_t tolerated, place_possible_fn *fn, void *arg);

#endif
