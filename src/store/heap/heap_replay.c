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
	REPLAY_RANGES = 64,       /* collected at a time */
	REPLAY_AHEAD = 2048,      /* bytes of log that are asked of memory before they are needed */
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

static int
rec_check(uint64_t region, const uint8_t *rec, uint32_t max, uint32_t *ret_len)
{
	const uint8_t *p = rec + sizeof(struct heap_rec_df), *end;
	struct heap_rec_df hdr;
	uint32_t i;

	if (max < sizeof(hdr))
		return -DER_CSUM;
	memcpy(&hdr, rec, sizeof(hdr));
	if (hdr.len_bytes < sizeof(hdr) || hdr.len_bytes > max)
		return -DER_CSUM;
	end = rec + hdr.len_bytes;
	for (i = 0; i < hdr.range_nr; i++) {
		struct heap_rec_range r;

		if (end - p < HEAP_RANGE_WORD)
			return -DER_CSUM;
		p = range_next(p, &r);
		if (p > end || r.len == 0)
			return -DER_CSUM;
		if (r.off == HEAP_DEP_OFF ? r.len != sizeof(struct heap_dep_df)
					  : r.off >= region || r.len > region - r.off)
			return -DER_CSUM;
	}
	if (p != end)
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

	while (heap_rec_next(&it, &r) && r.off != HEAP_DEP_OFF)
		memcpy(image + r.off, r.bytes, r.len);
}

/* --- recovery --- */

static int
keep_batch(struct heap *heap, const struct wal_replay_batch *batch)
{
	const uint8_t *rec = batch->recs, *end = rec + batch->len_bytes;
	struct heap_rec_range ranges[REPLAY_RANGES];
	uint32_t len, i, nr = 0;
	int rc = 0;

	for (i = 0; rc == 0 && i < batch->rec_nr; i++) {
		struct heap_rec_iter it;

		if (heap_rec_check(heap, rec, end - rec, &len) != 0)
			break;
		it = ranges_of(rec);
		while (rc == 0 && heap_rec_next(&it, &ranges[nr]) &&
		       ranges[nr].off != HEAP_DEP_OFF) {
			__builtin_prefetch((const void *)((uintptr_t)it.next + REPLAY_AHEAD));
			heap_pending_prefetch(heap, ranges[nr].off);
			nr = (nr + 1) % REPLAY_RANGES;
			if (nr == 0)
				rc = heap_pending_add(heap, ranges, REPLAY_RANGES, batch->lsn);
		}
		rec += len;
	}
	if (rc == 0 && (i < batch->rec_nr || rec != end)) {
		log_err("%s: record %u of the batch at log position %#llx is malformed",
			heap->pages->name, i, (unsigned long long)batch->lsn);
		return -DER_CSUM;
	}
	return rc != 0 ? rc : heap_pending_add(heap, ranges, nr, batch->lsn);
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
