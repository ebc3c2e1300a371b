/* The frame around every change: a heap transaction plus the container's epochs. */
#define LOG_FACILITY "vos"
#include "store/vos/usage/vos_charge.h"

#include <sys/param.h>

#include "base/log.h"
#include "store/heap/heap_ahead.h"

enum { LOG_MAX = HEAP_TX_LOG_MAX - 4096 };

int
vos_cont_follow(struct vos_tx *t, uint64_t max_epoch)
{
	struct vos_cont_df *df = t->cont->df;
	int64_t scm = heap_tx_net_bytes(t->tx), blk;
	int rc;

	blk = t->pool->space == NULL ? 0 : space_tx_net_blk(t->pool->space);
	if (max_epoch <= df->max_epoch && t->low_epoch <= df->low_epoch && scm == 0 && blk == 0)
		return 0;
	static_assert(offsetof(struct vos_cont_df, nvme_used) ==
			  offsetof(struct vos_cont_df, max_epoch) + 24,
		      "adjacent");
	rc = heap_tx_add(t->tx, t->cont->df_off + offsetof(struct vos_cont_df, max_epoch),
			 scm == 0 && blk == 0 ? 16 : 32);
	if (rc != 0)
		return rc;
	if (scm != 0 || blk != 0)
		vos_usage_note(t->cont, 0);
	df->scm_used += scm;
	df->nvme_used += blk * SPACE_BLOCK;
	if (max_epoch > df->max_epoch)
		df->max_epoch = max_epoch;
	if (t->low_epoch > df->low_epoch)
		df->low_epoch = t->low_epoch;
	return 0;
}

static void
dead_bytes_add(const struct vos_tx *t)
{
	struct vos_pool *pool = t->pool;
	const int64_t alive_bytes =
	    MIN(MAX(t->dead_bytes, 0), pool->doubled_bytes + t->doubled_bytes);
	const int64_t bytes = t->dead_bytes - alive_bytes;

	pool->doubled_bytes += t->doubled_bytes - alive_bytes;
	pool->dead_bytes = MAX((int64_t)pool->dead_bytes + bytes, 0);
	if (bytes > 0 && t->below == 0)
		pool->dead_ns = xs_now_ns(pool->xs);
}

static int
tx_once(const struct vos_tx_args *args, struct heap_resv *resv, uint64_t *ret_lsn)
{
	struct vos_tx t = {
	    .heap = args->pool->heap,
	    .pool = args->pool,
	    .cont = args->cont,
	    .ord = args->ord,
	    .below = args->below,
	};
	int rc;

	if (args->cont != NULL && args->cont->dead)
		return -DER_NO_HDL;
	t.tx = heap_tx_begin(t.heap, resv);
	vos_cache_begin(t.pool);
	rc = args->fn(&t, args->arg);
	if (rc == 0 && t.cont != NULL)
		rc = vos_cont_follow(&t, args->trim ? 0 : args->ord.epoch);
	if (t.pool->strays != NULL)
		vos_strays_tx_end(t.pool, rc == 0);
	if (t.pool->watch.nr > 0)
		vos_entries_tx_end(&t, rc == 0);
	if (rc != 0) {
		heap_tx_abort(t.tx);
		vos_cache_abort(t.pool);
		return rc;
	}
	if (args->certain)
		heap_tx_certain(t.tx);
	heap_tx_commit(t.tx, ret_lsn);
	dead_bytes_add(&t);
	if (!args->trim && args->ord.epoch > t.pool->max_epoch)
		t.pool->max_epoch = args->ord.epoch;
	return 0;
}

/* Log space for the transaction; heap space too if none was reserved before. */
static int co_fn
reserve(const struct vos_tx_args *args, uint64_t log_bytes, struct heap_resv *resv)
{
	struct heap *heap = args->pool->heap;

	if (resv->log_bytes != 0)
		return heap_reserve_log(heap, resv, log_bytes);
	return heap_reserve(heap, log_bytes, args->heap_bytes, args->flags, resv);
}

int co_fn
vos_tx_run(struct vos_tx_args *args)
{
	struct heap *heap = args->pool->heap;
	struct heap_resv own = {0}, *resv = args->resv != NULL ? args->resv : &own;
	bool largest = args->log_bytes >= LOG_MAX, short_of_log = false;
	uint64_t lsn = 0;
	int rc, rc2;

	rc = reserve(args, largest ? LOG_MAX : args->log_bytes, resv);
	while (rc == 0) {
		do
			rc = tx_once(args, resv, &lsn);
		while (args->trim ? heap_retry_ahead(heap, &rc) : heap_retry(heap, &rc));
		short_of_log = heap_tx_log_short(heap);
		if (rc != -DER_NOSPACE || largest)
			break;
		/* too little log or heap was promised; what is there may still be enough */
		largest = true;
		rc = reserve(args, LOG_MAX, resv);
	}
	heap_unreserve(heap, resv);
	args->committed = rc == 0;
	args->too_big = rc == -DER_NOSPACE && largest && short_of_log;
	args->lsn = lsn;
	if (rc == 0)
		return args->wait ? heap_wait_durable(heap, lsn) : 0;
	rc2 = heap_wait_durable(heap, heap_seen_lsn(heap));
	return rc2 != 0 ? rc2 : rc;
}

int co_fn
vos_tx_call(struct vos_tx_args *args)
{
	struct vos_cont *cont = args->cont;
	int rc = vos_cont_check(cont);

	if (rc != 0)
		return rc;
	cont->refs++;
	rc = vos_tx_run(args);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_call_end(struct vos_cont *cont, int rc)
{
	struct heap *heap = cont->pool->heap;
	int rc2 = heap_wait_durable(heap, heap_seen_lsn(heap));

	vos_cont_close(cont);
	return rc != 0 ? rc : rc2;
}

int co_fn
vos_read_end(struct vos_cont *cont, const struct vos_order *order, int rc)
{
	if (order == NULL || (order->flags & VOS_ORDER_UNSYNCED) == 0)
		return vos_call_end(cont, rc);
	vos_cont_close(cont);
	return rc;
}
