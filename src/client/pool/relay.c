/*
 * Asking the management service through an engine (server/engine/relay.c).
 *
 * The processes of a job share their handles, and need the same things at about the same time. All
 * processes of a node choose the same engine, which asks the service once for them. Different nodes
 * choose different engines.
 *
 * This only saves requests. After any failure the caller asks the service itself, so errors,
 * resumed handles and the wait for a silent service all take their usual path.
 */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/pool/pool.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/relay.pb-c.h"

enum { CALL_MS = 1000, CHOICE_NR = 8 };

/* Choose the engine of this node: the first of a few pseudo-random choices that serves. So a
 * failure moves only the nodes that had chosen that engine. */
static const struct map_rank *
engine_choose(struct ctx *ctx, const struct pool *pool, const struct pool_map *map)
{
	uint64_t hash = hash_bytes(pool->handle, sizeof(uuid_t),
				   hash_bytes(pool->hold.node, sizeof(uuid_t), 0));

	for (uint32_t i = 0; i < CHOICE_NR; i++) {
		struct map_target t =
		    pool_map_target(map, (uint32_t)(hash_u64(hash + i) % pool_map_target_nr(map)));

		if (t.state == TGT_ST_UPIN && t.role == TGT_ROLE_IN &&
		    !ctx_peer_doubted(ctx, t.rank, 0))
			return pool_map_rank_find(map, t.rank);
	}
	return NULL;
}

/* Send a request to the node's engine. If the deadline is near, half of the time is left for asking
 * the service itself. */
static int co_fn
engine_call(struct op *op, struct pool *pool, uint64_t deadline_ns, struct rpc_call *call)
{
	uint64_t now = xs_now_fresh_ns(op->ctx->xs);
	MAP_PIN(map, pool);
	const struct map_rank *rank = engine_choose(op->ctx, pool, map);
	struct rpc_peer *peer;
	int rc = rank != NULL ? ctx_peer(op->ctx, rank->rank, rank->uri, 0, &peer) : -DER_UNREACH;

	call->deadline_ns = now + CALL_MS * MS_NS;
	if (deadline_ns != 0 && deadline_ns < now + 2 * (CALL_MS * MS_NS))
		call->deadline_ns = now / 2 + deadline_ns / 2;
	if (rc == 0)
		rc = op_rpc(op, peer, call);
	if (rank != NULL && (rc == -DER_UNREACH || rc == -DER_TIMEDOUT))
		ctx_peer_doubt(op->ctx, rank->rank, 0);
	return rc != 0 ? rc : call->status;
}

static bool
reply_take(const struct rpc_call *call, const struct ms_request *r, uint64_t *ret_age_ns)
{
	Relay__Rep *rep = relay__rep__unpack(NULL, call->reply_len, call->reply);
	ProtobufCMessage *msg;

	if (rep == NULL)
		return false;
	msg = protobuf_c_message_unpack(r->rep_desc, NULL, rep->body.len, rep->body.data);
	if (msg != NULL)
		*(ProtobufCMessage **)r->ret_rep = msg;
	if (msg != NULL && ret_age_ns != NULL)
		*ret_age_ns = rep->age_ns;
	relay__rep__free_unpacked(rep, NULL);
	return msg != NULL;
}

bool co_fn
pool_relay(struct op *op, struct pool *pool, const struct ms_request *r, uint32_t max_age_ms,
	   uint64_t *ret_age_ns)
{
	struct iovec body = {0};
	struct rpc_call call = {.opc = OPC_ENG_RELAY, .body = &body, .body_nr = 1};
	Relay__Req req = RELAY__REQ__INIT;
	CLEANUP(freep)
	uint8_t *inner = NULL;
	bool answered;

	if (atomic_load(&pool->evicted))
		return false;
	inner = mem_alloc(protobuf_c_message_get_packed_size(r->msg) + 1);
	if (inner == NULL)
		return false;
	req.opc = r->opc;
	req.body.data = inner;
	req.body.len = protobuf_c_message_pack(r->msg, inner);
	req.pool = msg_uuid(pool->uuid);
	req.max_age_ms = max_age_ms;
	body.iov_base = mem_alloc(relay__req__get_packed_size(&req));
	if (body.iov_base == NULL)
		return false;
	body.iov_len = relay__req__pack(&req, body.iov_base);
	answered = engine_call(op, pool, r->deadline_ns != 0 ? r->deadline_ns : op->deadline_ns,
			       &call) == 0 &&
		   reply_take(&call, r, ret_age_ns);
	rpc_call_fini(&call);
	free(body.iov_base);
	return answered;
}
