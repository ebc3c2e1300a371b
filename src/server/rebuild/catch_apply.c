/*
 * A stream of changes (proto/object/catch_proto.h), entered into an object shard here: every
 * version and punch at its own epoch. What is here already stays as it is, so a stream may come
 * twice.
 *
 * Each of them waits for the disk, so several coroutines enter it, each the next run of the stream:
 * what must stay in order. That is a dkey with its punches and values; of copies without punches
 * each value by itself. apply_value() chooses how a version is stored.
 */
#include "server/rebuild/catch_apply.h"

#include <sys/param.h>

#include "store/vos/vos_modified.h"
#include "store/vos/vos_reserve.h"

enum { INDEX_BYTES = 256 };  /* about what the index takes for a value and its keys */
enum { SURPLUS_PARTS = 32 }; /* of the used space, which a resync may add before it aggregates */
enum { RUNNING_BYTES_MIN = 128 << 10 };

static bool
goes_to_bulk(const struct pool_shard *pool, uint64_t len)
{
	return pool->conf.nvme_bytes != 0 && pool->settings.data_thresh != 0 &&
	       len >= pool->settings.data_thresh;
}

static uint64_t
work_of(const struct catch_into *into, const struct catch_change *c)
{
	uint64_t len = catch_stored_bytes(into, c);

	return goes_to_bulk(into->cont->pool, len) ? move_work(INDEX_BYTES, len)
						   : move_work(INDEX_BYTES + len, 0);
}

/* A data member has every replica too. */
static bool
between_parity(const struct catch_coded *c)
{
	return c->l.p > 0 && ec_is_parity(&c->l, c->from) && ec_is_parity(&c->l, c->to);
}

/* A part of an extension frees more than it takes, so it may borrow the store's reserve. */
static bool
frees_more(const struct pool_shard *pool)
{
	const struct map_move *move = pool_map_move(pool->map);

	return move->goal_rest != move->rest && move->phase != MOVE_WAIT &&
	       !vos_pool_reserve_is_scarce(pool->vos);
}

/* Parity is never copied, and a data member gets only the records of its own cells. */
static bool
suits_member(const struct catch_coded *to, const struct catch_change *c)
{
	if (to->l.p == 0 || c->single || c->computed || c->size == 0)
		return true;
	return c->recx.rx_idx < EC_PARITY_BIT &&
	       (ec_is_parity(&to->l, to->to) ||
		ec_member_rec_nr(&to->l, &c->recx, to->to) == c->recx.rx_nr);
}

static int co_fn
apply_value(struct catch_work *a, struct catch_change *c)
{
	daos_iod_t iod = {.iod_name = a->r.akey,
			  .iod_type = c->single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			  .iod_size = c->size,
			  .iod_nr = 1,
			  .iod_recxs = c->single ? NULL : &c->recx};
	struct vos_io io = {
	    .oid = a->into->oid,
	    .epoch = c->epoch,
	    .op_nr = c->op_nr,
	    .dkey = &a->r.dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	    .hold = catch_hold_of(a, c),
	    .lost = c->lost,
	    .gives_back = frees_more(a->into->cont->pool),
	    .order = &catch_order,
	};
	struct vos_range parity;

	INVARIANT(suits_member(&a->into->coded, c));
	if (a->into->encodes && !c->lost && catch_parity_of(a, c, &parity)) {
		int rc = catch_stripe_encode(a, c, &parity, &io);

		if (rc != 0)
			return rc > 0 ? 0 : rc;
	}
	if (c->head)
		return dtx_must_copy_again(a->into->cont, a->into->vos, &io)
			   ? RESYNC_MISSING
			   : catch_value_find(a, c, &io);
	if (c->computed)
		return catch_cell_compute(a, c, &io);
	if (c->lost && vos_anew_is(&io.oid))
		return -DER_CSUM; /* the object that it would replace may still have that */
	if (c->lost && !between_parity(&a->into->coded) &&
	    loss_awaits_good_copy(a->into->svc, a->into->cont, &io)) {
		if (catch_value_find(a, c, &io) != 0) /* or another source has given it */
			a->into->missed = true;
		return 0;
	}
	if (catch_parity_of(a, c, &parity))
		return catch_replica_write(a, &parity, &io, c);
	return catch_value_write(a, c, &io);
}

/* Return how much of a tier the copies may still take. The service's share comes on top of the
 * reserve of space_rb, which writers cannot use. */
static int64_t
room_for_copies(const struct pool_shard *pool, bool bulk)
{
	struct vos_space space;
	uint64_t total;

	vos_pool_space(pool->vos, &space);
	if (pool->move.leave_free > 0)
		(void)pool_shard_spare(pool, &space);
	total = bulk ? space.nvme_total : space.scm_total;
	return (int64_t)(bulk ? space.nvme_free : space.scm_free) -
	       (int64_t)MAX(move_writers_reserve(total), pool->move.leave_free * (double)total);
}

/* As apply_value(), unless the value would take the space that is left to writers. */
static int co_fn
apply_leaving_room(struct catch_work *a, struct catch_change *c)
{
	const struct pool_shard *pool = a->into->cont->pool;
	uint64_t len = catch_stored_bytes(a->into, c);
	bool bulk = goes_to_bulk(pool, len);
	uint64_t *entering = &a->into->budget->entering_bytes[bulk];
	int rc;

	a->roomless = false;
	if (len == 0 || (c->head && !a->into->encodes))
		return apply_value(a, c);
	a->roomless = room_for_copies(pool, bulk) < (int64_t)(*entering + len);
	if (a->roomless)
		return c->head ? apply_value(a, c) : -DER_NOSPACE;
	*entering += len;
	rc = apply_value(a, c);
	*entering -= len;
	return rc;
}

/* Sources that gave their cells at the same time would each find the stripe empty, and so none
 * would have it encoded. Likewise, each of their offers would have the same parity computed. */
static int co_fn
apply_in_turn(struct catch_work *a, struct catch_change *c)
{
	const struct catch_into *into = a->into;
	struct co_mutex *lock = into->encodes || into->follows ? into->budget->dkey_locks : NULL;
	int rc;

	if (lock != NULL) {
		lock += hash_bytes(a->r.dkey.iov_buf, a->r.dkey.iov_len,
				   hash_combine(into->oid.id.hi, into->oid.id.lo)) %
			CATCH_LOCK_NR;
		co_mutex_lock(lock);
	}
	rc = into->leaves_room ? apply_leaving_room(a, c) : apply_value(a, c);
	if (lock != NULL)
		co_mutex_unlock(lock);
	return rc;
}

/* A partial write is a replica on a parity member, and may pin an old cell on a data member. */
static uint64_t
surplus_of(const struct catch_work *a, const struct catch_change *c)
{
	const struct catch_into *into = a->into;
	const struct vos_range range = {
	    .oid = into->oid, .dkey = &a->r.dkey, .akey = &a->r.akey, .recx = c->recx};

	if (into->folds_ver == 0 || c->single || c->len == 0)
		return 0;
	return between_parity(&into->coded) || !into->was_there || vos_has_older(into->vos, &range)
		   ? c->len
		   : 0;
}

static uint64_t
surplus_limit(const struct pool_shard *pool)
{
	struct vos_space space;

	vos_pool_space(pool->vos, &space);
	return (space.nvme_total != 0 ? space.nvme_used : space.scm_total - space.scm_free) /
	       SURPLUS_PARTS;
}

/* The run has completed its dkey. Aggregation delays the resync, so a small surplus stays. */
static void co_fn
surplus_free(const struct catch_work *a)
{
	struct catch_into *into = a->into;
	struct pool_shard *pool = into->cont->pool;

	into->budget->surplus_bytes += a->surplus_bytes;
	if (!pool->resync.full && into->budget->surplus_bytes <= surplus_limit(pool))
		return;
	co_sem_get(&into->budget->stripes);
	if (pool->map_ver == into->folds_ver && !into->svc->stopping)
		into->svc->copied(into->svc->compute_arg, into->cont, &into->oid, &a->r.dkey);
	co_sem_put(&into->budget->stripes);
}

/* alone: nobody else of this stream holds room. */
static int co_fn
run_apply(struct catch_work *a, bool alone)
{
	struct catch_into *into = a->into;
	int rc = 0;

	while (rc == 0 && codec_rd_left(&a->r.rd) > 0) {
		struct catch_change c;

		rc = catch_change_read(&a->r, &c);
		if (rc == 0 && c.key) {
			rc = catch_punch(into->vos, &into->oid, &a->r.dkey,
					 c.rec == CATCH_DKEY ? NULL : &a->r.akey, c.punch,
					 c.punch_nr);
		} else if (rc == 0 && c.rec == CATCH_MODIFIED) {
			into->modified = c.epoch;
		} else if (rc == 0) {
			rc = apply_in_turn(a, &c);
			if (rc == 0 && c.modified != 0)
				rc = vos_modified_raise(into->vos, &into->oid, c.modified);
			into->rec_nr += rc == 0 && !c.head;
			into->work += rc == 0 ? work_of(into, &c) : 0;
			a->surplus_bytes += rc == 0 ? surplus_of(a, &c) : 0;
			if (rc == RESYNC_MISSING && into->defers) {
				into->deferred = true;
				rc = 0;
			}
			/* What was removed makes room, and may be told of later. */
			if (rc == -DER_NOSPACE && alone && !vos_anew_is(&into->oid)) {
				into->full = a->skipped = true;
				rc = 0;
			}
		}
		free(c.punch);
	}
	return rc;
}

/* The same with EC aggregation. The runs that wait for it take room too, so they are limited. */
static int co_fn
run_apply_lean(struct catch_work *a, bool alone, bool ends_dkey)
{
	struct catch_budget *budget = a->into->budget;
	const uint64_t len = codec_rd_left(&a->r.rd);
	const uint64_t limit = MAX(surplus_limit(a->into->cont->pool), RUNNING_BYTES_MIN);
	int rc;

	while (budget->running_bytes > 0 && budget->running_bytes + len > limit)
		co_waitq_wait(&budget->run_ended, 0);
	budget->running_bytes += len;
	rc = run_apply(a, alone);
	if (rc == 0 && a->surplus_bytes > 0 && ends_dkey && !a->skipped)
		surplus_free(a);
	budget->running_bytes -= len;
	co_waitq_wake_all(&budget->run_ended);
	return rc;
}

/* --- side by side --- */

struct crew {
	struct catch_into *into;
	struct catch_reader stream;
	struct co_group group;
	bool alone; /* without helpers */
	uint32_t run_nr;
	int rc;
};

static int co_fn crew_work(void *arg);

static int co_fn
helper_work(void *arg)
{
	struct crew *crew = arg;

	crew_work(crew);
	crew->into->budget->run_nr++;
	return 0;
}

static void
call_helper(struct crew *crew)
{
	struct catch_budget *budget = crew->into->budget;

	if (!crew->alone && budget->run_nr > 0 &&
	    co_group_spawn(&crew->group, helper_work, crew) == 0)
		budget->run_nr--;
}

/* Who takes a run and leaves another calls for help: so a short stream needs none. */
static int co_fn
crew_work(void *arg)
{
	struct crew *crew = arg;

	while (crew->rc == 0 && codec_rd_left(&crew->stream.rd) > 0) {
		struct catch_work a = {.into = crew->into};
		int rc = catch_run_take(&crew->stream, crew->into->coded.l.p == 0, &a.r);
		const bool ends_dkey = codec_rd_left(&crew->stream.rd) > 0 || !crew->into->more;

		/* The first dkey may have begun in the stream before. */
		a.skipped = crew->run_nr++ == 0 && crew->into->full;
		if (rc == 0 && codec_rd_left(&crew->stream.rd) > 0)
			call_helper(crew);
		if (rc == 0)
			rc = crew->into->folds_ver != 0 ? run_apply_lean(&a, crew->alone, ends_dkey)
							: run_apply(&a, crew->alone);
		if (crew->rc == 0)
			crew->rc = rc;
	}
	return 0;
}

static int co_fn
crew_apply(struct catch_into *into, const uint8_t *buf, uint64_t len, bool alone)
{
	struct crew crew = {.into = into, .alone = alone};

	codec_rd_init(&crew.stream.rd, buf, len);
	co_group_init(&crew.group);
	crew_work(&crew);
	co_group_join(&crew.group);
	return crew.rc;
}

static int co_fn
stream_apply(struct catch_into *into, const uint8_t *buf, uint64_t len, bool defers)
{
	int rc;

	into->defers = defers;
	into->deferred = false;
	rc = into->full ? -DER_NOSPACE : crew_apply(into, buf, len, false);
	/* one after the other they need less */
	return rc == -DER_NOSPACE ? crew_apply(into, buf, len, true) : rc;
}

int co_fn
catch_apply(struct catch_into *into, const uint8_t *buf, uint64_t len)
{
	const uint64_t work = into->work;
	int rc = stream_apply(into, buf, len, into->encodes);

	/* If a later head has parity now, that may include the missing ones. */
	if (rc == 0 && into->deferred) {
		into->work = work;
		rc = into->from_others ? stream_apply(into, buf, len, false) : RESYNC_MISSING;
	}
	if (rc != 0 || into->modified == 0 || into->full)
		return rc;
	return vos_modified_note(into->vos, &into->oid, into->modified);
}
