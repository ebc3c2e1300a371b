/* Stores how far a resync or a rebuild has come, so that it can continue after a restart. */
#include "store/vos/vos_copied.h"

#include "store/vos/aggregate/vos_trim.h"

struct setting {
	const struct vos_copied_df *stored;
	struct vos_copied_df df;
};

struct vos_copied_df
vos_copied_get(const struct vos_pool *pool, enum vos_copy_kind kind)
{
	return vos_walks(pool)->copied[kind];
}

static int
set_tx(struct vos_tx *t, void *arg)
{
	const struct setting *s = arg;

	return heap_tx_write(t->tx, heap_off(t->heap, s->stored), &s->df, sizeof(s->df));
}

int co_fn
vos_copied_set(struct vos_pool *pool, enum vos_copy_kind kind, struct vos_copied_df df)
{
	struct setting s = {.stored = &vos_walks(pool)->copied[kind], .df = df};
	struct vos_tx_args args = {.pool = pool,
				   .flags = HEAP_RESV_TRIM,
				   .trim = true,
				   .certain = true,
				   .fn = set_tx,
				   .arg = &s};

	if (pool->df->version < VOS_FORMAT_PAIRS || memcmp(s.stored, &df, sizeof(df)) == 0)
		return 0;
	return vos_tx_run(&args);
}

int co_fn
vos_pool_sync(struct vos_pool *pool)
{
	return heap_wait_durable(pool->heap, heap_last_lsn(pool->heap));
}
