/*
 * The leader's half of staging. OPC_DTX_STAGE has the body of the later prepare, but no epoch. It
 * stays unanswered while the member keeps the data, so cancelling it frees that. One that has only
 * the head ends the stage too, but lets its transfer finish.
 */
#include "server/dtx/update/dtx_stage.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "net/rpc/rpc_start.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"

struct dtx_stage {
	uint32_t nr;
	struct stage_call {
		struct rpc_call call;
		uint32_t target_id, shard;
	} members[];
};

/* A part that fits into its prepare needs no stage. */
static bool co_fn
member_stage(struct dtx_svc *svc, struct dtx_change *c, const struct place_shard *member,
	     struct rpc_call *call)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	struct obj_head head = *c->head;
	const struct iovec *tail = NULL;
	uint32_t tail_nr = 0;
	struct rpc_peer *peer;
	bool started;

	head.shard = member->shard;
	c->bulk = NULL;
	codec_wr_init(&w, RPC_INLINE_MAX);
	if (c->build(c, &head, &w, &tail, &tail_nr) != 0 || codec_wr_err(&w) != 0 ||
	    dtx_peer(svc, c->cont, member->target_id, &peer) != 0)
		return false;
	*call = (struct rpc_call){.opc = OPC_DTX_STAGE,
				  .map_ver = c->cont->pool->map_ver,
				  .body = &(struct iovec){w.base, w.len},
				  .body_nr = 1,
				  .bulk = c->bulk};
	started = rpc_peer_is_ready(peer) && rpc_call_start(svc->ep, peer, call) == 0;
	call->body = NULL;
	rpc_peer_put(peer);
	return started;
}

void co_fn
dtx_stage_start(struct dtx_svc *svc, struct dtx_change *c)
{
	struct dtx_group g;

	if (dtx_group_of(c->cont, c->head->oid, c->head->shard, &g) != 0)
		return;
	c->stage =
	    mem_calloc(1, sizeof(*c->stage) + g.shape.group_size * sizeof(struct stage_call));
	for (uint32_t i = 0; c->stage != NULL && i < g.shape.group_size; i++) {
		struct stage_call *m = &c->stage->members[c->stage->nr];

		m->target_id = g.members[i].target_id;
		m->shard = g.members[i].shard;
		if (g.first + i != c->head->shard && dtx_concerns(c->parts, i) &&
		    dtx_takes_part(&g.members[i]) && member_stage(svc, c, &g.members[i], &m->call))
			c->stage->nr++;
	}
}

/* Some networks can stop a transfer only by breaking the connection, which others use too. */
static void co_fn
member_drop(struct dtx_svc *svc, const struct dtx_change *c, const struct stage_call *m,
	    uint64_t deadline_ns)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	struct rpc_call call = {.opc = OPC_DTX_STAGE, .body_nr = 1, .deadline_ns = deadline_ns};
	struct obj_head head = *c->head;
	struct rpc_peer *peer;
	struct iovec body;

	head.shard = m->shard;
	codec_wr_init(&w, RPC_INLINE_MAX);
	obj_head_encode(&w, &head);
	if (codec_wr_err(&w) != 0 || dtx_peer(svc, c->cont, m->target_id, &peer) != 0)
		return;
	body = (struct iovec){w.base, w.len};
	call.body = &body;
	if (rpc_call_send(svc->ep, peer, &call) == 0)
		rpc_call_fini(&call);
	rpc_peer_put(peer);
}

void co_fn
dtx_stage_end(struct dtx_svc *svc, struct dtx_change *c, int rc)
{
	enum { DROP_MS = 250 };
	const uint64_t deadline_ns = xs_now_ns(svc->xs) + DROP_MS * 1000000ull;

	for (uint32_t i = 0; c->stage != NULL && i < c->stage->nr; i++) {
		struct rpc_call *call = &c->stage->members[i].call;

		if (rc != 0)
			member_drop(svc, c, &c->stage->members[i], deadline_ns);
		rpc_call_cancel(call);
		if (rpc_call_wait(call) == 0)
			rpc_call_fini(call);
	}
	free(c->stage);
	c->stage = NULL;
}
