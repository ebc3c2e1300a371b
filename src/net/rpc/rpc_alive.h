/* Lets a handler find out whether the caller of its request still waits for the reply. */
#ifndef NET_RPC_ALIVE_H
#define NET_RPC_ALIVE_H

#include "net/rpc/rpc.h"

/* Has the caller cancelled the request, or has a connection to it broken since the request came? */
bool rpc_caller_has_left(const struct rpc_in *in);
/* Ping the caller, which reveals a broken connection. Returns false if the caller has left. Silence
 * proves nothing, because a client answers only while it waits or polls. */
bool co_fn rpc_caller_probe(const struct rpc_in *in);

#endif
