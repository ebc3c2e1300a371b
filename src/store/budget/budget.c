/*
 * Keeps the totals of a memory budget (budget.h), and divides the block caches' part among them.
 * Eviction happens elsewhere: in heap/heap_page.c for heaps, and in space/data.c for block caches.
 */
#include "store/budget/budget.h"

/* The block caches together get 1/CACHES_SHARE of the budget. */
enum { CACHES_SHARE = 4 };

void
budget_init(struct budget *b, uint64_t max_bytes)
{
	*b = (struct budget){.max_bytes = max_bytes};
	list_init(&b->heaps);
	list_init(&b->caches);
}

void
budget_heap_add(struct budget *b, struct budget_heap *heap)
{
	list_push_back(&b->heaps, &heap->link);
	b->heap_nr++;
}

void
budget_heap_del(struct budget *b, struct budget_heap *heap)
{
	budget_heap_holds(b, heap, 0);
	list_del(&heap->link);
	b->heap_nr--;
}

static void
caches_resize(struct budget *b)
{
	list_for_each_entry (cache, struct budget_cache, link, &b->caches)
		cache->resize(cache, b->max_bytes == 0 ? UINT64_MAX
						       : b->max_bytes / CACHES_SHARE / b->cache_nr);
}

void
budget_cache_add(struct budget *b, struct budget_cache *cache)
{
	list_push_back(&b->caches, &cache->link);
	b->cache_nr++;
	caches_resize(b);
}

void
budget_cache_del(struct budget *b, struct budget_cache *cache)
{
	budget_cache_holds(b, cache, 0);
	list_del(&cache->link);
	b->cache_nr--;
	caches_resize(b);
}
