/*
 * A target's fill is how full it is, in percent: the used part of its fuller tier in one pool.
 * Clients avoid full targets for new files (client/pool/fills.h).
 */
#ifndef PROTO_FILL_DEFS_H
#define PROTO_FILL_DEFS_H

#include <stdint.h>

enum {
	FILL_UNKNOWN = 0, /* an empty target has 1 */
	FILL_LOW = 40,    /* clients do not avoid a target below this */
	FILL_FULL = 100,
};

/* Return by how many points a target is too full for new files, compared with the mean of its pool,
 * or 0. The fuller the pool, the smaller the tolerated difference. */
static inline uint32_t
fill_excess(uint32_t fill, uint32_t mean)
{
	const uint32_t limit = mean + 1 + (FILL_FULL - mean) / 10;

	return fill >= FILL_LOW && fill > limit ? fill - limit : 0;
}

#endif
