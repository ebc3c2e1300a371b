/*
 * Implements heap_retry(). An operation that needs a page which is not in memory fails with
 * HEAP_MISS. The page is then loaded, and the operation starts over with a new attempt (rule 1 of
 * heap.h).
 *
 * Operations that wait for pages at the same time could evict each other's pages for ever. After
 * some misses an operation therefore pins what it loads. It keeps about twice as many pins as one
 * of its attempts has used, so a walk that moves on holds only a few.
 *
 * An attempt does not yield, so one field of the heap can hold the pins of the running attempt.
 */
#define LOG_FACILITY "heap"
#include <stdlib.h>
#include <sys/param.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "store/heap/heap_ahead.h"
#include "store/heap/heap_internal.h"

enum { UNPINNED_MISSES = 16 };

struct heap_range {
	uint64_t off, len;
};

static uint8_t *
state_of(const struct heap *heap, struct heap_range r)
{
	return &heap->region.state[r.off / HEAP_PAGE];
}

/* Release the pins that the last attempt has not used, if there are many. Some slack stays, because
 * an attempt that misses an early page never reaches the later pins, which the next attempts
 * need. */
static void
unused_unpin(struct heap *heap, struct heap_attempts *a)
{
	uint32_t used_nr = 0, kept_nr = 0;

	for (uint32_t i = 0; i < a->pin_nr; i++)
		used_nr += (*state_of(heap, a->pins[i]) & PAGE_USED) != 0;
	a->most_used_nr = MAX(a->most_used_nr, used_nr);
	if (a->pin_nr <= 2 * a->most_used_nr + UNPINNED_MISSES)
		return;
	for (const struct heap_range *r = a->pins; r < a->pins + a->pin_nr; r++)
		if (*state_of(heap, *r) & PAGE_USED)
			a->pins[kept_nr++] = *r;
		else
			heap_unpin(heap, r->off, r->len);
	a->pin_nr = kept_nr;
}

static void
attempts_end(struct heap *heap, struct heap_attempts *a)
{
	for (uint32_t i = 0; i < a->pin_nr; i++)
		heap_unpin(heap, a->pins[i].off, a->pins[i].len);
	free(a->pins);
	*a = (struct heap_attempts){0};
}

static void
attempt_begin(struct heap *heap, struct heap_attempts *a, struct heap_range missed)
{
	/* The allocator starts over without a page that is corrupt. */
	if (++a->miss_nr > UNPINNED_MISSES && heap_try(heap, missed.off, missed.len) != NULL &&
	    mem_grow(&a->pins, NULL, &a->cap, a->pin_nr + 1, sizeof(*a->pins)) == 0) {
		heap_pin(heap, missed.off, missed.len);
		a->pins[a->pin_nr++] = missed;
	}
	for (uint32_t i = 0; i < a->pin_nr; i++)
		*state_of(heap, a->pins[i]) &= ~PAGE_USED;
	attempts_end(heap, &heap->attempts); /* in case another operation has left its loop early */
	heap->attempts = *a;
}

static int co_fn
missed_load(struct heap *heap, struct heap_range missed, bool ahead)
{
	const uint64_t slab = missed.off - missed.off % SLAB_BYTES;
	const bool is_alloc = heap->miss_is_alloc;
	int rc;

	if (missed.len == 0) {
		log_err("%s: pointer %#llx leads outside the heap", heap->pages->name,
			(unsigned long long)missed.off);
		return -DER_CSUM;
	}
	/* If the slab cannot be read, perhaps only a neighbour is corrupt. */
	if (ahead && heap->small_pages && !is_alloc && heap->stats.damaged_nr == 0 &&
	    missed.off + missed.len <= slab + SLAB_BYTES && heap_fault(heap, slab, SLAB_BYTES) == 0)
		return 0;
	rc = heap_fault(heap, missed.off, missed.len);
	if (rc != -DER_CSUM || !is_alloc)
		return rc;
	heap_alloc_avoid(heap, missed.off);
	return 0;
}

static int co_fn
start_over(struct heap *heap, bool ahead)
{
	const struct heap_range missed = {heap->miss_off, heap->miss_len};
	struct heap_attempts a = heap->attempts;
	int rc;

	heap->attempts = (struct heap_attempts){0};
	unused_unpin(heap, &a);
	rc = missed_load(heap, missed, ahead);
	if (rc == 0)
		attempt_begin(heap, &a, missed);
	else
		attempts_end(heap, &a);
	return rc;
}

static bool co_fn
retry(struct heap *heap, bool ahead, int *rc)
{
	if (*rc == HEAP_MISS) {
		*rc = start_over(heap, ahead);
		return *rc == 0;
	}
	if (heap->attempts.miss_nr > 0)
		attempts_end(heap, &heap->attempts);
	return false;
}

bool co_fn
heap_retry(struct heap *heap, int *rc)
{
	return retry(heap, false, rc);
}

bool co_fn
heap_retry_ahead(struct heap *heap, int *rc)
{
	return retry(heap, true, rc);
}
