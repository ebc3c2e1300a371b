/* For a server whose handlers may never end, for example because a device hangs. */
#ifndef NET_RPC_STUCK_H
#define NET_RPC_STUCK_H

#include "net/rpc/rpc.h"

/* While this is set, the endpoint tells callers who ping that their requests are lost. Their calls
 * then fail with -DER_UNREACH, and the handlers go on. */
void rpc_ep_set_stuck(struct rpc_ep *ep, bool stuck);

#endif
