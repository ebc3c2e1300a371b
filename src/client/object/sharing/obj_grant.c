/*
 * The request RESERVE_GRANT. It reserves space on one target for the changes that a mount delays
 * (client/lib/grant.h).
 */
#define LOG_FACILITY "object"

#include "base/time_units.h"
#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/lib/grant.h"
#include "client/object/obj_internal.h"
#include "proto/object/reserve_proto.h"
#include "proto/opcodes.h"

enum { ANSWER_MS = 1500, MAPS_MAX = 4 };

static int
members_find(struct obj *obj, const daos_key_t *dkey, struct dc_members *members)
{
	uint32_t group = obj_group_of(obj, dkey);
	struct obj_layout *layout;
	int rc =
	    obj->shape.group_size <= DC_MEMBERS_MAX ? obj_layout_get(obj, &layout) : -DER_NOSYS;

	if (rc != 0)
		return rc;
	members->nr = 0;
	for (uint32_t i = 0; rc == 0 && i < obj->shape.group_size; i++) {
		struct obj_target target;

		rc = obj_layout_target(obj, layout, group, i, &target);
		if (rc == 0 && !target.absent)
			members->v[members->nr++] = (struct dc_member){target.rank, target.index};
	}
	obj_layout_put(layout);
	return rc == 0 && members->nr == 0 ? -DER_UNREACH : rc;
}

int
dc_members_get(daos_handle_t coh, daos_obj_id_t oid, const daos_key_t *dkey,
	       struct dc_members *ret_members)
{
	CONT_PIN(cont, client_default(), coh);
	struct obj *obj;
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	rc = obj_open_any(cont, oid, DAOS_OO_RO, &obj);
	if (rc == 0) {
		/* The targets would refuse its updates, so those cannot be delayed. */
		rc = obj_is_too_weak(obj) ? -DER_INVAL : members_find(obj, dkey, ret_members);
		obj_unref(obj);
	}
	return rc;
}

struct reserving {
	struct obj_rpc rpc;
	daos_handle_t coh;
	daos_obj_id_t oid;
	uint64_t session;
	struct obj_target target;
	const struct grant_ask *ask;
	struct grant_amount *granted;
};

static int
reserve_build(struct obj_rpc *rpc, const struct obj_head *head, struct codec_wr *w)
{
	const struct reserving *r = container_of(rpc, struct reserving, rpc);

	obj_reserve_encode(
	    w, &(struct obj_reserve){.head = *head, .op = RESERVE_GRANT, .grant = *r->ask});
	return 0;
}

static int
reserve_reply(struct obj_rpc *rpc, int status, const uint8_t *buf, size_t len)
{
	const struct reserving *r = container_of(rpc, struct reserving, rpc);
	struct codec_rd rd;

	if (status != 0)
		return status;
	codec_rd_init(&rd, buf, len);
	grant_amount_decode(&rd, r->granted);
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

static int co_fn
reserve_send(struct op *op, struct obj *obj, struct reserving *r)
{
	uint32_t map_ver = atomic_load(&obj->cont->pool->map_ver);
	int rc;

	r->rpc = (struct obj_rpc){.op = op,
				  .obj = obj,
				  .fixed = &r->target,
				  .fixed_ver = map_ver,
				  .opc = OPC_OBJ_RESERVE,
				  .session = r->session,
				  .from = OBJ_FROM_ONE,
				  .no_wait = true,
				  .build = reserve_build,
				  .reply = reserve_reply};
	rc = obj_rpc_run(&r->rpc);
	if (rc == -DER_UNREACH)
		(void)pool_refresh(op, obj->cont->pool, map_ver);
	return rc;
}

static int co_fn
reserve_op(struct op *op, void *arg)
{
	struct reserving *r = *(struct reserving **)arg;
	CONT_PIN(cont, op->ctx->client, r->coh);
	struct obj *obj = NULL;
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	op->deadline_ns = xs_now_fresh_ns(op->ctx->xs) + ANSWER_MS * MS_NS;
	rc = obj_open_any(cont, r->oid, DAOS_OO_RO, &obj);
	for (uint32_t i = 0; obj != NULL && i < MAPS_MAX && (i == 0 || rc == -DER_STALE); i++)
		rc = reserve_send(op, obj, r);
	obj_unref(obj);
	return rc;
}

int
dc_grant_get(daos_handle_t coh, uint64_t session, daos_obj_id_t oid, struct dc_member target,
	     const struct grant_ask *ask, struct grant_amount *ret_granted)
{
	struct reserving r = {.coh = coh,
			      .oid = oid,
			      .session = session,
			      .target = {.rank = target.rank, .index = target.index},
			      .ask = ask,
			      .granted = ret_granted};

	return op_run(NULL, reserve_op, &(struct reserving *){&r}, sizeof(struct reserving *));
}
