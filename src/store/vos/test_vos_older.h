/* For tests that depend on the format of a pool, such as those of its upgrade. */
#ifndef STORE_TEST_VOS_OLDER_H
#define STORE_TEST_VOS_OLDER_H

#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/vos_internal.h"

/* An empty pool uses this much of its heap for slots. */
static inline uint64_t
vos_pool_slot_bytes(const struct vos_pool *pool)
{
	return heap_alloc_size(vos_slots(pool)->nr * VOS_SLOT_BYTES);
}

static inline int
vos_older_tx(struct heap_tx *tx, void *arg)
{
	struct vos_pool *pool = arg;
	struct vos_slots_df *slots = vos_slots(pool);
	int rc = heap_tx_add(tx, pool->df_off, sizeof(*pool->df));

	if (rc == 0)
		rc = heap_tx_add(tx, heap_off(pool->heap, slots), sizeof(*slots));
	if (rc == 0)
		rc = heap_free(tx, slots->table);
	if (rc != 0)
		return rc;
	slots->table = slots->nr = 0;
	pool->df->version = VOS_FORMAT_UNCOUNTED;
	pool->df->csum = vos_root_csum(pool->df);
	return 0;
}

/* Take a new pool without containers back to VOS_FORMAT_UNCOUNTED. */
static inline int co_fn
vos_pool_make_older(struct vos_pool *pool)
{
	return heap_tx_run(pool->heap, 0, 0, 0, vos_older_tx, pool, NULL);
}

static inline int
vos_counted_tx(struct heap_tx *tx, void *arg)
{
	struct vos_pool *pool = arg;
	int rc = heap_tx_add(tx, pool->df_off, sizeof(*pool->df));

	if (rc != 0 || pool->df->version > VOS_FORMAT_COUNTED)
		return rc;
	pool->df->version = VOS_FORMAT_COUNTED;
	pool->df->csum = vos_root_csum(pool->df);
	return 0;
}

/* Raise such a pool to VOS_FORMAT_COUNTED and no further, as earlier releases did. */
static inline int co_fn
vos_pool_count_usage(struct vos_pool *pool)
{
	if (pool->df->version > VOS_FORMAT_UNCOUNTED)
		return 0;
	return heap_tx_run(pool->heap, 0, 0, HEAP_RESV_RECLAIM, vos_counted_tx, pool, NULL);
}

#endif
