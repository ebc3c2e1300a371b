/*
 * Slots: fixed places for the records of prepared transactions.
 *
 * Most prepared transactions (intents) exist only for a moment. Allocating their records and
 * bodies, entering them in a tree and undoing all that would cost as much as the update itself.
 * Taking or freeing a slot changes only one word, its owner: the id of its container, or 0. Those
 * words are in the heap's first page, which is always in memory, so a free slot is never read and a
 * damaged one concerns only its container.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_slot.h"

#include <sys/param.h>

#include "store/vos/dtx/vos_dtx.h"

enum {
	BODY_ROOM = VOS_SLOT_BYTES - sizeof(struct vos_slot_df) - sizeof(struct vos_body_df),
	/* A heap gets STEP_SLOTS slots, which fill one slab, for each STEP_HEAP_BYTES of its
	 * size. */
	STEP_SLOTS = 32,
	/* The size of the heap that earns STEP_SLOTS slots. */
	STEP_HEAP_BYTES = 64 << 20,
};
static_assert(HEAP_ROOT_BYTES + sizeof(struct vos_walks_df) <= VOS_SLOTS_OFF, "first page");

static uint32_t
slot_nr(const struct vos_slots_df *slots)
{
	return MIN(slots->nr, VOS_SLOT_MAX);
}

uint64_t
vos_slot_find_free(struct vos_pool *pool)
{
	const struct vos_slots_df *slots = vos_slots(pool);
	uint32_t nr = pool->slots_damaged ? 0 : slot_nr(slots);

	while (pool->slot_low < nr && slots->owner[pool->slot_low] != 0)
		pool->slot_low++;
	return pool->slot_low < nr ? slots->table + (uint64_t)pool->slot_low * VOS_SLOT_BYTES : 0;
}

static int
owner_set(struct vos_tx *t, uint64_t off, uint64_t cont_id)
{
	struct vos_slots_df *slots = vos_slots(t->pool);
	uint32_t idx = (off - slots->table) / VOS_SLOT_BYTES;

	t->pool->slot_low = MIN(t->pool->slot_low, idx);
	return heap_tx_write(t->tx, heap_off(t->heap, &slots->owner[idx]), &cont_id,
			     sizeof(cont_id));
}

int
vos_slot_write(struct vos_tx *t, const struct vos_intent *in, struct vos_dtx_df *df)
{
	bool with_body = df->body == 0 && in->body_bytes <= BODY_ROOM;
	uint32_t more = with_body ? sizeof(struct vos_body_df) + in->body_bytes : 0;
	struct vos_slot_df *slot;
	int rc = owner_set(t, in->slot_off, t->cont->id);

	if (rc == 0 && df->body == 0 && !with_body)
		rc = vos_body_store(t, in->body, in->body_bytes, &df->body);
	if (rc == 0)
		rc = heap_tx_add(t->tx, in->slot_off, sizeof(*slot) + more);
	if (rc != 0)
		return rc;
	if (with_body) {
		df->body = in->slot_off + sizeof(*slot);
		vos_body_put(heap_ptr(t->heap, df->body), in->body, in->body_bytes);
	}
	slot = heap_ptr(t->heap, in->slot_off);
	vos_dtx_key(&in->ref.id, slot->key);
	slot->dtx = *df;
	return 0;
}

int
vos_slot_free(struct vos_tx *t, uint64_t off)
{
	return owner_set(t, off, 0);
}

int
vos_slot_next(const struct vos_pool *pool, uint64_t cont_id, uint64_t *off,
	      struct vos_slot_df *ret_df)
{
	const struct vos_slots_df *slots = vos_slots(pool);
	uint64_t idx = *off == 0 ? 0 : (*off - slots->table) / VOS_SLOT_BYTES + 1, at;
	const struct vos_slot_df *slot;

	while (idx < slot_nr(slots) && slots->owner[idx] != cont_id)
		idx++;
	if (idx >= slot_nr(slots))
		return -DER_NONEXIST;
	at = slots->table + idx * VOS_SLOT_BYTES;
	slot = heap_try_df(pool->heap, at, VOS_SLOT_BYTES);
	if (slot == NULL)
		return HEAP_MISS;
	if (slot->dtx.state != VOS_DTX_PREPARED)
		return vos_damaged(at, "slot without a prepared transaction");
	*off = at;
	*ret_df = *slot;
	return 0;
}

int
vos_slots_create(struct heap_tx *tx, uint64_t scm_bytes)
{
	struct heap *heap = heap_tx_heap(tx);
	const uint64_t off = heap_root(heap) + VOS_SLOTS_OFF;
	struct vos_slots_df *slots = heap_ptr(heap, off);
	int rc = heap_tx_add(tx, off, offsetof(struct vos_slots_df, owner));

	if (rc != 0)
		return rc;
	slots->nr = MIN(howmany(scm_bytes, STEP_HEAP_BYTES) * STEP_SLOTS, VOS_SLOT_MAX);
	return heap_alloc(tx, slots->nr * VOS_SLOT_BYTES, 0, &slots->table);
}

int co_fn
vos_slots_load(struct vos_pool *pool)
{
	const struct vos_slots_df *slots = vos_slots(pool);
	int rc = 0;

	for (uint64_t i = 0; rc == 0 && i < slot_nr(slots); i++) {
		const uint64_t at = slots->table + i * VOS_SLOT_BYTES;

		do
			rc = heap_try_df(pool->heap, at, VOS_SLOT_BYTES) != NULL ? 0 : HEAP_MISS;
		while (heap_retry(pool->heap, &rc));
	}
	return rc;
}

static int
add_tx(struct vos_tx *t, void *arg)
{
	struct vos_pool *pool = t->pool;
	int rc;

	if (pool->df->version >= VOS_FORMAT_SLOTS)
		return 0;
	rc = heap_tx_add(t->tx, pool->df_off, sizeof(*pool->df));
	if (rc != 0)
		return rc;
	pool->df->version = VOS_FORMAT_SLOTS;
	pool->df->csum = vos_root_csum(pool->df);
	return vos_slots_create(t->tx, pool->df->scm_bytes);
}

int co_fn
vos_pool_add_slots(struct vos_pool *pool)
{
	struct vos_tx_args args = {.pool = pool, .trim = true, .fn = add_tx};
	int rc = vos_pool_index_changes(pool);

	return rc != 0 || pool->df->version >= VOS_FORMAT_SLOTS ? rc : vos_tx_run(&args);
}
