/*
 * Version 3 of placement for objects with one group, which look their ranks up in a table (rows.c).
 */
#ifndef CLUSTER_MAP_ROWS_H
#define CLUSTER_MAP_ROWS_H

#include "cluster/map/ring.h"

/* Reserve the memory for all tables of one level, so that placement cannot fail for lack of it. */
int rows_create(const struct pool_map *map, enum map_level lvl, struct rows **ret_rows);
void rows_destroy(struct rows *rows);

static inline bool
rows_place(const struct pool_map *map, const struct oclass_shape *shape)
{
	return map->by_racks && shape->group_nr == 1 && shape->group_size > 1 &&
	       shape->group_size <= RACK_GROUP_MAX;
}

/* Compute the group's targets before any departure, as ring_group() does. The first call for a size
 * of groups fills its table, and other threads wait for that. */
void rows_group(struct ring_object obj, uint32_t *ret_ids);

#endif
