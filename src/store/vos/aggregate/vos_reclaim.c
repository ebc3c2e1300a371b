/*
 * Background reclamation: one coroutine per pool that runs while there is something to do.
 *
 * Two sources. What a punch hid from every read that must be answered is dropped soon after the
 * punch (its tombstone stays until an aggregation). Destroyed containers are freed piece by piece;
 * the list of them is in the heap, so a restart goes on with it. Jobs for punches are only in
 * memory: what is lost with a restart is found by the next aggregation.
 *
 * A job visits only what its punch has named. A turn of a saturated event loop brings many punches,
 * so the coroutine's turns grow with its queue, and with the turns of the others.
 *
 * Jobs of more than one step move to a second queue. Each queue gets about half of the work, so
 * that neither large nor small removals wait until the others are done.
 */
#define LOG_FACILITY "vos"
#include "store/vos/aggregate/vos_reclaim.h"

#include <sys/param.h>

#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/aggregate/vos_trim.h"

#include "base/err.h"
#include "base/log.h"
#include "store/vos/usage/vos_charge.h"

/* A turn takes one part in TURN_SHARE of the queue, or of the others' time, within these bounds. */
enum { TURN_SHARE = 4, TURN_MAX_NS = 1000000, TURN_MAX_STEPS = 256 };

/* So many short jobs cost about as much as a step of a long one or of a destroyed container. */
enum { JOB_STEPS = 32 };

/* A long job holds its position in memory. Beyond this number it stays in the first queue. */
enum { LONG_JOBS_MAX = 256 };

/* Who finds the pool full waits this long, and often, for space that is on its way. */
enum { SPACE_WAIT_NS = 1000000, SPACE_TRIES = 2000 };

/* Jobs gather this long. A read of a page that a job has changed waits for the log, so one job
 * after each punch would double the flushes of a program that looks names up and removes them. */
enum { GATHER_NS = 5000000 };

/* Reclamation that has no memory waits this long, and often. */
enum { MEMORY_WAIT_NS = 50000000, MEMORY_TRIES = 2400 };

struct vos_reclaim_job {
	struct list link;
	struct vos_trim *trim; /* NULL: it has not begun */
	struct vos_cont *cont; /* referenced */
	bool sweep;            /* it stands for all punches that found the queue full */
	bool again;            /* a later punch has named the same scope */
	struct vos_oid oid;
	uint32_t dkey_len, akey_len; /* 0: all keys of that level */
	uint8_t keys[];
};

struct turn {
	uint64_t begin_ns, share_ns;
	uint32_t step_nr;
};

/* After a step: let others run if the turn is over. */
static void co_fn
turn_step(struct vos_pool *pool, struct turn *turn)
{
	uint64_t now_ns = xs_now_fresh_ns(pool->xs);
	bool owes = ++turn->step_nr < pool->reclaim_nr / TURN_SHARE;

	if (turn->step_nr < TURN_MAX_STEPS &&
	    now_ns - turn->begin_ns < (owes ? TURN_MAX_NS : turn->share_ns))
		return;
	co_yield();
	*turn = (struct turn){.begin_ns = xs_now_fresh_ns(pool->xs)};
	turn->share_ns = MIN((turn->begin_ns - now_ns) / TURN_SHARE, TURN_MAX_NS);
}

static void
job_destroy(struct vos_pool *pool, struct vos_reclaim_job *job)
{
	list_del(&job->link);
	pool->reclaim_nr--;
	pool->reclaim_bytes -= sizeof(*job) + job->dkey_len + job->akey_len;
	vos_trim_destroy(job->trim);
	vos_cont_close(job->cont);
	free(job);
}

static int
job_begin(struct vos_reclaim_job *job)
{
	struct vos_key dkey = {.buf = job->keys, .len = job->dkey_len};
	struct vos_key akey = {.buf = job->keys + dkey.len, .len = job->akey_len};
	int rc = vos_trim_create(job->cont, VOS_TRIM_FLOOR, 0, &job->trim);

	job->again = false;
	if (job->sweep) {
		job->cont->sweep_queued = false;
		if (rc == 0)
			job->trim->clean = job->cont->df->agg_done;
		return rc;
	}
	if (rc == 0)
		rc = vos_trim_scope(job->trim, &job->oid, dkey.len > 0 ? &dkey : NULL);
	return rc == 0 && akey.len > 0 ? vos_trim_scope_akey(job->trim, &akey) : rc;
}

static bool
same_scope(const struct vos_reclaim_job *a, const struct vos_reclaim_job *b)
{
	if (a->cont != b->cont || a->sweep != b->sweep)
		return false;
	return a->sweep || (a->oid.id.lo == b->oid.id.lo && a->oid.id.hi == b->oid.id.hi &&
			    a->oid.shard == b->oid.shard && a->dkey_len == b->dkey_len &&
			    a->akey_len == b->akey_len &&
			    memcmp(a->keys, b->keys, a->dkey_len + a->akey_len) == 0);
}

/* Moves a job to the queue of long ones. Jobs with the same scope merge there: otherwise each punch
 * would walk over all that a snapshot keeps. */
static void
job_defer(struct vos_pool *pool, struct vos_reclaim_job *job)
{
	uint32_t nr = 0;

	list_for_each_entry (other, struct vos_reclaim_job, link, &pool->reclaim_long) {
		if (same_scope(job, other)) {
			other->again = true;
			job_destroy(pool, job);
			return;
		}
		nr++;
	}
	if (nr < LONG_JOBS_MAX) {
		list_del(&job->link);
		list_push_back(&pool->reclaim_long, &job->link);
	}
}

static void
job_restart(struct vos_pool *pool, struct vos_reclaim_job *job)
{
	vos_trim_destroy(job->trim);
	job->trim = NULL;
	list_del(&job->link);
	list_push_back(&pool->reclaim_long, &job->link);
}

/* One step of the first job in one of the queues, if there is any. */
static int co_fn
job_step(struct vos_pool *pool, struct turn *turn)
{
	bool is_long = !list_empty(&pool->reclaim_long) &&
		       (list_empty(&pool->reclaim) || pool->reclaim_credit >= JOB_STEPS);
	struct list *queue = is_long ? &pool->reclaim_long : &pool->reclaim;
	struct vos_reclaim_job *job = list_first(queue, struct vos_reclaim_job, link);
	bool more = false;
	int rc = 0;

	if (job == NULL)
		return 0;
	if (!job->cont->dead && job->trim == NULL)
		rc = job_begin(job);
	if (!job->cont->dead && rc == 0)
		rc = vos_trim_step(job->trim, &more);
	if (is_long)
		pool->reclaim_credit = 0;
	else
		pool->reclaim_credit += more ? JOB_STEPS : 1;
	if (rc != 0 || job->cont->dead || (!more && !job->again))
		job_destroy(pool, job);
	else if (!more)
		job_restart(pool, job);
	else if (!is_long)
		job_defer(pool, job);
	turn_step(pool, turn);
	return rc;
}

/* Beside a step for a destroyed container. A failed job leaves its data to aggregation. */
static void co_fn
jobs_keep_up(struct vos_pool *pool, struct turn *turn)
{
	turn_step(pool, turn);
	for (int i = 0; i < JOB_STEPS && pool->reclaim_nr > 0 && !pool->closing; i++)
		(void)job_step(pool, turn);
}

/* --- containers that are gone --- */

static int
no_free(struct heap_tx *tx, uint64_t val_off, void *arg)
{
	return 0;
}

struct dying {
	struct vos_cont *cont;
	bool more;
};

/* Nothing is left but the record itself and the identities of operations. */
static int
dying_finish_tx(struct vos_tx *t, void *arg)
{
	struct dying *d = arg;
	struct vos_cont_df *df = d->cont->df;
	uint64_t off = d->cont->df_off, link;
	struct btree opids = btree_at(t->heap, off + offsetof(struct vos_cont_df, opids));
	bool empty = false;
	int rc;

	rc = vos_dtx_clear(t, d->cont, 4, &empty);
	if (rc == 0 && empty)
		rc = btree_clear(t->tx, opids, 256, no_free, NULL, &empty);
	if (rc == 0 && empty)
		rc = vos_usage_destroy(t, &empty);
	d->more = !empty;
	if (rc != 0 || !empty)
		return rc;
	rc = btree_destroy(t->tx, opids);
	if (rc == 0)
		rc = btree_destroy(t->tx,
				   btree_at(t->heap, off + offsetof(struct vos_cont_df, dtxs)));
	if (rc == 0)
		rc = btree_destroy(t->tx,
				   btree_at(t->heap, off + offsetof(struct vos_cont_df, objs)));
	if (rc == 0)
		rc = heap_free(t->tx, df->keep);
	if (rc != 0)
		return rc;
	/* others may have been put in front of it */
	link = t->pool->df_off + offsetof(struct vos_pool_df, dying);
	while (*(uint64_t *)heap_ptr(t->heap, link) != off) {
		uint64_t other = *(uint64_t *)heap_ptr(t->heap, link);

		link = other + offsetof(struct vos_cont_df, dying);
		if (other == 0 || heap_try(t->heap, link, sizeof(link)) == NULL)
			return other == 0 ? -DER_CSUM : HEAP_MISS;
	}
	rc = heap_tx_write(t->tx, link, &df->dying, sizeof(df->dying));
	t->cont = NULL; /* nothing left to keep accounts of */
	return rc != 0 ? rc : heap_free(t->tx, off);
}

static int co_fn
dying_finish(struct vos_pool *pool, struct vos_cont *cont)
{
	struct dying d = {.cont = cont, .more = true};
	struct vos_tx_args args = {
	    .pool = pool,
	    .cont = cont,
	    .trim = true,
	    .log_bytes = 512 << 10,
	    .flags = HEAP_RESV_TRIM,
	    .fn = dying_finish_tx,
	    .arg = &d,
	};
	int rc = 0;

	while (rc == 0 && d.more && !pool->closing) {
		rc = vos_tx_run(&args);
		co_yield();
	}
	return rc;
}

/* The first in the list that is not left; 0 = none. */
static int co_fn
dying_next(struct vos_pool *pool, uint64_t *ret_off)
{
	const struct vos_left *left = &pool->left;
	uint64_t off = pool->df->dying;
	uint32_t i = 0;
	int rc = 0;

	while (off != 0 && i < left->nr) {
		for (i = 0; i < left->nr && left->off[i] != off; i++)
			;
		if (i == left->nr)
			break;
		rc = heap_fault(pool->heap, off, sizeof(struct vos_cont_df));
		if (rc != 0)
			break;
		off = ((const struct vos_cont_df *)heap_ptr(pool->heap, off))->dying;
		i = 0;
	}
	*ret_off = off;
	return rc;
}

/* Free everything in a container of the list. */
static int co_fn
dying_run(struct vos_pool *pool, uint64_t off, struct turn *turn)
{
	struct vos_cont *cont = mem_new(struct vos_cont);
	struct vos_trim *trim = NULL;
	bool more = true;
	int rc;

	if (cont == NULL)
		return -DER_NOMEM;
	list_init(&cont->link);
	list_init(&cont->flights);
	list_init(&cont->queries);
	cont->pool = pool;
	cont->refs = 1;
	cont->df_off = off;
	rc = heap_fault(pool->heap, cont->df_off, sizeof(*cont->df));
	if (rc != 0) {
		free(cont);
		return rc;
	}
	heap_pin(pool->heap, cont->df_off, sizeof(*cont->df));
	cont->df = heap_ptr(pool->heap, cont->df_off);
	cont->id = cont->df->id;
	rc = vos_trim_create(cont, VOS_TRIM_ALL, 0, &trim);
	while (rc == 0 && more && !pool->closing) {
		rc = vos_trim_step(trim, &more);
		jobs_keep_up(pool, turn);
	}
	if (rc == 0 && !more)
		rc = trim->incomplete ? -DER_CSUM : dying_finish(pool, cont);
	vos_trim_destroy(trim);
	heap_unpin(pool->heap, cont->df_off, sizeof(*cont->df));
	free(cont);
	return rc;
}

/* --- the coroutine --- */

static void
reclaim_main(void *arg)
{
	struct vos_pool *pool = arg;
	struct vos_left *left = &pool->left;
	struct turn turn = {0};
	uint32_t memory_nr = 0;
	uint64_t off;
	int rc;

	if (!pool->reclaim_urgent && !pool->closing)
		(void)co_waitq_wait(&pool->reclaim_gathering, xs_now_ns(pool->xs) + GATHER_NS);
	while (!pool->closing) {
		rc = dying_next(pool, &off);
		if (rc == 0 && off == 0 && pool->reclaim_nr == 0)
			break;
		if (rc == 0)
			rc = off != 0 ? dying_run(pool, off, &turn) : job_step(pool, &turn);
		if (rc == -DER_CSUM && off != 0 && left->nr < VOS_LEFT_MAX) {
			left->off[left->nr++] = off;
			rc = 0;
		}
		if (rc == -DER_SHUTDOWN || rc == -DER_IO)
			break;
		/* Nothing else would free a destroyed container before the next punch or start. */
		if (rc == -DER_NOMEM && memory_nr++ < MEMORY_TRIES) {
			co_sleep_ns(MEMORY_WAIT_NS);
		} else if (rc != 0 && rc != -DER_NO_HDL) {
			log_warn("pool %s: reclamation stopped: " ERR_F, pool->name, ERR_P(rc));
			while (pool->reclaim_nr > 0 && !pool->closing) /* writers wait for these */
				(void)job_step(pool, &turn);
			break;
		}
	}
	pool->reclaim_running = pool->reclaim_urgent = false;
	co_waitq_wake_all(&pool->reclaim_done);
}

static void
reclaim_hurry(struct vos_pool *pool)
{
	pool->reclaim_urgent = pool->reclaim_running;
	co_waitq_wake_all(&pool->reclaim_gathering);
}

static void
reclaim_start(struct vos_pool *pool)
{
	if (pool->reclaim_running || pool->closing)
		return;
	pool->reclaim_running = true;
	if (co_spawn(pool->xs, reclaim_main, pool) != 0)
		pool->reclaim_running = false; /* the next one tries again */
}

void
vos_reclaim_dying(struct vos_pool *pool)
{
	if (pool->df->dying != 0)
		reclaim_start(pool);
}

static void
job_add(struct vos_cont *cont, const struct vos_punch *p, const struct vos_key *akey)
{
	struct vos_pool *pool = cont->pool;
	bool full = pool->reclaim_bytes >= VOS_RECLAIM_BYTES_MAX;
	uint32_t dkey_len = full || p->dkey.buf == NULL ? 0 : p->dkey.len;
	uint32_t akey_len = full || akey == NULL ? 0 : akey->len;
	size_t bytes = sizeof(struct vos_reclaim_job) + dkey_len + akey_len;
	struct vos_reclaim_job *job = cont->sweep_queued ? NULL : mem_alloc(bytes);

	if (job == NULL)
		return;
	*job = (struct vos_reclaim_job){
	    .cont = cont, .sweep = full, .oid = p->oid, .dkey_len = dkey_len, .akey_len = akey_len};
	if (dkey_len > 0)
		memcpy(job->keys, p->dkey.buf, dkey_len);
	if (akey_len > 0)
		memcpy(job->keys + dkey_len, akey->buf, akey_len);
	cont->sweep_queued = full;
	cont->refs++;
	list_push_back(&pool->reclaim, &job->link);
	pool->reclaim_nr++;
	pool->reclaim_bytes += bytes;
}

void
vos_reclaim_punched(struct vos_cont *cont, const struct vos_punch *punch)
{
	if (cont->pool->closing || cont->dead)
		return;
	if (punch->akey_nr == 0)
		job_add(cont, punch, NULL);
	for (uint32_t i = 0; i < punch->akey_nr; i++)
		job_add(cont, punch, &punch->akeys[i]);
	reclaim_start(cont->pool);
}

uint64_t
vos_reclaim_bytes(const struct vos_pool *pool)
{
	return pool->reclaim_bytes;
}

void
vos_pool_backlog(const struct vos_pool *pool, struct vos_backlog *ret_backlog)
{
	struct space_stats ss = {0};

	if (pool->space != NULL)
		space_stats(pool->space, &ss);
	*ret_backlog = (struct vos_backlog){.punch_nr = pool->reclaim_nr,
					    .freeing_bytes = ss.freeing_blk * SPACE_BLOCK,
					    .dead_bytes = pool->dead_bytes,
					    .dead_ns = pool->dead_ns,
					    .destroying = pool->df->dying != 0};
}

void co_fn
vos_reclaim_stop(struct vos_pool *pool)
{
	pool->closing = true;
	reclaim_hurry(pool);
	while (pool->reclaim_running)
		co_waitq_wait(&pool->reclaim_done, 0);
	while (!list_empty(&pool->reclaim_long))
		job_destroy(pool, list_first(&pool->reclaim_long, struct vos_reclaim_job, link));
	while (!list_empty(&pool->reclaim))
		job_destroy(pool, list_first(&pool->reclaim, struct vos_reclaim_job, link));
}

bool co_fn
vos_space_comes(struct vos_pool *pool, uint32_t *tries)
{
	struct space_stats ss = {0};

	reclaim_hurry(pool);
	if (pool->space != NULL)
		space_stats(pool->space, &ss);
	if ((!pool->reclaim_running && ss.freeing_blk == 0) || *tries >= SPACE_TRIES)
		return false;
	if (heap_wait_durable(pool->heap, heap_last_lsn(pool->heap)) != 0)
		return false;
	if ((*tries)++ == 0)
		co_yield();
	else
		co_sleep_ns(SPACE_WAIT_NS);
	return true;
}

void co_fn
vos_pool_settle(struct vos_pool *pool)
{
	reclaim_hurry(pool);
	while (pool->reclaim_running)
		co_waitq_wait(&pool->reclaim_done, 0);
	/* what was freed can be used again when that is durable */
	(void)heap_wait_durable(pool->heap, heap_last_lsn(pool->heap));
}
