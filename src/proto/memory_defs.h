/* How an engine divides its `memory_budget`. daos_server refuses one that is too small. */
#ifndef PROTO_MEMORY_DEFS_H
#define PROTO_MEMORY_DEFS_H

#include <stdint.h>

enum {
	MEMORY_ENGINE_BYTES = 16 << 20, /* the program and its services */
	MEMORY_TARGET_BYTES = 32 << 20, /* a busy target's requests, log buffers and rebuild */
	MEMORY_CACHES_LEAST = 16 << 20, /* the least for a target's caches */
	MEMORY_POOL_BYTES = 4 << 20,    /* the least that a busy pool takes on each target */
};

/* Return the budget that leaves each target cache_bytes for its caches. */
static inline uint64_t
memory_budget_for(uint32_t target_nr, uint64_t cache_bytes)
{
	return MEMORY_ENGINE_BYTES + target_nr * (MEMORY_TARGET_BYTES + cache_bytes);
}

#endif
