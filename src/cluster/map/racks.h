/*
 * Queries about racks under version 3 of placement, which limits how many members of a group share
 * a rack. Health, rebuild and the choice of default classes use them to tell whether data survives
 * the loss of a whole rack. See README.md, "Version 3". proto/fault_path.h says what a rack is.
 */
#ifndef CLUSTER_MAP_RACKS_H
#define CLUSTER_MAP_RACKS_H

#include "cluster/map/map.h"

enum { RACK_GROUP_MAX = 19 }; /* wider groups are spread in proportion to the racks' sizes */
enum { RACK_WIDE = 1, RACK_WIDENED = 2 };

/* Return the number of racks, or 0 if the pool does not place by racks. */
uint32_t pool_map_rack_nr(const struct pool_map *map);
/* Return the most members that a group of this size gets in one rack while no target has left. */
uint32_t pool_map_rack_limit(const struct pool_map *map, uint32_t group_size, bool rank_level);
#define RACK_ANY UINT32_MAX
/* Return whether every group of this size is still within that limit, after all rebuilds so far.
 * The answer is for the rack of target_id, or for all racks with RACK_ANY. */
bool pool_map_rack_limit_is_met(const struct pool_map *map, uint32_t group_size, bool rank_level,
				uint32_t target_id);
/* Return how many percent of the pool's space such groups can fill. */
uint32_t pool_map_rack_usable_pct(const struct pool_map *map, uint32_t group_size, bool rank_level);
/* Return whether all groups with data_nr data members and `tolerated` redundant ones survive the
 * loss of one rack and of down_nr further fault domains. */
bool pool_map_rack_survives(const struct pool_map *map, uint32_t data_nr, uint32_t tolerated,
			    uint32_t down_nr, bool rank_level);
/* Tell which flag a container needs before it stores an object of this class. A redundant class is
 * "wide" if one rack may get more members than a group can lose, and otherwise "narrow". During a
 * renewal, it is wide if it is so with the old seats or with the new ones. In a pool that ignores
 * racks, no class is either.
 *
 * The result is 0 if no flag is needed: the class is narrow, or the placement's rings will go on
 * showing that it once was. Otherwise it is RACK_WIDENED for a class that was once narrow, and
 * RACK_WIDE for any other. */
uint8_t pool_map_rack_wide(const struct pool_map *map, const struct oclass_shape *shape);
/* Tell whether the planned renewal makes a class wide that was once narrow. */
bool pool_map_rack_renewal_widens(const struct pool_map *map, bool rank_level);
/* Tell whether each class that was ever narrow, and tolerates at least so many failures, survives
 * the loss of a rack now. That is the rack of target_id, or any rack with RACK_ANY. */
bool pool_map_rack_narrow_survive(const struct pool_map *map, uint32_t tolerated, bool rank_level,
				  uint32_t target_id);
/* Return the size up to which groups that tolerate so many failures survive the loss of one rack.
 * 0: the pool has fewer than three racks, and its default classes do not depend on them. */
uint32_t pool_map_rack_width(const struct pool_map *map, uint32_t tolerated, bool rank_level);

#endif
