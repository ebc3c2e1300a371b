/*
 * The order of the pieces of a write. The leader of a piece posts its result under the piece's
 * ticket, and the leader of the next piece asks for it. README.md has the protocol.
 *
 * The table is set-associative, and a result replaces the oldest of its set. One that is lost makes
 * the pieces behind it wait in vain, and the client then repeats them.
 */
#include "server/object/wide/order.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "net/rpc/rpc_alive.h"
#include "server/dtx/dtx_group.h"
#include "server/object/obj_quota.h"
#include "server/object/wide/cut.h"
#include "store/vos/vos_stream.h"

enum {
	SET_NR = 256,
	SLOT_NR = 16,
	ASK_MS = 250, /* between two questions, the leader looks whether its client has left */
	WAIT_MS = 2000,
	ROOM_BYTES = OBJ_BUF_BYTES / 2,
};

struct order_table {
	struct order_set {
		struct order_slot {
			uint64_t ticket;
			uint64_t alive_ns; /* of the client */
			struct piece_rep result;
		} slots[SLOT_NR];
		uint32_t post_nr;
		struct co_waitq posted;
	} sets[SET_NR];
};

static struct order_set *
set_get(struct obj_svc *svc, uint64_t ticket)
{
	if (svc->wide.order == NULL) {
		svc->wide.order = mem_new(struct order_table);
		for (uint32_t i = 0; svc->wide.order != NULL && i < SET_NR; i++)
			co_waitq_init(&svc->wide.order->sets[i].posted);
	}
	return svc->wide.order != NULL ? &svc->wide.order->sets[ticket % SET_NR] : NULL;
}

static struct order_slot *
slot_find(struct order_set *set, uint64_t ticket)
{
	for (struct order_slot *slot = set->slots; slot < set->slots + SLOT_NR; slot++)
		if (slot->ticket == ticket)
			return slot;
	return NULL;
}

/* Updates that wait leave half of the buffers to those that they wait for. */
bool
obj_order_room_take(struct obj_svc *svc, uint64_t bytes)
{
	if (bytes > ROOM_BYTES - svc->wide.waiting_bytes)
		return false;
	svc->wide.waiting_bytes += bytes;
	return true;
}

void
obj_order_room_put(struct obj_svc *svc, uint64_t bytes)
{
	svc->wide.waiting_bytes -= bytes;
}

void
obj_order_post(struct obj_svc *svc, const struct share_request *request,
	       const struct obj_order *order, uint64_t epoch)
{
	const int status = request->status;
	struct order_slot *slot;
	struct order_set *set;

	/* After another error, the client repeats the request. */
	if (order->ticket == 0 || (status != 0 && !refused_is_final(status)))
		return;
	set = set_get(svc, order->ticket);
	if (set == NULL)
		return;
	slot = slot_find(set, order->ticket) ?: &set->slots[set->post_nr++ % SLOT_NR];
	slot->ticket = order->ticket;
	slot->alive_ns = MAX(request->begin_ns, request->alive_ns);
	slot->result = (struct piece_rep){.epoch = status == 0 ? epoch : 0, .open = order->after};
	co_waitq_wake_all(&set->posted);
}

/* -DER_BUSY: ask again. */
static int co_fn
result_await(struct obj_svc *svc, uint64_t ticket, struct piece_rep *ret_result)
{
	const uint64_t until_ns = xs_now_ns(svc->xs) + ASK_MS * MS_NS;
	struct order_set *set = set_get(svc, ticket);
	const struct order_slot *slot;

	if (set == NULL)
		return -DER_NOMEM;
	while ((slot = slot_find(set, ticket)) == NULL)
		if (co_waitq_wait(&set->posted, until_ns) != 0)
			return -DER_BUSY;
	*ret_result = slot->result;
	ret_result->quiet_ns = xs_now_ns(svc->xs) - slot->alive_ns;
	return 0;
}

void
obj_piece_handle(struct rpc_in *in, void *arg)
{
	struct piece_rep result;
	uint8_t buf[PIECE_REP_BYTES];
	struct codec_rd rd;
	struct codec_wr w;
	uint64_t ticket;
	int rc;

	codec_rd_init(&rd, in->body, in->body_len);
	ticket = codec_rd_u64(&rd);
	rc = codec_rd_end(&rd) ?: result_await(arg, ticket, &result);
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	if (rc == 0)
		piece_rep_encode(&w, &result);
	rpc_reply(in, rc, &(struct iovec){w.base, w.len}, 1);
}

static int
leader_find(const struct cont_shard *cont, daos_obj_id_t oid, uint64_t dkey,
	    uint32_t *ret_target_id)
{
	struct dtx_group g;
	uint32_t number, member = 0;
	int rc = oclass_shape(cont->pool->map, daos_obj_id2class(oid), cont->place_flags, &g.shape);

	if (rc != 0)
		return rc;
	number = g.shape.group_nr > 1 ? place_dkey_group(oid, &g.shape, &dkey, sizeof(dkey)) : 0;
	rc = dtx_group_of(cont, oid, number * g.shape.group_size, &g);
	if (rc == 0 && g.shape.group_size > 1)
		member = dtx_leader_of(&g, oid, &dkey, sizeof(dkey), 0);
	if (rc != 0 || member == PLACE_NONE)
		return -DER_AGAIN;
	*ret_target_id = g.members[member].target_id;
	return 0;
}

static int co_fn
result_ask(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid,
	   struct obj_piece piece, struct piece_rep *ret_result)
{
	uint8_t buf[sizeof(piece.ticket)];
	struct rpc_call call = {.opc = OPC_OBJ_PIECE,
				.body = &(struct iovec){buf, sizeof(buf)},
				.body_nr = 1,
				.deadline_ns = xs_now_ns(svc->xs) + WAIT_MS * MS_NS};
	struct rpc_peer *peer;
	struct codec_wr w;
	uint32_t target_id;
	int rc = leader_find(cont, oid, piece.dkey, &target_id);

	if (rc == 0 && dtx_is_self(svc->dtx, cont, target_id))
		return result_await(svc, piece.ticket, ret_result);
	rc = rc ?: dtx_peer(svc->dtx, cont, target_id, &peer);
	if (rc != 0)
		return rc;
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	codec_wr_u64(&w, piece.ticket);
	rc = rpc_call_send(svc->dtx->ep, peer, &call);
	rpc_peer_put(peer);
	if (rc != 0)
		return rc;
	rc = call.status ?: piece_rep_decode(call.reply, call.reply_len, ret_result);
	rpc_call_fini(&call);
	return rc;
}

/* A ping of the client would delay all later pieces, so they share what they know of it. */
static void
alive_note(struct obj_svc *svc, const struct rpc_in *in, uint64_t quiet_ns)
{
	const uint64_t now_ns = xs_now_ns(svc->xs);

	obj_share(in)->alive_ns = MAX(obj_share(in)->alive_ns, now_ns - MIN(quiet_ns, now_ns));
}

int co_fn
obj_order_wait(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	       const struct obj_rw *m, struct vos_update *up)
{
	struct obj_frame *frame = in->priv;
	struct obj_piece piece = m->order.after;
	uint64_t until_ns;

	if (up != NULL) {
		alive_note(svc, in, 0); /* it has just sent the data */
		vos_update_write_ahead(up);
	}
	until_ns = xs_now_ns(svc->xs) + WAIT_MS * MS_NS;
	while (piece.ticket != 0) {
		struct piece_rep result;
		int rc;

		if (xs_now_ns(svc->xs) >= until_ns || rpc_caller_has_left(in))
			return -DER_NONEXIST;
		rc = result_ask(svc, cont, m->head.oid, piece, &result);
		if (rc == -DER_BUSY)
			continue;
		if (rc != 0 || result.epoch == 0 ||
		    svc->dtx->ops->clock(svc->dtx->ops_arg, result.epoch) != 0)
			return -DER_NONEXIST;
		alive_note(svc, in, result.quiet_ns);
		piece = result.open;
	}
	/* The client repeats it as an ordinary update, which then gets the quota's answer. */
	if (frame->unpaid != NULL && obj_charge_take(svc, in, cont, frame->unpaid) != 0)
		return -DER_NONEXIST;
	frame->unpaid = NULL;
	return obj_wanted_check(svc, in);
}
