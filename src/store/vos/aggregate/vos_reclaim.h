/* What a pool has still to free in the background. */
#ifndef STORE_VOS_RECLAIM_H
#define STORE_VOS_RECLAIM_H

#include "store/vos/vos.h"

/* The most memory for the list of punches whose data has yet to be freed. Beyond it, freeing has to
 * search the container. */
enum { VOS_RECLAIM_BYTES_MAX = 2 << 20 };

/* An extent is not copied to free less than 1/VOS_DEAD_SHARE_LEAST of it. */
enum { VOS_DEAD_SHARE_LEAST = 32 };

struct vos_backlog {
	uint64_t punch_nr;      /* the punches whose data has yet to be freed */
	uint64_t freeing_bytes; /* of the bulk tier: freed, but not reusable yet */
	/* An estimate of the overwritten or punched bytes that still take space, because they share
	 * an extent or a checksum with others. Aggregation frees them. dead_ns is when a write last
	 * added to them. */
	uint64_t dead_bytes, dead_ns;
	bool destroying; /* a destroyed container still has data */
};

void vos_pool_backlog(const struct vos_pool *pool, struct vos_backlog *ret_backlog);
/* Returns the memory that waiting punches take. */
uint64_t vos_reclaim_bytes(const struct vos_pool *pool);

#endif
