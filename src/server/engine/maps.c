/*
 * Keeps the newest map of each pool, on the system xstream. The management service sends the maps
 * of large pools as differences, which the engine applies to these.
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/engine/engine_internal.h"

static struct pool_map **
slot_find(struct engine *e, const uuid_t pool)
{
	for (uint32_t i = 0; i < e->map_nr; i++) {
		uuid_t uuid;

		pool_map_uuid(e->maps[i], uuid);
		if (uuid_compare(uuid, pool) == 0)
			return &e->maps[i];
	}
	return NULL;
}

const struct pool_map *
engine_map(struct engine *e, const uuid_t pool)
{
	struct pool_map **slot = slot_find(e, pool);

	return slot != NULL ? *slot : NULL;
}

uint32_t
engine_map_version(struct engine *e, const uuid_t pool)
{
	struct pool_map **slot = slot_find(e, pool);

	return slot != NULL ? pool_map_version(*slot) : 0;
}

int
engine_map_update(struct engine *e, const Mgmt__PoolMap *msg, struct pool_map **ret_map)
{
	struct pool_map **slot, *map;
	int rc;

	if (msg->pool_uuid.len != sizeof(uuid_t))
		return -DER_INVAL;
	slot = slot_find(e, msg->pool_uuid.data);
	rc = mem_grow(&e->maps, NULL, &e->map_cap, e->map_nr + (slot == NULL),
		      sizeof(struct pool_map *));
	if (rc == 0)
		rc = pool_map_update(slot != NULL ? *slot : NULL, msg, &map);
	if (rc != 0)
		return rc;
	if (slot == NULL) {
		e->maps[e->map_nr++] = pool_map_get(map);
	} else if (pool_map_version(map) > pool_map_version(*slot)) {
		pool_map_put(*slot);
		*slot = pool_map_get(map);
	}
	*ret_map = map;
	return 0;
}

void
engine_map_forget(struct engine *e, const uuid_t pool)
{
	struct pool_map **slot = slot_find(e, pool);

	if (slot == NULL)
		return;
	/* ended_nr plus all map versions must still grow. */
	e->ended_nr += pool_map_version(*slot) + 1ull;
	pool_map_put(*slot);
	*slot = e->maps[--e->map_nr];
}

void
engine_maps_fini(struct engine *e)
{
	while (e->map_nr > 0)
		pool_map_put(e->maps[--e->map_nr]);
	free(e->maps);
}
