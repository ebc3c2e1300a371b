/* The handler of OPC_OBJ_MULTI_SIZE. */
#ifndef SERVER_OBJECT_WIDE_MULTI_SIZE_H
#define SERVER_OBJECT_WIDE_MULTI_SIZE_H

#include "server/object/obj_internal.h"

void obj_multi_size_handle(struct rpc_in *in, void *arg);

#endif
