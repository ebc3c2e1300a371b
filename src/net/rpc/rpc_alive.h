/* Whether the caller of a request still waits for it. */
#ifndef NET_RPC_ALIVE_H
#define NET_RPC_ALIVE_H

#include "net/rpc/rpc.h"

/* The caller has cancelled the request, or a connection to it has broken since the request came. */
bool rpc_caller_has_left(const struct rpc_in *in);
/* Pings the caller. False: it has left, or has been silent for a second. */
bool co_fn rpc_caller_answers(const struct rpc_in *in);

#endif
