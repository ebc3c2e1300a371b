/*
 * Defragments a pool's heap by moving records out of sparse slabs (store/heap/heap_move.h). A pass
 * walks all containers, because they share the slabs. It begins only when the holes in sparse slabs
 * reach a fixed fraction of the used space, so its cost is proportional to what was deleted.
 */
#include "store/vos/aggregate/vos_compact.h"

#include <sys/param.h>

#include "store/vos/aggregate/vos_trim.h"

enum {
	GAIN_MIN = 256 << 10,
	/* A pass begins when the holes reach 1/GAIN_SHARE of the used space. */
	GAIN_SHARE = 4,
	/* The divisor instead, if the holes exceed the free space. */
	GAIN_SHARE_PRESSED = 32,
	/* If a pass has moved less than 1/FUTILE_SHARE of the holes' bytes, those holes do not
	 * count towards the next one. */
	FUTILE_SHARE = 64,
};

struct vos_compaction {
	struct heap_mover mover;
	/* The holes' bytes when the pass began. 0: it began before a restart. */
	uint64_t sparse_bytes;
	uuid_t cont;
	bool cont_done;
	struct vos_trim *walk; /* in that container, which it holds open */
};

bool
vos_compact_wanted(const struct vos_pool *pool)
{
	const struct vos_walks_df *df = vos_walks(pool);
	uint64_t gain = heap_sparse_bytes(pool->heap);
	struct heap_stats hs;

	if (pool->compaction != NULL || df->compact.cont_id != 0)
		return true;
	gain -= MIN(gain, df->sparse_left);
	if (gain < GAIN_MIN)
		return false;
	heap_stats(pool->heap, &hs);
	return gain >= hs.used_bytes / (gain > hs.free_bytes ? GAIN_SHARE_PRESSED : GAIN_SHARE);
}

bool
vos_pool_is_freeing(const struct vos_pool *pool)
{
	return pool->reclaim_running;
}

static int
pass_begin(struct vos_pool *pool)
{
	const struct vos_walks_df *df = vos_walks(pool);

	pool->compaction = mem_new(struct vos_compaction);
	if (pool->compaction == NULL)
		return -DER_NOMEM;
	if (df->compact.cont_id != 0)
		uuid_copy(pool->compaction->cont, df->compact_cont);
	else
		pool->compaction->sparse_bytes = heap_sparse_bytes(pool->heap);
	return 0;
}

static int
pass_end_tx(struct heap_tx *tx, void *arg)
{
	const struct vos_pool *pool = arg;
	const struct vos_compaction *c = pool->compaction;
	struct vos_walks_df *df = vos_walks(pool);
	uint64_t left = MIN(c->sparse_bytes, heap_sparse_bytes(pool->heap));
	int rc = heap_tx_add(tx, heap_off(pool->heap, df), sizeof(*df));

	if (rc != 0)
		return rc;
	df->compact.cont_id = 0;
	df->sparse_left = c->mover.moved_bytes < left / FUTILE_SHARE ? left : 0;
	return 0;
}

/* Advance c->cont to a container that is not done. -DER_NONEXIST. */
static int
cont_next(struct vos_pool *pool, struct vos_compaction *c)
{
	struct btree_key key = btree_key_buf(c->cont, sizeof(c->cont));
	struct btree_cursor cur;
	int rc;

	btree_cursor_init(&cur, btree_at(pool->heap, heap_off(pool->heap, &pool->df->conts)));
	rc = btree_seek(&cur, c->cont_done ? BTREE_GT : BTREE_GE, &key);
	if (rc == 0)
		rc = btree_cursor_get(&cur, &key, NULL);
	if (rc == 0 && key.len != sizeof(c->cont))
		rc = -DER_CSUM;
	if (rc == 0) {
		uuid_copy(c->cont, key.buf);
		c->cont_done = false;
	}
	btree_cursor_fini(&cur);
	return rc;
}

static int co_fn
walk_begin(struct vos_pool *pool, struct vos_compaction *c)
{
	struct vos_cont *cont = NULL;
	int rc = vos_cont_open(pool, c->cont, &cont);

	if (rc == 0)
		rc = vos_trim_create(cont, VOS_TRIM_MOVE, 0, &c->walk);
	if (rc != 0) {
		vos_cont_close(cont);
		return rc;
	}
	c->walk->mover = &c->mover;
	return vos_trim_restore(c->walk);
}

static void
walk_end(struct vos_compaction *c)
{
	struct vos_cont *cont = c->walk != NULL ? c->walk->cont : NULL;

	vos_trim_destroy(c->walk);
	vos_cont_close(cont);
	c->walk = NULL;
	c->cont_done = true;
}

/* Do one step of the pass. -DER_NONEXIST: the pass is over. A container that is gone or corrupt is
 * skipped. */
static int co_fn
pass_step(struct vos_pool *pool, struct vos_compaction *c)
{
	bool more = false;
	int rc = 0;

	if (c->walk == NULL) {
		do
			rc = cont_next(pool, c);
		while (heap_retry(pool->heap, &rc));
		if (rc != 0)
			return rc == -DER_CSUM ? -DER_NONEXIST : rc;
		rc = walk_begin(pool, c);
	}
	if (rc == 0)
		rc = vos_trim_step(c->walk, &more);
	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_NO_HDL && rc != -DER_CSUM)
		return rc;
	if (rc != 0 || !more)
		walk_end(c);
	return 0;
}

int co_fn
vos_compact(struct vos_pool *pool, uint64_t budget_ns, bool always, bool *ret_more)
{
	uint64_t end_ns = xs_now_fresh_ns(pool->xs) + budget_ns;
	int rc = pool->compaction == NULL ? pass_begin(pool) : 0;

	*ret_more = true;
	if (rc != 0)
		return rc;
	pool->compaction->mover.always = always;
	while ((rc = pass_step(pool, pool->compaction)) == 0 && xs_now_fresh_ns(pool->xs) < end_ns)
		co_yield();
	if (rc != -DER_NONEXIST)
		return rc;
	rc = heap_tx_run(pool->heap, 0, 0, HEAP_RESV_TRIM, pass_end_tx, pool, NULL);
	if (rc == 0) {
		vos_compact_fini(pool);
		*ret_more = false;
	}
	return rc;
}

void
vos_compact_fini(struct vos_pool *pool)
{
	if (pool->compaction != NULL)
		walk_end(pool->compaction);
	free(pool->compaction);
	pool->compaction = NULL;
}
