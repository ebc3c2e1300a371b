/* Private parts of the heap. */
#ifndef STORE_HEAP_INTERNAL_H
#define STORE_HEAP_INTERNAL_H

#include <string.h>

#include "store/budget/budget.h"
#include "store/heap/heap.h"
#include "store/heap/heap_format.h"
#include "store/heap/heap_inspect.h"
#include "store/heap/heap_move.h"
#include "runtime/xs.h"
#include "store/wal/wal.h"

enum {
	PAGE_NONE = UINT32_MAX,
	PAGE_GROUP = 1024,                  /* pages that are counted together */
	GROUP_DENSE = PAGE_GROUP * 15 / 16, /* so many of them in memory: it gets huge pages */
	SLAB_NONE = UINT32_MAX,
	CLASS_MAX = HEAP_CLASS_MAX,
	LOAD_RUN_MAX = 64,  /* pages per read */
	EVICT_SCAN = 64,    /* steps of the clock's hand per page to be dropped */
	EVICT_SLICE = 32,   /* pages dropped before others get a turn */
	DIRTY_SHARE = 2,    /* of the budget may be dirty: one part in so many, ... */
	DIRTY_MIN = 512,    /* ... and at least so many pages: two groups of a checkpoint */
	CKPT_SLICE = 32,    /* pages copied before others get a turn */
	CKPT_INFLIGHT = 16, /* writes at a time */
	MARGIN_SLABS = 48,  /* slabs kept for HEAP_RESV_RECLAIM: at least one per size class */
	MARGIN_SHARE = 64,  /* ... or this share of all, if that is more */
	/* On top of that, for HEAP_RESV_TRIM: this share of all, within these bounds. */
	TRIM_SHARE = 128,
	TRIM_SLABS_MIN = 8,
	TRIM_SLABS_MAX = 48,
};

/* State of a page that is or was in memory. */
struct page {
	uint32_t next, prev; /* dirty list */
	uint32_t pin_nr;
	bool dirty;        /* differs from what the checkpoint has copied */
	bool writing;      /* a checkpoint is writing a copy */
	uint64_t rec_lsn;  /* dirty: start of the batch with the first change not yet copied */
	uint64_t last_lsn; /* of the last change */
};

/* What an operation that starts over keeps between its attempts (heap_retry.c). */
struct heap_attempts {
	uint32_t miss_nr;
	uint32_t most_used_nr; /* of the pins, in one attempt */
	uint32_t pin_nr, cap;
	struct heap_range *pins;
};

/* Volatile image of a slab_df plus its place in the list of its class. Zero = free. */
struct slab {
	uint32_t next, prev;
	uint16_t free_nr;
	uint8_t kind;
	uint8_t class_idx;
	bool listed;
	bool avoid; /* damaged: nothing is put there */
	bool leaks; /* nor does anything come free: map or descriptor cannot be had */
	bool kept;  /* in a run of a reservation, and therefore not in the free map */
};

struct tx_range {
	uint64_t off;
	uint32_t len;
	uint32_t undo; /* position in the undo buffer; UINT32_MAX: none needed */
};

/* The open transaction; a heap has one, reused. */
struct heap_tx {
	struct heap *heap;
	struct heap_resv *resv;
	bool open;
	bool certain;        /* see heap_tx_certain() */
	bool log_short;      /* the record would be larger than reserved */
	uint32_t claimed_nr; /* ranges that frees will add at commit; their room is made */
	uint64_t log_bytes;  /* bound of the record so far */
	uint64_t log_room;   /* up to here it is known to fit reservation and buffer */
	struct tx_range *ranges;
	uint32_t range_nr, range_cap;
	uint8_t *undo;
	uint32_t undo_len, undo_cap;
	uint64_t *frees;
	uint32_t free_nr, free_cap;
	uint32_t *slabs; /* whose volatile image must be read again on abort */
	uint32_t slab_nr, slab_cap;
	uint32_t slabs_taken; /* free slabs used so far */
	int64_t net_bytes;    /* of objects allocated less those freed */
	struct heap_dep_df *deps;
	uint32_t dep_nr, dep_cap;
	struct list hooks;
};

struct heap_alloc {
	uint64_t desc_off, map_off, slab_off;
	uint32_t slab_nr;
	uint32_t free_slabs;
	uint32_t margin; /* free slabs that ordinary allocations leave */
	uint32_t last;   /* ... and all but HEAP_RESV_TRIM */
	uint64_t reserved_slabs;
	uint64_t used_bytes;
	uint64_t hole_bytes[CLASS_MAX];   /* free objects in slabs of the class */
	uint64_t sparse_bytes[CLASS_MAX]; /* those of them in sparse slabs */
	struct slab *slabs;               /* slab_nr, in reserved memory */
	uint64_t *free_map;               /* bit set: free */
	uint32_t free_hint;               /* no free slab below this word */
	uint32_t partial[CLASS_MAX];      /* slabs of the class with free objects */
};

/* What the log has for a page (heap_pending.c). */
struct pending_page {
	uint32_t ref; /* of the newest change, or of the image, in units of pending.mem */
	uint32_t chain_bytes;
};

/* What the log changes in pages that are not in memory (heap_pending.c). All zero: nothing. */
struct heap_pending {
	uint8_t *mem;
	uint64_t mem_bytes; /* reserved */
	uint64_t mem_used;  /* filled from the start; given back as a whole */
	uint64_t live_bytes;
	struct pending_page *pages;
	struct pending_turn *queue;
	uint32_t queue_nr;
	uint32_t queue_pos; /* all before it were written since */
};

struct heap {
	struct heap_region region; /* first: see heap.h */
	struct heap_conf conf;
	struct dev *pages;
	struct heap_super_df super;
	struct wal *wal;
	int rc; /* sticky error */

	uint8_t *shadow; /* second image, or NULL */
	struct page *records;
	bool *group_seen;          /* a page of the group has been in memory */
	uint16_t *group_resident;  /* pages in memory of each group */
	struct heap_sum_df **sums; /* loaded blocks of the checksum table */
	uint32_t page_nr;
	uint32_t resident_nr;
	uint64_t table_bytes; /* of records and sums */
	uint32_t dirty_head, dirty_tail, dirty_nr;
	struct budget *budget; /* conf.budget, or own_budget */
	struct budget own_budget;
	struct budget_heap account;
	bool loading_all; /* none of its pages is evicted */
	struct co_waitq dirty_wq;
	uint32_t evict_hand;
	uint64_t release_nr; /* calls that gave memory back */
	bool small_pages;    /* the bound of memory was reached: no more huge pages */
	struct co_waitq load_wq;
	struct heap_pending pending;

	/* What the last heap_try() that returned NULL was after. */
	uint64_t miss_off;
	uint64_t miss_len;             /* 0: outside the region */
	bool miss_is_alloc;            /* the allocator was: it can do without */
	struct heap_attempts attempts; /* of the operation that is running */

	uint64_t change_seq;
	uint64_t last_lsn;
	uint64_t seen_lsn; /* of the last commit that was not certain */
	uint64_t dep_lsn;  /* of the last commit with dependences */
	struct heap_tx tx;
	struct heap_alloc alloc;

	/* Checkpoint */
	struct co_group ckpt_group;
	struct co_waitq ckpt_wq;      /* the coroutine waits for work */
	struct co_waitq ckpt_done_wq; /* others wait for ckpt_done */
	struct xs_timer ckpt_timer;
	bool ckpt_running;
	bool ckpt_want;
	bool ckpt_full; /* everything, not only what is older than the start */
	bool stopping;
	uint64_t ckpt_started, ckpt_done;
	uint64_t dw_seq;
	uint64_t dw_log_lsn; /* of the header that the open found */
	bool dw_found;
	uint64_t change_nr;
	void (*change_fn)(void *arg);
	void *change_arg;

	void (*damage_fn)(void *arg); /* NULL: nobody is told */
	void *damage_arg;
	struct heap_stats stats;
};

static inline void
heap_damage_tell(const struct heap *heap)
{
	if (heap->damage_fn != NULL)
		heap->damage_fn(heap->damage_arg);
}

/* heap_page.c */
int heap_map(struct heap *heap);
void heap_unmap(struct heap *heap);
static inline struct page *
heap_page(const struct heap *heap, uint32_t idx)
{
	return &heap->records[idx];
}

static inline bool
heap_page_missing(const struct heap *heap, uint32_t idx)
{
	return (heap->region.state[idx] & (PAGE_RESIDENT | PAGE_LOADING)) == 0;
}

/* Tells the budget what the heap holds now. */
void heap_account(struct heap *heap);
/* Read the checksums of the first bytes of the region ahead, as far as the budget allows. */
void co_fn heap_sums_preload(struct heap *heap, uint64_t bytes);
/* The page becomes resident as it is in memory (zeros, if it never was): for pages without content.
 */
int heap_page_fresh(struct heap *heap, uint32_t idx);
int co_fn heap_sum_load(struct heap *heap, uint32_t page_idx, struct heap_sum_df **ret_sum);
uint32_t heap_sum_crc(const struct heap_sum_df *sum);
uint32_t heap_page_crc(const void *page);
void heap_page_dirty(struct heap *heap, uint32_t idx, uint64_t rec_lsn, uint64_t lsn);
void heap_page_clean(struct heap *heap, uint32_t idx);

/* heap_evict.c */
/* Gives back the memory of missing pages, which then read as zeros. */
void heap_pages_release(struct heap *heap, const uint32_t *pages, uint32_t nr);
/* Makes room for so many pages, if the budget is exceeded. */
void heap_evict_for_miss(struct heap *heap, uint32_t page_nr);
/* Before a transaction, which makes pages dirty: wait for a checkpoint while too much of the memory
 * is, and drop what is too much otherwise. The checkpoint needs nothing that
 * whoever waits could hold, so the wait ends. */
int co_fn heap_make_room(struct heap *heap);
/* A transaction waits while more pages are dirty, and from half of it on a checkpoint runs. 0: no
 * bound. */
uint32_t heap_dirty_max(const struct heap *heap);
/* Drop pages until the budget is kept, as far as pages can be dropped. */
void co_fn heap_evict_excess(struct heap *heap);
/* How much waits for a checkpoint, in pages. */
uint32_t heap_unwritten(const struct heap *heap);

/* heap_pending.c */
/* Recovery, before any page came in: what the batch at lsn says. Later ranges override. -DER_NOMEM.
 */
int heap_pending_add(struct heap *heap, const struct heap_rec_range *ranges, uint32_t nr,
		     uint64_t lsn);

/* A range at off will be added soon. */
static inline void
heap_pending_prefetch(const struct heap *heap, uint64_t off)
{
	if (heap->pending.pages != NULL)
		__builtin_prefetch(&heap->pending.pages[off / HEAP_PAGE], 1);
}

/* Whether there are changes for the page, and whether they leave nothing of what it was. */
bool heap_pending_has(const struct heap *heap, uint32_t idx);
bool heap_pending_whole(const struct heap *heap, uint32_t idx);
/* The page is in memory as it was before the log: change it, and make it dirty. */
void heap_pending_apply(struct heap *heap, uint32_t idx);
/* Whether pages changed by the log were not written since; then from where it is needed for them.
 */
bool heap_pending_left(const struct heap *heap);
uint64_t heap_pending_lsn(const struct heap *heap);
/* The next pages to be written, up to max of them. None, though some are left: those that come next
 * were written as neighbours of others; say so with heap_pending_written() of none. */
uint32_t heap_pending_choose(const struct heap *heap, uint32_t *pages, uint32_t max);
/* Bring those in, which are sorted. They are dirty then; or lost, and their blocks of the checksum
 * table are to be written. -DER_NOMEM, -DER_IO, -DER_CSUM: the table is damaged. */
int co_fn heap_pending_load(struct heap *heap, const uint32_t *pages, uint32_t nr);
/* They are on the device. Lets the queue go on, some way at a time. */
void co_fn heap_pending_written(struct heap *heap, const uint32_t *pages, uint32_t nr);
void heap_pending_fini(struct heap *heap);

/* heap_tx.c */
void heap_tx_fini(struct heap_tx *tx);
int heap_tx_note_slab(struct heap_tx *tx, uint32_t slab);
/* Set room aside for nr ranges of bytes in all, to be used at commit by heap_tx_add_claimed(). */
int heap_tx_claim(struct heap_tx *tx, uint32_t nr, uint32_t bytes);
void heap_tx_add_claimed(struct heap_tx *tx, uint64_t off, uint32_t len);
/* Declare without undo copy. */
int heap_tx_add_fresh(struct heap_tx *tx, uint64_t off, uint32_t len);

/* heap.c: the copies of the super block on the device against the one in memory; a copy that
 * differs is rotten, and written again. */
int co_fn heap_super_compare(struct heap *heap);
/* Sets its checksum, and writes one copy after the other. blk: a buffer of one block. */
[[nodiscard]] int co_fn heap_super_write(struct dev *pages, struct heap_super_df *super,
					 uint8_t *blk);

/* heap_alloc.c */
void heap_alloc_geometry(uint64_t region_bytes, struct heap_df *ret_df);
int co_fn heap_alloc_load(struct heap *heap);
void heap_alloc_fini(struct heap *heap);
/* room_bytes and room_free_bytes of the figures. */
void heap_alloc_room(const struct heap_alloc *a, struct heap_stats *stats);
void heap_alloc_settle(struct heap_tx *tx);
void heap_alloc_rollback(struct heap_tx *tx);
/* Nobody needs what is in the page: it belongs to a free slab. */
bool heap_alloc_idle(const struct heap *heap, uint32_t page);
/* The page lies in a slab that is in use, but no allocated object touches it. False on errors. */
bool co_fn heap_alloc_vacant(struct heap *heap, uint32_t page);
/* What the allocator wanted at off is damaged: it takes other slabs from now on. */
void heap_alloc_avoid(struct heap *heap, uint64_t off);
/* Free slabs that are not for a transaction with these flags (enum heap_resv_flags). */
uint32_t heap_alloc_kept(const struct heap_alloc *a, uint32_t flags);
uint64_t heap_alloc_resv_slabs(uint64_t heap_bytes);
/* Walk the persistent state; see heap_verify(). */
int co_fn heap_alloc_verify(struct heap *heap,
			    bool (*is_used)(void *arg, uint64_t off, uint32_t size), void *arg);

/* heap_ckpt.c */
int heap_ckpt_start(struct heap *heap);
uint32_t heap_ckpt_fill_pct(const struct heap *heap);
void co_fn heap_ckpt_stop(struct heap *heap);
void heap_ckpt_kick(struct heap *heap);
/* The first page became dirty. */
void heap_ckpt_arm(struct heap *heap);

/* heap_dw.c */
/* Write the images of buf (header block, then nr blocks of data for blks[]) so that they survive a
 * torn write: first to the double-write area, then in place. Durable on return. */
[[nodiscard]] int co_fn heap_dw_write(struct heap *heap, uint8_t *buf, const uint32_t *blks,
				      uint32_t nr);
/* Repeat the last such write if it was cut short. */
int co_fn heap_dw_recover(struct heap *heap);
/* For wal_conf.accept: -DER_CSUM if the pages or the log are an older copy than the other. */
int heap_dw_accept_log(void *arg, uint64_t note, uint64_t end_lsn);

/* heap_replay.c: wal_conf.replay */
int co_fn heap_replay(void *arg, const struct wal_replay_batch *batches, uint32_t batch_nr);
/* wal_conf.check */
int co_fn heap_replay_check(void *arg, const struct wal_replay_batch *batch);
/* Apply one record to an image. -DER_CSUM when it is malformed. */
int heap_rec_check(const struct heap *heap, const uint8_t *rec, uint32_t max, uint32_t *ret_len);
void heap_rec_apply(uint8_t *image, const uint8_t *rec);

/* memcpy() of a range. Most are a count, an offset or some epochs: a call would cost more than the
 * copying. */
static inline void
heap_copy(uint8_t *to, const uint8_t *from, uint32_t len)
{
	if (len - 16 <= 16) {
		memcpy(to, from, 16);
		memcpy(to + len - 16, from + len - 16, 16);
	} else if (len - 8 < 8) {
		memcpy(to, from, 8);
		memcpy(to + len - 8, from + len - 8, 8);
	} else if (len == 4) {
		memcpy(to, from, 4);
	} else if (len == 1) {
		*to = *from;
	} else {
		memcpy(to, from, len);
	}
}

#endif
