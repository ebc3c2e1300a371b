/*
 * Requests that read many objects of one target. They only save other requests, so they do not wait
 * for a target or follow a new pool map.
 */
#ifndef CLIENT_OBJECT_MULTI_SOURCE_H
#define CLIENT_OBJECT_MULTI_SOURCE_H

#include "client/object/obj_internal.h"

constexpr uint32_t MULTI_ATTEMPTS_MAX = 2; /* the target may ask for the capability */

/* Where an object is read, in its home group. */
struct source {
	struct obj_target target;
	uint32_t group, member, shard, map_ver;
	uint32_t first; /* the first object with that target */
	uint32_t nr;    /* of that first one: how many have the target. Else 0. */
};

/* Choose a source for each object that fits, as a single request with this dkey would. dkey may be
 * NULL. Returns an array for free(), or NULL. */
struct source *sources_find(struct op *op, struct cont *cont, const daos_obj_id_t *oids,
			    uint32_t nr, const daos_key_t *dkey,
			    bool (*fits)(const struct obj *obj));
/* Send a request to the source of an object. The caller has set its opcode and its functions. */
void co_fn source_ask(struct op *op, struct cont *cont, daos_obj_id_t oid, const struct source *s,
		      struct obj_rpc *rpc);

#endif
