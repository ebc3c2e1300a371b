/* See client/lib/placement.h. */
#include "client/lib/placement.h"
#include "client/object/obj_internal.h"
#include "client/pool/fills.h"

/* The size of a new file is not known. Each of these chunks counts half as much as the last. */
enum { FIRST_CHUNKS = 4 };

struct dc_placement
dc_cont_placement(daos_handle_t coh)
{
	struct client *client = client_default();
	struct cont *cont = client != NULL ? cont_hdl_get(client, coh) : NULL;
	struct dc_placement p = {.cell_bytes = 1};

	if (cont == NULL)
		return p;
	p.needs_mark = (cont->place_flags & PLACE_VERSION_1) != 0;
	p.any_class = cont->default_fac != 0;
	p.cell_bytes = cont->ec_cell_bytes;
	cont_hdl_put(client, coh);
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
	struct client *client = client_default();
	struct cont *cont = client != NULL ? cont_hdl_get(client, coh) : NULL;
	uint32_t sum = 0;

	if (cont == NULL)
		return 0;
	if (pool_fills_differ(cont->pool)) {
		struct pool_map *map = pool_cur_map(cont->pool);

		sum = crowding_in(cont, map, oid);
		pool_map_put(map);
	}
	cont_hdl_put(client, coh);
	return sum;
}
