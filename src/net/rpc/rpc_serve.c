/*
 * Requests this side handles: each runs in a coroutine of its own, and its record (rpc_in_state)
 * lives until that coroutine ends. A request is "known" to its sender's pings until it has been
 * replied to; the reply then precedes any later pong, because both go through the same queue.
 *
 * Operations that write the caller's memory are served once. Ids grow within a slot of the caller
 * (wire.h), so one number for each slot tells a new request from a copy, however late that comes.
 * A copy is dropped without a word: even a refusal could overtake the reply that goes with the
 * bytes.
 */
#define LOG_FACILITY "rpc"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/bounds.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/rpc/rpc_internal.h"

static int
op_set(struct rpc_ep *ep, uint32_t opc, struct rpc_op op)
{
	int role = ep->least_role != NULL ? ep->least_role(opc) : RPC_ANYONE;
	struct rpc_op *page;

	if (opc >= RPC_OPC_PAGES * RPC_OPC_PAGE || op.handler == NULL)
		return -DER_INVAL;
	if (role < 0) {
		log_crit("opcode %#x has no row in the table of senders", opc);
		return -DER_INVAL;
	}
	op.least_role = role;
	page = ep->ops[opc / RPC_OPC_PAGE];
	if (page == NULL) {
		page = mem_calloc(RPC_OPC_PAGE, sizeof(*page));
		if (page == NULL)
			return -DER_NOMEM;
		ep->ops[opc / RPC_OPC_PAGE] = page;
	}
	op.received_nr = page[opc % RPC_OPC_PAGE].received_nr;
	page[opc % RPC_OPC_PAGE] = op;
	return 0;
}

int
rpc_register(struct rpc_ep *ep, uint32_t opc, rpc_handler_t handler, void *arg)
{
	return op_set(ep, opc, (struct rpc_op){.handler = handler, .arg = arg});
}

int
rpc_register_once(struct rpc_ep *ep, uint32_t opc, rpc_handler_t handler, void *arg)
{
	return op_set(ep, opc, (struct rpc_op){.handler = handler, .arg = arg, .once = true});
}

static struct rpc_op *
op_find(const struct rpc_ep *ep, uint32_t opc)
{
	struct rpc_op *page;

	if (opc >= RPC_OPC_PAGES * RPC_OPC_PAGE)
		return NULL;
	page = ep->ops[opc / RPC_OPC_PAGE];
	if (page == NULL || page[opc % RPC_OPC_PAGE].handler == NULL)
		return NULL;
	return &page[opc % RPC_OPC_PAGE];
}

uint64_t
rpc_ep_received(const struct rpc_ep *ep, uint32_t opc)
{
	const struct rpc_op *op = op_find(ep, opc);

	return op != NULL ? op->received_nr : 0;
}

int
rpc_ep_admit(const struct rpc_ep *ep, uint32_t nr, uint32_t max)
{
	if (nr < max - max / 8)
		return 0;
	if (ep->progress_ns == 0 || xs_now_ns(ep->xs) - ep->progress_ns >= RPC_PROGRESS_NS)
		return nr < max ? 0 : -DER_AGAIN;
	return nr + env_rand_below(xs_env(ep->xs), max / 8 + 1) < max ? 0 : -DER_OVERLOAD_RETRY;
}

/* --- replying --------------------------------------------------------------------------------- */

static inline void
reply_send(struct rpc_peer *peer, const struct wire_frame *frame, const struct iovec *body,
	   uint32_t body_nr)
{
	int rc = frame->body_len > RPC_INLINE_MAX ? rpc_parts_queue(peer, frame, body[0].iov_base)
						  : rpc_peer_queue(peer, frame, body, body_nr);

	if (rc == 0)
		return;
	/* The caller's ping will find out that the request is not known any more. */
	peer->ep->stats.dropped_nr++;
	log_every(1000, LOG_LVL_WARN, "reply to %s dropped: " ERR_F, peer->uri, ERR_P(rc));
}

void
rpc_serve_refuse(struct rpc_peer *peer, uint64_t id, int status)
{
	struct wire_frame frame = {.type = WIRE_REPLY, .id = id, .opc_status = (uint32_t)status};

	reply_send(peer, &frame, NULL, 0);
}

bool
rpc_reply_has_room(const struct rpc_in *in, uint32_t body_len)
{
	return rpc_peer_has_room(in->peer, body_len);
}

void
rpc_reply_set(struct rpc_in *in, uint32_t map_ver, uint64_t hlc)
{
	struct rpc_in_state *is = container_of(in, struct rpc_in_state, in);

	is->reply_map_ver = map_ver;
	is->reply_hlc = hlc;
}

static inline void
reply_within(struct rpc_in *in, int status, const struct iovec *body, uint32_t body_nr,
	     uint32_t max)
{
	struct rpc_in_state *is = container_of(in, struct rpc_in_state, in);
	uint64_t body_len = iov_total(body, (int)body_nr);
	struct wire_frame frame;

	assert(!is->replied);
	if (body_len > max) {
		log_err("reply to %#x of %lu bytes does not fit", in->opc, (unsigned long)body_len);
		status = -DER_OVERFLOW;
		body_len = 0;
		body_nr = 0;
	}
	frame = (struct wire_frame){
	    .type = WIRE_REPLY,
	    .body_len = (uint32_t)body_len,
	    .id = is->id,
	    .opc_status = (uint32_t)status,
	    .map_ver = is->reply_map_ver,
	    .hlc = is->reply_hlc,
	    .pushed = status == 0 ? is->pushed : 0,
	};
	for (int i = 0; i < RPC_HELD_NR; i++)
		frame.left_ms |= (uint32_t)min_u64(
				     (in->held_ns[i] + WIRE_HELD_NS / 2) / WIRE_HELD_NS, UINT16_MAX)
				 << 16 * i;
	is->replied = true;
	if (status == 0 && !is->needs_role)
		in->ep->progress_ns = xs_now_ns(in->ep->xs);
	if (is->credit != NULL || is->ahead_bytes != 0)
		rpc_credit_renew(is);
	reply_send(in->peer, &frame, body, body_nr);
	list_del(&is->link);
	/* After the copy above: the reply may be made of the request. */
	rpc_body_drop(in->ep, &is->rx, &is->heap);
	in->body = NULL;
	in->body_len = 0;
}

void
rpc_reply(struct rpc_in *in, int status, const struct iovec *body, uint32_t body_nr)
{
	reply_within(in, status, body, body_nr, RPC_INLINE_MAX);
}

void
rpc_reply_large(struct rpc_in *in, int status, const void *body, size_t len)
{
	reply_within(in, status, &(struct iovec){(void *)body, len}, 1, RPC_REPLY_MAX);
}

/* --- handling --------------------------------------------------------------------------------- */

static struct rpc_in_state *
in_get(struct rpc_ep *ep)
{
	struct rpc_in_state *is = list_first(&ep->in_pool, struct rpc_in_state, link);

	if (is != NULL) {
		list_del(&is->link);
		ep->in_pool_nr--;
	} else {
		is = mem_alloc(sizeof(*is));
		if (is == NULL)
			return NULL;
	}
	memset(is, 0, offsetof(struct rpc_in_state, copy));
	list_init(&is->link);
	list_init(&is->xfers);
	return is;
}

static inline void
in_put(struct rpc_ep *ep, struct rpc_in_state *is)
{
	rpc_body_drop(ep, &is->rx, &is->heap);
	list_del(&is->link);
	if (ep->in_pool_nr < RPC_POOL_MAX) {
		list_push_front(&ep->in_pool, &is->link);
		ep->in_pool_nr++;
	} else {
		free(is);
	}
}

static void
serve_entry(void *arg)
{
	struct rpc_in_state *is = arg;
	struct rpc_ep *ep = is->in.ep;
	struct rpc_peer *peer = is->in.peer;
	/* Now, not when the request came: whoever handled it then may be gone. */
	const struct rpc_op *op = op_find(ep, is->in.opc);

	op->handler(&is->in, op->arg);
	if (!is->replied) {
		log_err("no reply to %#x from %s", is->in.opc, peer->uri);
		rpc_reply(&is->in, -DER_MISC, NULL, 0);
	}
	assert(is->rma_nr == 0);
	in_put(ep, is);
	rpc_peer_put(peer);
	ep->stream_nr--;
	if (ep->closing)
		rpc_ep_idle_check(ep);
}

/* -DER_ALREADY: the request has come before, or its call has ended and another has the slot. */
static int
seen_note(struct rpc_peer *peer, uint64_t id)
{
	uint32_t slot = wire_id_slot(id), old_nr = peer->seen_nr;

	if (slot >= old_nr) {
		int rc = mem_grow(&peer->seen, NULL, &peer->seen_nr, slot + 1, sizeof(*peer->seen));

		if (rc != 0)
			return rc;
		memset(peer->seen + old_nr, 0, (peer->seen_nr - old_nr) * sizeof(*peer->seen));
	}
	if (id <= peer->seen[slot])
		return -DER_ALREADY;
	peer->seen[slot] = id;
	return 0;
}

static int
serve_start(struct rpc_peer *peer, const struct rpc_op *op, const struct wire_frame *frame,
	    enum rpc_role role, struct fab_rx *rx)
{
	struct rpc_ep *ep = peer->ep;
	struct rpc_in_state *is;
	int rc;

	if (ep->closing)
		return -DER_SHUTDOWN;
	if (!ep->accept_calls)
		return -DER_NO_PERM;
	if (frame->body_len > RPC_INLINE_MAX)
		return -DER_PROTO;
	if (op == NULL)
		return -DER_UNREG;
	if (role < op->least_role)
		return -DER_NO_PERM;
	rc = op->least_role == RPC_ANYONE ? rpc_ep_admit(ep, ep->stream_nr, ep->stream_nr_max) : 0;
	if (rc != 0)
		return rc;
	if (ep->stream_nr >= ep->stream_nr_max + ep->stream_nr_max / 4 ||
	    (op->least_role == RPC_ANYONE && !co_reserve(ep->xs)))
		return -DER_AGAIN;
	is = in_get(ep);
	if (is == NULL)
		return -DER_NOMEM;
	is->id = frame->id;
	is->once = op->once;
	is->needs_role = op->least_role != RPC_ANYONE;
	is->in.ep = ep;
	is->in.peer = peer;
	is->in.role = role;
	is->in.opc = frame->opc_status;
	is->in.map_ver = frame->map_ver;
	is->in.hlc = frame->hlc;
	is->in.deadline_ns = xs_now_ns(ep->xs) + frame->left_ms * MSEC;
	is->in.body_len = frame->body_len;
	is->in.body =
	    rpc_body_keep(ep, rx, frame->body, frame->body_len, is->copy, &is->rx, &is->heap);
	rc = is->in.body == NULL ? -DER_NOMEM : co_spawn(ep->xs, serve_entry, is);
	if (rc != 0) {
		in_put(ep, is);
		return rc;
	}
	if (frame->pushed != 0)
		is->credit = rpc_credit_take(peer, frame->pushed);
	ep->stream_nr++;
	rpc_peer_hold(peer);
	list_push_back(&peer->ins, &is->link);
	return 0;
}

void
rpc_serve_request(struct rpc_peer *peer, const struct wire_frame *frame, enum rpc_role role,
		  struct fab_rx *rx)
{
	struct rpc_op *op = op_find(peer->ep, frame->opc_status);
	int rc = op != NULL && op->once ? seen_note(peer, frame->id) : 0;

	if (op != NULL)
		op->received_nr++;
	if (rc == 0)
		rc = serve_start(peer, op, frame, role, rx);
	if (rc != 0 && frame->pushed != 0)
		rpc_credit_end(rpc_credit_take(peer, frame->pushed));
	if (rc != 0 && rc != -DER_ALREADY)
		rpc_serve_refuse(peer, frame->id, rc);
}

/* --- cancellation and pings ------------------------------------------------------------------- */

static struct rpc_in_state *
in_find(const struct rpc_peer *peer, uint64_t id)
{
	list_for_each_entry (is, struct rpc_in_state, link, &peer->ins)
		if (is->id == id)
			return is;
	return NULL;
}

/* The ping was sent behind the request's data, so what has not come yet is lost. */
bool
rpc_serve_pinged(const struct rpc_peer *peer, uint64_t id)
{
	struct rpc_in_state *is = in_find(peer, id);

	if (is != NULL)
		rpc_credit_overtaken(is->credit);
	return is != NULL;
}

static void
cancelled_send(struct rpc_peer *peer, uint64_t id)
{
	struct wire_frame frame = {.type = WIRE_CANCELLED, .id = id};

	reply_send(peer, &frame, NULL, 0);
}

void
rpc_serve_cancel(struct rpc_peer *peer, uint64_t id)
{
	struct rpc_in_state *is = in_find(peer, id);

	if (is != NULL) {
		is->cancelled = true;
		rpc_bulk_wake(is, -DER_CANCELED);
	}
	if (is == NULL || is->rma_nr == 0)
		cancelled_send(peer, id);
	else
		is->cancel_ack = true;
}

void
rpc_serve_settle(struct rpc_in_state *is)
{
	if (is->rma_nr != 0 || !is->cancel_ack)
		return;
	is->cancel_ack = false;
	cancelled_send(is->in.peer, is->id);
}

void
rpc_serve_close(struct rpc_ep *ep)
{
	list_for_each_entry (peer, struct rpc_peer, link, &ep->peers)
		list_for_each_entry (state, struct rpc_in_state, link, &peer->ins)
			rpc_bulk_wake(state, -DER_SHUTDOWN);
}

void
rpc_serve_fini(struct rpc_ep *ep)
{
	struct rpc_in_state *is;
	uint32_t i;

	while ((is = list_pop_front(&ep->in_pool, struct rpc_in_state, link)) != NULL)
		free(is);
	for (i = 0; i < RPC_OPC_PAGES; i++)
		free(ep->ops[i]);
}
