/* Grants: the room that a target reserves for delayed changes (server/quota/README.md). */
#ifndef PROTO_GRANT_DEFS_H
#define PROTO_GRANT_DEFS_H

#include <stdint.h>

#include "proto/leases.h"

enum grant_unit {
	GRANT_INDEX, /* bytes of keys, and of values below GRANT_BLOCK */
	GRANT_DATA,  /* bytes of values, in whole blocks */
	GRANT_FILES, /* new directory entries */
	GRANT_UNIT_NR,
};

enum {
	GRANT_BLOCK = 4096,
};

struct grant_amount {
	uint64_t of[GRANT_UNIT_NR];
};

/* A session's request for a grant. It replaces what the session has reserved on the target for one
 * project. */
struct grant_ask {
	uint64_t seq;               /* ascending in a session, so a late request changes nothing */
	struct grant_amount keep;   /* for changes that are delayed already */
	struct grant_amount unused; /* what is left of the last grant; the rest has been stored */
	struct grant_amount want;   /* for further changes; the answer is at most this */
};

#endif
