/*
 * What libdfs needs to choose the id of a new file: how the container places objects, and whether
 * an array would lie on targets that are much fuller than the rest (client/lib/placement.h).
 */
#include "client/lib/placement.h"
#include "client/object/obj_internal.h"
#include "client/pool/fills.h"
#include "proto/feature.h"

/* How many chunks of a new file are considered, since its size is not known. Each counts half as
 * much as the one before it. */
enum { FIRST_CHUNKS = 4 };

struct dc_placement
dc_cont_placement(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);
	struct dc_placement p = {.cell_bytes = 1};

	if (cont == NULL)
		return p;
	p.needs_mark = (cont->place_flags & PLACE_VERSION_1) != 0;
	p.widens_named = (pool_features(cont->pool) & FEAT_LEVEL_11) != 0;
	p.rd_fac = cont->redun_fac;
	p.class_fac = cont_class_fac(cont);
	p.cell_bytes = cont->ec_cell_bytes;
	return p;
}

static uint32_t
crowding_in(const struct cont *cont, const struct pool_map *map, daos_obj_id_t oid)
{
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	uint32_t sum = 0, home;

	if (oclass_shape(map, daos_obj_id2class(oid), cont->place_flags, &shape) != 0)
		return 0;
	home = place_home_group(oid, &shape);
	for (uint32_t i = 0; i < FIRST_CHUNKS && i < shape.group_nr; i++)
		if (place_group(map, oid, &shape, (home + i) % shape.group_nr, members) == 0)
			sum += pool_fills_excess(cont->pool, members, shape.group_size)
			       << (FIRST_CHUNKS - 1 - i);
	return sum;
}

uint32_t
dc_array_crowding(daos_handle_t coh, daos_obj_id_t oid)
{
	CONT_PIN(cont, client_default(), coh);

	if (cont == NULL || !pool_fills_differ(cont->pool))
		return 0;
	MAP_PIN(map, cont->pool);
	return crowding_in(cont, map, oid);
}
