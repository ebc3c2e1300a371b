/*
 * The answer to a heartbeat names the pools that have a silent rank, so that the engines keep the
 * old versions which that rank may need. It names them by a hash.
 */
#ifndef PROTO_SILENCE_H
#define PROTO_SILENCE_H

#include <endian.h>
#include <stdint.h>
#include <string.h>
#include <uuid/uuid.h>

/* The most pools in one answer. If there are more, all pools keep their history. */
enum { SILENT_POOLS_MAX = 256 };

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
