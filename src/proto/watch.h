/*
 * Watches: how the writer of a dkey learns that another client has read it, at no cost to either.
 * server/object/older_pools/watches.c keeps them, and libdfs uses them for small files that are
 * open.
 *
 * These are further flags of a fetch or an update, outside transactions and erasure-coded objects.
 * Their upper half names the caller. In a pool without FEAT_FENCING the client drops them.
 */
#ifndef PROTO_WATCH_H
#define PROTO_WATCH_H

#include <stdint.h>

#include "proto/leases.h"

/* A fetch: the caller watches the dkey. An insert: it is the only one, unless its number is 0. */
#define OBJ_WATCH (1ull << 28)
/* A fetch, or an update with a condition on a value: -DER_EXIST if another may be watching. */
#define OBJ_UNWATCHED (1ull << 29)

static inline uint64_t
watch_flags(uint64_t kind, uint32_t caller)
{
	return kind | (uint64_t)caller << 32;
}

/* Return the flags that belong to watches. */
static inline uint64_t
watch_part(uint64_t flags)
{
	const uint64_t kinds = OBJ_WATCH | OBJ_UNWATCHED;

	return (flags & kinds) != 0 ? flags & watch_flags(kinds, UINT32_MAX) : 0;
}

#endif
