/* How the answer to a heartbeat names the pools that count on a silent rank. */
#ifndef PROTO_SILENCE_H
#define PROTO_SILENCE_H

#include <endian.h>
#include <stdint.h>
#include <string.h>
#include <uuid/uuid.h>

enum { SILENT_POOLS_MAX = 256 }; /* with more, all pools keep their history */

/* Return a hash of the pool's uuid. A collision only makes two pools keep history for each
 * other. */
static inline uint64_t
pool_tag(const uuid_t pool)
{
	uint64_t halves[2];

	memcpy(halves, pool, sizeof(halves));
	return le64toh(halves[0] ^ halves[1]);
}

#endif
