/*
 * Heap: creation, opening, closing, figures. How it works is told in heap_page.c (residency),
 * heap_tx.c (transactions), heap_alloc.c (allocator), heap_ckpt.c, heap_dw.c, heap_replay.c and
 * heap_pending.c (durability).
 */
#define LOG_FACILITY "heap"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/coding/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/xs.h"
#include "store/heap/heap_internal.h"

enum {
	HEAP_DEV_MIN = 4 << 20,
	SUM_CHUNK = 64, /* table blocks written at a time at creation */
};

/* --- super block --- */

static uint32_t
super_crc(const struct heap_super_df *super)
{
	struct heap_super_df copy = *super;

	copy.crc = 0;
	return crc32c(0, &copy, sizeof(copy));
}

static void
super_init(const struct heap_conf *conf, uint64_t dev_bytes, struct heap_super_df *super)
{
	uint64_t blk_nr = dev_bytes / DEV_BLOCK, left;

	memset(super, 0, sizeof(*super));
	super->magic = HEAP_SUPER_MAGIC;
	super->version = HEAP_VERSION_CREATED;
	env_rand_fill(xs_env(conf->xs), super->id, sizeof(super->id));
	super->dw_blk = 2;
	super->dw_nr = HEAP_DW_NR;
	super->sum_blk = super->dw_blk + 1 + super->dw_nr;
	left = blk_nr - super->sum_blk;
	super->sum_nr = (left + HEAP_SUM_PER_BLK) / (HEAP_SUM_PER_BLK + 1);
	super->page_blk = super->sum_blk + super->sum_nr;
	super->page_nr = left - super->sum_nr;
	if (super->page_nr > HEAP_REGION_MAX / HEAP_PAGE)
		super->page_nr = HEAP_REGION_MAX / HEAP_PAGE;
}

static bool
super_ok(const struct heap_super_df *super, uint64_t dev_bytes)
{
	uint64_t blk_nr = dev_bytes / DEV_BLOCK;

	uint64_t first_blk = 2 + 1 + HEAP_DW_NR;

	if (super->dw_blk != 2 || super->dw_nr != HEAP_DW_NR || super->sum_nr >= blk_nr ||
	    super->page_blk >= blk_nr || super->page_nr < 16 || super->page_nr >= PAGE_NONE ||
	    super->page_nr > super->sum_nr * HEAP_SUM_PER_BLK ||
	    super->page_nr > blk_nr - super->page_blk)
		return false;
	if (super->version == HEAP_VERSION_CREATED)
		return super->sum_blk == first_blk && super->page_blk == first_blk + super->sum_nr;
	return super->page_blk > first_blk && super->sum_blk == super->page_blk + super->page_nr &&
	       super->sum_nr <= blk_nr - super->sum_blk;
}

/* The first of the two copies that is whole. */
static int
super_choose(const uint8_t *copies, uint64_t dev_bytes, struct heap_super_df *ret_super)
{
	for (int i = 0; i < 2; i++) {
		memcpy(ret_super, copies + i * DEV_BLOCK, sizeof(*ret_super));
		if (ret_super->magic != HEAP_SUPER_MAGIC || ret_super->crc != super_crc(ret_super))
			continue;
		if (ret_super->version < HEAP_VERSION_CREATED || ret_super->version > HEAP_VERSION)
			return -DER_DF_INCOMPT;
		return super_ok(ret_super, dev_bytes) ? 0 : -DER_DF_INVAL;
	}
	return -DER_DF_INVAL;
}

/* Read both copies and mend one that differs from the heap's; opening: choose that first. */
static int co_fn
super_read(struct heap *heap, bool opening)
{
	const struct heap_super_df *super = &heap->super;
	uint8_t *buf = dev_buf_alloc(2 * DEV_BLOCK);
	int i, rc;

	if (buf == NULL)
		return -DER_NOMEM;
	rc = dev_read(heap->pages, 0, buf, 2 * DEV_BLOCK);
	if (rc == 0 && opening)
		rc = super_choose(buf, heap->pages->size_bytes, &heap->super);
	for (i = 0; rc == 0 && i < 2; i++) {
		uint8_t *copy = buf + i * DEV_BLOCK;
		const struct heap_super_df *other = (const struct heap_super_df *)copy;
		/* the power failed while the heap was made, or while it grew */
		bool behind = other->magic == 0 || other->crc == super_crc(other);

		if (memcmp(copy, super, sizeof(*super)) == 0)
			continue;
		log_at(behind ? LOG_LVL_INFO : LOG_LVL_ERR,
		       "%s: copy %d of the super block is damaged%s", heap->pages->name, i,
		       heap->conf.read_only ? "" : "; it is written again");
		if (heap->conf.read_only)
			continue;
		memset(copy, 0, DEV_BLOCK);
		memcpy(copy, super, sizeof(*super));
		rc = dev_write(heap->pages, i * DEV_BLOCK, copy, DEV_BLOCK, DEV_WRITE_SYNC);
		heap->stats.mended_nr++;
	}
	free(buf);
	return rc;
}

int co_fn
heap_super_compare(struct heap *heap)
{
	return super_read(heap, false);
}

/* --- creation --- */

/* Checksum table of an empty heap: only page 0 has content. */
static int co_fn
write_sums(struct dev *pages, const struct heap_super_df *super, uint32_t page0_crc)
{
	const size_t len = (size_t)SUM_CHUNK * DEV_BLOCK;
	struct heap_sum_df *sum = dev_buf_alloc(len);
	uint64_t i, n;
	int rc = 0;

	if (sum == NULL)
		return -DER_NOMEM;
	for (i = 0; rc == 0 && i < super->sum_nr; i += n) {
		memset(sum, 0, len);
		for (n = 0; n < SUM_CHUNK && i + n < super->sum_nr; n++) {
			sum[n].magic = HEAP_SUM_MAGIC;
			sum[n].idx = i + n;
			if (i + n == 0)
				sum[n].page_crc[0] = page0_crc;
			sum[n].crc = heap_sum_crc(&sum[n]);
		}
		rc = dev_write(pages, (super->sum_blk + i) * DEV_BLOCK, sum, n * DEV_BLOCK, 0);
	}
	free(sum);
	return rc;
}

static int co_fn
write_empty(struct dev *pages, const struct heap_super_df *super, uint8_t *blk)
{
	struct heap_df df;
	int rc;

	/* No old double-write group may be taken for one of this heap. */
	memset(blk, 0, DEV_BLOCK);
	rc = dev_write(pages, super->dw_blk * DEV_BLOCK, blk, DEV_BLOCK, 0);
	if (rc != 0)
		return rc;
	heap_alloc_geometry(super->page_nr * HEAP_PAGE, &df);
	memcpy(blk, &df, sizeof(df));
	rc = write_sums(pages, super, heap_page_crc(blk));
	if (rc == 0)
		rc = dev_write(pages, super->page_blk * DEV_BLOCK, blk, DEV_BLOCK, 0);
	if (rc == 0)
		rc = dev_sync(pages);
	return rc;
}

int co_fn
heap_super_write(struct dev *pages, struct heap_super_df *super, uint8_t *blk)
{
	int i, rc = 0;

	super->crc = super_crc(super);
	memset(blk, 0, DEV_BLOCK);
	memcpy(blk, super, sizeof(*super));
	for (i = 0; rc == 0 && i < 2; i++)
		rc = dev_write(pages, (uint64_t)i * DEV_BLOCK, blk, DEV_BLOCK, DEV_WRITE_SYNC);
	return rc;
}

int co_fn
heap_create(const struct heap_conf *conf, struct dev *pages, struct dev *log)
{
	struct heap_super_df super;
	uint8_t *blk;
	int rc;

	if (pages->size_bytes < HEAP_DEV_MIN || log->size_bytes < WAL_DEV_MIN)
		return -DER_INVAL;
	blk = dev_buf_alloc(DEV_BLOCK);
	if (blk == NULL)
		return -DER_NOMEM;
	super_init(conf, pages->size_bytes, &super);
	rc = write_empty(pages, &super, blk);
	if (rc == 0)
		rc = wal_format(log, super.id);
	/* Last: what bears a super block is complete. */
	if (rc == 0)
		rc = heap_super_write(pages, &super, blk);
	free(blk);
	return rc;
}

/* --- opening and closing --- */

static void
log_pressure(void *arg)
{
	heap_ckpt_kick(arg);
}

static void
log_failed(void *arg, int rc)
{
	struct heap *heap = arg;

	heap->rc = rc;
	heap_ckpt_kick(heap);
	if (heap->conf.failed != NULL)
		heap->conf.failed(heap->conf.arg, rc);
}

static void
heap_free_all(struct heap *heap)
{
	heap_alloc_fini(heap);
	heap_tx_fini(&heap->tx);
	heap_pending_fini(heap);
	heap_unmap(heap);
	free(heap);
}

/* Of the two devices, the error does not tell which. */
static int
tell_unusable(const struct dev *dev, int rc)
{
	if (rc == -DER_DF_INVAL)
		log_err("%s: not recognised, or cut short (%lu bytes)", dev->name,
			(unsigned long)dev->size_bytes);
	return rc;
}

static int co_fn
recover(struct heap *heap, struct dev *log)
{
	struct wal_conf conf = {
	    .xs = heap->conf.xs,
	    .id = {heap->super.id[0], heap->super.id[1]},
	    .read_only = heap->conf.read_only,
	    .replay = heap_replay,
	    .check = heap_replay_check,
	    .accept = heap_dw_accept_log,
	    .pressure = log_pressure,
	    .failed = log_failed,
	    .arg = heap,
	    .fill_pct = heap_ckpt_fill_pct(heap),
	};
	uint64_t start = xs_now_fresh_ns(heap->conf.xs);
	struct wal_stats stats;
	int rc;

	rc = heap_dw_recover(heap);
	if (rc == 0)
		rc = tell_unusable(log, wal_open(&conf, log, &heap->wal));
	if (rc != 0)
		return rc;
	wal_stats(heap->wal, &stats);
	heap->stats.replay_bytes = stats.replay_bytes;
	heap->stats.replay_ns = xs_now_fresh_ns(heap->conf.xs) - start;
	heap->last_lsn = wal_durable_lsn(heap->wal);
	return 0;
}

int co_fn
heap_open(const struct heap_conf *conf, struct dev *pages, struct dev *log, struct heap **ret_heap)
{
	struct heap *heap = mem_new(struct heap);
	int rc;

	if (heap == NULL)
		return -DER_NOMEM;
	heap->conf = *conf;
	heap->pages = pages;
	heap->dirty_head = PAGE_NONE;
	heap->dirty_tail = PAGE_NONE;
	heap->tx.heap = heap;
	co_waitq_init(&heap->load_wq);
	co_waitq_init(&heap->dirty_wq);
	co_waitq_init(&heap->ckpt_wq);
	co_waitq_init(&heap->ckpt_done_wq);
	co_group_init(&heap->ckpt_group);
	rc = pages->size_bytes < HEAP_DEV_MIN ? -DER_DF_INVAL : super_read(heap, true);
	if (rc != 0) {
		free(heap);
		return tell_unusable(pages, rc);
	}
	heap->page_nr = heap->super.page_nr;
	heap->region.size = (uint64_t)heap->page_nr * HEAP_PAGE;
	rc = heap_map(heap);
	if (rc == 0)
		rc = recover(heap, log);
	if (rc == 0)
		rc = heap_alloc_load(heap);
	if (rc == 0 && !conf->read_only)
		rc = heap_ckpt_start(heap);
	if (rc != 0) {
		wal_close(heap->wal);
		heap_free_all(heap);
		return rc;
	}
	*ret_heap = heap;
	return 0;
}

void co_fn
heap_close(struct heap *heap, bool checkpoint)
{
	if (heap == NULL)
		return;
	assert(!heap->tx.open);
	if (checkpoint && !heap->conf.read_only && heap->rc == 0 &&
	    (heap->dirty_nr > 0 || heap_pending_left(heap)))
		(void)heap_checkpoint(heap); /* if it fails, the next start replays the log */
	heap_ckpt_stop(heap);
	wal_close(heap->wal);
	heap_free_all(heap);
}

/* --- figures --- */

uint64_t
heap_root(const struct heap *heap)
{
	return HEAP_ROOT_OFF;
}

struct xs *
heap_xs(const struct heap *heap)
{
	return heap->conf.xs;
}

void
heap_on_damage(struct heap *heap, void (*fn)(void *arg), void *arg)
{
	heap->damage_fn = fn;
	heap->damage_arg = arg;
}

void
heap_on_durable(struct heap *heap, struct durable_cb *cb, uint64_t lsn)
{
	wal_on_durable(heap->wal, cb, lsn);
}

uint64_t
heap_free_bytes(const struct heap *heap, uint64_t *ret_total)
{
	const struct heap_alloc *a = &heap->alloc;

	*ret_total = a->slab_nr > a->margin ? (uint64_t)(a->slab_nr - a->margin) * SLAB_BYTES : 0;
	return *ret_total > a->used_bytes ? *ret_total - a->used_bytes : 0;
}

void
heap_stats(const struct heap *heap, struct heap_stats *ret_stats)
{
	const struct heap_alloc *a = &heap->alloc;
	uint64_t taken = a->reserved_slabs + a->margin;
	struct wal_stats wal;

	wal_stats(heap->wal, &wal);
	*ret_stats = heap->stats;
	ret_stats->total_bytes = (uint64_t)a->slab_nr * SLAB_BYTES;
	ret_stats->used_bytes = a->used_bytes;
	ret_stats->free_bytes =
	    a->free_slabs > taken ? (a->free_slabs - taken) * (uint64_t)SLAB_BYTES : 0;
	heap_alloc_room(a, ret_stats);
	ret_stats->reserved_bytes = a->reserved_slabs * SLAB_BYTES;
	ret_stats->resident_bytes =
	    (uint64_t)heap->resident_nr * HEAP_PAGE + heap->pending.mem_used;
	ret_stats->pending_bytes = heap->pending.live_bytes;
	ret_stats->dirty_bytes = (uint64_t)heap->dirty_nr * HEAP_PAGE;
	ret_stats->log_bytes = wal.ring_bytes;
	ret_stats->log_used_bytes = wal.used_bytes;
	ret_stats->log_write_nr = wal.write_nr;
	ret_stats->log_written_bytes = wal.written_bytes;
}

static int
verify_shadow(const struct heap *heap)
{
	uint32_t idx;

	for (idx = 0; heap->shadow != NULL && idx < heap->page_nr; idx++) {
		uint64_t at = (uint64_t)idx * HEAP_PAGE;

		if (!(heap->region.state[idx] & PAGE_RESIDENT) ||
		    memcmp(heap->region.base + at, heap->shadow + at, HEAP_PAGE) == 0)
			continue;
		log_err("page %u was changed without being declared", idx);
		return -DER_CSUM;
	}
	return 0;
}

int co_fn
heap_verify(struct heap *heap, bool (*is_used)(void *arg, uint64_t off, uint32_t size), void *arg)
{
	int rc, rc2;

	assert(!heap->tx.open);
	rc = heap_alloc_verify(heap, is_used, arg);
	rc2 = verify_shadow(heap);
	return rc != 0 ? rc : rc2;
}
