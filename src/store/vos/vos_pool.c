/*
 * Pools: three devices (heap, log, data), the root record, and the objects that serve them.
 *
 * A pool exists when NAME.heap does: creation builds the heap under another name and renames it
 * last, destruction removes it first. So whatever a crash leaves, the pool is there whole or not at
 * all, and leftovers are removed by the next create or destroy.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_dtx_format.h"
#include "store/vos/dtx/vos_slot.h"
#include "store/vos/io/vos_anchor.h"
#include "store/vos/dtx/vos_ts.h"
#include "store/vos/integrity/vos_stamp.h"

#include <sys/param.h>

#include "base/coding/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "base/os/vmem.h"
#include "store/vos/aggregate/vos_compact.h"
#include "store/vos/usage/vos_usage.h"
#include "store/vos/vos_reserve.h"
#include "store/vos/dtx/vos_dtx.h"

enum {
	WAL_MIN = 4 << 20,
	SCM_MIN = 4 << 20,
	DEV_NAME_MAX = 60,
	VOS_DISCARD_RATE = 256 << 20, /* bytes a second */
};

static int
dev_name(const char *pool, const char *suffix, char out[static DEV_NAME_MAX + 1])
{
	int n = snprintf(out, DEV_NAME_MAX + 1, "%s.%s", pool, suffix);

	return n > 0 && n <= DEV_NAME_MAX ? 0 : -DER_INVAL;
}

static uint64_t
round_blocks(uint64_t bytes)
{
	return bytes / DEV_BLOCK * DEV_BLOCK;
}

static uint64_t
wal_bytes_for(const struct vos_pool_conf *conf)
{
	uint64_t bytes = conf->wal_bytes;

	if (bytes == 0) {
		bytes = conf->scm_bytes / 2;
		if (bytes > VOS_LOG_BASE_MAX)
			bytes = VOS_LOG_BASE_MAX;
	}
	if (bytes < WAL_MIN)
		bytes = WAL_MIN;
	return round_blocks(bytes);
}

uint32_t
vos_root_csum(const struct vos_pool_df *df)
{
	uint32_t crc;

	crc = crc32c(0, &df->magic, sizeof(df->magic));
	crc = crc32c(crc, &df->version, sizeof(df->version));
	crc = crc32c(crc, df->uuid, sizeof(df->uuid));
	crc = crc32c(crc, &df->scm_bytes, sizeof(df->scm_bytes));
	return crc32c(crc, &df->nvme_bytes, sizeof(df->nvme_bytes));
}

/* --- create --------------------------------------------------------------------------------- */

static const struct btree_conf cont_tree_conf = {.kind = BTREE_LEX, .val_bytes = 8};

static int
root_init(struct heap_tx *tx, void *arg)
{
	const struct vos_pool_conf *conf = arg;
	struct heap *heap = heap_tx_heap(tx);
	uint64_t off = heap_root(heap);
	struct vos_pool_df *df = heap_try_df(heap, off, sizeof(*df));
	int rc;

	if (df == NULL)
		return HEAP_MISS;
	rc = heap_tx_add(tx, off, sizeof(*df));
	if (rc != 0)
		return rc;
	rc = btree_create(tx, off + offsetof(struct vos_pool_df, conts), &cont_tree_conf);
	if (rc != 0)
		return rc;
	df->magic = VOS_MAGIC;
	df->version = VOS_FORMAT_VERSION;
	memcpy(df->uuid, conf->pool_uuid, sizeof(df->uuid));
	df->scm_bytes = round_blocks(conf->scm_bytes);
	df->nvme_bytes = round_blocks(conf->nvme_bytes);
	df->next_cont_id = 1;
	df->csum = vos_root_csum(df);
	rc = vos_slots_create(tx, df->scm_bytes);
	return rc != 0 ? rc : vos_stamp_init(tx, conf->stamp);
}

/* Format the devices: space first, the root record last. */
static int co_fn
format(struct xs *xs, const struct vos_pool_conf *conf, struct dev *pages, struct dev *log)
{
	struct heap_conf hc = {.xs = xs};
	struct heap *heap;
	uint64_t lsn;
	int rc;

	rc = heap_create(&hc, pages, log);
	if (rc != 0)
		return rc;
	rc = heap_open(&hc, pages, log, &heap);
	if (rc != 0)
		return rc;
	if (conf->nvme_bytes != 0)
		rc = space_create(heap, heap_root(heap) + offsetof(struct vos_pool_df, space), 0,
				  round_blocks(conf->nvme_bytes));
	if (rc == 0)
		rc = heap_tx_run(heap, HEAP_TX_LOG_DEFAULT + VOS_SLOT_MAX * VOS_SLOT_BYTES, 0, 0,
				 root_init, (void *)conf, &lsn);
	/* closing tells nothing of what could not be written */
	if (rc == 0)
		rc = heap_wait_durable(heap, lsn);
	heap_close(heap, true);
	return rc;
}

struct find_name {
	const char *name;
	bool found;
};

static int
find_cb(const char *name, uint64_t size, void *arg)
{
	struct find_name *f = arg;

	f->found = f->found || strcmp(name, f->name) == 0;
	return 0;
}

static int co_fn
dev_exists(struct dev_dir *dir, const char *name, bool *ret_found)
{
	struct find_name f = {.name = name};
	int rc;

	rc = dir->ops->list(dir, find_cb, &f);
	*ret_found = f.found;
	return rc;
}

static int co_fn
unlink_if_there(struct dev_dir *dir, const char *pool, const char *suffix)
{
	char name[DEV_NAME_MAX + 1];
	int rc;

	rc = dev_name(pool, suffix, name);
	if (rc == 0)
		rc = dir->ops->unlink(dir, name);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
remove_leftovers(struct dev_dir *dir, const char *pool)
{
	int rc;

	rc = unlink_if_there(dir, pool, "heap.new");
	if (rc == 0)
		rc = unlink_if_there(dir, pool, "wal");
	if (rc == 0)
		rc = unlink_if_there(dir, pool, "data");
	return rc;
}

/* Only the base is zeroed now, so that a large pool is created as quickly as a small one. The log
 * zeroes its extension as it gets there. */
static int co_fn
create_log(struct dev_dir *dir, struct xs *xs, const struct vos_pool_conf *conf,
	   struct dev **ret_log)
{
	uint64_t base = wal_bytes_for(conf), extension = vos_log_extension_for(conf->scm_bytes);
	char name[DEV_NAME_MAX + 1];
	int rc = dev_name(conf->name, "wal", name);

	if (rc == 0)
		rc = dir->ops->create(dir, xs, name, base, true, ret_log);
	if (rc != 0 || conf->log_room == VOS_LOG_NO_ROOM || extension == 0)
		return rc;
	dev_close(steal_ptr(*ret_log));
	rc = dev_dir_resize(dir, name, base + extension);
	return rc != 0 ? rc : dir->ops->open(dir, xs, name, false, ret_log);
}

static int co_fn
create_devs(struct dev_dir *dir, struct xs *xs, const struct vos_pool_conf *conf)
{
	CLEANUP(dev_closep)
	struct dev *pages = NULL, *log = NULL, *data = NULL;
	uint64_t heap_bytes = round_blocks(conf->scm_bytes);
	char name[DEV_NAME_MAX + 1];
	int rc;

	if (conf->nvme_bytes != 0) {
		rc = dev_name(conf->name, "data", name);
		if (rc == 0)
			rc = dir->ops->create(dir, xs, name, round_blocks(conf->nvme_bytes), false,
					      &data);
		if (rc != 0)
			return rc;
	}
	rc = create_log(dir, xs, conf, &log);
	if (rc != 0)
		return rc;
	if (conf->log_room == VOS_LOG_FROM_TIER)
		heap_bytes -= vos_log_extension(log->size_bytes);
	rc = dev_name(conf->name, "heap.new", name);
	if (rc == 0)
		rc = dir->ops->create(dir, xs, name, heap_bytes, false, &pages);
	if (rc != 0)
		return rc;
	return format(xs, conf, pages, log);
}

int co_fn
vos_pool_create(struct dev_dir *dir, struct xs *xs, const struct vos_pool_conf *conf)
{
	char tmp[DEV_NAME_MAX + 1], name[DEV_NAME_MAX + 1];
	bool found;
	int rc;

	if (conf->name == NULL || conf->scm_bytes < SCM_MIN ||
	    (conf->nvme_bytes != 0 && conf->nvme_bytes < SPACE_BLOCK))
		return -DER_INVAL;
	rc = dev_name(conf->name, "heap", name);
	if (rc == 0)
		rc = dev_name(conf->name, "heap.new", tmp);
	if (rc != 0)
		return rc;
	rc = dev_exists(dir, name, &found);
	if (rc != 0)
		return rc;
	if (found)
		return -DER_EXIST;
	rc = remove_leftovers(dir, conf->name);
	if (rc == 0)
		rc = create_devs(dir, xs, conf);
	if (rc == 0)
		rc = dir->ops->rename(dir, tmp, name);
	if (rc != 0 && remove_leftovers(dir, conf->name) != 0)
		log_warn("pool %s: leftovers of a failed creation remain", conf->name);
	return rc;
}

int co_fn
vos_pool_destroy(struct dev_dir *dir, struct xs *xs, const char *pool)
{
	char name[DEV_NAME_MAX + 1];
	int rc, rc2;

	rc = dev_name(pool, "heap", name);
	if (rc != 0)
		return rc;
	rc = dir->ops->unlink(dir, name);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	rc2 = remove_leftovers(dir, pool);
	return rc2 != 0 ? rc2 : rc;
}

/* --- open ------------------------------------------------------------------------------------ */

static int co_fn
open_dev(struct vos_pool *pool, const char *suffix, struct dev **ret_dev)
{
	char name[DEV_NAME_MAX + 1];
	int rc;

	rc = dev_name(pool->name, suffix, name);
	if (rc != 0)
		return rc;
	rc = pool->dir->ops->open(pool->dir, pool->xs, name, pool->read_only, ret_dev);
	if (rc != 0 && rc != -DER_NONEXIST)
		log_err("%s: cannot be opened: " ERR_F, name, ERR_P(rc));
	return rc;
}

/* Where the heap is, the other devices must be. */
static int
dev_missing(const struct vos_pool *pool, const char *suffix)
{
	log_err("%s.%s is missing", pool->name, suffix);
	return -DER_NONEXIST;
}

static int
root_check(const struct vos_pool *pool)
{
	const struct vos_pool_df *df = pool->df;

	if (df->magic != VOS_MAGIC)
		return -DER_DF_INVAL;
	if (df->version < VOS_FORMAT_OLDEST || df->version > VOS_FORMAT_VERSION) {
		log_err("pool %s: format version %u, this program reads %u to %u", pool->name,
			df->version, VOS_FORMAT_OLDEST, VOS_FORMAT_VERSION);
		return -DER_DF_INCOMPT;
	}
	if (df->csum != vos_root_csum(df)) {
		log_err("pool %s: root record is damaged", pool->name);
		return -DER_CSUM;
	}
	return 0;
}

static int co_fn
open_data(struct vos_pool *pool, const struct vos_pool_conf *conf)
{
	struct data_conf dc = {
	    .xs = pool->xs, .cache_bytes = conf->cache_bytes, .budget = conf->budget};
	int rc;

	if (pool->dev_data == NULL)
		return pool->data_optional ? 0 : dev_missing(pool, "data");
	if (pool->dev_data->size_bytes < pool->df->nvme_bytes) {
		log_err("%s: cut short: %lu of %lu bytes", pool->dev_data->name,
			(unsigned long)pool->dev_data->size_bytes,
			(unsigned long)pool->df->nvme_bytes);
		return -DER_DF_INVAL;
	}
	rc = space_open(pool->heap, pool->df_off + offsetof(struct vos_pool_df, space),
			conf->discard ? pool->dev_data : NULL, &pool->space);
	if (rc != 0)
		return rc;
	pool->mapped = dc.mapped = !conf->discard && pool->dev_data->map != NULL;
	pool->overlap = !conf->discard && !pool->dev_data->thin && !pool->mapped;
	if (conf->discard_ms != 0)
		space_discard_conf(pool->space, conf->discard_ms, VOS_DISCARD_RATE);
	/* zeros would take what the file is not meant to hold */
	pool->dev_writes =
	    pool->overlap ? space_prime(pool->space, pool->dev_data) : pool->dev_data;
	return data_open(&dc, pool->dev_writes, &pool->data);
}

/* Does what a record depends on stand in its blocks? */
static int co_fn
dep_check(void *arg, const struct heap_dep *dep)
{
	struct vos_pool *pool = arg;
	size_t len = (size_t)dep->blk_nr * SPACE_BLOCK;
	uint8_t *buf;
	int rc;

	if (pool->dev_data == NULL)
		return pool->data_optional ? 0 : dev_missing(pool, "data");
	if (dep->blk_nr > SPACE_EXT_BLOCKS_MAX)
		return -DER_DF_INVAL;
	buf = dev_buf_alloc(len);
	if (buf == NULL)
		return -DER_NOMEM;
	rc = dev_read(pool->dev_data, dep->blk * SPACE_BLOCK, buf, len);
	if (rc == 0 && crc32c(0, buf, len) != dep->crc)
		rc = -DER_CSUM;
	free(buf);
	return rc;
}

static void
heap_failed(void *arg, int rc)
{
	struct vos_pool *pool = arg;

	pool->failed_rc = rc;
	if (pool->failed_fn != NULL)
		pool->failed_fn(pool->failed_arg, rc);
}

static int co_fn
open_devs(struct vos_pool *pool)
{
	int rc;

	rc = open_dev(pool, "heap", &pool->dev_heap);
	if (rc == 0)
		rc = open_dev(pool, "wal", &pool->dev_wal);
	if (rc == -DER_NONEXIST && pool->dev_heap != NULL)
		return dev_missing(pool, "wal");
	if (rc != 0)
		return rc;
	/* whether there must be one, only the heap knows */
	rc = open_dev(pool, "data", &pool->dev_data);
	/* what a killed predecessor had under way may be there without being durable */
	if (rc == 0 && !pool->read_only)
		rc = dev_sync(pool->dev_data);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* The devices, the heap and the root record. */
static int co_fn
open_heap(struct vos_pool *pool, const struct vos_pool_conf *conf)
{
	struct heap_conf hc = {
	    .dep_check = dep_check,
	    .failed = heap_failed,
	    .arg = pool,
	    .xs = pool->xs,
	    .resident_max = conf->scm_cache_bytes,
	    .budget = conf->budget,
	    .shadow = conf->debug_shadow,
	    .read_only = pool->read_only,
	};
	int rc;

	rc = open_devs(pool);
	if (rc == 0)
		rc = heap_open(&hc, pool->dev_heap, pool->dev_wal, &pool->heap);
	if (rc != 0)
		return rc;
	pool->df_off = heap_root(pool->heap);
	rc = heap_fault(pool->heap, pool->df_off, sizeof(*pool->df));
	if (rc != 0)
		return rc;
	heap_pin(pool->heap, pool->df_off, sizeof(*pool->df));
	pool->df = heap_ptr(pool->heap, pool->df_off);
	return root_check(pool);
}

/* Undo open_heap, whatever it reached. */
static void co_fn
close_heap(struct vos_pool *pool, bool checkpoint)
{
	if (pool->df != NULL)
		heap_unpin(pool->heap, pool->df_off, sizeof(*pool->df));
	heap_close(pool->heap, checkpoint);
	dev_close(pool->dev_data);
	dev_close(pool->dev_wal);
	dev_close(pool->dev_heap);
	pool->df = NULL;
	pool->heap = NULL;
	pool->dev_data = pool->dev_wal = pool->dev_heap = NULL;
	pool->failed_rc = 0;
}

/* --- growing ---
 *
 * First the devices become larger, which changes nothing else. Then the heap grows, and last one
 * transaction records the sizes. After a crash the next open does what is left.
 */

static uint64_t
at_least(uint64_t bytes, uint64_t least)
{
	return bytes > least ? round_blocks(bytes) : least;
}

/* The size of the heap's device in a metadata tier of this size, or of the present one if larger.
 */
static uint64_t
heap_bytes_for(const struct vos_pool *pool, uint64_t scm_bytes)
{
	uint64_t of_log = pool->log_from_tier ? vos_log_extension(pool->dev_wal->size_bytes) : 0;

	return at_least(at_least(scm_bytes, pool->df->scm_bytes), of_log) - of_log;
}

static int co_fn
reserve_data(struct vos_pool *pool, uint64_t bytes)
{
	CLEANUP(dev_closep)
	struct dev *dev = NULL;
	char name[DEV_NAME_MAX + 1];
	int rc = dev_name(pool->name, "data", name);

	if (rc != 0 || bytes == 0)
		return rc != 0 ? rc : unlink_if_there(pool->dir, pool->name, "data");
	rc = dev_dir_resize(pool->dir, name, bytes);
	if (rc == -DER_NONEXIST && pool->df->nvme_bytes == 0)
		rc = pool->dir->ops->create(pool->dir, pool->xs, name, bytes, false, &dev);
	return rc;
}

int co_fn
vos_pool_reserve(struct vos_pool *pool, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	uint64_t heap_bytes = at_least(heap_bytes_for(pool, scm_bytes), heap_dev_bytes(pool->heap));
	char name[DEV_NAME_MAX + 1];
	int rc = dev_name(pool->name, "heap", name);

	if (rc == 0)
		rc = dev_dir_resize(pool->dir, name, heap_bytes);
	return rc != 0 ? rc : reserve_data(pool, at_least(nvme_bytes, pool->df->nvme_bytes));
}

bool
vos_pool_is_smaller(const struct vos_pool *pool, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	return pool->df->scm_bytes < round_blocks(scm_bytes) ||
	       pool->df->nvme_bytes < round_blocks(nvme_bytes);
}

struct sizes {
	struct vos_pool *pool;
	uint64_t scm_bytes, nvme_bytes;
};

static int
root_grow(struct heap_tx *tx, void *arg)
{
	const struct sizes *s = arg;
	struct vos_pool *pool = s->pool;
	int rc = heap_tx_add(tx, pool->df_off, sizeof(*pool->df));

	if (rc == 0 && s->nvme_bytes > pool->df->nvme_bytes)
		rc = space_grow(tx, pool->df_off + offsetof(struct vos_pool_df, space),
				s->nvme_bytes);
	if (rc != 0)
		return rc;
	pool->df->scm_bytes = s->scm_bytes;
	pool->df->nvme_bytes = s->nvme_bytes;
	pool->df->csum = vos_root_csum(pool->df);
	return 0;
}

static uint64_t
data_dev_bytes(const struct vos_pool *pool)
{
	return pool->dev_data != NULL ? pool->dev_data->size_bytes : 0;
}

static int co_fn
reopen_heap(struct vos_pool *pool, const struct vos_pool_conf *conf)
{
	close_heap(pool, false);
	return open_heap(pool, conf);
}

/* A pool that cannot grow stays as it is. An error means that it is not open any more. */
static int co_fn
grow(struct vos_pool *pool, const struct vos_pool_conf *conf)
{
	struct sizes s = {pool, at_least(conf->scm_bytes, pool->df->scm_bytes),
			  at_least(conf->nvme_bytes, pool->df->nvme_bytes)};
	bool smaller = vos_pool_is_smaller(pool, s.scm_bytes, s.nvme_bytes);
	uint64_t heap_bytes = heap_bytes_for(pool, s.scm_bytes), lsn = 0;
	int why = 0, rc = 0;

	/* Filling it up would hide the damage that open_data() reports. */
	if (data_dev_bytes(pool) < pool->df->nvme_bytes)
		return 0;
	if (pool->dev_heap->size_bytes != heap_bytes || data_dev_bytes(pool) != s.nvme_bytes) {
		why = vos_pool_reserve(pool, s.scm_bytes, s.nvme_bytes);
		rc = reopen_heap(pool, conf);
	}
	if (rc == 0 && why == 0 && smaller && heap_can_grow(pool->heap, heap_bytes)) {
		why = heap_grow(pool->heap, heap_bytes);
		rc = reopen_heap(pool, conf);
	}
	if (rc == 0 && why == 0 && smaller)
		why = heap_tx_run(pool->heap, space_grow_log_bytes(s.nvme_bytes), 0,
				  HEAP_RESV_RECLAIM, root_grow, &s, &lsn);
	if (rc == 0 && why == 0)
		why = heap_wait_durable(pool->heap, lsn);
	if (why != 0)
		log_err("pool %s: cannot grow to %lu + %lu bytes: " ERR_F, pool->name,
			(unsigned long)s.scm_bytes, (unsigned long)s.nvme_bytes, ERR_P(why));
	return rc;
}

/* --- open and close --- */

static int co_fn
open_all(struct vos_pool *pool, const struct vos_pool_conf *conf)
{
	int rc = open_heap(pool, conf);

	if (rc == 0 && conf->grow && !pool->read_only)
		rc = grow(pool, conf);
	if (rc == 0 && pool->df->nvme_bytes != 0)
		rc = open_data(pool, conf);
	if (rc == 0)
		rc = vos_stamp_check(pool, conf->stamp);
	if (rc == 0)
		rc = vos_max_epoch_load(pool);
	/* In a pool with containers, a damaged slot concerns only its owner. */
	if (rc == 0 && !pool->read_only && pool->df->next_cont_id == 1)
		rc = vos_slots_load(pool);
	return rc;
}

/* Undo open_all, whatever it reached. */
static void co_fn
close_all(struct vos_pool *pool, bool checkpoint)
{
	data_close(pool->data);
	space_close(pool->space);
	close_heap(pool, checkpoint);
	vos_anchor_pool_fini(pool);
	vos_ts_fini(pool);
	vos_refusal_fini(pool);
	vos_strays_forget(pool);
	htable_fini(&pool->conts_by_uuid);
	free(pool->notes.v);
	free(pool->watch.v);
	vmem_unmap(pool->opid_places, VOS_OPID_PLACES * sizeof(*pool->opid_places));
	vmem_unmap(pool->cache, VOS_CACHE_SLOTS * sizeof(*pool->cache));
	free(pool);
}

/* After a crash, for the operator. */
static void
tell_recovery(const struct vos_pool *pool)
{
	struct heap_stats hs;

	heap_stats(pool->heap, &hs);
	if (hs.replay_bytes > 0 && !pool->read_only)
		log_note("pool %s: recovered in %lu ms, from %lu KiB of its log", pool->name,
			 (unsigned long)(hs.replay_ns / 1000000),
			 (unsigned long)(hs.replay_bytes >> 10));
}

int co_fn
vos_pool_open(struct dev_dir *dir, struct xs *xs, const struct vos_pool_conf *conf,
	      struct vos_pool **ret_pool)
{
	struct vos_pool *pool;
	int rc;

	if (conf->name == NULL || strlen(conf->name) >= sizeof(pool->name))
		return -DER_INVAL;
	pool = mem_new(struct vos_pool);
	if (pool == NULL)
		return -DER_NOMEM;
	pool->dir = dir;
	pool->xs = xs;
	strcpy(pool->name, conf->name);
	pool->read_only = conf->read_only;
	pool->log_from_tier = conf->log_room == VOS_LOG_FROM_TIER;
	pool->data_optional = conf->read_only && conf->data_optional;
	vos_pool_set_data_thresh(pool, conf->data_thresh);
	pool->ts_floor = conf->ts_floor;
	pool->ts_entries = conf->ts_entries;
	list_init(&pool->conts);
	htable_init(&pool->conts_by_uuid);
	vos_refusal_init(pool);
	list_init(&pool->update_free);
	list_init(&pool->staged);
	list_init(&pool->fetch_free);
	list_init(&pool->reclaim);
	list_init(&pool->reclaim_long);
	fair_mutex_init(&pool->big);
	co_waitq_init(&pool->reclaim_gathering);
	co_waitq_init(&pool->reclaim_done);
	co_waitq_init(&pool->cont_loaded);
	pool->cache = vmem_map(VOS_CACHE_SLOTS * sizeof(*pool->cache));
	pool->opid_places = vmem_map(VOS_OPID_PLACES * sizeof(*pool->opid_places));
	rc = pool->cache == NULL || pool->opid_places == NULL ? -DER_NOMEM : open_all(pool, conf);
	if (rc != 0) {
		close_all(pool, false);
		return rc;
	}
	tell_recovery(pool);
	if (!pool->read_only)
		vos_reclaim_dying(pool);
	*ret_pool = pool;
	return 0;
}

void co_fn
vos_pool_close(struct vos_pool *pool)
{
	vos_reclaim_stop(pool);
	vos_compact_fini(pool);
	assert(list_empty(&pool->conts));
	vos_update_pool_fini(pool);
	vos_fetch_pool_fini(pool);
	close_all(pool, true);
}

void
vos_pool_on_failure(struct vos_pool *pool, void (*fn)(void *arg, int rc), void *arg)
{
	pool->failed_fn = fn;
	pool->failed_arg = arg;
	if (pool->failed_rc != 0)
		fn(arg, pool->failed_rc);
}

void
vos_pool_give_up(struct vos_pool *pool)
{
	heap_give_up(pool->heap);
}

void
vos_pool_on_damage(struct vos_pool *pool, void (*fn)(void *arg), void *arg)
{
	heap_on_damage(pool->heap, fn, arg);
}

int co_fn
vos_pool_scrub(struct vos_pool *pool, uint64_t max_bytes, uint32_t *pos, uint64_t *ret_bytes,
	       uint32_t *ret_bad_nr)
{
	return heap_scrub_step(pool->heap, max_bytes, pos, ret_bytes, ret_bad_nr);
}

/* A block that nobody uses. */
int co_fn
vos_pool_probe_bulk(struct vos_pool *pool)
{
	struct space_ext ext;
	uint8_t *buf;
	int rc;

	if (pool->space == NULL)
		return 0;
	do
		rc = space_reserve(pool->space, 1, 0, SPACE_RECLAIM, &ext);
	while (heap_retry(pool->heap, &rc));
	if (rc != 0)
		return rc == -DER_NOSPACE ? 0 : rc;
	buf = dev_buf_alloc(DEV_BLOCK);
	rc = -DER_NOMEM;
	if (buf != NULL) {
		memset(buf, 0, DEV_BLOCK);
		rc = dev_write(pool->dev_data, ext.blk * SPACE_BLOCK, buf, DEV_BLOCK,
			       DEV_WRITE_SYNC);
		if (rc == 0)
			rc = dev_read(pool->dev_data, ext.blk * SPACE_BLOCK, buf, DEV_BLOCK);
		free(buf);
	}
	space_cancel(pool->space, &ext);
	return rc;
}

int co_fn
vos_pool_probe(struct vos_pool *pool)
{
	uint64_t lsn;
	int rc;

	/* what recovery left in the log goes to the pages, and makes room in the log */
	rc = heap_checkpoint(pool->heap);
	if (rc == 0)
		rc = heap_mark(pool->heap, &lsn);
	if (rc == 0)
		rc = heap_wait_durable(pool->heap, lsn);
	return rc == 0 ? vos_pool_probe_bulk(pool) : rc;
}

bool
vos_pool_reserve_is_scarce(const struct vos_pool *pool)
{
	return heap_reserve_scarce(pool->heap);
}

void
vos_pool_space(struct vos_pool *pool, struct vos_space *ret_space)
{
	struct heap_stats hs;
	struct space_stats ss = {0};
	uint64_t blk, stamp_blk_nr = vos_stamp_blocks(pool, &blk);

	heap_stats(pool->heap, &hs);
	hs.room_bytes -= vos_slots(pool)->nr * VOS_SLOT_BYTES;
	hs.used_bytes -= vos_slots(pool)->nr * VOS_SLOT_BYTES;
	if (pool->space != NULL)
		space_stats(pool->space, &ss);
	ss.total_blk -= stamp_blk_nr;
	ss.used_blk -= stamp_blk_nr;
	ss.reserved_blk -= pool->staged_blk_nr;
	ss.free_blk += pool->staged_blk_nr;
	*ret_space = (struct vos_space){
	    .scm_total = hs.room_bytes,
	    .scm_free = hs.room_free_bytes,
	    .nvme_total = (ss.total_blk - ss.margin_blk) * SPACE_BLOCK,
	    .nvme_free = ss.free_blk * SPACE_BLOCK,
	    .scm_used = hs.used_bytes,
	    .nvme_used = ss.used_blk * SPACE_BLOCK,
	    .nvme_reserved = ss.reserved_blk * SPACE_BLOCK,
	    .nvme_freeing = ss.freeing_blk * SPACE_BLOCK,
	};
}

int co_fn
vos_pool_frag(struct vos_pool *pool, struct vos_frag *ret_frag)
{
	struct space_frag f = {0};
	uint32_t i;
	int rc;

	static_assert((int)VOS_FRAG_CLASS_NR == (int)SPACE_CLASS_NR, "the same classes");
	rc = pool->space == NULL ? 0 : space_frag(pool->space, &f);
	if (rc != 0)
		return rc;
	*ret_frag = (struct vos_frag){0};
	ret_frag->free_bytes = f.free_blk * SPACE_BLOCK;
	ret_frag->run_nr = f.run_nr;
	ret_frag->longest_bytes = f.longest_blk * SPACE_BLOCK;
	for (i = 0; i < VOS_FRAG_CLASS_NR; i++) {
		ret_frag->class_run_nr[i] = f.class_run_nr[i];
		ret_frag->class_bytes[i] = f.class_blk[i] * SPACE_BLOCK;
		if (SPACE_BLOCK << i < 1 << 20)
			ret_frag->small_bytes += ret_frag->class_bytes[i];
	}
	return 0;
}

void
vos_pool_set_data_thresh(struct vos_pool *pool, uint32_t bytes)
{
	pool->data_thresh = bytes != 0 ? bytes : VOS_DATA_THRESH;
}

/* A value goes to the tier of whose free space it takes the smaller part. The first eighth of the
 * heap is exempt, because the heap is faster. */
uint32_t
vos_pool_data_thresh(const struct vos_pool *pool)
{
	uint64_t total, free_bytes, even;
	struct space_stats ss;

	if (pool->space == NULL || pool->data_thresh == VOS_THRESH_SCM)
		return pool->data_thresh;
	free_bytes = heap_free_bytes(pool->heap, &total);
	if (free_bytes > total - total / 8)
		return pool->data_thresh;
	space_stats(pool->space, &ss);
	even = ss.free_blk != 0 ? free_bytes / ss.free_blk : UINT64_MAX;
	if (even >= SPACE_BLOCK) /* the bulk tier is the scarcer one */
		return pool->data_thresh;
	return MIN(pool->data_thresh, MAX(even, VOS_SCARCE_THRESH_MIN));
}

void
vos_pool_set_ckpt(struct vos_pool *pool, uint32_t idle_ms, uint32_t fill_pct)
{
	static_assert(VOS_CKPT_NEVER == HEAP_CKPT_NEVER, "passed on");
	heap_set_ckpt(pool->heap, idle_ms, fill_pct);
}

void
vos_pool_uuid(const struct vos_pool *pool, uuid_t ret_uuid)
{
	memcpy(ret_uuid, pool->df->uuid, sizeof(pool->df->uuid));
}
