/*
 * Handle table: segments of slots that never move once allocated, found through a fixed directory.
 *
 * A slot's state is one 64-bit word: generation (32 bits), open flag (1), pins (31). Lookup
 * increments the pins by compare-and-swap as long as the generation matches and the flag is set, so
 * an object cannot go away between being found and being pinned. Closing clears the flag; whoever
 * brings the pins to zero with the flag clear frees the object and gives the slot, with the next
 * generation, back to the free list. Only that list and the directory are under the lock, and each
 * thread keeps a few free slots outside the list.
 *
 * The slot of a container or a map also has a shard for each thread: a word of the same form,
 * which holds one pin of the slot until it is closed and has no pins itself.
 */
#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "client/core/handle.h"
#include "client/core/locks.h"
#include "base/mem.h"
#include "base/thread_shard.h"

enum {
	TYPE_BITS = 4,
	SLOT_BITS = 28,
	SEG_SLOTS = 256,
	SEG_MAX = 16384,
	SPARE_NR = 4,
};

#define WORD_OPEN       (1ull << 31)
#define WORD_PINS(w)    ((w) & (WORD_OPEN - 1))
#define WORD_GEN(w)     ((uint32_t)((w) >> 32))
#define WORD_OF(gen, w) (((uint64_t)(gen) << 32) | (w))

struct pin_shard {
	_Alignas(CACHE_LINE) _Atomic uint64_t word;
};

struct slot {
	_Alignas(CACHE_LINE) _Atomic uint64_t word;
	void *obj;
	handle_free_t free_fn;
	_Atomic(struct pin_shard *) shards; /* they stay with the slot */
	uint32_t type;
	uint32_t next_free; /* slot number + 1, 0 ends the list; valid while the slot is free */
};

struct handle_tbl {
	/* By shard, the first SPARE_NR of each row: slot number + 1, or 0. */
	_Atomic uint32_t spares[THREAD_SHARD_NR][CACHE_LINE / sizeof(uint32_t)];
	_Atomic(struct slot *) segs[SEG_MAX];
	pthread_mutex_t *lock; /* shared (locks.h); seg_nr, free_head and growth of segs */
	uint32_t seg_nr;
	uint32_t free_head;
	uint32_t gen;
};

static bool
is_sharded(uint32_t type)
{
	return type == DAOS_HTYPE_CO || type == HTYPE_MAP;
}

int
handle_tbl_create(uint32_t gen, struct handle_tbl **ret_tbl)
{
	struct handle_tbl *tbl = mem_new(struct handle_tbl);

	if (tbl == NULL)
		return -DER_NOMEM;
	tbl->lock = locks_share(LOCK_HANDLES);
	tbl->gen = gen;
	*ret_tbl = tbl;
	return 0;
}

static struct slot *
slot_of(struct handle_tbl *tbl, uint32_t nr)
{
	struct slot *seg;

	if (nr / SEG_SLOTS >= SEG_MAX)
		return NULL;
	seg = atomic_load_explicit(&tbl->segs[nr / SEG_SLOTS], memory_order_acquire);
	return seg == NULL ? NULL : &seg[nr % SEG_SLOTS];
}

/* Objects pin their containers, so those come last. A map goes with its pool. */
void
handle_tbl_destroy(struct handle_tbl *tbl)
{
	struct slot *slot;

	if (tbl == NULL)
		return;
	for (uint32_t nr = 0; (slot = slot_of(tbl, nr)) != NULL; nr++)
		if ((slot->word & WORD_OPEN) && !is_sharded(slot->type))
			slot->free_fn(slot->obj);
	for (uint32_t nr = 0; (slot = slot_of(tbl, nr)) != NULL; nr++)
		if ((slot->word & WORD_OPEN) && slot->type == DAOS_HTYPE_CO)
			slot->free_fn(slot->obj);
	for (uint32_t nr = 0; (slot = slot_of(tbl, nr)) != NULL; nr++)
		free(slot->shards);
	for (uint32_t s = 0; s < tbl->seg_nr; s++)
		free(tbl->segs[s]);
	free(tbl);
}

static uint32_t
cookie_slot(daos_handle_t hdl)
{
	return (uint32_t)(hdl.cookie >> TYPE_BITS) & ((1u << SLOT_BITS) - 1);
}

/* One more segment, all of its slots free. */
static int
tbl_grow_locked(struct handle_tbl *tbl)
{
	struct slot *seg;
	uint32_t i;

	if (tbl->seg_nr == SEG_MAX)
		return -DER_NOMEM;
	seg = mem_aligned(CACHE_LINE, SEG_SLOTS * sizeof(*seg));
	if (seg == NULL)
		return -DER_NOMEM;
	for (i = 0; i < SEG_SLOTS; i++) {
		seg[i] = (struct slot){.word = WORD_OF(tbl->gen, 0)};
		seg[i].next_free = i + 1 < SEG_SLOTS ? tbl->seg_nr * SEG_SLOTS + i + 2 : 0;
	}
	tbl->free_head = tbl->seg_nr * SEG_SLOTS + 1;
	atomic_store_explicit(&tbl->segs[tbl->seg_nr++], seg, memory_order_release);
	return 0;
}

/* Return the number of a free slot plus 1, or 0. */
static uint32_t
slot_take(struct handle_tbl *tbl)
{
	_Atomic uint32_t *spares = tbl->spares[thread_shard()];
	uint32_t taken = 0;

	for (uint32_t i = 0; i < SPARE_NR; i++)
		if (spares[i] != 0 && (taken = atomic_exchange(&spares[i], 0)) != 0)
			return taken;
	pthread_mutex_lock(tbl->lock);
	if (tbl->free_head != 0 || tbl_grow_locked(tbl) == 0) {
		taken = tbl->free_head;
		tbl->free_head = slot_of(tbl, taken - 1)->next_free;
	}
	pthread_mutex_unlock(tbl->lock);
	return taken;
}

static void
slot_return(struct handle_tbl *tbl, uint32_t nr)
{
	_Atomic uint32_t *spares = tbl->spares[thread_shard()];

	for (uint32_t i = 0; i < SPARE_NR; i++)
		if (spares[i] == 0 &&
		    atomic_compare_exchange_strong(&spares[i], &(uint32_t){0}, nr + 1))
			return;
	pthread_mutex_lock(tbl->lock);
	slot_of(tbl, nr)->next_free = tbl->free_head;
	tbl->free_head = nr + 1;
	pthread_mutex_unlock(tbl->lock);
}

int
handle_add(struct handle_tbl *tbl, uint32_t type, void *obj, handle_free_t free_fn,
	   daos_handle_t *ret_hdl)
{
	const uint32_t nr = slot_take(tbl) - 1, shard_nr = is_sharded(type) ? THREAD_SHARD_NR : 0;
	struct slot *slot = slot_of(tbl, nr);
	struct pin_shard *shards;
	uint32_t gen;

	assert(type != 0 && type < (1u << TYPE_BITS));
	if (slot == NULL)
		return -DER_NOMEM;
	if (shard_nr > 0 && slot->shards == NULL) {
		shards = mem_aligned(CACHE_LINE, shard_nr * sizeof(*shards));
		if (shards == NULL) {
			slot_return(tbl, nr);
			return -DER_NOMEM;
		}
		slot->shards = memset(shards, 0, shard_nr * sizeof(*shards));
	}
	slot->obj = obj;
	slot->free_fn = free_fn;
	slot->type = type;
	gen = WORD_GEN(atomic_load(&slot->word));
	atomic_store_explicit(&slot->word, WORD_OF(gen, WORD_OPEN | shard_nr),
			      memory_order_release);
	for (uint32_t i = 0; i < shard_nr; i++)
		slot->shards[i].word = WORD_OF(gen, WORD_OPEN);
	ret_hdl->cookie = ((uint64_t)gen << 32) | ((uint64_t)nr << TYPE_BITS) | type;
	return 0;
}

static bool
word_pin(_Atomic uint64_t *word, daos_handle_t hdl)
{
	uint64_t w = atomic_load_explicit(word, memory_order_acquire);

	do {
		if (WORD_GEN(w) != WORD_GEN(hdl.cookie) || !(w & WORD_OPEN))
			return false;
	} while (!atomic_compare_exchange_weak_explicit(word, &w, w + 1, memory_order_acq_rel,
							memory_order_acquire));
	return true;
}

/* True: the word is closed, and that was its last pin. */
static bool
word_unpin(_Atomic uint64_t *word)
{
	return (uint32_t)atomic_fetch_sub_explicit(word, 1, memory_order_acq_rel) == 1;
}

static struct pin
pin_take(struct handle_tbl *tbl, daos_handle_t hdl, uint32_t type, bool by_shard)
{
	struct slot *slot = tbl != NULL ? slot_of(tbl, cookie_slot(hdl)) : NULL;
	struct pin pin = {.tbl = tbl, .hdl = hdl};

	if (slot == NULL || (hdl.cookie & ((1u << TYPE_BITS) - 1)) != type)
		return pin;
	if (by_shard && slot->shards != NULL)
		pin.shard = &slot->shards[thread_shard()].word;
	if (!word_pin(pin.shard != NULL ? pin.shard : &slot->word, hdl))
		return pin;
	pin.obj = slot->obj;
	if (slot->type != type) /* a made-up cookie: the type in it is not the slot's */
		handle_unpin(&pin);
	return pin;
}

struct pin
handle_pin(struct handle_tbl *tbl, daos_handle_t hdl, uint32_t type)
{
	return pin_take(tbl, hdl, type, is_sharded(type));
}

void
handle_unpin(struct pin *pin)
{
	if (steal_ptr(pin->obj) != NULL && (pin->shard == NULL || word_unpin(pin->shard)))
		handle_put(pin->tbl, pin->hdl);
}

void *
handle_get(struct handle_tbl *tbl, daos_handle_t hdl, uint32_t type)
{
	return pin_take(tbl, hdl, type, false).obj;
}

/* After the last pin the object goes, and the slot gets its next generation. */
void
handle_put(struct handle_tbl *tbl, daos_handle_t hdl)
{
	struct slot *slot = slot_of(tbl, cookie_slot(hdl));

	assert(WORD_GEN(slot->word) == WORD_GEN(hdl.cookie));
	if (!word_unpin(&slot->word))
		return;
	slot->free_fn(steal_ptr(slot->obj));
	atomic_store_explicit(&slot->word, WORD_OF(WORD_GEN(hdl.cookie) + 1, 0),
			      memory_order_release);
	slot_return(tbl, cookie_slot(hdl));
}

uint32_t
handle_pins(struct handle_tbl *tbl, daos_handle_t hdl)
{
	return (uint32_t)WORD_PINS(atomic_load(&slot_of(tbl, cookie_slot(hdl))->word));
}

int
handle_close(struct handle_tbl *tbl, daos_handle_t hdl, uint32_t type)
{
	struct slot *slot = slot_of(tbl, cookie_slot(hdl));
	bool was_open;

	/* Pinned while the flag is cleared, so that nobody else can bring the pins to zero. */
	if (handle_get(tbl, hdl, type) == NULL)
		return -DER_NO_HDL;
	was_open = atomic_fetch_and(&slot->word, ~WORD_OPEN) & WORD_OPEN;
	for (uint32_t i = 0; was_open && is_sharded(type) && i < THREAD_SHARD_NR; i++)
		if (WORD_PINS(atomic_fetch_and(&slot->shards[i].word, ~WORD_OPEN)) == 0)
			handle_put(tbl, hdl);
	handle_put(tbl, hdl);
	return was_open ? 0 : -DER_NO_HDL; /* another thread has closed it at the same time */
}

uint32_t
handle_nr(struct handle_tbl *tbl)
{
	const struct slot *slot;
	uint32_t open_nr = 0;

	for (uint32_t nr = 0; (slot = slot_of(tbl, nr)) != NULL; nr++)
		open_nr += (slot->word & WORD_OPEN) && slot->type != HTYPE_MAP;
	return open_nr;
}
