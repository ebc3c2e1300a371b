/* rpc_call_send() in two steps, so that one coroutine can have several calls under way. */
#ifndef NET_RPC_START_H
#define NET_RPC_START_H

#include "net/rpc/rpc.h"

/* Returns whether rpc_call_start() would queue a request for the peer without waiting. */
bool rpc_peer_is_ready(const struct rpc_peer *peer);
/* Returns whether a first request to the peer still waits for its connection. */
bool rpc_peer_is_connecting(const struct rpc_peer *peer);
/* Queues the request; its body is not needed afterwards. After success, the same coroutine must
 * call rpc_call_wait(). */
int co_fn rpc_call_start(struct rpc_ep *ep, struct rpc_peer *peer, struct rpc_call *call);
/* Waits for the end of a started call, and returns as rpc_call_send(). */
int co_fn rpc_call_wait(struct rpc_call *call);

#endif
