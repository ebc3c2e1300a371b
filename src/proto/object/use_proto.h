/*
 * Tokens that name the clients of a container.
 *
 * A client is a container handle on one node, named by client_token(), or one of the processes that
 * share such a handle (proto/hold_report.h).
 */
#ifndef PROTO_USE_PROTO_H
#define PROTO_USE_PROTO_H

#include <uuid/uuid.h>

#include "proto/object/obj_proto.h"

enum { USE_CLIENTS_MAX = 64, TOKEN_NODE_BITS = 24 };

struct use_clients {
	uint32_t nr;
	uint64_t tokens[USE_CLIENTS_MAX];
};

/* Return a client's token. Its high bits name the handle, and its low bits the node. Those are 0 if
 * node is NULL. */
uint64_t client_token(const uuid_t handle, const uuid_t node);

#endif
