/*
 * Sessions. Whatever a client holds in a container, such as locks and delayed writes, belongs to a
 * session. The client sends the requests that rely on it with the session's own capability. Another
 * client fences the session before it takes any of that, and engines then refuse the capability.
 * server/mgmt/README.md describes the protocol.
 *
 * A session is named by a random number, which its client stores beside what it holds. The number
 * gives no access.
 */
#ifndef PROTO_SESSION_H
#define PROTO_SESSION_H

#include <endian.h>
#include <stdint.h>
#include <string.h>
#include <uuid/uuid.h>

#include "base/le.h"
#include "proto/leases.h"

/* The first releases stored a client_token() instead, which always has this bit. */
#define SESSION_CLEAR_BIT (1ull << 24)

static inline bool
token_is_session(uint64_t token)
{
	return token != 0 && (token & SESSION_CLEAR_BIT) == 0;
}

static inline uint64_t
session_of_random(uint64_t random)
{
	return (random & ~SESSION_CLEAR_BIT) | 1;
}

/* Compute the uuid by which the service and the agent know a session, as they know a handle. */
static inline void
session_uuid(const uuid_t cont, uint64_t session, uuid_t ret_uuid)
{
	put64(ret_uuid, session);
	memcpy(ret_uuid + sizeof(session), cont, sizeof(uuid_t) - sizeof(session));
}

static inline uint64_t
session_of_uuid(const uuid_t uuid)
{
	return get64(uuid);
}

#endif
