/*
 * One request to a group, repeated until it has an answer.
 *
 * Each attempt starts from the current map, so that it goes where the shard is now, and carries the
 * same identity, so that an attempt whose answer was lost is not executed twice. A pause of 5 ms,
 * doubled up to a second, lies between attempts. A server that is restarted is worth waiting for,
 * and so is one without memory, until the user's deadline or until waiting is no use
 * (obj_gone.c). An overloaded one is waited for without that limit, and with longer pauses.
 * After two seconds, and every minute from then on,
 * one line says who is being waited for.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include "client/cont/cont_internal.h"
#include "client/metrics/counts.h"
#include "client/object/caller.h"
#include "client/object/obj_internal.h"
#include "client/object/obj_layout.h"
#include "client/object/obj_moved.h"
#include "client/object/receipt_rpc.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "net/rpc/rpc_stuck.h"
#include "proto/rollback.h"
#include "proto/deleg_defs.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "base/log.h"

enum {
	BACKOFF_MIN_MS = 5,
	BACKOFF_MAX_MS = 1000,
	BACKOFF_OVERLOAD_MIN_MS = 160,
	BACKOFF_OVERLOAD_MAX_MS = 4000,
	/* For as long as it may take to mark a rank down, the pause stays shorter. */
	FAILOVER_MS = 6000,
	BACKOFF_FAILOVER_MS = 320,
	TARGET_OUT_MS = 30000, /* to notice a drive that hangs, and to take its target out */
	WAIT_LOG_FIRST_MS = 2000,
	WAIT_LOG_NEXT_MS = 60000,
	WITNESS_WAIT_MS = 10000,
	IMPATIENT_MS = 1000,
	LOCKED_PAUSE_NS = 1000000,
	SHORT_BYTES = 384,
	TAIL_MAX = 64,  /* pieces of inline data sent without a copy */
	DAMAGE_MAX = 8, /* times that data may arrive damaged, at one and the same place */
};

static void
layout_putp(struct obj_layout **layout)
{
	obj_layout_put(*layout);
}

/* What to do about the result of an attempt. */
enum verdict {
	V_FINAL,
	V_NOW,     /* repeat at once */
	V_LOCKED,  /* other requests hold all memory that the process may lock: repeat soon */
	V_AGAIN,   /* pause, repeat */
	V_REFRESH, /* get a new map, repeat */
	V_CAP,     /* the engine wants to see the capability */
	V_DAMAGE,  /* what came did not agree with its checksums, here or there */
};

static enum verdict
judge_transport(int rc)
{
	switch (rc) {
	case -DER_UNREACH:
	case -DER_TIMEDOUT:
	case -DER_HG:
	case -DER_OOG:
	case -DER_EXCLUDED:
		return V_REFRESH;
	default:
		return V_FINAL;
	}
}

static enum verdict
judge_status(int status)
{
	switch (status) {
	case -DER_STALE:
	case -DER_GRPVER:
	case -DER_BAD_TARGET:
	case -DER_SHUTDOWN:
	case -DER_UNREG: /* the target is starting up */
	case -DER_NOREPLY:
		return V_REFRESH;
	case -DER_AGAIN:
	case -DER_INPROGRESS:
	case -DER_OVERLOAD_RETRY:
	case -DER_TX_BUSY:
	case -DER_TX_RESTART: /* one request is a transaction by itself: simply again */
	case -DER_TX_UNCERTAIN:
	case -DER_UPDATE_AGAIN:
	case -DER_FETCH_AGAIN:
	case -DER_TGT_RETRY:
	case -DER_CHKPT_BUSY:
	case -DER_DOS:
	case -DER_UNREACH: /* the engine lost us while it moved the data */
	case -DER_HG:
	case -DER_TIMEDOUT:
	case -DER_NOMEM: /* this says nothing about earlier attempts */
		return V_AGAIN;
	case -DER_NO_HDL:
		return V_CAP;
	case -DER_CSUM:
		return V_DAMAGE;
	default:
		return V_FINAL;
	}
}

/* State of the repeated request. */
struct attempt {
	struct obj_rpc *r;
	struct op_ident *ident;
	uint32_t map_ver;
	uint32_t rank;
	uint32_t tag;
	uint32_t member; /* of the group, as sent */
	uint32_t skip;   /* reads: members, counted from the leader, not to be asked now */
	bool joint;      /* reads: all with parity are away: one with data asks the others */
	bool send_cap;
	bool latest; /* reads: their epoch has not come yet, so the latest state is asked for */
	uint32_t damage_nr;  /* times in a row: of a change; of reads from one member */
	uint32_t loss_nr;    /* reads: answers that the data is lost */
	uint64_t damaged;    /* reads: a bit for each member whose copy is damaged */
	struct cont_cap cap; /* as sent */
	uint64_t session;    /* of that; 0: the job's own */
	bool put_off;        /* by somebody, since the last pause */
	bool tells;          /* NOTE_TELLS */
	struct obj_sent sent;
	uint64_t begin_ns;
	uint64_t since_ns; /* of the time that counts toward giving up */
	uint64_t log_ns;
	uint32_t backoff_ms;
};

static void
head_fill(const struct attempt *at, struct obj_head *head)
{
	const struct obj_rpc *r = at->r;
	const struct op *outermost = co_local();

	memset(head, 0, sizeof(*head));
	caller_fill(cap_rights(at->cap.cap), &head->caller);
	memcpy(head->cap_id, at->cap.id, sizeof(head->cap_id));
	if (at->send_cap) {
		head->cap = at->cap.cap;
		head->cap_len = at->cap.len;
	}
	head->oid = r->obj->oid;
	head->shard = r->group * r->obj->shape.group_size + at->member;
	if (!r->change)
		head->epoch = at->latest ? DAOS_EPOCH_MAX : tx_read_epoch(r->op, r->obj->cont);
	head->view = r->op->tx != NULL && r->op->tx->view;
	head->waits_since_ns = r->op->tx != NULL ? r->op->tx->waits_since_ns : 0;
	head->flags = r->flags;
	head->seen = r->seen;
	head->dir = r->obj->dir;
	head->holder = r->obj->cont->holder;
	if (outermost != NULL && outermost->deputy != NULL && !deleg_is_home(head->oid))
		head->holder = outermost->deputy->holder;
	if (head->dir.widener != 0)
		head->holder = 0;
	obj_note_fill(r, at->rank, at->tag - 1, &head->note);
	if (at->tells) {
		head->note.user = head->note.user ?: 1;
		head->note.flags |= NOTE_TELLS;
	}
	if (r->change) {
		head->excess = r->obj->cont->excess;
		head->client[0] = at->ident->client[0];
		head->client[1] = at->ident->client[1];
		head->seq = at->ident->seq;
		head->low_seq = op_ident_low(r->op, at->ident);
	}
}

/* The message in buf, its body as pieces in iov. */
static int
body_build(struct attempt *at, void *buf, struct iovec *iov, uint32_t *ret_nr)
{
	struct obj_rpc *r = at->r;
	struct obj_head head;
	struct codec_wr w;
	uint32_t i;
	int rc;

	head_fill(at, &head);
	codec_wr_init_fixed(&w, buf, CTX_BUF_BYTES);
	r->tail_nr = 0;
	r->bulk = NULL;
	r->mismatch = false;
	rc = r->build(r, &head, &w);
	if (rc == 0)
		rc = codec_wr_err(&w);
	if (rc != 0)
		return rc;
	iov[0].iov_base = w.base;
	iov[0].iov_len = w.len;
	for (i = 0; i < r->tail_nr && i < TAIL_MAX; i++)
		iov[1 + i] = r->tail[i];
	*ret_nr = 1 + r->tail_nr;
	if (r->tail_nr > TAIL_MAX)
		return -DER_OVERFLOW;
	return 0;
}

static bool
reads_past(const struct obj_rpc *r)
{
	return !r->change && tx_read_epoch(r->op, r->obj->cont) < OBJ_EPOCH_NOW;
}

/*
 * An engine refuses an epoch that is far ahead of its clock. As long as that clock is below the
 * epoch, the latest state is the state at the epoch, and reading it moves no clock. True: ask again
 * in the other way.
 */
static bool
future_switch(struct attempt *at, const struct rpc_call *call)
{
	const struct op *op = at->r->op;

	if (op->tx == NULL || op->tx->kind != TX_SNAP || !reads_past(at->r))
		return false;
	if (at->latest ? call->reply_hlc < op->epoch
		       : call->status != -DER_HLC_SYNC || call->reply_hlc >= op->epoch)
		return false;
	at->latest = !at->latest;
	return true;
}

/*
 * A system that restarts while the servers' clocks are behind goes on from its last stored time. A
 * client may have seen a time a few seconds later, and must wait until the system has reached it.
 */
static bool
own_clock_refused(const struct attempt *at, const struct rpc_call *call)
{
	const struct obj_rpc *r = at->r;

	return call->status == -DER_HLC_SYNC && call->hlc > call->reply_hlc &&
	       (at->latest || !reads_past(r) || tx_read_epoch(r->op, r->obj->cont) <= call->hlc);
}

/* A call that asks every target can do without one whose device has failed, but only with the map
 * that says so. If no such map comes, the error stands. */
static bool
awaits_target_out(const struct attempt *at)
{
	const struct obj_rpc *r = at->r;

	return r->fixed != NULL && r->from != OBJ_FROM_ONE && cont_class_fac(r->obj->cont) > 0 &&
	       xs_now_ns(r->op->ctx->xs) - at->begin_ns < TARGET_OUT_MS * 1000000ull;
}

struct hail {
	struct xs_timer timer;
	struct rpc_peer *peer;
	struct rpc_call *call;
	uint64_t heard_ns;
};

static void
hail_expired(struct xs_timer *t)
{
	struct hail *h = t->arg;

	if (rpc_peer_heard_ns(h->peer) == h->heard_ns)
		rpc_call_cancel(h->call);
}

static struct op *
whole_of(struct op *op)
{
	return op->whole != NULL ? op->whole : op;
}

/* A client that was idle may have missed the map without this target. If the target does not even
 * answer a ping, the client asks for a new map after a second instead of three. */
static int co_fn
attempt_call(const struct attempt *at, struct rpc_peer *peer, struct rpc_call *call)
{
	enum { HAIL_MS = 1000 };
	struct op *op = at->r->op;
	uint64_t now_ns = xs_now_ns(op->ctx->xs), heard_ns = rpc_peer_heard_ns(peer);
	struct hail h;
	int rc;

	if (at->r->opc == OPC_OBJ_UPDATE && whole_of(op)->data == OP_DATA_NEXT)
		whole_of(op)->data = OP_DATA_GONE;
	if (heard_ns == 0 || now_ns < heard_ns + 2 * LEASE_MS * 1000000ull ||
	    at->r->obj->shape.group_size == 1 ||
	    now_ns > at->begin_ns + (LEASE_MS + HAIL_MS) * 1000000ull)
		return op_rpc(op, peer, call);
	h = (struct hail){.peer = peer, .call = call, .heard_ns = heard_ns};
	xs_timer_init(&h.timer, hail_expired, &h);
	xs_timer_arm(op->ctx->xs, &h.timer, now_ns + HAIL_MS * 1000000ull);
	rc = op_rpc(op, peer, call);
	xs_timer_cancel(&h.timer);
	return rc == -DER_CANCELED && xs_now_ns(op->ctx->xs) >= now_ns + HAIL_MS * 1000000ull
		   ? -DER_UNREACH
		   : rc;
}

/* The refusal may have another reason, which only costs the writer a request to the home. */
static bool
may_have_met_mark(const struct attempt *at, int rc)
{
	const struct obj_rpc *r = at->r;

	return r->change && !at->tells &&
	       rc == (r->opc == OPC_TX_COMMIT ? -DER_AGAIN : -DER_UPDATE_AGAIN);
}

/* Send once. *ret_verdict says what the result means. A short request gives *buf back before it
 * waits, so that many in flight use one buffer. */
static int co_fn
attempt_send(struct attempt *at, struct rpc_peer *peer, void **buf, enum verdict *ret_verdict)
{
	struct obj_rpc *r = at->r;
	struct iovec iov[1 + TAIL_MAX];
	struct rpc_call call = {.opc = r->opc, .map_ver = at->map_ver, .body = iov};
	uint8_t short_body[SHORT_BYTES];
	uint64_t sent_ns = 0;
	int rc;

	*ret_verdict = V_FINAL;
	call.hlc = client_hlc(r->op->ctx->client);
	/* A new target would ask for the capability. That costs a round trip, and nobody may poll
	 * to send it. */
	if (rpc_peer_heard_ns(peer) == 0)
		at->send_cap = true;
	rc = body_build(at, *buf, iov, &call.body_nr);
	if (rc == -DER_AGAIN)
		*ret_verdict = V_LOCKED;
	if (rc != 0)
		return rc;
	if (iov[0].iov_len <= sizeof(short_body)) {
		iov[0].iov_base = memcpy(short_body, *buf, iov[0].iov_len);
		ctx_buf_put(r->op->ctx, *buf);
		*buf = NULL;
	}
	call.bulk = r->bulk;
	if (r->change) {
		at->ident->open = true;
		receipt_sending(r, at->ident, at->map_ver);
	}
	if ((r->opc == OPC_OBJ_FETCH || r->opc == OPC_OBJ_LIST) && r->bulk == NULL && !at->send_cap)
		sent_ns = xs_now_fresh_ns(r->op->ctx->xs);
	rc = attempt_call(at, peer, &call);
	if (rc != 0) {
		*ret_verdict = judge_transport(rc);
		if (*ret_verdict != V_REFRESH)
			return rc;
		ctx_peer_doubt(r->op->ctx, at->rank, at->tag);
		r->obj->cont->silent[at->rank % CONT_SILENT_NR] =
		    xs_now_ns(r->op->ctx->xs) / 1000000000 << 32 | at->rank;
		return rc;
	}
	client_hlc_note(r->op->ctx->client, call.reply_hlc);
	if (sent_ns != 0)
		client_round_trip_note(r->op->ctx->client,
				       xs_now_fresh_ns(r->op->ctx->xs) - sent_ns);
	rc = call.status;
	*ret_verdict = judge_status(rc);
	/* What its device cannot read the others may have. */
	if (rc == -DER_IO && !r->change && r->from != OBJ_FROM_ONE && r->obj->shape.group_size > 1)
		*ret_verdict = V_DAMAGE;
	if (rc == -DER_IO && awaits_target_out(at))
		*ret_verdict = V_REFRESH;
	r->met_damage |= rc == -DER_FETCH_AGAIN;
	if (rc == -DER_AGAIN)
		obj_note_put_off(r);
	if (may_have_met_mark(at, rc)) {
		at->tells = true;
		*ret_verdict = rc == -DER_AGAIN ? V_AGAIN : V_NOW;
	}
	/* A server that cannot compute what a member has: wait for the member. */
	if (rc == -DER_NOSYS && r->lost != 0)
		*ret_verdict = V_REFRESH;
	if (rc == -DER_TX_RESTART && !at->latest && (r->op->tx != NULL || reads_past(r)))
		*ret_verdict = V_FINAL; /* somebody else's to repeat, at another epoch */
	if (own_clock_refused(at, &call))
		*ret_verdict = V_AGAIN;
	else if (future_switch(at, &call))
		*ret_verdict = V_NOW;
	if (*ret_verdict == V_FINAL)
		client_service_there(r->op->ctx->client);
	if (r->change && *ret_verdict == V_FINAL) {
		receipt_answered(r, at->ident, rc);
		op_ident_answered(r->op, at->ident);
	}
	if (*ret_verdict == V_FINAL)
		rc = r->reply(r, rc, call.reply, call.reply_len);
	if (r->mismatch)
		*ret_verdict = V_DAMAGE;
	rpc_call_fini(&call);
	return rc;
}

static bool
member_damaged(const struct attempt *at)
{
	return (at->damaged >> (at->member % 64) & 1) != 0;
}

/* How many members can answer a read. */
static uint32_t
asked_nr(const struct attempt *at)
{
	const struct obj_rpc *r = at->r;

	if (r->from == OBJ_FROM_ONE)
		return 1;
	if (!obj_is_ec(r->obj))
		return r->obj->shape.group_size;
	if (at->joint)
		return r->obj->ec.k;
	return r->obj->ec.p + (r->from == OBJ_FROM_ANY || r->from == OBJ_FROM_PARITY ? 0 : 1);
}

/* The i-th of them. */
static uint32_t
asked_at(const struct attempt *at, uint32_t leader, uint32_t i)
{
	struct obj_rpc *r = at->r;
	const struct ec_layout *ec = &r->obj->ec;

	if (r->from == OBJ_FROM_ONE)
		return r->member;
	r->lost = 0;
	if (!obj_is_ec(r->obj))
		return (leader + i) % r->obj->shape.group_size;
	if (at->joint)
		return i;
	if (r->from == OBJ_FROM_DATA) {
		if (i-- == 0)
			return r->member;
		r->lost = 1u << r->member;
		r->lost_damaged = (at->damaged & r->lost) != 0;
	}
	return i < ec->p ? ec->k + (leader - ec->k + i) % ec->p : r->member;
}

/* Is nobody there who knows of everything in an erasure-coded object? */
static int
joint_find(struct attempt *at, struct obj_layout *layout)
{
	struct obj_rpc *r = at->r;
	bool joint = !r->change && r->from == OBJ_FROM_ANY && obj_is_ec(r->obj);
	struct obj_target target;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && joint && i < r->obj->ec.p; i++) {
		rc = obj_layout_target(r->obj, layout, r->group, r->obj->ec.k + i, &target);
		joint = rc == 0 && target.absent;
	}
	if (joint != at->joint)
		at->skip = 0;
	at->joint = joint;
	return rc;
}

static bool
may_lead(const struct obj_rpc *r, uint32_t member)
{
	return !r->change || r->among == 0 || (r->among >> member & 1) != 0;
}

/* Where to send. A change goes to the leader: the first member, in order, that is there. A read
 * goes to the first member from there on that is there and was not silent a moment ago; if there is
 * none of that kind, to one that is there. */
static int
attempt_member(struct attempt *at, struct obj_layout *layout, struct obj_target *ret_target)
{
	struct obj_rpc *r = at->r;
	/* The first member is the one that grants a read delegation. */
	uint32_t leader = obj_read_is_covered(r) ? 0 : obj_leader_of(r->obj, r->dkey), size, i;
	bool doubts = false;
	int rc = joint_find(at, layout);

	size = r->change ? r->obj->shape.group_size : asked_nr(at);
	for (i = at->skip; rc == 0 && i < size; i++) {
		at->member =
		    r->change ? place_turn(&r->obj->shape, leader, i) : asked_at(at, leader, i);
		rc = obj_layout_target(r->obj, layout, r->group, at->member, ret_target);
		if (rc != 0 || (size == 1 && !obj_is_ec(r->obj)))
			return rc;
		if (ret_target->absent || !may_lead(r, at->member))
			continue;
		if (r->change)
			return 0;
		if (member_damaged(at))
			continue;
		if (at->loss_nr > 0 ||
		    !ctx_peer_doubted(r->op->ctx, ret_target->rank, ret_target->index + 1)) {
			at->skip = i;
			return 0;
		}
		doubts = true;
	}
	for (i = at->skip; rc == 0 && doubts && i < size; i++) {
		at->member = asked_at(at, leader, i);
		rc = obj_layout_target(r->obj, layout, r->group, at->member, ret_target);
		at->skip = i;
		if (rc == 0 && !ret_target->absent && !member_damaged(at))
			return 0;
	}
	ret_target->absent = true; /* wait for those that are */
	return rc;
}

/* A request that has a session only for its receipt relies on no lock, so another one will do. */
static bool
needs_new_session(const struct attempt *at, int rc)
{
	return rc == -DER_EVICTED && at->session != at->r->session;
}

static int co_fn
use_declare(const struct obj_rpc *r)
{
	const struct tx *tx = r->op->tx;

	if (daos_obj_id2type(r->obj->oid) == DAOS_OT_OIT) /* records of long keys never change */
		return 0;
	if (!reads_past(r) || (tx != NULL && tx->kind != TX_SNAP))
		return cont_use_present(r->op, r->obj->cont);
	if (tx != NULL)
		cont_use_snapshot(r->op, r->obj->cont);
	return 0;
}

static int co_fn
attempt_cap_get(struct attempt *at)
{
	struct obj_rpc *r = at->r;
	int rc = r->obj->cont->evicted ? -DER_NO_HDL : use_declare(r);

	if (rc != 0)
		return rc;
	do {
		at->session = receipt_session(r);
		rc = at->session != 0 ? session_get_cap(r->op, r->obj->cont, at->session, &at->cap)
				      : cont_get_cap(r->op, r->obj->cont, &at->cap);
	} while (needs_new_session(at, rc));
	return rc;
}

static bool
is_impatient(const struct obj_rpc *r)
{
	const struct op *outermost = co_local();

	return !r->change && outermost != NULL && (outermost->impatient || obj_read_is_covered(r));
}

/* Find the target, send. */
static int co_fn
attempt_run(struct attempt *at, enum verdict *ret_verdict)
{
	struct obj_rpc *r = at->r;
	struct ctx *ctx = r->op->ctx;
	CLEANUP(layout_putp)
	struct obj_layout *layout = NULL;
	const struct map_rank *rank;
	struct obj_target target;
	struct rpc_peer *peer;
	void *buf;
	int rc;

	*ret_verdict = V_FINAL;
	/* May yield, so it comes before everything that is only borrowed. */
	rc = attempt_cap_get(at);
	if (rc == 0)
		rc = obj_layout_get(r->obj, &layout);
	if (rc == 0 && r->fixed != NULL && pool_map_version(obj_layout_map(layout)) > r->fixed_ver)
		return -DER_STALE;
	if (rc == 0 && r->fixed != NULL)
		target = *r->fixed;
	else if (rc == 0)
		rc = attempt_member(at, layout, &target);
	if (rc != 0)
		return rc;
	if (is_impatient(r) && target.absent)
		return -DER_DATA_LOSS;
	if (is_impatient(r) && ctx_peer_doubted(ctx, target.rank, target.index + 1))
		return -DER_UNREACH;
	/* Its silence would take seconds. */
	if (!target.absent)
		target.absent = pool_rank_gone(r->op, r->obj->cont->pool, target.rank);
	at->map_ver = pool_map_version(obj_layout_map(layout));
	at->rank = target.rank;
	at->tag = target.index + 1;
	rank = pool_map_rank_find(obj_layout_map(layout), target.rank);
	if (target.absent || rank == NULL) {
		*ret_verdict = V_REFRESH;
		return -DER_UNREACH;
	}
	rc = r->change ? obj_moved_check(r, at->ident, &at->sent, &layout, &target) : 0;
	if (rc == -DER_UNREACH || rc == -DER_STALE)
		*ret_verdict = V_REFRESH;
	if (rc == 0)
		rc = ctx_peer(ctx, rank->rank, rank->uri, at->tag, &peer);
	if (rc != 0)
		return rc;
	buf = ctx_buf_get(ctx);
	if (buf == NULL)
		return -DER_NOMEM;
	rc = attempt_send(at, peer, &buf, ret_verdict);
	ctx_buf_put(ctx, buf);
	if (r->end != NULL)
		r->end(r);
	return rc;
}

/* Log a long wait, with the ranks of the group that are out of service or do not answer. */
static void
wait_log(const struct attempt *at, int rc, uint64_t now_ns)
{
	struct obj *obj = at->r->obj;
	CLEANUP(layout_putp)
	struct obj_layout *layout = NULL;
	const uint32_t nr = obj_layout_get(obj, &layout) == 0 ? obj->shape.group_size : 0;
	struct obj_target t;
	char away[128] = "";
	size_t len = 0;

	for (uint32_t m = 0; m < nr && len + 48 < sizeof(away); m++)
		if (obj_layout_target(obj, layout, at->r->group, m, &t) == 0 &&
		    ((t.absent && !t.behind) || (t.rank == at->rank && rc == -DER_UNREACH) ||
		     ctx_peer_doubted(at->r->op->ctx, t.rank, t.index + 1)))
			len += (size_t)snprintf(
			    away + len, sizeof(away) - len, "%s%u",
			    len > 0 ? "," : "; stopped or unreachable ranks: ", t.rank);
	/* thousands may wait for the same */
	log_every(1000, rc == -DER_OVERLOAD_RETRY ? LOG_LVL_WARN : LOG_LVL_ERR,
		  "object %016lx.%016lx waits for rank %u since %.0f s: " ERR_F
		  "%s; `daos health check` says what to do",
		  obj->oid.hi, obj->oid.lo, at->rank, (double)(now_ns - at->begin_ns) / 1e9,
		  ERR_P(rc), away);
}

/* Before the next attempt. */
static int co_fn
attempt_pause(struct attempt *at, int rc)
{
	struct obj_rpc *r = at->r;
	struct xs *xs = r->op->ctx->xs;
	uint64_t now = xs_now_ns(xs);
	uint64_t ns = at->backoff_ms * 1000000ull;
	uint32_t max_ms =
	    now - at->begin_ns < FAILOVER_MS * 1000000ull ? BACKOFF_FAILOVER_MS : BACKOFF_MAX_MS;

	/* A target may put a request off until the delegations of an ended client have run out. */
	if (now >= at->log_ns &&
	    (rc != -DER_AGAIN || now - at->begin_ns > DELEG_SETTLED_MS * 1000000ull)) {
		wait_log(at, rc, now);
		at->log_ns = now + WAIT_LOG_NEXT_MS * 1000000ull;
	}
	ns = ns / 2 + env_rand_below(xs_env(xs), ns / 2 + 1);
	if (rc == -DER_OVERLOAD_RETRY) {
		max_ms = BACKOFF_OVERLOAD_MAX_MS;
		client_held_ns[RPC_HELD_LIMIT] += ns;
	} else if (rc == -DER_UNREACH || now - at->since_ns > FAILOVER_MS * 1000000ull) {
		client_absence_nr++;
		client_absence_ns += ns;
	}
	if (at->backoff_ms < max_ms)
		at->backoff_ms *= 2;
	else if (at->backoff_ms >= 2 * max_ms)
		at->backoff_ms /= 2;
	return op_sleep(r->op, ns);
}

/* The target serves others, so the time until giving up begins again. */
static int co_fn
attempt_overloaded(struct attempt *at)
{
	int rc;

	if (at->backoff_ms < BACKOFF_OVERLOAD_MIN_MS)
		at->backoff_ms = BACKOFF_OVERLOAD_MIN_MS;
	rc = attempt_pause(at, -DER_OVERLOAD_RETRY);
	at->since_ns = xs_now_ns(at->r->op->ctx->xs);
	return rc;
}

/* A read that one member cannot answer now: is there another one to ask? */
static bool
attempt_elsewhere(struct attempt *at, enum verdict verdict, int rc)
{
	uint32_t size = asked_nr(at);

	if (at->r->change || size == 1 || verdict == V_CAP || rc == -DER_STALE)
		return false;
	/* What a data member only has no time for is not worth being computed by others. */
	if (at->r->from == OBJ_FROM_DATA && verdict == V_AGAIN && at->r->lost == 0)
		return false;
	if (++at->skip < size)
		return true;
	at->skip = 0;
	return false;
}

/* A member has lost what a fetch asks for. Is there another one, which may still have it? */
static bool
attempt_lost(struct attempt *at)
{
	if (at->r->opc != OPC_OBJ_FETCH || ++at->loss_nr >= asked_nr(at))
		return false;
	at->skip = (at->skip + 1) % asked_nr(at);
	return true;
}

/*
 * What came was damaged. A change is sent again. A read is repeated at the same place, from the
 * device: that tells damage on the way from damage there, and the owner, who then finds it, to
 * repair its copy. When the owner says that its copy is damaged, or it arrives damaged every time,
 * another member is asked; of cells of an erasure-coded object one that computes them. When all
 * have been: -DER_CSUM.
 */
static int
attempt_damaged(struct attempt *at)
{
	struct obj_rpc *r = at->r;

	log_every(1000, LOG_LVL_WARN, "object %016lx.%016lx: %s rank %u damaged%s", r->obj->oid.hi,
		  r->obj->oid.lo, r->change ? "data arrived at" : "data from", at->rank,
		  r->change || r->mismatch ? ": once more" : "");
	if ((r->change || r->mismatch) && ++at->damage_nr < DAMAGE_MAX) {
		r->distrust = !r->change;
		return 0;
	}
	if (r->change)
		return -DER_CSUM;
	r->met_damage = true;
	at->damaged |= 1ull << (at->member % 64);
	at->damage_nr = 0;
	r->distrust = false;
	if ((uint32_t)__builtin_popcountll(at->damaged) < asked_nr(at))
		return 0;
	if (r->from == OBJ_FROM_ONE || r->fixed != NULL)
		return -DER_CSUM;
	log_err("object %016lx.%016lx, group %u: no undamaged copy, members %#lx are damaged",
		r->obj->oid.hi, r->obj->oid.lo, r->group, at->damaged);
	return -DER_CSUM;
}

static int co_fn
attempt_recover(struct attempt *at, enum verdict verdict, int rc)
{
	struct obj_rpc *r = at->r;
	int rc2;

	if (verdict == V_NOW)
		return 0;
	if (verdict == V_LOCKED)
		return op_sleep(r->op, LOCKED_PAUSE_NS);
	if (verdict == V_DAMAGE)
		return attempt_damaged(at);
	at->put_off |= verdict == V_AGAIN;
	r->held_up |= rc == -DER_TIMEDOUT || verdict == V_AGAIN;
	if (rc == -DER_OVERLOAD_RETRY) /* also if the last member to be asked is away */
		at->since_ns = xs_now_ns(r->op->ctx->xs);
	if (attempt_elsewhere(at, verdict, rc))
		return 0;
	if (r->no_wait && verdict == V_REFRESH &&
	    (rc == -DER_UNREACH || (r->from == OBJ_FROM_ONE && rc != -DER_STALE)))
		return rc;
	if (is_impatient(r) && verdict != V_CAP && rc != -DER_STALE &&
	    xs_now_ns(r->op->ctx->xs) - at->begin_ns > IMPATIENT_MS * 1000000ull)
		return -DER_UNREACH;
	if (rc == -DER_OVERLOAD_RETRY)
		return attempt_overloaded(at);
	if (r->obj->one_witness &&
	    xs_now_ns(r->op->ctx->xs) - at->since_ns > WITNESS_WAIT_MS * 1000000ull)
		return -DER_UNREACH;
	r->last_rank = at->rank;
	r->last_rc = rc;
	rc2 = obj_rpc_hopeless(r, at->since_ns, at->put_off);
	at->put_off = false;
	if (rc2 != 0)
		return rc2;
	switch (verdict) {
	case V_CAP:
		if (!at->send_cap) {
			at->send_cap = true;
			return 0;
		}
		rc2 = at->session != 0
			  ? session_renew_cap(r->op, r->obj->cont, at->session, at->cap.renewed_nr)
			  : cont_renew_cap(r->op, r->obj->cont, at->cap.renewed_nr);
		if (needs_new_session(at, rc2))
			return 0;
		if (rc2 != 0 && rc2 != -DER_NO_SERVICE) /* evicted, or the container is gone */
			return rc2 == -DER_NO_PERM || rc2 == -DER_NONEXIST ? -DER_NO_HDL : rc2;
		return attempt_pause(at, rc);
	case V_REFRESH:
		rc2 = pool_refresh(r->op, r->obj->cont->pool, at->map_ver);
		if (rc2 != 0)
			return rc2;
		/* With a new map there is a new place to try at once. */
		if (atomic_load(&r->obj->cont->pool->map_ver) > at->map_ver)
			return 0;
		return attempt_pause(at, rc);
	default:
		return attempt_pause(at, rc);
	}
}

static void
to_witness(struct obj_rpc *r)
{
	const struct obj *obj = r->obj;
	bool parity = obj_is_ec(obj) && ec_is_parity(&obj->ec, obj->witness);

	r->no_wait = false; /* the map may be old; attempt_recover() sets the limit */
	if (r->from == OBJ_FROM_ONE)
		return;
	if (parity && r->from == OBJ_FROM_DATA)
		r->lost = 1u << r->member;
	if (parity || r->from == OBJ_FROM_ANY)
		r->member = obj->witness;
	r->from = OBJ_FROM_ONE;
}

int co_fn
obj_rpc_run(struct obj_rpc *r)
{
	struct attempt at = {.r = r, .ident = r->ident, .backoff_ms = BACKOFF_MIN_MS};
	bool own_ident = r->change && r->ident == NULL;
	struct op_ident ident;
	enum verdict verdict;
	uint32_t retry_nr = 0;
	int rc, rc2;

	if (r->obj->one_witness)
		to_witness(r);
	/* Which members a coded change concerns differs from one to the next. One that does not
	 * know the capability yet would refuse what the others have kept. */
	at.send_cap = r->with_cap || (r->change && obj_is_ec(r->obj));
	at.begin_ns = at.since_ns = xs_now_ns(r->op->ctx->xs);
	r->stall_nr = xs_stall_nr(r->op->ctx->xs);
	at.log_ns = at.begin_ns + WAIT_LOG_FIRST_MS * 1000000ull;
	if (own_ident) {
		op_ident_begin(r->op, &ident);
		at.ident = &ident;
	}
	for (;;) {
		const uint64_t earliest = client_hlc(r->op->ctx->client) + 1;

		rc = attempt_run(&at, &verdict);
		if (r->doubt_epoch == 0 && (verdict == V_AGAIN || verdict == V_REFRESH))
			r->doubt_epoch = earliest;
		if (rc == -DER_DATA_LOSS && attempt_lost(&at))
			continue;
		if (verdict == V_FINAL)
			break;
		rc2 = attempt_recover(&at, verdict, rc);
		if (rc2 != 0) {
			rc = rc2;
			break;
		}
		retry_nr += verdict != V_LOCKED;
	}
	obj_layout_put(at.sent.layout);
	if (at.tells)
		r->obj->cont->marks_met_nr++;
	if (own_ident)
		op_ident_end(r->op, &ident);
	if (counts_enabled())
		counts_add(r->obj->cont->pool->uuid, &(struct counts_request){
							 .opc = r->opc,
							 .status = rc,
							 .retry_nr = retry_nr,
							 .bytes = r->data_bytes,
							 .begin_ns = at.begin_ns,
							 .end_ns = xs_now_fresh_ns(r->op->ctx->xs),
						     });
	return rc;
}
