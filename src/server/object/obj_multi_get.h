/* The handler of OPC_OBJ_MULTI_GET, which reads the same dkey of many objects on a target. */
#ifndef SERVER_OBJ_MULTI_GET_H
#define SERVER_OBJ_MULTI_GET_H

struct rpc_in;

void obj_multi_get_handle(struct rpc_in *in, void *arg);

#endif
