/*
 * A bulk is "attended" if its owner waits for the call, and so serves its transfers at once. Over
 * TCP, any other owner may leave them waiting until its program polls again. This is only a hint,
 * which an older server ignores.
 */
#ifndef NET_RPC_ATTENDED_H
#define NET_RPC_ATTENDED_H

#include "net/rpc/rpc.h"

enum { RPC_BULK_ATTENDED = 128 }; /* a flag that is combined with enum rpc_bulk_access */

bool rpc_bulk_desc_attended(const struct rpc_bulk_desc *desc);
/* Return whether a server that reads all of the bulk would still have to wait for its owner. */
bool rpc_bulk_needs_owner(const struct rpc_bulk *bulk);

#endif
