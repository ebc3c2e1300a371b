/* One factor by which the process shrinks all its caches and buffers when memory is short. */
#ifndef CLIENT_DFS_CORE_CACHE_SIZE_H
#define CLIENT_DFS_CORE_CACHE_SIZE_H

#include <stdatomic.h>
#include <stddef.h>

extern _Atomic unsigned int dfs_cache_shift;

/* Return the present bound of a cache that has full_bytes if memory is plentiful. */
static inline size_t
dfs_cache_bytes(size_t full_bytes)
{
	return full_bytes >> atomic_load_explicit(&dfs_cache_shift, memory_order_relaxed);
}

/* Set the bounds to their full size, halved halving_nr times. A cache shrinks at its next use. */
__attribute__((visibility("default"))) void dfs_caches_shrink(unsigned int halving_nr);

#endif
