/*
 * Heap: which pages are in memory.
 *
 * The region is one reservation of anonymous memory; a page of it holds content only while its bit
 * in state[] says resident. A missing page is read straight into its place, checked against the
 * checksum table and then declared resident. A page that was never written has checksum 0 in the
 * table and needs no read: anonymous memory is zero. What the log changes in a page is done when it
 * comes in (heap_pending.c). heap_evict.c drops pages.
 *
 * A lookup is a chain of dependent reads all over the region, and in small pages each of them
 * misses the TLB. So a group of pages that is nearly all in memory gets huge pages, and so does the
 * one that a growing heap fills next. That ends when the bound of memory is first reached: from
 * then on pages leave one by one, and the kernel must not fill the gaps.
 *
 * The functions that look (heap_try) never wait; they leave behind what is missing, and
 * heap_retry() brings exactly that in. Several coroutines may want the same page: one reads, the
 * others wait.
 */
#define LOG_FACILITY "heap"
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/coding/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/os/vmem.h"
#include "runtime/xs.h"
#include "store/dev/queue.h"
#include "store/heap/heap_internal.h"

/* --- memory --- */

static void
advise_huge(struct heap *heap, uint32_t group)
{
	const uint64_t bytes = (uint64_t)PAGE_GROUP * HEAP_PAGE;

	if (!heap->small_pages && (group + 1) * bytes <= heap->region.size)
		vmem_prefer_huge(heap->region.base + group * bytes, bytes, true);
}

/* The records of all pages share a mapping with their state bytes. A page that is only read leaves
 * its record zero, which takes no memory. */
static size_t
states_bytes(const struct heap *heap)
{
	return (size_t)heap->page_nr * (sizeof(struct page) + 1);
}

int
heap_map(struct heap *heap)
{
	uint64_t group_nr = (heap->page_nr + PAGE_GROUP - 1) / PAGE_GROUP;

	heap->region.base = vmem_map_aligned(heap->region.size);
	heap->records = vmem_map(states_bytes(heap));
	if (heap->records != NULL)
		heap->region.state = (uint8_t *)(heap->records + heap->page_nr);
	if (heap->conf.shadow)
		heap->shadow = vmem_map(heap->region.size);
	heap->group_seen = mem_calloc(group_nr, sizeof(*heap->group_seen));
	heap->group_resident = mem_calloc(group_nr, sizeof(*heap->group_resident));
	heap->sums = mem_calloc(heap->super.sum_nr, sizeof(*heap->sums));
	if (heap->region.base == NULL || heap->region.state == NULL || heap->group_seen == NULL ||
	    heap->group_resident == NULL || heap->sums == NULL ||
	    (heap->conf.shadow && heap->shadow == NULL))
		return -DER_NOMEM;
	budget_init(&heap->own_budget, heap->conf.resident_max);
	heap->budget = heap->conf.budget != NULL ? heap->conf.budget : &heap->own_budget;
	budget_heap_add(heap->budget, &heap->account);
	return 0;
}

/* The tables cannot be evicted. They count only as much as the pages do, so that these keep half of
 * the budget. */
void
heap_account(struct heap *heap)
{
	uint64_t pages = (uint64_t)heap->resident_nr * HEAP_PAGE;
	uint64_t tables = heap->table_bytes < pages ? heap->table_bytes : pages;

	budget_heap_holds(heap->budget, &heap->account, pages + tables + heap->pending.mem_used);
}

void
heap_unmap(struct heap *heap)
{
	uint64_t i;

	if (heap->budget != NULL) {
		heap->budget->writer_nr -= heap->dirty_nr > 0;
		budget_heap_del(heap->budget, &heap->account);
	}
	vmem_unmap(heap->region.base, heap->region.size);
	vmem_unmap(heap->shadow, heap->region.size);
	vmem_unmap(heap->records, states_bytes(heap));
	free(heap->attempts.pins);
	free(heap->group_seen);
	free(heap->group_resident);
	for (i = 0; heap->sums != NULL && i < heap->super.sum_nr; i++)
		free(heap->sums[i]);
	free(heap->sums);
}

static void
page_arrived(struct heap *heap, uint32_t idx)
{
	heap->region.state[idx] = PAGE_RESIDENT | PAGE_USED;
	heap->resident_nr++;
	if (!heap->group_seen[idx / PAGE_GROUP])
		heap->table_bytes += PAGE_GROUP * sizeof(struct page);
	heap->group_seen[idx / PAGE_GROUP] = true;
	heap_account(heap);
	if (++heap->group_resident[idx / PAGE_GROUP] == GROUP_DENSE)
		advise_huge(heap, idx / PAGE_GROUP);
	heap_pending_apply(heap, idx);
	if (heap->shadow != NULL)
		memcpy(heap->shadow + (uint64_t)idx * HEAP_PAGE,
		       heap->region.base + (uint64_t)idx * HEAP_PAGE, HEAP_PAGE);
}

int
heap_page_fresh(struct heap *heap, uint32_t idx)
{
	uint32_t group = idx / PAGE_GROUP;

	if (heap->region.state[idx] & PAGE_RESIDENT)
		return 0;
	if (heap->region.state[idx] & PAGE_LOADING)
		return HEAP_MISS; /* the reader would overwrite what we put there */
	if (group > 0 && heap->group_resident[group] == 0 &&
	    heap->group_resident[group - 1] >= PAGE_GROUP / 2)
		advise_huge(heap, group);
	page_arrived(heap, idx);
	return 0;
}

/* --- looking --- */

uint64_t
heap_off(const struct heap *heap, const void *ptr)
{
	uint64_t off = (const uint8_t *)ptr - heap->region.base;

	assert(off < heap->region.size);
	return off;
}

void *
heap_try_pages(struct heap *heap, uint64_t off, uint32_t len)
{
	uint64_t i, last;

	if (__builtin_expect(off == 0 || len == 0 || off >= heap->region.size ||
				 len > heap->region.size - off,
			     0)) {
		heap->miss_off = off;
		heap->miss_len = 0;
		heap->miss_is_alloc = false;
		return NULL;
	}
	last = (off + len - 1) / HEAP_PAGE;
	for (i = off / HEAP_PAGE; i <= last; i++) {
		uint8_t state = heap->region.state[i];

		if (__builtin_expect(!(state & PAGE_RESIDENT), 0)) {
			heap->miss_off = off;
			heap->miss_len = len;
			heap->miss_is_alloc = false;
			return NULL;
		}
		if (!(state & PAGE_USED))
			heap->region.state[i] = state | PAGE_USED;
	}
	return heap->region.base + off;
}

uint64_t
heap_change_seq(const struct heap *heap)
{
	return heap->change_seq;
}

void
heap_pin(struct heap *heap, uint64_t off, uint64_t len)
{
	uint64_t i;

	for (i = off / HEAP_PAGE; i <= (off + len - 1) / HEAP_PAGE; i++) {
		assert(heap->region.state[i] & PAGE_RESIDENT);
		heap_page(heap, i)->pin_nr++;
	}
}

void
heap_unpin(struct heap *heap, uint64_t off, uint64_t len)
{
	uint64_t i;

	for (i = off / HEAP_PAGE; i <= (off + len - 1) / HEAP_PAGE; i++) {
		assert(heap_page(heap, i)->pin_nr > 0);
		heap_page(heap, i)->pin_nr--;
	}
}

uint64_t
heap_read_lsn(const struct heap *heap, uint64_t off, uint64_t len)
{
	uint64_t i, lsn = 0;

	for (i = off / HEAP_PAGE; i <= (off + len - 1) / HEAP_PAGE; i++) {
		const struct page *page = heap_page(heap, i);

		if (page->last_lsn > lsn)
			lsn = page->last_lsn;
	}
	return lsn < heap->seen_lsn ? lsn : heap->seen_lsn;
}

/* --- checksums --- */

uint32_t
heap_page_crc(const void *page)
{
	uint32_t crc = crc32c(0, page, HEAP_PAGE);

	return crc == 0 ? 1 : crc;
}

uint32_t
heap_sum_crc(const struct heap_sum_df *sum)
{
	static const uint32_t zero;
	uint32_t crc;

	crc = crc32c(0, sum, offsetof(struct heap_sum_df, crc));
	crc = crc32c(crc, &zero, sizeof(zero));
	return crc32c(crc, &sum->idx, sizeof(*sum) - offsetof(struct heap_sum_df, idx));
}

static bool
sum_is_good(const struct heap_sum_df *sum, uint32_t idx)
{
	return sum->magic == HEAP_SUM_MAGIC && sum->idx == idx && sum->crc == heap_sum_crc(sum);
}

int co_fn
heap_sum_load(struct heap *heap, uint32_t page_idx, struct heap_sum_df **ret_sum)
{
	uint32_t idx = page_idx / HEAP_SUM_PER_BLK;
	struct heap_sum_df *sum;
	int rc;

	if (heap->sums[idx] != NULL) {
		*ret_sum = heap->sums[idx];
		return 0;
	}
	sum = dev_buf_alloc(DEV_BLOCK);
	if (sum == NULL)
		return -DER_NOMEM;
	rc = dev_read(heap->pages, (heap->super.sum_blk + idx) * DEV_BLOCK, sum, DEV_BLOCK);
	if (rc == 0 && !sum_is_good(sum, idx)) {
		log_err("%s: block %u of the checksum table is damaged", heap->pages->name, idx);
		heap_damage_tell(heap);
		rc = -DER_CSUM;
	}
	/* Somebody else may have been faster. */
	if (rc == 0 && heap->sums[idx] == NULL) {
		heap->sums[idx] = sum;
		heap->table_bytes += DEV_BLOCK;
		sum = NULL;
	}
	free(sum);
	if (rc == 0)
		*ret_sum = heap->sums[idx];
	return rc;
}

static void
sum_adopt(struct heap *heap, uint32_t idx, const struct heap_sum_df *sum)
{
	if (heap->sums[idx] != NULL || !sum_is_good(sum, idx))
		return;
	heap->sums[idx] = dev_buf_alloc(DEV_BLOCK);
	if (heap->sums[idx] == NULL)
		return;
	memcpy(heap->sums[idx], sum, DEV_BLOCK);
	heap->table_bytes += DEV_BLOCK;
}

/* In a large heap nearly every miss after a start would need a block of the table of its own, which
 * doubles the reads. heap_sum_load() meets and reports whatever fails here. */
void co_fn
heap_sums_preload(struct heap *heap, uint64_t bytes)
{
	enum { LEAST_NR = 16, RUN_NR = 256, MOST_NR = 4096, BUDGET_SHARE = 64 };
	uint64_t nr = MIN(bytes / HEAP_PAGE / HEAP_SUM_PER_BLK, MOST_NR);
	struct heap_sum_df *run;

	if (heap->budget->max_bytes != 0)
		nr = MIN(nr, heap->budget->max_bytes / BUDGET_SHARE / DEV_BLOCK);
	run = nr >= LEAST_NR ? dev_buf_alloc(RUN_NR * sizeof(*run)) : NULL;
	if (run == NULL)
		return;
	for (uint32_t first = 0; first < nr; first += RUN_NR) {
		uint32_t run_nr = MIN(RUN_NR, nr - first);

		if (dev_read(heap->pages, (heap->super.sum_blk + first) * DEV_BLOCK, run,
			     run_nr * sizeof(*run)) != 0)
			break;
		for (uint32_t i = 0; i < run_nr; i++)
			sum_adopt(heap, first + i, &run[i]);
		co_yield();
	}
	free(run);
}

/* --- loading --- */

/* The page was read into place: check and admit it, or drop it. */
static int
page_admit(struct heap *heap, uint32_t idx, uint32_t crc)
{
	uint8_t *page = heap->region.base + (uint64_t)idx * HEAP_PAGE;

	if (heap_page_crc(page) == crc) {
		page_arrived(heap, idx);
		return 0;
	}
	heap_pages_release(heap, &idx, 1);
	log_err("%s: page %u (device offset %#llx) does not match its checksum", heap->pages->name,
		idx, (unsigned long long)(heap->super.page_blk + idx) * DEV_BLOCK);
	heap->stats.damaged_nr++;
	heap_damage_tell(heap);
	return -DER_CSUM;
}

/* Read nr pages that are marked as loading by us; crc is 0 for all or none of them: nothing is
 * read. */
static int co_fn
read_run(struct heap *heap, uint32_t idx, uint32_t nr, const uint32_t *crc)
{
	uint64_t off = (heap->super.page_blk + idx) * (uint64_t)DEV_BLOCK;
	uint8_t *dst = heap->region.base + (uint64_t)idx * HEAP_PAGE;
	uint32_t i;
	int read_rc = 0, rc;

	if (crc[0] != 0) {
		read_rc = dev_read(heap->pages, off, dst, (size_t)nr * HEAP_PAGE);
		heap->stats.fault_nr += nr;
	}
	for (i = 0, rc = 0; i < nr; i++) {
		int page_rc = read_rc; /* a bad page does not keep its neighbours out */

		heap->region.state[idx + i] &= ~PAGE_LOADING;
		if (page_rc == 0 && crc[i] != 0)
			page_rc = page_admit(heap, idx + i, crc[i]);
		else if (page_rc == 0)
			page_arrived(heap, idx + i);
		if (rc == 0)
			rc = page_rc;
	}
	co_waitq_wake_all(&heap->load_wq);
	return rc;
}

/* Checksum of what must be read before the page can come in; 0: nothing. */
static uint32_t
crc_to_read(const struct heap *heap, const struct heap_sum_df *sum, uint32_t idx)
{
	return heap_pending_whole(heap, idx) ? 0 : sum->page_crc[idx % HEAP_SUM_PER_BLK];
}

/* Load up to max pages from idx on that can be read as one. *ret_nr: how many were dealt with. */
static int co_fn
load_run(struct heap *heap, uint32_t idx, uint32_t max, uint32_t *ret_nr)
{
	struct heap_sum_df *sum;
	uint32_t crc[LOAD_RUN_MAX];
	uint32_t slot = idx % HEAP_SUM_PER_BLK;
	struct dev_queue *queue;
	struct dev_ticket ticket;
	uint32_t nr = 0;
	int rc;

	rc = heap_sum_load(heap, idx, &sum);
	if (rc != 0)
		return rc;
	/* A page is marked only after this wait, so nobody who needs it waits for another job's
	 * turn. */
	queue = crc_to_read(heap, sum, idx) != 0 ? heap->pages->queue : NULL;
	dev_queue_enter(queue, false, (uint64_t)MIN(max, LOAD_RUN_MAX) * HEAP_PAGE, &ticket);
	while (nr < max && nr < LOAD_RUN_MAX && slot + nr < HEAP_SUM_PER_BLK &&
	       heap_page_missing(heap, idx + nr)) {
		crc[nr] = crc_to_read(heap, sum, idx + nr);
		if ((crc[nr] != 0) != (crc[0] != 0))
			break;
		heap->region.state[idx + nr] |= PAGE_LOADING;
		nr++;
	}
	*ret_nr = nr;
	if (nr == 0) {
		dev_queue_cancel(queue);
		return 0;
	}
	rc = read_run(heap, idx, nr, crc);
	dev_queue_leave(queue, &ticket);
	return rc;
}

int co_fn
heap_fault(struct heap *heap, uint64_t off, uint64_t len)
{
	uint32_t idx, last, nr, pinned_end;
	int rc = 0;

	if (len == 0 || off >= heap->region.size || len > heap->region.size - off)
		return -DER_INVAL;
	assert(!heap->tx.open);
	idx = pinned_end = off / HEAP_PAGE;
	last = (off + len - 1) / HEAP_PAGE;
	heap_evict_for_miss(heap, last - idx + 1);
	while (rc == 0 && idx <= last) {
		if (heap->region.state[idx] & PAGE_RESIDENT) {
			heap->region.state[idx++] |= PAGE_USED;
			continue;
		}
		/* Others evict during the wait, and an evicted page reads as zeros. */
		while (pinned_end < idx)
			heap_page(heap, pinned_end++)->pin_nr++;
		if (heap->region.state[idx] & PAGE_LOADING)
			co_waitq_wait(&heap->load_wq, 0);
		else
			rc = load_run(heap, idx, last - idx + 1, &nr);
	}
	while (pinned_end > off / HEAP_PAGE)
		heap_page(heap, --pinned_end)->pin_nr--;
	return rc;
}

int co_fn
heap_load_all(struct heap *heap)
{
	struct heap_sum_df *sum;
	uint32_t idx = 0, nr;
	int rc, first = 0;

	heap->loading_all = true;
	while (idx < heap->page_nr) {
		rc = heap_sum_load(heap, idx, &sum);
		/* what can be read as one, so that a bad page does not hide its neighbours */
		nr = 0;
		while (
		    rc == 0 && idx + nr < heap->page_nr && nr < LOAD_RUN_MAX &&
		    (idx + nr) / HEAP_SUM_PER_BLK == idx / HEAP_SUM_PER_BLK &&
		    heap_page_missing(heap, idx + nr) &&
		    (crc_to_read(heap, sum, idx + nr) != 0 || heap_pending_has(heap, idx + nr)) &&
		    (crc_to_read(heap, sum, idx + nr) != 0) == (crc_to_read(heap, sum, idx) != 0))
			nr++;
		if (nr > 0)
			rc = heap_fault(heap, (uint64_t)idx * HEAP_PAGE, (uint64_t)nr * HEAP_PAGE);
		if (first == 0)
			first = rc;
		/* without its table block nothing can be said of 1020 pages */
		idx += rc != 0 && nr == 0 ? HEAP_SUM_PER_BLK - idx % HEAP_SUM_PER_BLK
		       : nr > 0           ? nr
					  : 1;
	}
	heap->loading_all = false;
	return first;
}

/* --- dirty pages --- */

void
heap_page_dirty(struct heap *heap, uint32_t idx, uint64_t rec_lsn, uint64_t lsn)
{
	struct page *page = heap_page(heap, idx);

	page->last_lsn = lsn;
	if (page->dirty)
		return;
	page->dirty = true;
	page->rec_lsn = rec_lsn;
	page->next = PAGE_NONE;
	page->prev = heap->dirty_tail;
	if (heap->dirty_tail == PAGE_NONE)
		heap->dirty_head = idx;
	else
		heap_page(heap, heap->dirty_tail)->next = idx;
	heap->dirty_tail = idx;
	if (heap->dirty_nr++ == 0) {
		heap->budget->writer_nr++;
		heap_ckpt_arm(heap);
	}
	if (heap->dirty_nr == heap_dirty_max(heap) / 2)
		heap_ckpt_kick(heap);
}

void
heap_page_clean(struct heap *heap, uint32_t idx)
{
	struct page *page = heap_page(heap, idx);

	assert(page->dirty);
	page->dirty = false;
	if (page->prev == PAGE_NONE)
		heap->dirty_head = page->next;
	else
		heap_page(heap, page->prev)->next = page->next;
	if (page->next == PAGE_NONE)
		heap->dirty_tail = page->prev;
	else
		heap_page(heap, page->next)->prev = page->prev;
	if (--heap->dirty_nr == 0)
		heap->budget->writer_nr--;
}
