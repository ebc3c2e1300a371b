/*
 * The memory budget of one target. It bounds all of the target's caches together: the metadata
 * pages of its heaps, and the data blocks of its bulk tiers. Only the target's xstream uses it.
 * README.md has the rules.
 */
#ifndef STORE_BUDGET_H
#define STORE_BUDGET_H

#include <stdint.h>

#include "base/list.h"

struct budget {
	uint64_t max_bytes;               /* 0: no bound */
	uint64_t heap_bytes, block_bytes; /* the memory that all heaps and block caches use */
	/* The struct budget_heap of all heaps. Clock eviction continues in the first one. */
	struct list heaps;
	uint32_t heap_nr;
	uint32_t writer_nr; /* heaps with dirty pages */
	struct list caches; /* the struct budget_cache of the caches that hold memory */
	uint32_t cache_nr;
};

struct budget_heap {
	struct list link;
	uint64_t bytes;
};

struct budget_cache {
	struct list link;
	uint64_t bytes;
	/* Tell the cache how many bytes it may hold from now on. Must not yield. */
	void (*resize)(struct budget_cache *cache, uint64_t bytes);
};

void budget_init(struct budget *b, uint64_t max_bytes);

static inline bool
budget_exceeded(const struct budget *b)
{
	return b->max_bytes != 0 && b->heap_bytes + b->block_bytes > b->max_bytes;
}

void budget_heap_add(struct budget *b, struct budget_heap *heap);
void budget_heap_del(struct budget *b, struct budget_heap *heap);

/* Record how much memory the heap uses now. */
static inline void
budget_heap_holds(struct budget *b, struct budget_heap *heap, uint64_t bytes)
{
	b->heap_bytes += bytes - heap->bytes;
	heap->bytes = bytes;
}

/* Add or remove a cache. Both give every cache its new share. */
void budget_cache_add(struct budget *b, struct budget_cache *cache);
void budget_cache_del(struct budget *b, struct budget_cache *cache);

/* Record how much memory the cache uses now. */
static inline void
budget_cache_holds(struct budget *b, struct budget_cache *cache, uint64_t bytes)
{
	b->block_bytes += bytes - cache->bytes;
	cache->bytes = bytes;
}

#endif
