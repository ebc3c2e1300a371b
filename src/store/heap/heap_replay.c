/*
 * Heap: redo records, and recovery from them.
 *
 * Records hold final bytes, so applying them in order, from a point at or before the last
 * checkpoint, gives the state at the log's end whatever mixture of older and newer pages was on the
 * device. Recovery only collects them by page (heap_pending.c).
 */
#define LOG_FACILITY "heap"
#include <string.h>

#include "base/log.h"
#include "store/heap/heap_inspect.h"
#include "store/heap/heap_internal.h"

enum {
	REPLAY_SLICE = 128 << 10, /* bytes of log before others get a turn */
	REPLAY_RANGES = 256,      /* collected at a time */
};

/* Read the range at p of a record that was checked; returns what follows it. */
static const uint8_t *
range_next(const uint8_t *p, struct heap_rec_range *ret)
{
	uint64_t word;

	memcpy(&word, p, sizeof(word));
	ret->off = word >> HEAP_RANGE_LEN_BITS;
	ret->len = word & ((1u << HEAP_RANGE_LEN_BITS) - 1);
	ret->bytes = p + sizeof(word);
	return ret->bytes + ret->len;
}

/* The head of the record at rec, which has max bytes at most. False: it is malformed. */
static inline bool
head_read(const uint8_t *rec, uint32_t max, struct heap_rec_df *ret)
{
	if (max < sizeof(*ret))
		return false;
	memcpy(ret, rec, sizeof(*ret));
	return ret->len_bytes >= sizeof(*ret) && ret->len_bytes <= max;
}

/* range_next() of one that was not checked and ends at end. NULL: it is malformed. */
static inline const uint8_t *
range_read(uint64_t region, const uint8_t *p, const uint8_t *end, struct heap_rec_range *ret)
{
	if (end - p < HEAP_RANGE_WORD)
		return NULL;
	p = range_next(p, ret);
	if (p > end || ret->len == 0)
		return NULL;
	if (ret->off == HEAP_DEP_OFF)
		return ret->len == sizeof(struct heap_dep_df) ? p : NULL;
	return ret->off + ret->len <= region ? p : NULL;
}

static int
rec_check(uint64_t region, const uint8_t *rec, uint32_t max, uint32_t *ret_len)
{
	const uint8_t *p = rec + sizeof(struct heap_rec_df);
	struct heap_rec_range r;
	struct heap_rec_df hdr;

	if (!head_read(rec, max, &hdr))
		return -DER_CSUM;
	for (uint32_t i = 0; p != NULL && i < hdr.range_nr; i++)
		p = range_read(region, p, rec + hdr.len_bytes, &r);
	if (p != rec + hdr.len_bytes)
		return -DER_CSUM;
	*ret_len = hdr.len_bytes;
	return 0;
}

int
heap_rec_check(const struct heap *heap, const uint8_t *rec, uint32_t max, uint32_t *ret_len)
{
	return rec_check(heap->region.size, rec, max, ret_len);
}

/* The ranges of a record that was checked. */
static struct heap_rec_iter
ranges_of(const uint8_t *rec)
{
	struct heap_rec_df hdr;

	memcpy(&hdr, rec, sizeof(hdr));
	return (struct heap_rec_iter){.next = rec + sizeof(hdr), .left_nr = hdr.range_nr};
}

int
heap_rec_begin(const uint8_t *rec, uint32_t max, uint32_t *ret_len, struct heap_rec_iter *it)
{
	int rc = rec_check(HEAP_REGION_MAX, rec, max, ret_len);

	if (rc == 0)
		*it = ranges_of(rec);
	return rc;
}

bool
heap_rec_next(struct heap_rec_iter *it, struct heap_rec_range *ret)
{
	if (it->left_nr == 0)
		return false;
	it->left_nr--;
	it->next = range_next(it->next, ret);
	return true;
}

void
heap_rec_apply(uint8_t *image, const uint8_t *rec)
{
	struct heap_rec_iter it = ranges_of(rec);
	struct heap_rec_range r;

	while (heap_rec_next(&it, &r))
		if (r.off != HEAP_DEP_OFF)
			memcpy(image + r.off, r.bytes, r.len);
}

/* --- recovery --- */

/* Ranges on their way to heap_pending_add(). */
struct gathered {
	struct heap_rec_range range[REPLAY_RANGES];
	uint32_t nr;
};

/* Checked on the way, as rec_check() does: with a malformed record the heap is not opened. */
static inline int
keep_rec(struct heap *heap, struct gathered *g, const uint8_t **rec, const uint8_t *end,
	 uint64_t lsn)
{
	const uint8_t *p = *rec + sizeof(struct heap_rec_df);
	struct heap_rec_df hdr;
	int rc = 0;

	if (!head_read(*rec, end - *rec, &hdr))
		return -DER_CSUM;
	*rec += hdr.len_bytes;
	for (uint32_t i = 0; rc == 0 && i < hdr.range_nr; i++) {
		struct heap_rec_range *r = &g->range[g->nr];

		p = range_read(heap->region.size, p, *rec, r);
		if (p == NULL)
			return -DER_CSUM;
		if (r->off == HEAP_DEP_OFF)
			continue;
		heap_pending_prefetch(heap, r->off);
		g->nr = (g->nr + 1) % REPLAY_RANGES;
		if (g->nr == 0)
			rc = heap_pending_add(heap, g->range, REPLAY_RANGES, lsn);
	}
	return rc == 0 && p != *rec ? -DER_CSUM : rc;
}

static int
keep_batch(struct heap *heap, const struct wal_replay_batch *batch)
{
	const uint8_t *rec = batch->recs, *end = rec + batch->len_bytes;
	struct gathered g;
	uint32_t i;
	int rc = 0;

	g.nr = 0;
	for (i = 0; i < batch->rec_nr; i++) {
		rc = keep_rec(heap, &g, &rec, end, batch->lsn);
		if (rc != 0)
			break;
	}
	if (rc == -DER_CSUM || (rc == 0 && rec != end)) {
		log_err("%s: record %u of the batch at log position %#llx is malformed",
			heap->pages->name, i, (unsigned long long)batch->lsn);
		return -DER_CSUM;
	}
	return rc != 0 ? rc : heap_pending_add(heap, g.range, g.nr, batch->lsn);
}

int co_fn
heap_replay(void *arg, const struct wal_replay_batch *batches, uint32_t batch_nr)
{
	uint32_t i, bytes = 0;
	int rc = 0;

	for (i = 0; rc == 0 && i < batch_nr; i++) {
		rc = keep_batch(arg, &batches[i]);
		bytes += batches[i].len_bytes;
		/* also at the beginning, so that the next part of the log is being read meanwhile
		 */
		if (i == 0 || bytes > REPLAY_SLICE) {
			co_yield();
			bytes = 0;
		}
	}
	return rc;
}

/* --- what records depend on --- */

static int co_fn
check_rec(struct heap *heap, const uint8_t *rec)
{
	struct heap_rec_iter it = ranges_of(rec);
	struct heap_rec_range r;
	int rc = 0;

	while (rc == 0 && heap_rec_next(&it, &r)) {
		struct heap_dep_df df;

		if (r.off != HEAP_DEP_OFF)
			continue;
		memcpy(&df, r.bytes, sizeof(df));
		if (heap->conf.dep_check == NULL) {
			log_err("%s: the log depends on another device", heap->pages->name);
			return -DER_INVAL;
		}
		rc = heap->conf.dep_check(
		    heap->conf.arg,
		    &(struct heap_dep){.blk = df.blk, .blk_nr = df.blk_nr, .crc = df.crc});
	}
	return rc;
}

int co_fn
heap_replay_check(void *arg, const struct wal_replay_batch *batch)
{
	struct heap *heap = arg;
	uint32_t pos = 0, len, i;
	int rc = 0;

	for (i = 0; rc == 0 && i < batch->rec_nr; i++) {
		/* a malformed record is for replay to report */
		if (heap_rec_check(heap, batch->recs + pos, batch->len_bytes - pos, &len) != 0)
			return 0;
		rc = check_rec(heap, batch->recs + pos);
		pos += len;
	}
	return rc;
}
