/*
 * Reserving space and quota on the targets for the time of one operation (reservation.h). A second
 * coroutine renews the reservation meanwhile.
 */
#include "client/object/sharing/reservation.h"

#include <daos_errno.h>

#include "base/time_units.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "client/pool/pool_internal.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"

enum { RENEW_MS = RESERVE_LEASE_MS / 10, BUSY_TRIES = 10 };

struct reservation {
	struct op *op;
	/* An arbitrary object, because every request to a target has to name one. */
	struct obj *any;
	uint64_t id;
	struct reserved_target *targets;
	uint32_t nr;
	int co_fn (*fn)(void *arg);
	void *arg;
	bool done;
	struct co_waitq ended;
};

struct request {
	struct obj_rpc rpc; /* must be the first member */
	struct reserved_target *target;
	struct obj_reserve m;
};

static int
request_build(struct obj_rpc *rpc, const struct obj_head *head, struct codec_wr *w)
{
	struct request *req = (struct request *)rpc;

	req->m.head = *head;
	obj_reserve_encode(w, &req->m);
	return 0;
}

static int
request_reply(struct obj_rpc *rpc, int status, const uint8_t *buf, size_t len)
{
	struct request *req = (struct request *)rpc;
	struct codec_rd rd;

	if (status != 0)
		return status;
	codec_rd_init(&rd, buf, len);
	reserve_space_decode(&rd, &req->target->space);
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

static bool
takes_writes(const struct pool_map *map, const struct reserved_target *target)
{
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.rank == target->rank && t.index == target->index)
			return map_role_has_shards(t.role) && t.state != TGT_ST_DOWN;
	}
	return false;
}

/* Send one request to a target, with as many of its accounts from `first` on as fit. */
static int co_fn
request_send(struct reservation *r, struct reserved_target *t, enum reserve_op op, uint32_t first)
{
	struct request req = {.target = t, .m = {.id = r->id, .op = op, .space = t->space}};
	struct obj_target target = {.rank = t->rank, .index = t->index};
	uint32_t busy_nr = 0;
	int rc;

	for (uint32_t i = first; i < t->account_nr && i - first < RESERVE_ACCOUNT_MAX; i++)
		req.m.accounts[req.m.account_nr++] = t->accounts[i];
	do {
		MAP_PIN(map, r->any->cont->pool);
		bool there = takes_writes(map, t);

		req.rpc = (struct obj_rpc){.op = r->op,
					   .obj = r->any,
					   .fixed = &target,
					   .fixed_ver = pool_map_version(map),
					   .opc = OPC_OBJ_RESERVE,
					   .change = true,
					   .build = request_build,
					   .reply = request_reply};
		rc = there ? obj_rpc_run(&req.rpc) : 0;
	} while (rc == -DER_STALE || (rc == -DER_BUSY && ++busy_nr < BUSY_TRIES));
	return rc == -DER_BUSY ? -DER_QUOTA_LIMIT : rc;
}

static int co_fn
space_ask(void *arg, uint32_t i)
{
	struct reservation *r = arg;
	struct reserved_target *t = &r->targets[i];

	t->asked = true;
	return request_send(r, t, RESERVE_SPACE, t->account_nr);
}

/* Reserve the quotas on one target. A target that has forgotten the reservation gets it again at
 * the next renewal. */
static int co_fn
quota_ask(void *arg, uint32_t i)
{
	struct reservation *r = arg;
	struct reserved_target *t = &r->targets[i];
	int rc = 0;

	for (uint32_t first = 0; rc == 0 && first < t->account_nr; first += RESERVE_ACCOUNT_MAX)
		rc = request_send(r, t, RESERVE_QUOTA, first);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* Renew the reservation on one target, and make it again if the target has forgotten it. After a
 * restart the space may be gone. The updates then go on without a reservation, and may fail. */
static int co_fn
renew(void *arg, uint32_t i)
{
	struct reservation *r = arg;
	struct reserved_target *t = &r->targets[i];

	if (!r->done && request_send(r, t, RESERVE_QUOTA, t->account_nr) == -DER_NONEXIST &&
	    space_ask(r, i) == 0)
		(void)quota_ask(r, i);
	return 0;
}

static int co_fn
give_back(void *arg, uint32_t i)
{
	struct reservation *r = arg;
	struct reserved_target *t = &r->targets[i];

	if (t->asked)
		(void)request_send(r, t, RESERVE_END, t->account_nr);
	return 0;
}

static int co_fn
run_or_renew(void *arg, uint32_t i)
{
	struct reservation *r = arg;
	int rc;

	while (i == 1 && !r->done) {
		co_waitq_wait(&r->ended, xs_now_ns(r->op->ctx->xs) + RENEW_MS * MS_NS);
		op_for_each(r->nr, OBJ_PAR_MAX, renew, r);
	}
	if (i == 1)
		return 0;
	rc = r->fn(r->arg);
	r->done = true;
	co_waitq_wake_all(&r->ended);
	return rc;
}

int co_fn
reservation_run(struct op *op, struct cont *cont, struct reserved_target *targets, uint32_t nr,
		int co_fn (*fn)(void *arg), void *arg)
{
	struct reservation r = {.op = op, .targets = targets, .nr = nr, .fn = fn, .arg = arg};
	int rc;

	if (nr == 0)
		return fn(arg);
	rc = obj_open_any(cont, oid_make(DAOS_OT_MULTI_HASHED, OC_S1, 0), DAOS_OO_RW, &r.any);
	if (rc != 0)
		return rc;
	env_rand_fill(client_env(op->ctx->client), &r.id, sizeof(r.id));
	co_waitq_init(&r.ended);
	rc = op_for_each(nr, OBJ_PAR_MAX, space_ask, &r);
	if (rc == 0)
		rc = op_for_each(nr, OBJ_PAR_MAX, quota_ask, &r);
	if (rc == 0)
		rc = op_for_each(2, 2, run_or_renew, &r);
	op_for_each(nr, OBJ_PAR_MAX, give_back, &r);
	obj_unref(r.any);
	return rc;
}
