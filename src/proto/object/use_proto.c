/*
 * Computes the token that names a client of a container, from the uuids of its handle and its node
 * (use_proto.h).
 */
#include "proto/object/use_proto.h"

static uint64_t
uuid_digest(const uuid_t uuid)
{
	uint64_t hash = 0xcbf29ce484222325ULL;

	for (size_t i = 0; i < sizeof(uuid_t); i++)
		hash = (hash ^ uuid[i]) * 0x100000001b3ULL;
	return (hash ^ hash >> 32) * 0x9e3779b97f4a7c15ULL;
}

uint64_t
client_token(const uuid_t handle, const uuid_t node)
{
	uint64_t high = (uuid_digest(handle) >> TOKEN_NODE_BITS | 1) << TOKEN_NODE_BITS;

	return node == NULL ? high : high | uuid_digest(node) >> (64 - TOKEN_NODE_BITS) | 1;
}
