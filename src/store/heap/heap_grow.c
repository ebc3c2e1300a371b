/*
 * Heap: growing into a device that has become larger.
 *
 * Objects cannot move, so the slabs stay where they are and new ones follow them. The three tables
 * whose length depends on the size (descriptors, maps, checksums) are written again behind all that
 * the old heap uses. Then the super block names them. Until then no block of the old heap has
 * changed, and a crash leaves it as it was.
 */
#define LOG_FACILITY "heap"
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "store/heap/heap_internal.h"

enum { CHUNK_BLKS = 64, CHUNK_BYTES = CHUNK_BLKS * DEV_BLOCK };

struct growth {
	struct heap *heap;
	struct heap_super_df super; /* the new super block */
	uint64_t first_page;        /* the page at which the new descriptors begin */
	/* The checksums of the pages from first_page on. 0: that page stays unwritten. */
	uint32_t *page_crcs;
	uint8_t *chunk;
};

static uint64_t
pages_for(uint64_t bytes)
{
	return (bytes + HEAP_PAGE - 1) / HEAP_PAGE;
}

uint64_t
heap_dev_bytes(const struct heap *heap)
{
	const struct heap_super_df *s = &heap->super;

	return (s->sum_blk > s->page_blk ? s->sum_blk + s->sum_nr : s->page_blk + s->page_nr) *
	       DEV_BLOCK;
}

/* Compute the super block for a device of this size. Returns false if the heap would gain no slabs,
 * or the new tables would overwrite something. */
static bool
plan(const struct heap *heap, uint64_t dev_bytes, struct heap_super_df *s)
{
	const uint64_t slab_off = heap->alloc.slab_off;
	uint64_t left;

	*s = heap->super;
	if (dev_bytes <= heap_dev_bytes(heap))
		return false;
	left = dev_bytes / DEV_BLOCK - s->page_blk;
	s->version = HEAP_VERSION;
	s->sum_nr = (left + HEAP_SUM_PER_BLK) / (HEAP_SUM_PER_BLK + 1);
	s->page_nr = left - s->sum_nr;
	if (s->page_nr > HEAP_REGION_MAX / HEAP_PAGE)
		s->page_nr = HEAP_REGION_MAX / HEAP_PAGE;
	s->sum_blk = s->page_blk + s->page_nr;
	/* The maps begin with a page of their own. */
	s->slab_nr = ((s->page_nr - 1) * HEAP_PAGE - slab_off) /
		     (SLAB_BYTES + SLAB_MAP_BYTES + sizeof(struct slab_df));
	s->desc_off = slab_off + s->slab_nr * SLAB_BYTES;
	s->map_off = s->desc_off + pages_for(s->slab_nr * sizeof(struct slab_df)) * HEAP_PAGE;
	return s->slab_nr > heap->alloc.slab_nr &&
	       s->page_blk * DEV_BLOCK + s->desc_off >= heap_dev_bytes(heap);
}

bool
heap_can_grow(const struct heap *heap, uint64_t dev_bytes)
{
	struct heap_super_df super;

	return plan(heap, dev_bytes, &super);
}

static int co_fn
chunk_fill(struct growth *g, uint64_t off, uint32_t len)
{
	const void *bytes;
	int rc;

	while ((bytes = heap_try(g->heap, off, len)) == NULL) {
		rc = heap_fault(g->heap, off, len);
		if (rc != 0)
			return rc;
	}
	memcpy(g->chunk, bytes, len);
	memset(g->chunk + len, 0, CHUNK_BYTES - len);
	return 0;
}

/* Copy a table to its new place. `from` and `to` are offsets in the heap's region. The entries of
 * new slabs need no write, because they are zeros, and so are pages that were never written. */
static int co_fn
table_copy(struct growth *g, uint64_t from, uint64_t to, uint64_t bytes)
{
	int rc = 0;

	for (uint64_t done = 0; rc == 0 && done < bytes; done += CHUNK_BYTES) {
		uint32_t len = bytes - done < CHUNK_BYTES ? (uint32_t)(bytes - done) : CHUNK_BYTES;
		uint64_t page = (to + done) / HEAP_PAGE, nr = pages_for(len);

		rc = chunk_fill(g, from + done, len);
		if (rc != 0)
			break;
		for (uint64_t i = 0; i < nr; i++)
			g->page_crcs[page + i - g->first_page] =
			    heap_page_crc(g->chunk + i * HEAP_PAGE);
		rc = dev_write(g->heap->pages, (g->super.page_blk + page) * DEV_BLOCK, g->chunk,
			       nr * HEAP_PAGE, 0);
	}
	return rc;
}

static int co_fn
sum_make(struct growth *g, uint64_t idx, struct heap_sum_df *sum)
{
	uint64_t page = idx * HEAP_SUM_PER_BLK;
	struct heap_sum_df *old = NULL;
	int rc = page < g->heap->page_nr ? heap_sum_load(g->heap, (uint32_t)page, &old) : 0;

	if (rc != 0)
		return rc;
	*sum = old != NULL ? *old : (struct heap_sum_df){.magic = HEAP_SUM_MAGIC, .idx = idx};
	for (uint32_t i = 0; i < HEAP_SUM_PER_BLK; i++, page++)
		if (page >= g->first_page && page < g->super.page_nr)
			sum->page_crc[i] = g->page_crcs[page - g->first_page];
	sum->crc = heap_sum_crc(sum);
	return 0;
}

static int co_fn
sums_write(struct growth *g)
{
	struct heap_sum_df *sums = (struct heap_sum_df *)g->chunk;
	int rc = 0;

	for (uint64_t first = 0, nr; rc == 0 && first < g->super.sum_nr; first += nr) {
		for (nr = 0; rc == 0 && nr < CHUNK_BLKS && first + nr < g->super.sum_nr; nr++)
			rc = sum_make(g, first + nr, &sums[nr]);
		if (rc == 0)
			rc = dev_write(g->heap->pages, (g->super.sum_blk + first) * DEV_BLOCK, sums,
				       nr * DEV_BLOCK, 0);
	}
	return rc;
}

static int co_fn
grow(struct growth *g)
{
	const struct heap_alloc *a = &g->heap->alloc;
	int rc = heap_checkpoint(g->heap); /* the table then has the checksums of all pages */

	if (rc == 0)
		rc = table_copy(g, a->desc_off, g->super.desc_off,
				(uint64_t)a->slab_nr * sizeof(struct slab_df));
	if (rc == 0)
		rc = table_copy(g, a->map_off, g->super.map_off,
				(uint64_t)a->slab_nr * SLAB_MAP_BYTES);
	if (rc == 0)
		rc = sums_write(g);
	if (rc == 0)
		rc = dev_sync(g->heap->pages);
	return rc != 0 ? rc : heap_super_write(g->heap->pages, &g->super, g->chunk);
}

int co_fn
heap_grow(struct heap *heap, uint64_t dev_bytes)
{
	struct growth g = {.heap = heap};
	int rc = -DER_NOMEM;

	if (dev_bytes > heap->pages->size_bytes || !plan(heap, dev_bytes, &g.super))
		return -DER_INVAL;
	g.first_page = g.super.desc_off / HEAP_PAGE;
	g.page_crcs = mem_calloc(g.super.page_nr - g.first_page, sizeof(*g.page_crcs));
	g.chunk = dev_buf_alloc(CHUNK_BYTES);
	if (g.page_crcs != NULL && g.chunk != NULL)
		rc = grow(&g);
	free(g.chunk);
	free(g.page_crcs);
	heap->rc = -DER_SHUTDOWN; /* a change would go to the old tables */
	return rc;
}
