/* Identifies the machine on which a peer runs, by the host part of its address. */
#ifndef NET_RPC_HOST_H
#define NET_RPC_HOST_H

#include "net/rpc/rpc.h"

struct rpc_host {
	uint64_t hash;
	const char *name; /* the part of its URI between the scheme and the port; no final zero */
	uint32_t len;
};

/* Return the host part of the peer's address. It lives as long as the peer. */
const struct rpc_host *rpc_peer_host(struct rpc_peer *peer);

#endif
