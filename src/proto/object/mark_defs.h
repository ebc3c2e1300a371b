/*
 * A mark is the stored record of a truncation that has taken effect, but whose chunks may still
 * exist. server/object/wide/README.md has the protocol.
 */
#ifndef PROTO_MARK_DEFS_H
#define PROTO_MARK_DEFS_H

#include "proto/object/summary_defs.h"

#define MARK_DKEY "t"
#define MARK_AKEY "mark"

enum { MARK_BYTES = 104 }; /* of the stored value */

struct mark {
	struct obj_groups set; /* the groups in the array's summary; prefix 0: it has none */
	uint64_t size;         /* the new size, in cells */
	uint64_t chunk_cells;
	uint64_t last; /* the highest dkey that the truncation removes */
	uint64_t name; /* the random name under which the groups were told of it */
	/* The first request id of the truncation's punches, whichever leader sends them. */
	uint64_t client[2], seq;
};

void mark_store(const struct mark *m, uint8_t ret_bytes[MARK_BYTES]);
/* Decode a stored mark. Fails with -DER_CSUM, -DER_DF_INCOMPT or -DER_DF_INVAL. */
int mark_load(const uint8_t bytes[MARK_BYTES], struct mark *ret_m);

/* Return the last dkey that stays, or 0. */
static inline uint64_t
mark_kept(const struct mark *m)
{
	return m->size / m->chunk_cells + (m->size % m->chunk_cells != 0);
}

#endif
