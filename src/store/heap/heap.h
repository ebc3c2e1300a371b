/*
 * Heap: transactional persistent memory in a file. One region per target and pool.
 *
 * A persistent pointer is a u64 offset into the region, 0 is null. heap_ptr() turns it into an
 * address. All content is little-endian and laid out by the user's _df structs.
 *
 * Three rules of use:
 *
 * 1. Residency. A page may be on the device only. Every access to memory that the caller did not
 *    itself touch earlier in the same turn goes through heap_try(); it returns NULL for a page that
 *    is not in memory and notes which. The function then returns HEAP_MISS, and so does everything
 *    above it, up to the outermost function of the operation, which is the only one that may yield:
 *    it has the page loaded and starts the operation over:
 *
 *		do
 *			rc = op_lookup(heap, ...);	// does not yield, has no side effect so far
 *		while (heap_retry(heap, &rc));		// yields; true: call again
 *
 *    Allocation, free, tree and space functions return HEAP_MISS in the same way. A page that was
 *    seen resident stays so until the next yield, longer only when pinned (heap_pin).
 *
 * 2. Transactions. All changes happen inside a transaction, which begins and ends without a yield;
 *    hence at most one is open per heap. A range is declared (heap_tx_add) before its bytes change.
 *    Commit makes all changes visible at once and gives the log position (lsn) after which they
 *    survive a crash; it cannot fail. Abort restores every declared byte and every allocation, so
 *    an operation that meets a HEAP_MISS or any error half way just aborts. heap_tx_run() does
 *    all this.
 *
 * 3. Durability. What a transaction changed is seen by the others at once, before it is durable.
 *    Nobody outside may be told of it before heap_wait_durable(lsn) returned 0: a writer waits for
 *    its own lsn, a reader for heap_read_lsn() of what it saw (or, coarser, heap_seen_lsn()). What
 *    nobody waits for is written with what comes next, or some milliseconds later.
 *
 * A heap belongs to one xstream. co_fn functions only from its coroutines.
 */
#ifndef STORE_HEAP_H
#define STORE_HEAP_H

#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#include <daos_errno.h>

#include "base/list.h"
#include "runtime/co.h"
#include "store/dev/dev.h"
#include "store/wal/durable.h"

/* "A page is missing; have it loaded and start over." Never leaves the store. */
#define HEAP_MISS (-DER_FETCH_AGAIN)

enum {
	HEAP_PAGE = 4096,
	HEAP_ROOT_BYTES = 256,     /* root area of the user */
	HEAP_ALLOC_MAX = 1 << 20,  /* largest object */
	HEAP_TX_LOG_MAX = 2 << 20, /* largest log reservation of one transaction */
	HEAP_TX_LOG_DEFAULT = 32 << 10,
};

struct budget;
struct heap;
struct heap_tx;
struct xs;

/* Blocks of another device and what must stand in them. */
struct heap_dep {
	uint64_t blk;
	uint32_t blk_nr;
	uint32_t crc; /* crc32c */
};

struct heap_conf {
	struct xs *xs;         /* home of the heap; its coroutines run there */
	uint64_t resident_max; /* bound of bytes kept in memory; 0 = none. Transactions wait
				* (heap_reserve) while half of it, or 2 MiB if that is more, is
				* dirty; what a few of them touch may come on top. */
	struct budget *budget; /* not NULL: instead, a bound that it shares with others */
	uint32_t ckpt_idle_ms; /* see heap_set_ckpt() */
	uint32_t ckpt_fill_pct;
	bool shadow; /* replay every record into a second image and compare (tests) */
	/* open: whether content that a transaction depended on (heap_tx_dep) is there. 0;
	 * -DER_CSUM: it is not; another error ends the open. NULL: no transaction depends on
	 * anything. */
	int co_fn (*dep_check)(void *arg, const struct heap_dep *dep);
	/* A device failed: there will be no more changes, and what is not durable may be lost. Must
	 * not yield. NULL: whoever asks gets the error. */
	void (*failed)(void *arg, int rc);
	void *arg;
	bool read_only; /* open only: replay in memory, write nothing; no transactions */
};

/* --- life ------------------------------------------------------------------------------------ */

/*
 * Lay out an empty heap on two devices: pages (size decides the capacity, at least 4 MiB) and log
 * (at least 256 KiB, better some MiB; should be created zeroed). Durable on return; open it with
 * heap_open(). -DER_INVAL when a device is too small, -DER_IO.
 */
[[nodiscard]] int co_fn heap_create(const struct heap_conf *conf, struct dev *pages,
				    struct dev *log);

/*
 * Recover and open. The devices stay the caller's and must outlive the heap. -DER_DF_INVAL: not a
 * heap or the two do not belong together; -DER_DF_INCOMPT: newer format; -DER_CSUM: damaged;
 * -DER_IO.
 */
int co_fn heap_open(const struct heap_conf *conf, struct dev *pages, struct dev *log,
		    struct heap **ret_heap);

/*
 * Write everything back when checkpoint is true (a clean shutdown: the next open replays nothing),
 * stop the coroutines, free. No transaction, reservation or waiter may be left. NULL is fine.
 * Works, without writing, on a heap whose device failed.
 */
void co_fn heap_close(struct heap *heap, bool checkpoint);

/* How much of its device of pages the heap uses. */
uint64_t heap_dev_bytes(const struct heap *heap);
/* Would it gain from a device of this size? It needs about 0.6 % more than it uses. */
bool heap_can_grow(const struct heap *heap, uint64_t dev_bytes);
/*
 * Use so much of the device from the next open on; heap_can_grow() must say yes. Nobody else may
 * use the heap meanwhile, and afterwards it can only be closed, whatever the result. After an error
 * or a crash it has its old size or the new one.
 */
[[nodiscard]] int co_fn heap_grow(struct heap *heap, uint64_t dev_bytes);

/* Offset of the user's root area: HEAP_ROOT_BYTES, zero after heap_create(). */
uint64_t heap_root(const struct heap *heap);

struct xs *heap_xs(const struct heap *heap);

/* --- access ---------------------------------------------------------------------------------- */

/* A byte for each page, looked at on every access. */
enum heap_page_bits {
	PAGE_RESIDENT = 1 << 0,
	PAGE_USED = 1 << 1,    /* for the choice of what to drop */
	PAGE_LOADING = 1 << 2, /* a read is under way */
};

/* What a heap begins with. Only for the functions below: an operation calls them dozens of times.
 */
struct heap_region {
	uint8_t *base;
	uint64_t size;  /* bytes, whole pages */
	uint8_t *state; /* heap_page_bits */
};

/* Address of a byte known to be resident (seen since the last yield, or pinned). */
static inline void *
heap_ptr(const struct heap *heap, uint64_t off)
{
	const struct heap_region *r = (const struct heap_region *)heap;

	assert(off < r->size && (r->state[off / HEAP_PAGE] & PAGE_RESIDENT));
	return r->base + off;
}

/* Have the processor fetch [off, off+len), resident or not; off may come from a damaged page. */
static inline void
heap_prefetch(const struct heap *heap, uint64_t off, uint32_t len)
{
	uintptr_t at = (uintptr_t)((const struct heap_region *)heap)->base + off;

	for (uint32_t i = 0; i < len; i += 64)
		__builtin_prefetch((const void *)(at + i));
}

/* heap_try() for what is not within one page that is in use. */
void *heap_try_pages(struct heap *heap, uint64_t off, uint32_t len);

/* Address of [off, off+len) or NULL when part of it is not resident (return HEAP_MISS) or when the
 * range is not inside the region (damaged pointer: heap_retry() then gives -DER_CSUM). len > 0. */
static inline void *
heap_try(struct heap *heap, uint64_t off, uint32_t len)
{
	const struct heap_region *r = (const struct heap_region *)heap;

	if (__builtin_expect(off != 0 && off < r->size && len - 1 < HEAP_PAGE - off % HEAP_PAGE &&
				 r->state[off / HEAP_PAGE] == (PAGE_RESIDENT | PAGE_USED),
			     1))
		return r->base + off;
	return heap_try_pages(heap, off, len);
}

/* The same for a structure, which no offset but a multiple of 8 can hold: others are damage. */
static inline void *
heap_try_df(struct heap *heap, uint64_t off, uint32_t len)
{
	return heap_try(heap, off % 8 == 0 ? off : 0, len);
}

/* More of an object whose first byte was just seen. */
static inline bool
heap_try_more(struct heap *heap, uint64_t off, uint32_t len)
{
	return len <= HEAP_PAGE - off % HEAP_PAGE || heap_try_pages(heap, off, len) != NULL;
}

/* The other way round: the offset of an address inside the region. */
uint64_t heap_off(const struct heap *heap, const void *ptr);

/* See rule 1. False: *rc is the final result. */
bool co_fn heap_retry(struct heap *heap, int *rc);

/* Bring [off, off+len) in. 0, -DER_CSUM (rotten page), -DER_IO. */
int co_fn heap_fault(struct heap *heap, uint64_t off, uint64_t len);

/* Keep resident pages in memory across yields; counted. Does not keep objects from being freed. */
void heap_pin(struct heap *heap, uint64_t off, uint64_t len);
void heap_unpin(struct heap *heap, uint64_t off, uint64_t len);

/* Changes whenever any byte of the heap may have changed: cursors compare it to know that what they
 * remember still holds. */
uint64_t heap_change_seq(const struct heap *heap);

/* --- transactions ---------------------------------------------------------------------------- */

/*
 * Reservation: the promise that a transaction will find log and heap space. Taking one is the only
 * step that can wait or fail for space; it may be held for as long as needed (prepared
 * transactions).
 */
struct heap_resv {
	uint64_t log_bytes;
	uint64_t heap_bytes;
	uint32_t flags;
	struct heap_runs *runs; /* heap_runs.h, or NULL */
};
enum heap_resv_flags {
	/* May draw on the reserve kept for operations that give space back or finish what was begun
	 * (punch, commit, abort, aggregation). */
	HEAP_RESV_RECLAIM = 1 << 0,
	/* May take the last of that reserve, too: for what only gives space back (aggregation,
	 * reclaiming). So a heap that is full of punches can still get rid of them. */
	HEAP_RESV_TRIM = 1 << 2 | HEAP_RESV_RECLAIM,
};

/* Could so many bytes be promised without that reserve? */
bool heap_has_room(const struct heap *heap, uint64_t heap_bytes);
/* What is left without that reserve, holes included, and what an empty heap has. It is quick. */
uint64_t heap_free_bytes(const struct heap *heap, uint64_t *ret_total);
/* Less than half of that reserve is left. */
bool heap_reserve_low(const struct heap *heap);
/* Is at most a third of it left? */
bool heap_reserve_scarce(const struct heap *heap);

/*
 * log_bytes: sum over declared ranges of (length + 8), 0 = HEAP_TX_LOG_DEFAULT. heap_bytes: sum of
 * sizes to be allocated; 0 = no promise (heap_alloc may then fail with -DER_NOSPACE). -DER_NOSPACE:
 * heap full; -DER_INVAL: more than HEAP_TX_LOG_MAX; -DER_IO: the heap failed. Waits for log space,
 * FIFO.
 */
int co_fn heap_reserve(struct heap *heap, uint64_t log_bytes, uint64_t heap_bytes, uint32_t flags,
		       struct heap_resv *ret_resv);
/* As log_bytes: none yet, heap_reserve_log() follows. Any number of such reservations can be held;
 * if each had some of the log, all might wait for more of it for ever. */
enum { HEAP_LOG_LATER = 1 };
/* Raise the log part of a reservation to log_bytes in all (heap space is promised early, log space
 * only shortly before the transaction). Waits and fails like heap_reserve(); the reservation then
 * stays as it was. */
int co_fn heap_reserve_log(struct heap *heap, struct heap_resv *resv, uint64_t log_bytes);
/* Lower the heap part of a reservation to heap_bytes, if it is more, but not below its runs. */
void heap_reserve_less(struct heap *heap, struct heap_resv *resv, uint64_t heap_bytes);
/* Give a reservation back that no transaction used up. Clears it; harmless on a cleared one. */
void heap_unreserve(struct heap *heap, struct heap_resv *resv);

/* Begin with a reservation, which stays the caller's until commit takes it (and clears it): after
 * an abort it is still good for the next attempt. */
struct heap_tx *heap_tx_begin(struct heap *heap, struct heap_resv *resv);

/* Declare that [off, off+len) will change. Declaring a byte twice is fine and costs nothing in the
 * log. HEAP_MISS; -DER_NOSPACE: more than the reservation; -DER_NOMEM. */
[[nodiscard]] int heap_tx_add(struct heap_tx *tx, uint64_t off, uint32_t len);

/* Declare and copy. */
[[nodiscard]] int heap_tx_write(struct heap_tx *tx, uint64_t off, const void *src, uint32_t len);

/* What the open transaction has allocated so far less what it frees, in bytes as heap_stats counts
 * them: for users who keep accounts of their own. heap_tx_not_mine() takes out what was allocated
 * on behalf of another. */
int64_t heap_tx_net_bytes(const struct heap_tx *tx);
void heap_tx_not_mine(struct heap_tx *tx, int64_t bytes);

/*
 * The transaction counts only together with content of another device, which is written at the same
 * time: it is durable when its log record and all of that are. The user starts those writes, not
 * later than the turn of the commit, and calls heap_dep_done() once with the lsn of the commit when
 * all have ended. An error there fails the heap: what was committed behind it cannot be taken back
 * one by one. After a crash heap_conf.dep_check looks whether the content is there. Its place must
 * not be written again, whatever is committed, before heap_dep_lsn() of now is at or below
 * heap_proven_lsn(). Results as of heap_tx_add().
 */
int heap_tx_dep(struct heap_tx *tx, const struct heap_dep *dep);
void heap_dep_done(struct heap *heap, uint64_t lsn, int rc);
/* lsn of the last commit with dependences, before the one that is being made. */
uint64_t heap_dep_lsn(const struct heap *heap);
uint64_t heap_proven_lsn(const struct heap *heap);
/* Append an empty record: when it is durable, what is durable now is proven. Does not yield.
 * -DER_AGAIN: no space in the log; -DER_BUSY: a transaction is open. */
int heap_mark(struct heap *heap, uint64_t *ret_lsn);

/* What this transaction does follows from what is durable, or will be done again: should its record
 * be lost, that comes to the same. Whoever sees it need not wait. */
void heap_tx_certain(struct heap_tx *tx);

struct heap *heap_tx_heap(const struct heap_tx *tx);
/* Whether the transaction begun last was refused something (-DER_NOSPACE) because its record would
 * be larger than reserved, not for lack of space in the heap. */
bool heap_tx_log_short(const struct heap *heap);
/* Log space it takes so far, at most. */
uint64_t heap_tx_log_bytes(const struct heap_tx *tx);
/* The open transaction of a heap, or NULL. */
struct heap_tx *heap_tx_current(const struct heap *heap);

/* Commit. *ret_lsn (may be NULL) is what to wait for. Never fails, never yields. */
void heap_tx_commit(struct heap_tx *tx, uint64_t *ret_lsn);
void heap_tx_abort(struct heap_tx *tx);

/*
 * The usual frame: reserve, begin, fn, commit; on HEAP_MISS abort, load, again from begin; on
 * another error abort. fn must not yield and must have no effect that an abort does not undo (see
 * heap_tx_hook). Does not wait for durability.
 */
[[nodiscard]] int co_fn heap_tx_run(struct heap *heap, uint64_t log_bytes, uint64_t heap_bytes,
				    uint32_t flags, int (*fn)(struct heap_tx *tx, void *arg),
				    void *arg, uint64_t *ret_lsn);

/* Volatile state that must follow a transaction: fn is called once when it ends, in reverse order
 * of adding on abort, in order on commit (lsn is that of the commit). Must not yield or touch the
 * heap. The struct belongs to the caller; after fn ran it is free. */
struct heap_tx_hook {
	struct list link;
	void (*fn)(struct heap_tx_hook *hook, bool committed, uint64_t lsn);
};
void heap_tx_hook_add(struct heap_tx *tx, struct heap_tx_hook *hook);

/* --- durability ------------------------------------------------------------------------------ */

/* lsn of the last commit; of the last that those who see it must wait for; what is durable so far.
 */
uint64_t heap_last_lsn(const struct heap *heap);
/* Let nothing become durable from now on, as if the log had failed. */
void heap_give_up(struct heap *heap);
uint64_t heap_seen_lsn(const struct heap *heap);
uint64_t heap_durable_lsn(const struct heap *heap);
/* Last commit that changed a page of [off, off+len) (0 when long ago: durable), as far as those who
 * see it must wait. */
uint64_t heap_read_lsn(const struct heap *heap, uint64_t off, uint64_t len);

/* 0; -DER_IO / -DER_SHUTDOWN when the log device failed: the transaction may or may not survive. */
[[nodiscard]] int co_fn heap_wait_durable(struct heap *heap, uint64_t lsn);

/* Callback form: fn runs outside any coroutine (must not yield) once lsn is durable (rc 0) or the
 * heap failed or is being closed (rc != 0). Runs at once when already durable. Callbacks fire in
 * lsn order and must be registered in lsn order (the hook of a commit is the place). */
void heap_on_durable(struct heap *heap, struct durable_cb *cb, uint64_t lsn);
/* fn is called once, by the next commit that changes something. Must not yield, nor use the heap.
 */
void heap_on_change(struct heap *heap, void (*fn)(void *arg), void *arg);
/* The number of such commits since the heap was opened. */
uint64_t heap_change_nr(const struct heap *heap);
/* fn is told each time that a page cannot be had for damage. Must not yield, nor use the heap. */
void heap_on_damage(struct heap *heap, void (*fn)(void *arg), void *arg);

/*
 * When checkpoints run, from now on: idle_ms after the first change since the last one (0 = 5000,
 * HEAP_CKPT_NEVER: not for that reason), and when the log is filled to fill_pct percent (0 = 50,
 * 100: not before somebody waits for log space). They always run for who waits, and when too much
 * of a bounded memory is dirty. Not for a heap opened read_only.
 */
#define HEAP_CKPT_NEVER UINT32_MAX
void heap_set_ckpt(struct heap *heap, uint32_t idle_ms, uint32_t fill_pct);

/* Run a checkpoint now and wait for it (tests, shutdown). */
[[nodiscard]] int co_fn heap_checkpoint(struct heap *heap);

/* --- allocation ------------------------------------------------------------------------------ */

enum heap_alloc_flags {
	/* Do not zero and do not declare the new object: the caller declares what it writes; the
	 * rest is undefined. Keeps the log small for objects that are filled little by little. */
	HEAP_ALLOC_RAW = 1 << 0,
};

/* Allocate; the object is zeroed and wholly declared (unless RAW), aligned to 16 bytes (to 4096
 * when size is a multiple of it). HEAP_MISS, -DER_NOSPACE, -DER_INVAL. After an error of this or
 * any other function that changes something, the transaction must be aborted. */
int heap_alloc(struct heap_tx *tx, uint32_t size, uint32_t flags, uint64_t *ret_off);

/* Free an object when the transaction commits; until then its bytes stay. HEAP_MISS; -DER_CSUM when
 * off is not an allocated object (damage). off 0 is fine. */
int heap_free(struct heap_tx *tx, uint64_t off);

/* Bytes an object of this size really takes, unless the heap is so full that it is put into a
 * larger hole (heap_tx_net_bytes() says what was taken). */
uint32_t heap_alloc_size(uint32_t size);

/* --- state and checks ------------------------------------------------------------------------ */

struct heap_stats {
	uint64_t total_bytes; /* for objects */
	uint64_t used_bytes;  /* by objects, rounded up to their size classes */
	uint64_t free_bytes;  /* what an ordinary heap_reserve() can still get */
	/* What ordinary transactions can fill with objects, whatever their sizes, and what is left
	 * of it. The difference is what is used and reserved, unless more than a slab's worth of
	 * some size lies in holes, which only objects of about that size can take. */
	uint64_t room_bytes;
	uint64_t room_free_bytes;
	uint64_t reserved_bytes;
	uint64_t resident_bytes; /* with what recovery keeps of the log */
	uint64_t pending_bytes;  /* of that: changes whose pages did not come in yet */
	uint64_t dirty_bytes;
	uint64_t log_bytes; /* capacity */
	uint64_t log_used_bytes;
	uint64_t tx_nr;
	uint64_t log_write_nr; /* device writes; tx_nr / log_write_nr = group size */
	uint64_t log_written_bytes;
	uint64_t ckpt_nr;
	uint64_t ckpt_page_nr;
	uint64_t dirty_wait_nr; /* transactions waited because too much was dirty */
	uint64_t fault_nr;
	uint64_t replay_bytes; /* of the last open */
	uint64_t replay_ns;
	uint64_t torn_page_nr; /* restored from the double-write area at open */
	uint64_t damaged_nr;   /* times that a page did not match its checksum and was needed */
	uint64_t mended_nr; /* pages and super blocks rotten on the device, and written again from
			       memory */
};
void heap_stats(const struct heap *heap, struct heap_stats *ret_stats);

/* Bring every page in that was ever written, whatever resident_max says, and so check all of them.
 * A logged line for each that cannot be had; the first error. */
int co_fn heap_load_all(struct heap *heap);

/*
 * Compare pages on the device with their checksums, from *page (0 at first) on, about max_bytes of
 * them; *page: where to go on, 0 after the last one. What is whole in memory is written again by
 * the next checkpoint; *ret_bad_nr: those that cannot be had.
 */
int co_fn heap_scrub_step(struct heap *heap, uint64_t max_bytes, uint32_t *page,
			  uint64_t *ret_bytes, uint32_t *ret_bad_nr);

/*
 * Check every invariant of the allocator against its index, and the shadow image if there is one.
 * When is_used is given, it is asked about every allocated object and must say true (leak check):
 * fn(arg, off, size). 0 or -DER_CSUM with a line logged for each violation.
 */
int co_fn heap_verify(struct heap *heap, bool (*is_used)(void *arg, uint64_t off, uint32_t size),
		      void *arg);

#endif
