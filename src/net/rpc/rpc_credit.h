/*
 * Lets a caller send the data of a write right after its request, which saves the round trip in
 * which the server asks for it.
 *
 * A server that has pulled all of a bulk with RPC_BULK_AHEAD answers with a credit: memory into
 * which the caller may write the bulk of one later call. The handler pulls as always, and gets the
 * bytes from there. If the credit has been withdrawn, or the data is lost on its way, that pull
 * goes to the caller's memory.
 */
#ifndef NET_RPC_CREDIT_H
#define NET_RPC_CREDIT_H

#include "net/rpc/rpc.h"

/* A flag that is combined with enum rpc_bulk_access: the server of a call that names the bulk in
 * rpc_call.bulk will probably pull all of it. It has no effect on networks with remote memory
 * access. */
enum { RPC_BULK_AHEAD = 256 };

enum {
	RPC_CREDIT_BYTES = 16 << 20,     /* the credits of an endpoint together */
	RPC_CREDIT_PEER_BYTES = 4 << 20, /* those of one peer, and so the largest one */
};

/* Replace RPC_CREDIT_BYTES for later credits. */
void rpc_ep_set_credit(struct rpc_ep *ep, uint64_t bytes);
/* Grant a credit with the reply, as if the handler had pulled all of the bulk. It is for a handler
 * that has let other targets pull it. */
void rpc_credit_earn(struct rpc_in *in, const struct rpc_bulk_desc *desc);
/* Is the request's bulk arriving with it? */
bool rpc_in_has_data(const struct rpc_in *in);

#endif
