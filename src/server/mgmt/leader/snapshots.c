/*
 * Takes a snapshot of a container.
 *
 * A snapshot is an epoch S at which the container can be read for ever with the same result. The
 * leader takes it in three steps:
 *
 * 1. Every engine of the pool durably holds the container's history from now on, and reports its
 *    clock. The leader chooses an S above all those clocks.
 * 2. Every engine refuses changes at or below S from now on, including those in flight. It gets
 *    everything at or below S decided, and advances its clock beyond S.
 * 3. The leader records S in the replicated state. Engines learn of the record at once, or with
 *    their next heartbeat.
 *
 * So no history is lost after step 1, and what is visible at S does not change after step 2. The
 * snapshot exists once it is recorded. If that fails, the hold of step 1 is released.
 * server/engine/snap.c says when an engine releases a hold without being told.
 *
 * The leader does not ask an engine whose lease must have expired. Such an engine changes nothing
 * without a lease, and gets its next lease together with the record. To ensure that, the leader
 * grants it no lease during an attempt, and lets no engine of the pool join (ms_snap_blocks()).
 * Only this leader knows of the attempt. If another one takes over, the record is either in its log
 * before it grants a lease, or will never be.
 *
 * An attempt keeps engines out until it has failed or S is recorded. A series of attempts could
 * keep them out for ever, especially if the attempts fail because those engines are missing. So
 * after an engine was refused, no attempt begins until that engine has had time to ask again.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/rollback.h"
#include "server/mgmt/leader/snapshots.h"

enum {
	STEP_HOLD = 1,
	STEP_CLOSE = 2,
	STEP_RELEASE = 3,
	STEP_NEWEST =
	    4, /* no step of a snapshot: the engines tell the newest change instead of a clock */
	STEP_CALL_MS = 4000,
	STEP_PAUSE_MS = 50,
	LET_IN_MS = 1000, /* engines that were turned away ask twice in that time */
	/* A rank that has been silent this long has no lease, even if clocks drift. The second term
	 * keeps its last epochs, which may be ahead of the time, below the snapshot's epoch. */
	LEASE_OVER_MS = MS_GONE_MS + HLC_AHEAD_MAX_NS / MS_NS,
};

bool
ms_snap_blocks(struct mgmt *mgmt, uint32_t rank, bool joining)
{
	bool blocks = false;

	list_for_each_entry (op, struct snap_op, link, &mgmt->snap_ops) {
		for (uint32_t i = 0; i < op->rank_nr; i++) {
			if (op->ranks[i] != rank)
				continue;
			if (op->attempting)
				blocks |= joining || op->absent[i];
			else
				op->absent[i] = false; /* it may have a lease by the next attempt */
		}
	}
	mgmt->snap_turned_away |= blocks;
	return blocks;
}

bool
ms_snap_is_being_taken(const struct mgmt *mgmt, const uuid_t cont)
{
	list_for_each_entry (op, const struct snap_op, link, &mgmt->snap_ops)
		if (uuid_compare(op->cont, cont) == 0)
			return true;
	return false;
}

Mgmt__ContSnaps *
ms_cont_snaps_msg(struct arena *a, const struct st_cont *cont)
{
	Mgmt__ContSnaps *m = arena_alloc(a, sizeof(*m));

	if (m == NULL)
		return NULL;
	mgmt__cont_snaps__init(m);
	m->pool = msg_uuid(arena_dup(a, cont->pool->uuid, sizeof(uuid_t)));
	m->cont = msg_uuid(arena_dup(a, cont->uuid, sizeof(uuid_t)));
	m->epochs = arena_alloc(a, (cont->snap_nr + 1) * sizeof(*m->epochs));
	if (m->pool.data == NULL || m->cont.data == NULL || m->epochs == NULL)
		return NULL;
	m->version = cont->snaps_at;
	for (uint32_t i = 0; i < cont->snap_nr; i++)
		m->epochs[m->n_epochs++] = cont->snaps[i].epoch;
	return m;
}

/* --- steps ------------------------------------------------------------------------------------ */

/* Returns true if the rank has been silent for so long that it cannot have a lease. */
static bool
lease_over(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);
	uint64_t since = mgmt->lead_since_ns;

	if (b != NULL && b->heard_ns > since)
		since = b->heard_ns;
	return xs_now_fresh_ns(mgmt->xs) > since + LEASE_OVER_MS * MS_NS;
}

/* Runs one step on all ranks that may have a lease. It marks the others as absent, and so a rank
 * that fails and whose lease ends during the call. It raises *ret_clock to the highest clock in the
 * answers, and returns -DER_AGAIN if any other rank has not done the step. */
static int co_fn
step_all(struct mgmt *mgmt, struct snap_op *op, uint32_t step, uint64_t epoch, uint64_t *ret_clock)
{
	struct ms_answer *answers = mem_calloc(op->rank_nr + 1, sizeof(*answers));
	uint32_t *idx = mem_calloc(op->rank_nr + 1, sizeof(*idx));
	Eng__SnapHoldReq msg = ENG__SNAP_HOLD_REQ__INIT;
	uint32_t nr = 0;
	int rc = 0;

	if (answers == NULL || idx == NULL) {
		rc = -DER_NOMEM;
		goto out;
	}
	msg.pool = msg_uuid(op->pool);
	msg.cont = msg_uuid(op->cont);
	msg.id = op->id;
	msg.step = step;
	msg.epoch = epoch;
	for (uint32_t i = 0; i < op->rank_nr; i++) {
		op->absent[i] |= lease_over(mgmt, op->ranks[i]);
		if (op->absent[i] || state_rank_is_removed(mgmt->st, op->ranks[i]))
			continue;
		idx[nr] = i;
		answers[nr++].rank = op->ranks[i];
	}
	(void)ms_fanout(mgmt, OPC_ENG_SNAP_HOLD, &msg.base, &eng__snap_hold_rep__descriptor,
			answers, nr, STEP_CALL_MS);
	for (uint32_t i = 0; i < nr; i++) {
		if (answers[i].rc == 0) {
			uint64_t clock = ((const Eng__SnapHoldRep *)answers[i].rep)->clock;

			if (clock > *ret_clock)
				*ret_clock = clock;
		} else if (step != STEP_RELEASE && lease_over(mgmt, answers[i].rank)) {
			op->absent[idx[i]] = true;
		} else {
			log_every(1000, LOG_LVL_NOTE, "snapshot: rank %u, step %u: " ERR_F,
				  answers[i].rank, step, ERR_P(answers[i].rc));
			rc = -DER_AGAIN;
		}
	}
out:
	free(idx);
	if (answers != NULL)
		ms_answers_free(answers, nr);
	return rc;
}

void co_fn
snap_op_release(struct mgmt *mgmt, struct snap_op *op)
{
	uint64_t ignored = 0;

	(void)step_all(mgmt, op, STEP_RELEASE, 0, &ignored);
}

static bool
same_ranks(struct mgmt *mgmt, const struct snap_op *op)
{
	const struct st_pool *pool = state_pool(mgmt->st, op->pool);

	return pool != NULL && pool->rank_nr == op->rank_nr &&
	       memcmp(pool->ranks, op->ranks, op->rank_nr * sizeof(*op->ranks)) == 0;
}

/* Makes one attempt: runs steps 1 and 2 on all ranks, under a new random id. */
static int co_fn
attempt(struct mgmt *mgmt, struct snap_op *op, uint64_t *ret_epoch)
{
	uint64_t clock = 0, ignored = 0;
	int rc;

	env_rand_fill(xs_env(mgmt->xs), &op->id, sizeof(op->id));
	op->id |= 1;
	rc = step_all(mgmt, op, STEP_HOLD, 0, &clock);
	if (rc != 0)
		return rc;
	/* Above this clock too, and above what all of them heard of each other meanwhile. */
	*ret_epoch = hlc_now(&mgmt->hlc, env_real_ns(xs_env(mgmt->xs)));
	if (*ret_epoch <= clock)
		*ret_epoch = clock + 1;
	rc = step_all(mgmt, op, STEP_CLOSE, *ret_epoch, &ignored);
	if (rc == 0 && !same_ranks(mgmt, op))
		rc = -DER_STALE; /* the pool was extended */
	return rc;
}

static bool
any_attempting(struct mgmt *mgmt)
{
	list_for_each_entry (op, struct snap_op, link, &mgmt->snap_ops)
		if (op->attempting)
			return true;
	return false;
}

/* Returns true while no new attempt may begin, because refused engines need time to ask again. That
 * time starts when the last running attempt has ended. */
static bool
letting_in(struct mgmt *mgmt)
{
	uint64_t now = xs_now_fresh_ns(mgmt->xs);

	if (mgmt->snap_turned_away && !any_attempting(mgmt)) {
		mgmt->snap_turned_away = false;
		mgmt->snap_let_in_ns = now + LET_IN_MS * MS_NS;
	}
	return mgmt->snap_turned_away || now < mgmt->snap_let_in_ns;
}

/* Returns true if a rank of the pool is down and unknown to this leader, but may still have a
 * lease. A new leader must wait for the end of that lease. If it asked the rank meanwhile, the call
 * would outlast the lease by up to STEP_CALL_MS. */
static bool
awaits_lease_end(struct mgmt *mgmt, const struct snap_op *op)
{
	const struct st_pool *pool = state_pool(mgmt->st, op->pool);

	for (uint32_t i = 0; pool != NULL && i < pool->target_nr; i++) {
		const struct st_target *t = &pool->targets[i];
		const struct beat *b =
		    t->state == TGT_ST_DOWN ? ms_beat(mgmt, t->rank, false) : NULL;

		if (b != NULL && b->seen_ns == 0 && !lease_over(mgmt, t->rank) &&
		    !state_rank_is_removed(mgmt->st, t->rank))
			return true;
	}
	return false;
}

int co_fn
snap_op_take(struct mgmt *mgmt, struct snap_op *op, uint64_t *ret_epoch)
{
	int rc;

	for (;;) {
		if (!mgmt->leading || mgmt->stopping)
			return -DER_NOTLEADER;
		op->attempting = !letting_in(mgmt) && !awaits_lease_end(mgmt, op);
		rc = op->attempting ? attempt(mgmt, op, ret_epoch) : -DER_AGAIN;
		if (rc == 0 && xs_now_fresh_ns(mgmt->xs) < op->until_ns)
			return 0;
		op->attempting = false;
		if (rc != -DER_AGAIN || xs_now_fresh_ns(mgmt->xs) >= op->until_ns)
			break;
		co_sleep_ns(STEP_PAUSE_MS * MS_NS);
	}
	snap_op_release(mgmt, op);
	if (rc == -DER_STALE)
		return -DER_AGAIN; /* the client repeats its request */
	return rc == 0 || rc == -DER_AGAIN ? -DER_TIMEDOUT : rc;
}

void co_fn
ms_snaps_tell(struct mgmt *mgmt, const uuid_t pool_uuid, const uuid_t cont_uuid)
{
	const struct st_pool *pool = state_pool(mgmt->st, pool_uuid);
	const struct st_cont *cont = pool != NULL ? state_cont(pool, cont_uuid) : NULL;
	Eng__SnapSetReq msg = ENG__SNAP_SET_REQ__INIT;
	struct ms_answer *answers = NULL;
	struct arena arena = {0};
	Mgmt__ContSnaps *list;
	uint32_t nr = 0;

	if (cont == NULL)
		return;
	list = ms_cont_snaps_msg(&arena, cont);
	answers = mem_calloc(pool->rank_nr + 1, sizeof(*answers));
	if (list != NULL && answers != NULL) {
		msg.snaps.data = arena_alloc(&arena, mgmt__cont_snaps__get_packed_size(list) + 1);
		for (uint32_t i = 0; i < pool->rank_nr; i++)
			if (!ms_rank_gone(mgmt, pool->ranks[i]))
				answers[nr++].rank = pool->ranks[i];
	}
	if (msg.snaps.data != NULL) {
		msg.snaps.len = mgmt__cont_snaps__pack(list, msg.snaps.data);
		(void)ms_fanout(mgmt, OPC_ENG_SNAP_SET, &msg.base, NULL, answers, nr, STEP_CALL_MS);
	}
	if (answers != NULL)
		ms_answers_free(answers, nr);
	arena_fini(&arena);
}

/* --- one snapshot ----------------------------------------------------------------------------- */

int
snap_op_init(struct mgmt *mgmt, struct snap_op *op, const struct st_cont *cont)
{
	*op = (struct snap_op){
	    .until_ns = xs_now_fresh_ns(mgmt->xs) + (SNAP_TAKE_MS - STEP_CALL_MS) * MS_NS,
	};
	uuid_copy(op->pool, cont->pool->uuid);
	uuid_copy(op->cont, cont->uuid);
	op->absent = mem_calloc(cont->pool->rank_nr + 1, sizeof(*op->absent));
	if (op->absent == NULL)
		return -DER_NOMEM;
	return u32s_copy(&op->ranks, &op->rank_nr, cont->pool->ranks, cont->pool->rank_nr);
}

void
snap_op_fini(struct snap_op *op)
{
	free(op->ranks);
	free(op->absent);
}

void
snap_op_end(struct mgmt *mgmt, struct snap_op *op)
{
	list_del(&op->link);
	(void)letting_in(mgmt); /* their turn begins now, not with the next snapshot */
	co_waitq_wake_all(&mgmt->snap_wq);
}

bool
snap_is_refusal(int rc)
{
	return rc == -DER_EXIST || rc == -DER_NOSPACE || rc == -DER_INVAL || rc == -DER_NONEXIST ||
	       rc == -DER_ROLLING_BACK;
}

static int
op_init_own(struct mgmt *mgmt, struct snap_op *op, const uuid_t pool_uuid, const uuid_t uuid)
{
	const struct st_pool *pool = state_pool(mgmt->st, pool_uuid);
	const struct st_cont *cont = pool != NULL ? state_cont(pool, uuid) : NULL;

	return cont != NULL ? snap_op_init(mgmt, op, cont) : -DER_NONEXIST;
}

int co_fn
ms_snap_newest_change(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont, uint64_t since,
		      uint64_t *ret_epoch)
{
	struct snap_op op = {0};
	int rc = op_init_own(mgmt, &op, pool, cont);

	*ret_epoch = 0;
	op.id = 1;
	if (rc == 0)
		rc = step_all(mgmt, &op, STEP_NEWEST, since, ret_epoch);
	snap_op_fini(&op);
	return rc;
}

int co_fn
ms_snap_take(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont, ms_snap_record_fn record_fn,
	     void *arg)
{
	uint64_t epoch = 0;
	struct snap_op op = {0};
	int rc;

	while (ms_snap_is_being_taken(mgmt, cont) && !mgmt->stopping)
		co_waitq_wait(&mgmt->snap_wq, 0);
	rc = op_init_own(mgmt, &op, pool, cont);
	if (rc == 0) {
		list_push_back(&mgmt->snap_ops, &op.link);
		rc = snap_op_take(mgmt, &op, &epoch);
		if (rc == 0 && snap_is_refusal(rc = record_fn(mgmt, epoch, arg)))
			snap_op_release(mgmt, &op);
		snap_op_end(mgmt, &op);
	}
	if (rc == 0)
		ms_snaps_tell(mgmt, op.pool, op.cont);
	snap_op_fini(&op);
	return rc;
}
