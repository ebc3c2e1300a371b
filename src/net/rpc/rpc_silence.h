/* Detects an interface that receives nothing, for a caller that can switch to another one. */
#ifndef NET_RPC_SILENCE_H
#define NET_RPC_SILENCE_H

#include "net/rpc/rpc.h"

/* Returns whether the endpoint has received nothing, from any peer, in the second or more since a
 * ping or a failed call. Either its link drops the traffic, or all the peers that it has asked are
 * down. */
bool rpc_ep_is_silent(const struct rpc_ep *ep);
/* Pings the peer without waiting. An answer ends the silence. */
void rpc_ep_ping(struct rpc_ep *ep, const char *uri);

#endif
