/*
 * Lets callers give up on a server whose handlers may never end, for example because a device
 * hangs.
 */
#ifndef NET_RPC_STUCK_H
#define NET_RPC_STUCK_H

#include "net/rpc/rpc.h"

/* Mark the endpoint as stuck, or clear the mark. A stuck endpoint tells callers who ping that their
 * requests are lost. Their calls then fail with -DER_UNREACH, and the handlers go on. */
void rpc_ep_set_stuck(struct rpc_ep *ep, bool stuck);
/* Treat the endpoint as stuck while *flag is set, which any thread may do. */
void rpc_ep_stuck_while(struct rpc_ep *ep, const _Atomic bool *flag);

/* Register fn, which gets a peer's address when a call to it has ended without a reply, and each
 * second while a call waits. fn must not call the RPC layer. */
void rpc_ep_on_doubt(struct rpc_ep *ep, void (*fn)(const char *uri, void *arg), void *arg);
/* Return when anything last came from the peer, even the answer to a ping, or 0. */
uint64_t rpc_peer_heard_ns(const struct rpc_peer *peer);
/* Send an empty ping, and do not wait. The answer brings the peer's incarnation and proof. */
void rpc_peer_greet(struct rpc_peer *peer);

#endif
