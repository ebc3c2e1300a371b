/*
 * The scenes of rebuilds and extensions follow objects with one group, which version 2 of placement
 * leaves to version 1. A program that is linked with this file places them on the ring too.
 */
#include "cluster/map/ring.h"

bool all_on_rings(daos_obj_id_t oid,
		  const struct oclass_shape *shape) __asm__("__wrap_ring_places");

bool
all_on_rings(daos_obj_id_t oid, const struct oclass_shape *shape)
{
	return shape->group_size > 1;
}
