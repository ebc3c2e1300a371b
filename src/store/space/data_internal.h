/* Private parts of the block cache. */
#ifndef STORE_DATA_INTERNAL_H
#define STORE_DATA_INTERNAL_H

#include <assert.h>

#include "base/hash.h"
#include "runtime/pinnable.h"
#include "runtime/xs.h"
#include "store/budget/budget.h"
#include "store/space/data.h"

enum {
	BUCKET_RUN = 16,
	UNWANTED_MAX = 32,
	RECALLS_PER_BUCKET = 16,
	FRAME_NONE = UINT32_MAX,
};

/* Of a frame's bytes, since they came (data_known.c). */
struct frame_known {
	uint16_t trusted_lo, trusted_hi; /* [lo, hi) were compared with checksums */
	uint16_t crc_len[2];             /* its first and its last so many bytes ... */
	uint32_t crc[2];                 /* ... have this CRC-32C */
};

struct frame {
	uint64_t blk;
	uint32_t next; /* in the hash chain */
	uint32_t pin_nr : 28;
	bool linked : 1;  /* in the hash table */
	bool used : 1;    /* since the hand passed */
	bool loading : 1; /* its content is on the way */
	bool bad : 1;     /* it did not arrive */
	struct frame_known known;
};
static_assert(sizeof(struct frame) == 32, "two to a line of the processor's cache");

/* The CRC of a block that was trusted (data_view_remember()). */
struct recall {
	uint32_t tag; /* 1 + block / recall_nr; 0: unused */
	uint32_t crc;
};

struct data {
	struct data_conf conf;
	struct dev *dev;
	uint8_t *mem; /* of the frames, aligned to huge pages within: */
	struct frame *frames;
	uint32_t *buckets;
	uint32_t bucket_mask;
	uint32_t frame_nr;           /* the budget */
	uint32_t frame_max;          /* with the overdraft */
	uint32_t touched_nr;         /* frames within the budget that have memory lie below it */
	struct budget_cache account; /* in conf.budget while the idle timer runs */
	struct pinnable pinnable;    /* the frames of the budget, likewise */
	uint32_t hand;
	uint32_t single_next, single_end; /* the window from which single frames are taken */
	uint32_t claimed_nr;
	uint32_t live_nr;                /* frames with memory: linked or pinned */
	uint64_t unwanted[UNWANTED_MAX]; /* blocks whose frames are not marked so yet */
	uint32_t unwanted_nr;
	struct list claim_waiters;
	struct co_waitq load_wq;
	int load_rc; /* why the latest bad frame did not arrive */

	struct recall *recalls; /* by block % recall_nr */
	uint64_t recall_nr;     /* a power of two */
	bool has_recalls;

	struct list queue; /* data_write */
	uint32_t queue_nr;
	uint32_t writing_nr;
	struct xs_hook hook;
	struct co_waitq quiet_wq; /* the last write ended */
	struct xs_timer retry_timer;

	struct xs_timer idle_timer;
	bool used; /* since the idle timer looked */
	struct data_stats stats;
};

static inline uint8_t *
frame_mem(const struct data *d, uint32_t f)
{
	return d->mem + (uint64_t)f * SPACE_BLOCK;
}

/* Neighbouring blocks come and go together: their buckets share a line of the processor's cache. */
static inline uint32_t *
bucket(const struct data *d, uint64_t blk)
{
	return &d->buckets[(hash_u64(blk / BUCKET_RUN) * BUCKET_RUN + blk % BUCKET_RUN) &
			   d->bucket_mask];
}

static inline uint32_t
lookup(const struct data *d, uint64_t blk)
{
	uint32_t f = *bucket(d, blk);

	while (f != FRAME_NONE && d->frames[f].blk != blk)
		f = d->frames[f].next;
	return f;
}

void data_writer_init(struct data *d);
/* Remove the blocks from the cache, including those that are being read. */
void forget_blocks(struct data *d, uint64_t blk, uint64_t blk_nr);

/* The block's content changes, or is in doubt. */
void recall_drop(struct data *d, uint64_t blk);
/* The frame has just been read from the device: trust it if its CRC is remembered. */
void recall_apply(struct data *d, uint32_t f);

#endif
