/* Giving up a caller that is known to have died. */
#ifndef NET_RPC_DROP_H
#define NET_RPC_DROP_H

#include "net/rpc/rpc.h"

/* Treat a peer as gone. Everything that waits for it ends with -DER_UNREACH, its queued messages
 * are dropped, and its connection is broken. */
void rpc_peer_fail(struct rpc_peer *peer);
/* Like rpc_peer_fail(), but also cancel the peer's running requests, so that none of them connects
 * to it again. */
void rpc_caller_drop(struct rpc_peer *peer);
/* End the transfers of one running request with -DER_CANCELED, and refuse further ones. */
void rpc_request_drop(struct rpc_in *in);

#endif
