/*
 * The handler of OPC_OBJ_EXECUTED, by which a client finds out after a rebuild whether a former
 * member has executed its request (proto/object/executed.h).
 */
#ifndef SERVER_OBJ_EXECUTED_H
#define SERVER_OBJ_EXECUTED_H

#include "net/rpc/rpc.h"

void co_fn obj_executed_handle(struct rpc_in *in, void *arg);

#endif
