/* What a pool has still to free in the background. */
#ifndef STORE_VOS_RECLAIM_H
#define STORE_VOS_RECLAIM_H

#include "store/vos/vos.h"

/* The most memory for waiting punches. Beyond it, freeing has to search the container. */
enum { VOS_RECLAIM_BYTES_MAX = 2 << 20 };

struct vos_backlog {
	uint64_t punch_nr;
	uint64_t freeing_bytes; /* of the bulk tier: freed, but not reusable yet */
	bool destroying;        /* a destroyed container still has data */
};

void vos_pool_backlog(const struct vos_pool *pool, struct vos_backlog *ret_backlog);
/* Returns the memory that waiting punches take. */
uint64_t vos_reclaim_bytes(const struct vos_pool *pool);

#endif
