/* What version 3 of placement promises about racks (README.md). fault_path.h says what a rack is.
 */
#ifndef CLUSTER_MAP_RACKS_H
#define CLUSTER_MAP_RACKS_H

#include "cluster/map/map.h"

enum { RACK_GROUP_MAX = 19 }; /* wider groups are spread in proportion to the racks' sizes */

/* Return the number of racks, or 0 if the pool does not place by racks. */
uint32_t pool_map_rack_nr(const struct pool_map *map);
/* Return the most members that a group of this size gets in one rack while no target has left. */
uint32_t pool_map_rack_limit(const struct pool_map *map, uint32_t group_size, bool rank_level);
/* Tell whether every group of this size keeps to that limit now, also after rebuilds. */
bool pool_map_rack_limit_holds(const struct pool_map *map, uint32_t group_size, bool rank_level);
/* Return how many percent of the pool's space such groups can fill. */
uint32_t pool_map_rack_usable_pct(const struct pool_map *map, uint32_t group_size, bool rank_level);
/* Tell whether all groups with so many data and further members survive the loss of one rack. */
bool pool_map_rack_survives(const struct pool_map *map, uint32_t data_nr, uint32_t tolerated,
			    bool rank_level);
/* Return the size up to which groups that tolerate so many failures survive the loss of one rack.
 * 0: the pool has fewer than three racks, and its default classes do not depend on them. */
uint32_t pool_map_rack_width(const struct pool_map *map, uint32_t tolerated, bool rank_level);

#endif
