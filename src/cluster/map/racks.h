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
#define RACK_ANY UINT32_MAX
/* Tell whether every group of this size keeps to that limit now, also after rebuilds. target_id: in
 * the rack of that target, or RACK_ANY. */
bool pool_map_rack_limit_holds(const struct pool_map *map, uint32_t group_size, bool rank_level,
			       uint32_t target_id);
/* Return how many percent of the pool's space such groups can fill. */
uint32_t pool_map_rack_usable_pct(const struct pool_map *map, uint32_t group_size, bool rank_level);
/* Tell whether all groups with so many data and further members survive the loss of one rack
 * and of away_nr further fault domains. */
bool pool_map_rack_survives(const struct pool_map *map, uint32_t data_nr, uint32_t tolerated,
			    uint32_t away_nr, bool rank_level);
/* A redundant class is wide if one rack may get more members than a group can lose, and otherwise
 * narrow. In a pool that ignores racks, no class is either. */
bool pool_map_rack_is_wide(const struct pool_map *map, const struct oclass_shape *shape);
/* Tell whether each class that was ever narrow, and tolerates at least so many failures, survives
 * the loss of a rack now. target_id: as above. */
bool pool_map_rack_narrow_survive(const struct pool_map *map, uint32_t tolerated, bool rank_level,
				  uint32_t target_id);
/* Return the size up to which groups that tolerate so many failures survive the loss of one rack.
 * 0: the pool has fewer than three racks, and its default classes do not depend on them. */
uint32_t pool_map_rack_width(const struct pool_map *map, uint32_t tolerated, bool rank_level);

#endif
