/* A target's fill: the percentage in use of its fuller tier in one pool (client/pool/fills.h). */
#ifndef PROTO_FILL_DEFS_H
#define PROTO_FILL_DEFS_H

#include <stdint.h>

enum {
	FILL_UNKNOWN = 0, /* an empty target has 1 */
	FILL_LOW = 40,    /* nobody avoids a target below this */
	FILL_FULL = 100,
};

/* By how much is a target too full for new files? The margin shrinks with the pool's room. */
static inline uint32_t
fill_excess(uint32_t fill, uint32_t mean)
{
	const uint32_t limit = mean + 1 + (FILL_FULL - mean) / 10;

	return fill >= FILL_LOW && fill > limit ? fill - limit : 0;
}

#endif
