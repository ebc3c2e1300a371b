/*
 * Heap: pages on the device that are rotten, found before somebody needs them.
 *
 * A page in memory was compared when it came in, and is all there is to know of it; what the device
 * has of it is read again only when it has left. So a page that is rotten there and good here is
 * made dirty, and the next checkpoint writes it anew. One that is not in memory is reported, unless
 * it holds only free objects: then it is cleared.
 *
 * Others go on meanwhile. The table says what a page is on the device or about to be, so a
 * difference means something only if neither the entry changed nor a write was under way.
 */
#define LOG_FACILITY "heap"
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "store/dev/queue.h"
#include "store/heap/heap_internal.h"

struct scrub {
	struct heap *heap;
	struct heap_sum_df *table;  /* a block of it, as it is on the device */
	uint8_t *buf;               /* LOAD_RUN_MAX pages */
	uint32_t crc[LOAD_RUN_MAX]; /* before they were read */
	uint32_t bad_nr;            /* cannot be had */
};

static bool
is_settled(const struct heap *heap, uint32_t idx)
{
	const struct page *page = heap_page(heap, idx);

	return !page->dirty && !page->writing;
}

/* Have what is in memory written: the page, and with it its block of the table. */
static void
write_anew(struct heap *heap, uint32_t idx)
{
	if (heap->conf.read_only || heap->rc != 0)
		return;
	heap_page_dirty(heap, idx, wal_open_lsn(heap->wal), heap_page(heap, idx)->last_lsn);
	heap->stats.mended_nr++;
}

/* What the page's content should be. A block that is not in memory does not change. */
static uint32_t
crc_of(const struct scrub *s, uint32_t idx)
{
	const struct heap_sum_df *sum = s->heap->sums[idx / HEAP_SUM_PER_BLK];

	return (sum != NULL ? sum : s->table)->page_crc[idx % HEAP_SUM_PER_BLK];
}

/* The page is the i-th of those that were read. */
static bool
is_corrupt(const struct scrub *s, uint32_t idx, uint32_t i)
{
	return crc_of(s, idx) == s->crc[i] && is_settled(s->heap, idx) &&
	       heap_page_crc(s->buf + (size_t)i * HEAP_PAGE) != s->crc[i];
}

/* The write waits for the whole log. Otherwise a crash could undo the freeing of an object, which
 * would then read as zeros. */
static void
clear_vacant(struct heap *heap, uint32_t idx)
{
	if (heap->conf.read_only || heap->rc != 0 || heap_page_fresh(heap, idx) != 0)
		return;
	log_warn("%s: page %u is rotten on the device, and is cleared because it holds no data",
		 heap->pages->name, idx);
	heap_page(heap, idx)->last_lsn = heap->last_lsn;
	write_anew(heap, idx);
}

static void co_fn
compare(struct scrub *s, uint32_t idx, uint32_t i)
{
	struct heap *heap = s->heap;
	bool vacant;

	if (!is_corrupt(s, idx, i))
		return;
	vacant = !(heap->region.state[idx] & PAGE_RESIDENT) && !heap_alloc_idle(heap, idx) &&
		 heap_alloc_vacant(heap, idx);
	if (!is_corrupt(s, idx, i)) /* it was written meanwhile */
		return;
	if (heap->region.state[idx] & PAGE_RESIDENT) {
		log_warn("%s: page %u is rotten on the device, and written again from memory",
			 heap->pages->name, idx);
		write_anew(heap, idx);
	} else if (vacant) {
		clear_vacant(heap, idx);
	} else if (!heap_pending_whole(heap, idx) && !heap_alloc_idle(heap, idx)) {
		log_err("%s: page %u (device offset %#llx) does not match its checksum",
			heap->pages->name, idx,
			(unsigned long long)(heap->super.page_blk + idx) * DEV_BLOCK);
		s->bad_nr++;
	}
}

/* From a page that has content on, as many as one read gives. */
static int co_fn
scrub_run(struct scrub *s, uint32_t idx, uint32_t end, uint32_t *ret_nr)
{
	struct heap *heap = s->heap;
	uint32_t nr = 0, i;
	struct dev_ticket ticket;
	int rc;

	while (nr < LOAD_RUN_MAX && idx + nr < end && crc_of(s, idx + nr) != 0) {
		/* 0: no page's, so it is passed over */
		s->crc[nr] = is_settled(heap, idx + nr) ? crc_of(s, idx + nr) : 0;
		nr++;
	}
	*ret_nr = nr;
	dev_queue_enter(heap->pages->queue, false, (uint64_t)nr * HEAP_PAGE, &ticket);
	rc = dev_read(heap->pages, (heap->super.page_blk + idx) * (uint64_t)DEV_BLOCK, s->buf,
		      (size_t)nr * HEAP_PAGE);
	dev_queue_leave(heap->pages->queue, &ticket);
	for (i = 0; rc == 0 && i < nr; i++)
		compare(s, idx + i, i);
	return rc;
}

/* The block of the table for the pages [first, end) is rotten. If it is in memory, a page takes it
 * along when it is written. */
static int co_fn
mend_table(struct scrub *s, uint32_t first, uint32_t end)
{
	struct heap *heap = s->heap;
	uint32_t idx = first;
	int rc;

	if (heap->sums[first / HEAP_SUM_PER_BLK] == NULL) {
		log_err("%s: block %u of the checksum table is damaged", heap->pages->name,
			first / HEAP_SUM_PER_BLK);
		s->bad_nr++;
		return -DER_CSUM;
	}
	while (idx < end && crc_of(s, idx) == 0)
		idx++;
	if (idx == end)
		return 0;
	rc = heap_fault(heap, (uint64_t)idx * HEAP_PAGE, HEAP_PAGE);
	if (rc == 0 && is_settled(heap, idx)) {
		log_warn("%s: block %u of the checksum table is rotten on the device, and written "
			 "again from memory",
			 heap->pages->name, first / HEAP_SUM_PER_BLK);
		write_anew(heap, idx);
	}
	return rc == -DER_CSUM ? 0 : rc;
}

static int co_fn
read_table(struct scrub *s, uint32_t first, uint32_t end)
{
	struct heap *heap = s->heap;
	uint32_t blk = first / HEAP_SUM_PER_BLK;
	int rc = dev_read(heap->pages, (heap->super.sum_blk + blk) * (uint64_t)DEV_BLOCK, s->table,
			  DEV_BLOCK);

	if (rc != 0 || (s->table->magic == HEAP_SUM_MAGIC && s->table->idx == blk &&
			s->table->crc == heap_sum_crc(s->table)))
		return rc;
	return mend_table(s, first, end);
}

/* The pages of one block of the table, from *page on. */
static int co_fn
scrub_block(struct scrub *s, uint64_t max_bytes, uint32_t *page, uint64_t *bytes)
{
	uint32_t first = *page / HEAP_SUM_PER_BLK * HEAP_SUM_PER_BLK;
	uint32_t end = first + HEAP_SUM_PER_BLK, nr;
	int rc;

	if (end > s->heap->page_nr)
		end = s->heap->page_nr;
	rc = read_table(s, first, end);
	*bytes += DEV_BLOCK;
	while (rc == 0 && *page < end && *bytes < max_bytes) {
		if (crc_of(s, *page) == 0) {
			++*page;
			continue;
		}
		rc = scrub_run(s, *page, end, &nr);
		*page += nr;
		*bytes += (uint64_t)nr * HEAP_PAGE;
	}
	if (rc != -DER_CSUM)
		return rc;
	*page = end; /* nothing can be said of them */
	return 0;
}

int co_fn
heap_scrub_step(struct heap *heap, uint64_t max_bytes, uint32_t *page, uint64_t *ret_bytes,
		uint32_t *ret_bad_nr)
{
	const size_t len = (size_t)LOAD_RUN_MAX * HEAP_PAGE;
	struct scrub s = {
	    .heap = heap, .table = dev_buf_alloc(DEV_BLOCK), .buf = dev_buf_alloc(len)};
	int rc = s.table == NULL || s.buf == NULL ? -DER_NOMEM : 0;

	*ret_bytes = 0;
	if (rc == 0 && *page == 0)
		rc = heap_super_compare(heap);
	while (rc == 0 && *page < heap->page_nr && *ret_bytes < max_bytes)
		rc = scrub_block(&s, max_bytes, page, ret_bytes);
	if (*page >= heap->page_nr)
		*page = 0;
	*ret_bad_nr = s.bad_nr;
	if (s.bad_nr > 0)
		heap_damage_tell(heap);
	free(s.table);
	free(s.buf);
	return rc;
}
