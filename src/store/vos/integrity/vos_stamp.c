/*
 * Writes and checks stamps, which reveal files of a pool that are from different times
 * (vos_stamp.h).
 *
 * A new stamp goes to one block of the data device, then to the heap, and then to the other block.
 * After any crash one of the blocks therefore has the heap's stamp. After all three steps neither
 * has the stamp of an older heap. The heap itself checks that its pages and its log belong
 * together.
 */
#define LOG_FACILITY "vos"
#include "store/vos/integrity/vos_stamp.h"

#include "base/err.h"
#include "base/log.h"
#include "store/vos/integrity/vos_stamp_format.h"
#include "store/vos/vos_internal.h"

/* Return the heap's stamp record. It is in the page of the root record, which is always in
 * memory. */
static struct vos_stamp_df *
record_of(struct heap *heap)
{
	return heap_ptr(heap, heap_root(heap) + VOS_STAMP_OFF);
}

static int
record_set(struct heap_tx *tx, const struct vos_stamp_df *df)
{
	struct heap *heap = heap_tx_heap(tx);
	int rc = heap_tx_add(tx, heap_root(heap) + VOS_STAMP_OFF, sizeof(*df));

	if (rc == 0)
		*record_of(heap) = *df;
	return rc;
}

int
vos_stamp_init(struct heap_tx *tx, uint64_t stamp)
{
	return stamp != 0 ? record_set(tx, &(struct vos_stamp_df){.stamp = stamp}) : 0;
}

uint64_t
vos_pool_last_stamp(const struct vos_pool *pool)
{
	return record_of(pool->heap)->stamp;
}

uint32_t
vos_stamp_blocks(const struct vos_pool *pool, uint64_t *ret_blk)
{
	uint64_t end = record_of(pool->heap)->end_blk;

	*ret_blk = end - VOS_STAMP_BLOCKS;
	return end != 0 ? VOS_STAMP_BLOCKS : 0;
}

static struct vos_stamp_block_df
block_head(const struct vos_pool *pool, uint64_t stamp)
{
	struct vos_stamp_block_df head = {VOS_STAMP_MAGIC, VOS_STAMP_VERSION, stamp};

	memcpy(head.pool_uuid, pool->df->uuid, sizeof(head.pool_uuid));
	return head;
}

static uint64_t
block_off(const struct vos_stamp_df *df, uint32_t slot)
{
	return (df->end_blk - VOS_STAMP_BLOCKS + slot) * SPACE_BLOCK;
}

/* --- checking --- */

/* Check that one of the data device's two blocks has the heap's stamp. An unreadable block passes,
 * because a read error must not make the whole pool unusable. */
static int co_fn
data_check(struct vos_pool *pool, const struct vos_stamp_df *df)
{
	struct vos_stamp_block_df head = block_head(pool, df->stamp);
	void *buf = dev_buf_alloc(DEV_BLOCK);
	int rc = -DER_CSUM;

	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t slot = 0; slot < VOS_STAMP_BLOCKS; slot++) {
		bool readable = dev_read(pool->dev_data, block_off(df, slot), buf, DEV_BLOCK) == 0;
		bool matches = readable && memcmp(buf, &head, sizeof(head)) == 0;

		if (matches || (!readable && rc != 0))
			pool->stamp_slot = slot;
		if (matches || !readable)
			rc = 0;
	}
	free(buf);
	return rc;
}

int co_fn
vos_stamp_check(struct vos_pool *pool, uint64_t least)
{
	struct vos_stamp_df df = *record_of(pool->heap);
	int rc = 0;

	if (df.stamp < least) {
		log_err("%s.heap is older than the rest of the engine's storage", pool->name);
		return -DER_CSUM;
	}
	if (df.end_blk != 0 && pool->space != NULL)
		rc = data_check(pool, &df);
	if (rc == -DER_CSUM)
		log_err("%s.data and %s.heap are not from the same time", pool->name, pool->name);
	return rc;
}

/* --- stamping --- */

struct stamping {
	struct vos_pool *pool;
	struct vos_stamp_df df;
	struct space_ext reserved; /* newly reserved blocks, if the data device had no stamp */
};

static int co_fn
block_write(struct stamping *s, uint32_t slot)
{
	struct vos_stamp_block_df head = block_head(s->pool, s->df.stamp);
	void *buf;
	int rc;

	if (s->df.end_blk == 0)
		return 0;
	buf = dev_buf_alloc(DEV_BLOCK);
	if (buf == NULL)
		return -DER_NOMEM;
	memset(buf, 0, DEV_BLOCK);
	memcpy(buf, &head, sizeof(head));
	rc =
	    dev_write(s->pool->dev_writes, block_off(&s->df, slot), buf, DEV_BLOCK, DEV_WRITE_SYNC);
	free(buf);
	return rc;
}

/* Reserve the data device's two blocks for stamps. If there is no space, only the heap is stamped,
 * and the next stamp tries again. */
static int co_fn
blocks_reserve(struct stamping *s)
{
	struct vos_pool *pool = s->pool;
	struct space_ext ext;
	int rc;

	do
		rc = space_reserve(pool->space, VOS_STAMP_BLOCKS, 0, SPACE_CONTIG | SPACE_RECLAIM,
				   &ext);
	while (heap_retry(pool->heap, &rc));
	if (rc != 0)
		return rc == -DER_NOSPACE ? 0 : rc;
	s->reserved = ext;
	s->df.end_blk = ext.blk + VOS_STAMP_BLOCKS;
	return 0;
}

static int
commit(struct heap_tx *tx, void *arg)
{
	struct stamping *s = arg;
	int rc = s->reserved.blk_nr != 0 ? space_publish(tx, s->pool->space, &s->reserved) : 0;

	return rc != 0 ? rc : record_set(tx, &s->df);
}

int co_fn
vos_pool_stamp(struct vos_pool *pool, uint64_t least, uint64_t *ret_stamp, bool *ret_behind)
{
	struct stamping s = {.pool = pool, .df = *record_of(pool->heap)};
	uint64_t change_nr = heap_change_nr(pool->heap), lsn = 0;
	uint32_t first = !pool->stamp_slot;
	int rc = 0;

	s.df.stamp = least > s.df.stamp ? least : s.df.stamp + 1;
	if (s.df.end_blk == 0 && pool->space != NULL)
		rc = blocks_reserve(&s);
	if (rc == 0)
		rc = block_write(&s, first);
	if (rc == 0)
		rc = heap_tx_run(pool->heap, 0, s.reserved.blk_nr != 0 ? SPACE_BLOCK : 0,
				 HEAP_RESV_RECLAIM, commit, &s, &lsn);
	if (rc != 0 && s.reserved.blk_nr != 0)
		space_cancel(pool->space, &s.reserved);
	if (rc == 0) {
		change_nr++;
		pool->stamp_slot = first;
		rc = heap_wait_durable(pool->heap, lsn);
	}
	if (rc == 0)
		rc = block_write(&s, !first);
	*ret_stamp = s.df.stamp;
	*ret_behind = heap_change_nr(pool->heap) != change_nr;
	return rc;
}

void
vos_pool_on_change(struct vos_pool *pool, void (*fn)(void *arg), void *arg)
{
	heap_on_change(pool->heap, fn, arg);
}
