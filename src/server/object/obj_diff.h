/* The handler of OPC_OBJ_DIFF, which lists what differs on a target between two snapshots. */
#ifndef SERVER_OBJ_DIFF_H
#define SERVER_OBJ_DIFF_H

struct rpc_in;

void obj_diff_handle(struct rpc_in *in, void *arg);

#endif
