/*
 * The client's part in the repair after a loss of data: asking about the losses, and resetting the
 * lost groups so that they serve again (client/lib/losses.h).
 */
#include "client/object/whole/losses.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/mem.h"
#include "proto/msg.h"
#include "client/event/event.h"
#include "client/object/whole/oit.h"
#include "proto/opcodes.h"

struct reset {
	struct op *op;
	struct cont *cont;
	struct dc_losses losses;
	/* The objects that the service is to record as those of programs. */
	struct loss_list exempt;
	struct pool_map *map; /* at least as new as losses */
	/* These members belong to one round of requests to all targets. */
	struct obj *any;
	struct obj_target *targets;
	uint32_t scopes;
	uint64_t epoch;        /* the highest of the targets' clocks */
	struct codec_wr steps; /* the further steps that the targets' replies have named */
};

/* --- the management service --- */

/* Ask the service about the container's losses. If `scopes` is not 0, it also records that those
 * were reset. The caller frees *ret_rep. */
static int co_fn
service_call(const struct reset *r, uint32_t scopes, Mgmt__LossResetRep **ret_rep)
{
	Mgmt__LossResetReq req = MGMT__LOSS_RESET_REQ__INIT;

	req.cont_handle = msg_uuid(r->cont->handle);
	req.scopes = scopes;
	req.map_version = scopes != 0 ? pool_map_version(r->map) : 0;
	req.epoch = r->epoch;
	req.program_objects = r->exempt.v;
	req.n_program_objects = r->exempt.nr;
	return cont_request(r->op, r->cont,
			    &(struct ms_request){.opc = OPC_MS_LOSS_RESET,
						 .msg = &req.base,
						 .rep_desc = &mgmt__loss_reset_rep__descriptor,
						 .ret_rep = ret_rep});
}

static void
map_judge(const struct pool_map *map, const struct cont *cont, struct dc_losses *l)
{
	bool down = false, resyncs = false;

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct map_target t = pool_map_target(map, i);

		l->absence_ver = MAX(l->absence_ver, MAX(t.fseq, t.up_ver));
		if (oit_target_is_missing(map, cont, &t))
			*(t.state == TGT_ST_DOWN ? &down : &resyncs) = true;
	}
	l->whole = !down && !resyncs;
	l->gave_up_ns = atomic_load(&cont->pool->said_ns);
	if (pool_map_move(map)->phase != MOVE_NONE && pool_map_move(map)->phase != MOVE_WAIT)
		l->reset_rc = -DER_BUSY;
	else if (down || (!resyncs && pool_map_move(map)->phase == MOVE_WAIT))
		l->reset_rc = -DER_UNREACH;
	else
		l->reset_rc = resyncs ? -DER_BUSY : 0;
}

static int co_fn
losses_read(struct reset *r)
{
	Mgmt__LossResetRep *got = NULL, rep = MGMT__LOSS_RESET_REP__INIT;
	struct pool *pool = r->cont->pool;
	uint64_t chunk_max = 0;
	int rc = service_call(r, 0, &got);

	if (rc == 0) {
		rep = *got;
		chunk_max = got->id_use != NULL ? got->id_use->chunk_max : 0;
		mgmt__loss_reset_rep__free_unpacked(got, NULL);
	}
	while (rc == 0 && atomic_load(&pool->map_ver) < rep.map_version)
		rc = pool_refresh(r->op, pool, atomic_load(&pool->map_ver));
	if (rc != 0)
		return rc;
	pool_map_put(r->map);
	r->map = pool_cur_map(pool);
	r->losses = (struct dc_losses){.loss_ver = rep.loss_ver,
				       .pending = rep.pending,
				       .reset_epoch = rep.epoch,
				       .older_to = rep.older_to,
				       .chunk_max = chunk_max};
	map_judge(r->map, r->cont, &r->losses);
	return 0;
}

int co_fn
cont_losses_query(struct op *op, struct cont *cont, struct dc_losses *ret_losses)
{
	struct reset r = {.op = op, .cont = cont};
	int rc = losses_read(&r);

	pool_map_put(r.map);
	if (rc == 0)
		*ret_losses = r.losses;
	return rc;
}

/* --- the targets --- */

struct page {
	struct obj_rpc rpc;
	struct reset *reset;
	daos_obj_id_t oid; /* of a step, or nil */
	uint32_t shard;
	uint8_t position[OBJ_ANCHOR_BYTES];
	bool end;
};

static int
page_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct page *p = container_of(r, struct page, rpc);
	struct obj_query m = {.head = *head, .query_flags = p->reset->scopes};

	/* The epoch advances the target's clock, so no transaction reads from before the reset. */
	m.head.epoch = p->reset->losses.reset_epoch;
	if (!daos_obj_id_is_nil(p->oid)) {
		m.query_flags = RESET_MERGE;
		m.head.oid = p->oid;
		m.head.shard = p->shard;
	}
	d_iov_set(&m.dkey, p->position, sizeof(p->position));
	obj_query_encode(w, &m);
	return 0;
}

static int
page_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct page *p = container_of(r, struct page, rpc);
	const size_t tail_len = sizeof(p->position) + sizeof(uint64_t) + 1;
	struct codec_rd rd;
	uint64_t epoch;

	if (status != 0 || len < tail_len || (len - tail_len) % RESET_STEP_BYTES != 0)
		return status != 0 ? status : -DER_PROTO;
	if (len > tail_len)
		codec_wr_bytes(&p->reset->steps, buf, len - tail_len);
	codec_rd_init(&rd, buf + len - tail_len, tail_len);
	codec_rd_bytes(&rd, p->position, sizeof(p->position));
	epoch = codec_rd_u64(&rd);
	p->reset->epoch = MAX(p->reset->epoch, epoch);
	p->end = codec_rd_bool(&rd);
	return codec_rd_end(&rd) ?: codec_wr_err(&p->reset->steps);
}

static int co_fn
pages_call(struct page p, const struct obj_target *target)
{
	const struct reset *r = p.reset;
	int rc = 0;

	while (rc == 0 && !p.end) {
		p.rpc = (struct obj_rpc){.op = r->op,
					 .obj = r->any,
					 .fixed = target,
					 .fixed_ver = pool_map_version(r->map),
					 .opc = OPC_OBJ_RESET,
					 .build = page_build,
					 .reply = page_reply};
		rc = obj_rpc_run(&p.rpc);
	}
	return rc;
}

static int co_fn
target_call(void *arg, uint32_t i)
{
	struct reset *r = arg;

	return pages_call((struct page){.reset = r}, &r->targets[i]);
}

/* Carry out the last of r->steps. They are taken as from a stack, so that those of one group follow
 * each other. */
static int co_fn
step_call(struct reset *r)
{
	struct page p = {.reset = r};
	struct map_target t;
	struct codec_rd rd;

	r->steps.len -= RESET_STEP_BYTES;
	codec_rd_init(&rd, r->steps.base + r->steps.len, RESET_STEP_BYTES);
	p.oid.hi = codec_rd_u64(&rd);
	p.oid.lo = codec_rd_u64(&rd);
	p.shard = codec_rd_u32(&rd);
	t = pool_map_target_find(r->map, codec_rd_u32(&rd));
	if (t.id == MAP_NO_TARGET)
		return -DER_PROTO;
	return pages_call(p, &(struct obj_target){.rank = t.rank, .index = t.index});
}

static int co_fn
targets_call(struct reset *r)
{
	bool degraded;
	int rc = -DER_NOMEM;

	codec_wr_init(&r->steps, INT32_MAX);
	r->targets = mem_calloc(pool_map_target_nr(r->map) + 1, sizeof(*r->targets));
	if (r->targets != NULL)
		rc = op_for_each(oit_targets(r->map, r->cont, r->targets, &degraded), OBJ_PAR_MAX,
				 target_call, r);
	while (rc == 0 && r->steps.len > 0)
		rc = step_call(r);
	codec_wr_fini(&r->steps);
	free(r->targets);
	return rc;
}

/* --- the calls --- */

struct call {
	daos_handle_t handle;
	uint32_t scopes, loss_ver;
	struct dc_losses *losses;
	struct loss_list exempt, *ranges;
	int co_fn (*fn)(struct op *op, struct obj *obj);
};

/* Run one round of the reset. Returns -DER_STALE if the map has changed, and another round is
 * needed. The round after the service has recorded the reset waits until all targets know of it. */
static int co_fn
round_run(struct reset *r, const struct call *c)
{
	Mgmt__LossResetRep *rep;
	int rc = losses_read(r);

	if (rc != 0)
		return rc;
	if (r->losses.loss_ver != c->loss_ver)
		return -DER_RF;
	r->scopes = c->scopes & r->losses.pending;
	rc = r->scopes != 0 && r->losses.reset_rc != 0 ? r->losses.reset_rc : targets_call(r);
	if (rc != 0 || r->scopes == 0)
		return rc;
	rc = service_call(r, r->scopes, &rep);
	if (rc != 0)
		return rc;
	mgmt__loss_reset_rep__free_unpacked(rep, NULL);
	return -DER_STALE;
}

static int co_fn
reset_run(struct op *op, struct cont *cont, const struct call *c)
{
	struct reset r = {.op = op, .cont = cont};
	int rc = obj_open_any(cont, oid_make(DAOS_OT_MULTI_HASHED, OC_S1, 0), DAOS_OO_RW, &r.any);

	if (rc != 0)
		return rc;
	op->deadline_ns = 0; /* the time grows with the container; a silent server ends the wait */
	do
		rc = round_run(&r, c);
	while (rc == -DER_STALE);
	pool_map_put(r.map);
	obj_unref(r.any);
	return rc;
}

static int co_fn
programs_call(struct op *op, struct cont *cont, const struct call *c)
{
	Mgmt__LossResetRep *rep;
	int rc =
	    service_call(&(struct reset){.op = op, .cont = cont, .exempt = c->exempt}, 0, &rep);

	if (rc != 0)
		return rc;
	if (c->ranges != NULL && rep->id_use != NULL && rep->id_use->n_program_ranges > 0) {
		const size_t nr = rep->id_use->n_program_ranges;
		uint64_t *v = mem_dup(rep->id_use->program_ranges, nr * sizeof(*v));

		*c->ranges = (struct loss_list){v, v != NULL ? nr : 0};
		rc = v != NULL ? 0 : -DER_NOMEM;
	}
	mgmt__loss_reset_rep__free_unpacked(rep, NULL);
	return rc;
}

static int co_fn
cont_op(struct op *op, void *arg)
{
	const struct call *c = arg;
	CONT_PIN(cont, op->ctx->client, c->handle);
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	if (c->losses != NULL)
		rc = cont_losses_query(op, cont, c->losses);
	else
		rc = c->scopes != 0 ? reset_run(op, cont, c) : programs_call(op, cont, c);
	return rc;
}

int
dc_losses_query(daos_handle_t coh, struct dc_losses *ret_losses)
{
	struct call c = {.handle = coh, .losses = ret_losses};

	return op_run(NULL, cont_op, &c, sizeof(c));
}

static int co_fn
older_to_op(struct op *op, void *arg)
{
	const struct call *c = arg;
	CONT_PIN(cont, op->ctx->client, c->handle);
	bool has_losses;

	if (cont == NULL)
		return -DER_NO_HDL;
	MAP_PIN(map, cont->pool);
	has_losses = pool_map_move(map)->loss_ver != 0;
	return has_losses ? cont_op(op, arg) : 0;
}

int
dc_losses_older_to(daos_handle_t coh, uint64_t *ret_epoch)
{
	struct dc_losses losses = {0};
	struct call c = {.handle = coh, .losses = &losses};
	int rc = op_run(NULL, older_to_op, &c, sizeof(c));

	if (rc == 0)
		*ret_epoch = losses.older_to;
	return rc;
}

int
dc_losses_reset(daos_handle_t coh, uint32_t scopes, uint32_t loss_ver)
{
	struct call c = {.handle = coh, .scopes = scopes, .loss_ver = loss_ver};

	return op_run(NULL, cont_op, &c, sizeof(c));
}

int
dc_losses_exempt(daos_handle_t coh, struct loss_list objects)
{
	struct call c = {.handle = coh, .exempt = objects};

	return op_run(NULL, cont_op, &c, sizeof(c));
}

int
dc_program_ranges(daos_handle_t coh, struct loss_list *ret_ranges)
{
	struct call c = {.handle = coh, .ranges = ret_ranges};

	*ret_ranges = (struct loss_list){0};
	return op_run(NULL, cont_op, &c, sizeof(c));
}

static int co_fn
obj_op(struct op *op, void *arg)
{
	const struct call *c = arg;
	OBJ_PIN(obj, op->ctx->client, c->handle);

	return obj != NULL ? c->fn(op, obj) : -DER_NO_HDL;
}

int
dc_obj_groups_use_all(daos_handle_t oh)
{
	struct call c = {.handle = oh, .fn = obj_groups_use_all};

	return op_run(NULL, obj_op, &c, sizeof(c));
}

int
dc_obj_punch_everywhere(daos_handle_t oh)
{
	struct call c = {.handle = oh, .fn = obj_punch_everywhere};

	return op_run(NULL, obj_op, &c, sizeof(c));
}
