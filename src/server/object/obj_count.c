/*
 * Wraps the handlers of object requests, and counts the requests for the metrics. Each is counted
 * for the shard of the pool that it reaches. A request's latency runs from the turn of the event
 * loop that received it until the reply, so it includes waiting for other requests of that turn.
 * The clock is read once for each request.
 */
#include "server/object/obj_internal.h"

#include <stdlib.h>

#include "server/share/buckets.h"

void
obj_count_handle(struct rpc_in *in, void *arg)
{
	const struct obj_handler *handler = arg;
	struct obj_frame frame = {.begin_ns = xs_now_ns(handler->svc->xs)};

	list_init(&frame.update.link);
	list_init(&frame.pass.link);
	in->priv = &frame;
	handler->fn(in, handler->svc);
	list_del(&frame.update.link);
	list_del(&frame.pass.link);
	if (frame.share.debt != NULL) {
		const uint64_t begin_ns = xs_now_ns(handler->svc->xs);

		share_limits_repay(handler->svc->share.limits, &frame.share);
		in->held_ns[RPC_HELD_LIMIT] += xs_now_ns(handler->svc->xs) - begin_ns;
		if (frame.late_reply.iov_base != NULL)
			rpc_reply(in, frame.share.status, &frame.late_reply, 1);
		free(frame.late_reply.iov_base);
	}
	if (frame.share.source != NULL)
		share_leave(&handler->svc->share, &frame.share);
	in->priv = NULL;
}

void
obj_count_reply(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont, int status)
{
	enum op_result result = op_result_of(status);
	enum op_kind kind = op_kind_of(in->opc);
	struct op_stats *stats;
	uint64_t ns;

	if (kind == OP_KIND_NR || in->priv == NULL)
		return;
	stats = &cont->pool->ops[kind];
	if (result == OP_REPEATED) {
		stats->retry_nr++;
		return;
	}
	ns = xs_now_fresh_ns(svc->xs) - ((const struct obj_frame *)in->priv)->begin_ns;
	stats->error_nr += result == OP_FAILED;
	stats->sum_ns += ns;
	stats->buckets[op_bucket_of(ns)]++;
}

void
obj_count_bytes(const struct rpc_in *in, struct cont_shard *cont, uint64_t bytes)
{
	enum op_kind kind = op_kind_of(in->opc);

	if (in->priv != NULL)
		obj_share(in)->moved_bytes = bytes;
	if (kind != OP_KIND_NR)
		cont->pool->ops[kind].bytes += bytes;
}
