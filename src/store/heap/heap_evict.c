/*
 * Evicts pages of the heap, and gives their memory back to the kernel. It uses the clock algorithm:
 * a hand goes round the pages, and evicts those that were not used since it last passed.
 *
 * All targets of an engine share one address space, so each call that unmaps memory interrupts all
 * their cores to flush the TLB. The clock therefore evicts a batch of pages at a time, and one call
 * releases the batch. Linux before 6.13 takes only one range in a call. There the range also covers
 * pages that stay, which are copied aside and back.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/os/vmem.h"
#include "store/heap/heap_internal.h"

enum {
	BATCH_MAX = 128,  /* pages */
	BATCH_SHARE = 32, /* a batch is at most 1/BATCH_SHARE of the budget */
	GAP_MAX = 4096,   /* pages between two evicted ones in a range */
	/* The resident pages that such a gap may have. Copying more of them costs more than another
	 * call. */
	GAP_KEPT_MAX = 8,
	KEPT_MAX = 128, /* resident pages in a range */
};

/* --- releasing memory --- */

/* The pages from `first` to before `end`. All are missing from memory, except for kept_nr of
 * them. */
struct span {
	uint32_t first, end;
	uint32_t kept_nr;
};

static uint8_t *
page_at(const struct heap *heap, uint32_t idx)
{
	return heap->region.base + (uint64_t)idx * HEAP_PAGE;
}

/* Extend the span to page idx, or return false if that is too costly or not allowed. A page that is
 * being read, or is pinned, may be in use by a device and must keep its memory. */
static bool
span_extend(const struct heap *heap, struct span *span, uint32_t idx, uint32_t kept_max)
{
	uint32_t kept_nr = span->kept_nr;

	if (idx < span->end || idx - span->end > GAP_MAX)
		return false;
	kept_max = MIN(kept_max, kept_nr + GAP_KEPT_MAX);
	for (uint32_t i = span->end; i < idx; i++)
		if (!heap_page_missing(heap, i) &&
		    (++kept_nr > kept_max || (heap->region.state[i] & PAGE_LOADING) ||
		     heap_page(heap, i)->pin_nr > 0))
			return false;
	span->end = idx + 1;
	span->kept_nr = kept_nr;
	return true;
}

/* Cover as many of the pages as one span can, and return their number. A page of the system may
 * hold several heap pages, and is released with the last of them. */
static uint32_t
span_cover(const struct heap *heap, const uint32_t *pages, uint32_t nr, uint32_t kept_max,
	   struct span *ret_span)
{
	uint32_t unit = vmem_page_bytes() / HEAP_PAGE, i = 1;
	struct span s = {.first = pages[0], .end = pages[0] + 1};

	while (i < nr && span_extend(heap, &s, pages[i], kept_max))
		i++;
	while (s.first % unit != 0 && heap_page_missing(heap, s.first - 1))
		s.first--;
	while (s.end % unit != 0 && s.end < heap->page_nr && heap_page_missing(heap, s.end))
		s.end++;
	*ret_span = s;
	return i;
}

static size_t
span_bytes(const struct span *s)
{
	return (size_t)(s->end - s->first) * HEAP_PAGE;
}

static bool
release_at_once(struct heap *heap, const uint32_t *pages, uint32_t nr)
{
	struct iovec ranges[BATCH_MAX];
	uint32_t range_nr = 0;
	struct span s;

	for (uint32_t i = 0; i < nr;) {
		i += span_cover(heap, pages + i, nr - i, 0, &s);
		ranges[range_nr++] = (struct iovec){page_at(heap, s.first), span_bytes(&s)};
	}
	return vmem_clear_ranges(ranges, range_nr);
}

/* Release the pages with one call for each span. The buffer for the pages that stay does not come
 * from mem_alloc(). This function runs only on some kernels, and which allocation a test makes fail
 * must not depend on that. */
static void
release_by_spans(struct heap *heap, const uint32_t *pages, uint32_t nr)
{
	CLEANUP(freep)
	uint8_t *aside =
	    vmem_page_bytes() == HEAP_PAGE ? malloc((size_t)KEPT_MAX * HEAP_PAGE) : NULL;
	struct span s;

	for (uint32_t i = 0; i < nr; heap->release_nr++) {
		i += span_cover(heap, pages + i, nr - i, aside != NULL ? KEPT_MAX : 0, &s);
		for (size_t idx = s.first, k = 0; aside != NULL && k < s.kept_nr; idx++)
			if (!heap_page_missing(heap, idx))
				memcpy(aside + k++ * HEAP_PAGE, page_at(heap, idx), HEAP_PAGE);
		vmem_clear(page_at(heap, s.first), span_bytes(&s));
		for (size_t idx = s.first, k = 0; aside != NULL && k < s.kept_nr; idx++)
			if (!heap_page_missing(heap, idx))
				memcpy(page_at(heap, idx), aside + k++ * HEAP_PAGE, HEAP_PAGE);
	}
}

void
heap_pages_release(struct heap *heap, const uint32_t *pages, uint32_t nr)
{
	assert(nr <= BATCH_MAX);
	if (nr == 0)
		return;
	if (release_at_once(heap, pages, nr))
		heap->release_nr++;
	else
		release_by_spans(heap, pages, nr);
}

/* --- the clock --- */

static void
page_drop(struct heap *heap, uint32_t idx)
{
	heap->region.state[idx] = 0;
	heap->resident_nr--;
	heap_account(heap);
	heap->group_resident[idx / PAGE_GROUP]--;
}

/* Move the hand one step, and return the resident page that it has passed, or PAGE_NONE. One step
 * passes a whole group, or 8 pages, if none of them is resident. */
static uint32_t
hand_step(struct heap *heap)
{
	uint32_t idx = heap->evict_hand;
	uint64_t eight;

	if (heap->group_resident[idx / PAGE_GROUP] == 0) {
		idx = (idx / PAGE_GROUP + 1) * PAGE_GROUP;
		heap->evict_hand = idx < heap->page_nr ? idx : 0;
		return PAGE_NONE;
	}
	if (idx % 8 == 0 && idx + 8 <= heap->page_nr) {
		memcpy(&eight, &heap->region.state[idx], sizeof(eight));
		if (eight == 0) {
			heap->evict_hand = idx + 8 < heap->page_nr ? idx + 8 : 0;
			return PAGE_NONE;
		}
	}
	heap->evict_hand = idx + 1 < heap->page_nr ? idx + 1 : 0;
	return heap->region.state[idx] & PAGE_RESIDENT ? idx : PAGE_NONE;
}

/* Evict up to nr pages of this heap that were not used since the hand last passed. It gives up
 * after a while, and when the hand has passed `way` pages. Returns how many are still to be
 * evicted. */
static uint32_t
evict_here(struct heap *heap, uint32_t nr, int64_t way)
{
	uint32_t gone[BATCH_MAX], gone_nr = 0;
	uint64_t scan;

	if (!heap->small_pages)
		vmem_prefer_huge(heap->region.base, heap->region.size, false);
	heap->small_pages = true;
	for (scan = (uint64_t)nr * EVICT_SCAN; scan > 0 && nr > 0 && way > 0; scan--) {
		uint32_t from = heap->evict_hand, idx = hand_step(heap);
		const struct page *page;

		way -= (heap->evict_hand > from ? heap->evict_hand : heap->page_nr) - from;
		if (idx == PAGE_NONE)
			continue;
		if (heap->region.state[idx] & PAGE_USED) {
			heap->region.state[idx] &= ~PAGE_USED;
			continue;
		}
		page = heap_page(heap, idx);
		if (page->dirty || page->writing || page->pin_nr > 0)
			continue;
		page_drop(heap, idx);
		nr--;
		gone[gone_nr++] = idx;
		if (gone_nr == BATCH_MAX) {
			heap_pages_release(heap, gone, gone_nr);
			gone_nr = 0;
		}
	}
	heap_pages_release(heap, gone, gone_nr);
	return nr;
}

/* Evict nr pages from all heaps of the budget, or a whole batch if that is more. The hand goes
 * through them at most `laps` times. */
static void
evict(struct budget *b, uint32_t nr, uint32_t laps)
{
	nr = MAX(nr, MIN(BATCH_MAX, b->max_bytes / HEAP_PAGE / BATCH_SHARE));
	for (uint32_t i = 0; i < laps * b->heap_nr && nr > 0; i++) {
		struct heap *heap = list_first(&b->heaps, struct heap, account.link);

		if (b->heap_nr == 1) {
			evict_here(heap, nr, (int64_t)laps * heap->page_nr);
			return;
		}
		if (!heap->loading_all && heap->resident_nr > 0) {
			nr = evict_here(heap, nr, heap->page_nr - heap->evict_hand);
			if (heap->evict_hand != 0)
				return;
		}
		/* Start a checkpoint of a heap that is no longer written, but has many dirty pages
		 * from when its share was larger. */
		if (heap->ckpt_running && heap->dirty_nr > heap_dirty_max(heap) / 2)
			heap_ckpt_kick(heap);
		list_del(&heap->account.link);
		list_push_back(&b->heaps, &heap->account.link);
	}
}

/* Return whether this heap has to evict pages. It keeps a few clean pages even if the budget is
 * exceeded. Block caches and dirty pages can take all of a shared budget, and two requests would
 * then evict each other's pages and start over for ever. */
static bool
over_limit(struct heap *heap)
{
	enum { CLEAN_LEAST = 128 };

	heap_account(heap);
	if (heap->conf.budget != NULL &&
	    heap->resident_nr <
		heap->dirty_nr + MIN(CLEAN_LEAST, heap->budget->max_bytes / HEAP_PAGE))
		return false;
	return budget_exceeded(heap->budget) && !heap->loading_all;
}

uint32_t
heap_dirty_max(const struct heap *heap)
{
	const struct budget *b = heap->budget;
	uint64_t nr = b->max_bytes / HEAP_PAGE / DIRTY_SHARE;

	if (b->max_bytes == 0)
		return 0;
	if (b->writer_nr > 1)
		nr /= b->writer_nr;
	return nr < DIRTY_MIN ? DIRTY_MIN : nr > UINT32_MAX ? UINT32_MAX : nr;
}

uint32_t
heap_unwritten(const struct heap *heap)
{
	return heap->dirty_nr + heap->pending.live_bytes / HEAP_PAGE;
}

void co_fn
heap_evict_excess(struct heap *heap)
{
	while (over_limit(heap)) {
		uint64_t before = heap->budget->heap_bytes;

		evict(heap->budget, EVICT_SLICE, 2);
		if (heap->budget->heap_bytes == before)
			break; /* the pages are dirty, pinned, or all used lately */
		co_yield();
	}
}

int co_fn
heap_make_room(struct heap *heap)
{
	while (heap_dirty_max(heap) != 0 && heap_unwritten(heap) > heap_dirty_max(heap) &&
	       heap->ckpt_running && !heap->stopping && heap->rc == 0) {
		if (!heap->ckpt_want)
			heap_ckpt_kick(heap);
		heap->stats.dirty_wait_nr++;
		co_waitq_wait(&heap->dirty_wq, 0);
	}
	if (over_limit(heap))
		evict(heap->budget, EVICT_SLICE, 2);
	return heap->rc;
}

/* The hand makes only one lap, which leaves the pages that the caller has just used. It needs them
 * again when it starts over, and so makes progress even while all other pages are dirty. */
void
heap_evict_for_miss(struct heap *heap, uint32_t page_nr)
{
	if (over_limit(heap))
		evict(heap->budget, 2 * page_nr, 1);
}
