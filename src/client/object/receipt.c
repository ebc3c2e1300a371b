/*
 * Keeping the receipt of a job: a record of its updates from which another process can learn, after
 * this one has died, whether they were executed (receipt.h).
 */
#include "client/object/receipt.h"

#include <string.h>

#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/lib/for_dfs.h"
#include "client/object/obj_moved.h"
#include "client/object/receipt_rpc.h"
#include "proto/deleg_defs.h"
#include "proto/opcodes.h"

#define REMEMBERED_NS 300000000000ull /* targets keep a silent client's request ids for longer */

/* Return the receipt of the running job, or NULL. Requests that store delayed changes get none,
 * because those are not the job's own. Whoever wants their file fences the holder's session
 * instead. */
static struct dc_receipt *
receipt_running(void)
{
	const struct op *outermost = co_self() != NULL ? co_local() : NULL;

	return outermost != NULL && (outermost->session & SESSION_KINDS) == 0 ? outermost->receipt
									      : NULL;
}

void
dc_receipt_bind(struct dc_receipt *receipt)
{
	struct op *outermost = co_local();

	outermost->receipt = receipt;
	dc_receipt_track(false);
}

void
dc_receipt_track(bool on)
{
	if (receipt_running() != NULL)
		receipt_running()->tracking = on;
}

void
receipt_mark_partial(void)
{
	if (receipt_running() != NULL)
		receipt_running()->partial = true;
}

void
dc_receipt_clear(struct dc_receipt *receipt)
{
	for (int i = 0; i < RECEIPT_UPDATE_MAX; i++)
		receipt->updates[i].seq = 0;
	receipt->executed = receipt->overflowed = receipt->partial = false;
}

/* --- sending --- */

uint64_t co_fn
receipt_session(const struct obj_rpc *r)
{
	uint64_t bound = session_bound(), session;
	struct dc_receipt *receipt;

	if (r->session != 0 || !(r->change || r->opc == OPC_OBJ_SPREAD) ||
	    receipt_running() == NULL)
		return r->session;
	session = bound != 0 ? bound : session_try(r->op, r->obj->cont);
	receipt = receipt_running();
	if (receipt == NULL)
		return 0;
	if (session == 0 || (receipt->session != 0 && receipt->session != session))
		receipt->unfenced = true;
	if (session != 0)
		receipt->session = session;
	return bound != 0 ? 0 : session;
}

static struct dc_receipt *
receipt_tracking(const struct obj_rpc *r)
{
	struct dc_receipt *receipt = receipt_running();
	bool updates =
	    r->opc == OPC_OBJ_UPDATE || r->opc == OPC_OBJ_PUNCH || r->opc == OPC_TX_COMMIT;

	return receipt != NULL && receipt->tracking && updates ? receipt : NULL;
}

/* Find the entry of a request in a receipt, or a free entry if ident is NULL. */
static struct receipt_update *
update_find(struct dc_receipt *receipt, const struct op_ident *ident)
{
	for (struct receipt_update *u = receipt->updates; u < receipt->updates + RECEIPT_UPDATE_MAX;
	     u++)
		if (ident == NULL ? u->seq == 0
				  : u->seq == ident->seq &&
					memcmp(u->client, ident->client, sizeof(u->client)) == 0)
			return u;
	return NULL;
}

void
receipt_sending(const struct obj_rpc *r, const struct op_ident *ident, uint32_t map_ver)
{
	struct dc_receipt *receipt = receipt_tracking(r);
	struct receipt_update *u;

	if (receipt == NULL || update_find(receipt, ident) != NULL)
		return;
	u = update_find(receipt, NULL);
	if (u == NULL) {
		receipt->overflowed = true;
		return;
	}
	memcpy(u->client, ident->client, sizeof(u->client));
	u->sent_real_ns = env_real_ns(xs_env(r->op->ctx->xs));
	u->oid = r->obj->oid;
	u->group = r->group;
	u->map_ver = map_ver;
	u->seq = ident->seq;
}

/* After -DER_EP_OLD the request goes on under its id. */
void
receipt_answered(const struct obj_rpc *r, const struct op_ident *ident, int status)
{
	struct dc_receipt *receipt = receipt_tracking(r);
	struct receipt_update *u;

	if (receipt == NULL || status == -DER_EP_OLD)
		return;
	if (status == 0)
		receipt->executed = true;
	u = update_find(receipt, ident);
	if (u != NULL)
		u->seq = 0;
}

/* --- the outcome --- */

/* Ask the members of a group whether they have executed an update. Returns 0 if so, -DER_NONEXIST
 * if surely not, and otherwise -DER_TX_UNCERTAIN. One yes is proof. A no counts only if it comes
 * from all members that could have got the update. */
static int co_fn
members_ask(struct op *op, struct obj *obj, struct obj_layout *layout,
	    const struct receipt_update *u)
{
	const struct op_ident ident = {.client = {u->client[0], u->client[1]}, .seq = u->seq};
	const struct obj_rpc r = {.op = op, .obj = obj, .group = u->group};
	const struct pool_map *map = obj_layout_map(layout);
	bool sure = pool_map_version(map) == u->map_ver;

	for (uint32_t m = 0; m < obj->shape.group_size; m++) {
		struct obj_target target;
		int rc = obj_layout_target(obj, layout, u->group, m, &target);

		if (rc == 0)
			rc = target.absent ? -DER_NONEXIST
					   : obj_executed_ask(&r, &ident, map, &target);
		if (rc == 0)
			return 0;
		sure &= rc == -DER_NONEXIST;
	}
	sure &= env_real_ns(xs_env(op->ctx->xs)) - u->sent_real_ns < REMEMBERED_NS;
	return sure ? -DER_NONEXIST : -DER_TX_UNCERTAIN;
}

struct asking {
	daos_handle_t coh;
	const struct receipt_update *update;
};

static int co_fn
ask_op(struct op *op, void *arg)
{
	const struct asking *a = arg;
	CONT_PIN(cont, op->ctx->client, a->coh);
	struct obj_layout *layout = NULL;
	struct obj *obj = NULL;
	int rc = -DER_TX_UNCERTAIN;

	if (cont == NULL)
		return -DER_NO_HDL;
	if (obj_open_any(cont, a->update->oid, DAOS_OO_RO, &obj) == 0 &&
	    obj_layout_get(obj, &layout) == 0)
		rc = members_ask(op, obj, layout, a->update);
	obj_layout_put(layout);
	obj_unref(obj);
	return rc;
}

int
dc_receipt_outcome(daos_handle_t coh, const struct dc_receipt *receipt)
{
	int outcome = receipt->executed     ? 0
		      : receipt->overflowed ? -DER_TX_UNCERTAIN
					    : -DER_NONEXIST;

	for (int i = 0; i < RECEIPT_UPDATE_MAX && outcome != 0; i++) {
		struct asking a = {.coh = coh, .update = &receipt->updates[i]};
		int rc = a.update->seq != 0 ? op_run(NULL, ask_op, &a, sizeof(a)) : -DER_NONEXIST;

		if (rc != -DER_NONEXIST)
			outcome = rc;
	}
	return outcome == 0 && receipt->partial ? -DER_TX_UNCERTAIN : outcome;
}
