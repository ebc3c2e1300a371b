/* Giving up a caller that is known to have died. */
#ifndef NET_RPC_DROP_H
#define NET_RPC_DROP_H

#include "net/rpc/rpc.h"

/* The peer is gone: all that waits for it ends with -DER_UNREACH, what is queued is dropped, its
 * connection is broken. */
void rpc_peer_fail(struct rpc_peer *peer);
/* The same, and its running requests count as cancelled, so none of them connects to it again. */
void rpc_caller_drop(struct rpc_peer *peer);
/* End the transfers of one running request with -DER_CANCELED, and refuse further ones. */
void rpc_request_drop(struct rpc_in *in);

#endif
