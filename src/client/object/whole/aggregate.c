/*
 * Asking for aggregation. Every target that is there is told the epoch, and works up to it in the
 * background, whatever the pool's `reclaim` says (server/engine/target.c).
 */
#include <daos_cont.h>

#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "proto/opcodes.h"

struct ask {
	struct op *op;
	struct obj *any; /* stands for "objects" in requests to targets */
	struct pool_map *map;
};

static int
ask_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	obj_query_encode(w, &(struct obj_query){.head = *head});
	return 0;
}

static int
ask_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	return status;
}

static int co_fn
ask_target(void *arg, uint32_t i)
{
	const struct ask *ask = arg;
	struct map_target t = pool_map_target(ask->map, i);
	struct obj_target target = {.rank = t.rank, .index = t.index};
	struct obj_rpc rpc = {
	    .op = ask->op,
	    .obj = ask->any,
	    .fixed = &target,
	    .fixed_ver = pool_map_version(ask->map),
	    .opc = OPC_OBJ_AGGREGATE,
	    .build = ask_build,
	    .reply = ask_reply,
	};

	if (!map_role_has_shards(t.role) || t.state == TGT_ST_DOWN)
		return 0;
	return obj_rpc_run(&rpc);
}

struct aggregate_args {
	daos_handle_t coh;
	daos_epoch_t epoch;
};

static int co_fn
aggregate_op(struct op *op, void *arg)
{
	struct aggregate_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	struct ask ask = {.op = op};
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	rc = obj_open_any(cont, oid_make(DAOS_OT_MULTI_HASHED, OC_S1, 0), DAOS_OO_RO, &ask.any);
	if (rc != 0)
		return rc;
	op->epoch = args->epoch == 0 || args->epoch == DAOS_EPOCH_MAX ? OBJ_EPOCH_NOW : args->epoch;
	do {
		ask.map = pool_cur_map(ask.any->cont->pool);
		rc = op_for_each(pool_map_target_nr(ask.map), OBJ_PAR_MAX, ask_target, &ask);
		pool_map_put(ask.map);
	} while (rc == -DER_STALE);
	obj_unref(ask.any);
	return rc;
}

int
daos_cont_aggregate(daos_handle_t coh, daos_epoch_t epoch, daos_event_t *ev)
{
	struct aggregate_args args = {.coh = coh, .epoch = epoch};

	return op_run(ev, aggregate_op, &args, sizeof(args));
}
