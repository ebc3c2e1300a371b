/* The table of a container's objects at an epoch, behind daos_oit_*, and for who goes back to it.
 */
#ifndef CLIENT_OIT_H
#define CLIENT_OIT_H

#include <daos_obj.h>

#include "client/object/obj.h"

enum { OIT_HTYPE = 15 }; /* of handles: not that of objects, which have other calls */

struct oit;

struct obj_target;
struct pool_map;

/* The targets that together have all objects; ret_v has room for every target of the map.
 * *ret_degraded: some are left out because they are down or resyncing. */
uint32_t oit_targets(const struct pool_map *map, const struct cont *cont, struct obj_target *ret_v,
		     bool *ret_degraded);
int oid_cmp(daos_obj_id_t a, daos_obj_id_t b);
/* epoch 0: as it is now. */
int oit_create(struct cont *cont, uint64_t epoch, struct oit **ret_oit);
void oit_destroy(struct oit *oit);
/* The next ids, ascending; *ret_nr may be 0 although there are more: the anchor tells. */
int co_fn oit_next(struct op *op, struct oit *oit, daos_anchor_t *anchor, daos_obj_id_t *oids,
		   uint32_t max, uint32_t *ret_nr);
/* Does a target that may have shards of the container lack changes? */
bool oit_target_is_missing(const struct pool_map *map, const struct cont *cont,
			   const struct map_target *t);
/* Let the listing go on behind this id. */
void oit_anchor_set(daos_anchor_t *anchor, daos_obj_id_t oid);

#endif
