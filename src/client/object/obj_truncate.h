/* Truncations that the servers carry out. server/object/wide/README.md has the protocol. */
#ifndef CLIENT_OBJ_TRUNCATE_H
#define CLIENT_OBJ_TRUNCATE_H

#include "client/object/obj.h"

/* Can the servers truncate this array for the operation? */
bool obj_servers_truncate(const struct op *op, const struct obj *obj);
/* Remove all cells from `size` on, completely or not at all. The caller has the append lock, and
 * has made sure that the last remaining cell exists. */
int co_fn obj_truncate(struct op *op, struct obj *obj, uint64_t size, uint64_t chunk_cells);
/* Make the operation's transaction fail if the servers truncate the array before it commits. */
int co_fn obj_truncation_exclude(struct op *op, struct obj *obj);

#endif
