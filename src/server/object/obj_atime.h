/*
 * Lets a client that may only read a container store the access times of its files
 * (client/dfs/atime/README.md).
 */
#ifndef SERVER_OBJECT_OBJ_ATIME_H
#define SERVER_OBJECT_OBJ_ATIME_H

#include "proto/object/atime_defs.h"
#include "server/object/obj_internal.h"

/* Return the rights that a request for an object of access times needs. `rights` is what such a
 * request needs for any other object. */
uint64_t obj_atime_rights(const struct rpc_in *in, uint64_t rights, uint64_t now_ns);
/* Admit a reader's update of access times. -DER_NOSPACE: the container has too many blocks of
 * access times on this target. */
int co_fn obj_atime_admit(struct cont_shard *cont);

#endif
