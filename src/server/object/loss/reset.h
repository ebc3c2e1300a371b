/* A target's part in the reset of lost groups (proto/object/reset_defs.h). */
#ifndef SERVER_OBJ_RESET_H
#define SERVER_OBJ_RESET_H

#include "net/rpc/rpc.h"

/* Serve OPC_OBJ_RESET. */
void co_fn obj_reset_handle(struct rpc_in *in, void *arg);

#endif
