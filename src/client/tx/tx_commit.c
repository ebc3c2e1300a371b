/*
 * Commit: everything read and changed goes to the coordinator, the leader of one of the changes, in
 * one message, which is repeated with one identity until it has an answer (client/object:
 * obj_rpc.c). A transaction that changed nothing is done without a message: it read at one epoch.
 */
#define LOG_FACILITY "tx"

#include <stdlib.h>
#include <string.h>

#include <daos_api.h>

#include "base/coding/crc.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/log.h"
#include "client/lib/for_dfs.h"
#include "client/lib/delegation.h"
#include "client/object/obj_csum.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"
#include "net/rpc/rpc_credit.h"
#include "proto/opcodes.h"

struct commit {
	struct obj_rpc rpc;
	struct tx_rw *rw;
	struct codec_wr list;
	uint32_t op_nr;
	uint32_t proof_map_ver; /* not 0: the list has proofs that hold only under this map */
	struct iovec iov;
	struct rpc_bulk *bulk; /* of this attempt */
	struct tx_rep rep;
};

/* --- the list --- */

/* The data of an update is the end of its body, and goes straight into the list. */
static int
body_put(struct commit *cm, const struct tx_change *c, struct codec_wr *body)
{
	const uint64_t bytes = c->punch ? 0 : c->bytes;
	struct tx_op op = {
	    .kind = c->punch ? TX_OP_PUNCH : TX_OP_UPDATE,
	    .number = c->number,
	    .len = (uint32_t)(body->len + bytes),
	};
	int rc = codec_wr_err(body);
	uint8_t *data = NULL;

	if (rc == 0 && cm->op_nr++ == TX_OPS_MAX)
		rc = -DER_OVERFLOW;
	if (rc == 0) {
		tx_op_encode(&cm->list, &op);
		codec_wr_bytes(&cm->list, body->base, body->len);
		data = bytes > 0 ? codec_wr_ref(&cm->list, bytes) : NULL;
	}
	if (data != NULL)
		iov_to_buf(c->iov, (int)c->iov_nr, 0, data, bytes);
	codec_wr_fini(body);
	return rc;
}

static struct obj_head
head_of(const struct tx_change *c, uint32_t group)
{
	return (struct obj_head){
	    .oid = c->obj->oid,
	    .shard = group * c->obj->shape.group_size,
	    .flags = c->cond,
	    .seen = c->seen,
	    .dir = c->obj->dir,
	};
}

/* Members of which one leads it, by the mask of obj_rpc. */
static uint32_t
concerned(const struct tx_change *c)
{
	return obj_is_ec(c->obj) && !c->punch
		   ? ec_concerned(c->obj->oid, &c->obj->ec, c->dkey.iov_buf, c->dkey.iov_len,
				  c->iods, c->iod_nr)
		   : c->members;
}

/* The groups that it changes: returns the first. */
static uint32_t
groups_of(const struct tx_change *c, uint32_t *ret_end)
{
	uint32_t first = c->has_dkey ? obj_group_of(c->obj, &c->dkey) : 0;

	if (c->is_short)
		first = obj_group_at(c->obj, 0);
	*ret_end = c->has_dkey || c->is_short ? first + 1 : c->obj->shape.group_nr;
	return first;
}

static bool
stores(const struct tx_change *c)
{
	for (uint32_t i = 0; i < c->iod_nr; i++)
		if (c->iods[i].iod_size != 0)
			return true;
	return false;
}

/* With the checksums of the data, however many: the list is in a bulk itself if it is long. */
static int co_fn
update_encode(const struct tx_change *c, struct obj_rw *m, struct codec_wr *body)
{
	struct obj_io io = {
	    .iod_nr = c->iod_nr,
	    .iods = c->iods,
	    .sizes = c->sizes,
	    .iov = c->iov,
	    .iov_nr = c->iov_nr,
	};
	struct rw_sums sums;
	int rc = rw_sums_make(&sums, c->obj, &io);

	if (rc == 0 && sums.total > 0) {
		m->rw_flags |= OBJ_RW_SUMS;
		m->sums = (struct obj_sums){.bytes = sums.bytes, .sum = sums.sum};
	}
	if (rc == 0) {
		codec_wr_init(body, 2 * TX_BYTES_MAX);
		obj_rw_encode(body, m);
	}
	rw_sums_fini(&sums);
	return rc;
}

static int co_fn
put_update(struct commit *cm, const struct tx_change *c)
{
	struct obj *obj = c->obj;
	uint32_t group = obj_group_of(obj, &c->dkey), map_ver = obj_map_ver(obj);
	struct obj_rw m = {
	    .head = head_of(c, group),
	    .dkey = c->dkey,
	    .iod_nr = c->iod_nr,
	    .iods = c->iods,
	    .inl_len = (uint32_t)c->bytes,
	};
	struct codec_wr body;
	int rc = 0;

	if (obj->shape.group_nr > 1 && stores(c))
		rc = obj_groups_enter(cm->rpc.op, obj, &c->dkey, &m.proof);
	if (rc != 0)
		return rc;
	if (m.proof != 0)
		m.rw_flags |= OBJ_RW_PROOF;
	if (m.proof != 0 && obj_has_summary(obj) && cm->proof_map_ver == 0)
		cm->proof_map_ver = map_ver;
	rc = update_encode(c, &m, &body);
	return rc != 0 ? rc : body_put(cm, c, &body);
}

static int
put_punch(struct commit *cm, const struct tx_change *c)
{
	uint32_t end, first = groups_of(c, &end);
	int rc = 0;

	for (uint32_t g = first; rc == 0 && g < end; g++) {
		struct obj_punch m = {
		    .head = head_of(c, g),
		    .has_dkey = c->has_dkey,
		    .dkey = c->dkey,
		    .akey_nr = c->akey_nr,
		    .akeys = c->akeys,
		    .groups = c->is_short ? OBJ_PUNCH_ALONE : OBJ_PUNCH_PLAIN,
		    .members = c->members,
		};
		struct codec_wr body;

		codec_wr_init(&body, TX_BYTES_MAX);
		obj_punch_encode(&body, &m);
		rc = body_put(cm, c, &body);
	}
	return rc;
}

enum { ENTERING_MAX = 64 };

struct entering {
	struct op *op;
	const struct tx_change *v[ENTERING_MAX];
};

static int co_fn
array_enter(void *arg, uint32_t i)
{
	const struct entering *e = arg;

	return obj_groups_enter(e->op, e->v[i]->obj, &e->v[i]->dkey, &(uint64_t){0});
}

/* Get the proofs of several arrays in one round trip. put_update() would take one for each. */
static int co_fn
arrays_enter(const struct commit *cm)
{
	struct entering e = {.op = cm->rpc.op};
	uint32_t nr = 0;

	list_for_each_entry (c, const struct tx_change, link, &cm->rw->changes)
		if (nr < ENTERING_MAX && obj_has_summary(c->obj) && stores(c) &&
		    obj_group_of(c->obj, &c->dkey) != obj_group_at(c->obj, 0) &&
		    (nr == 0 || e.v[nr - 1]->obj != c->obj))
			e.v[nr++] = c;
	return nr > 1 ? op_for_each(nr, nr, array_enter, &e) : 0;
}

static int co_fn
list_make(struct commit *cm)
{
	struct list *l;
	int rc = arrays_enter(cm);

	codec_wr_init(&cm->list, TX_BYTES_MAX);
	cm->op_nr = 0;
	cm->proof_map_ver = 0;
	for (l = cm->rw->changes.next; rc == 0 && l != &cm->rw->changes; l = l->next) {
		const struct tx_change *c = list_entry(l, struct tx_change, link);

		rc = c->punch ? put_punch(cm, c) : put_update(cm, c);
	}
	for (l = cm->rw->read_list.next; rc == 0 && l != &cm->rw->read_list; l = l->next)
		tx_read_encode(&cm->list, &list_entry(l, struct tx_read_rec, link)->read);
	if (rc == 0)
		rc = codec_wr_err(&cm->list);
	return rc == -DER_OVERFLOW ? -DER_REC2BIG : rc;
}

/* --- the message --- */

static bool
proofs_outdated(const struct commit *cm)
{
	return cm->proof_map_ver != 0 && cm->proof_map_ver != obj_map_ver(cm->rpc.obj);
}

static int
commit_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct commit *cm = container_of(r, struct commit, rpc);
	struct tx_msg m = {
	    .head = *head,
	    .since = cm->rw->read_nr > 0 ? cm->rw->tx.epoch : 0,
	    .op_nr = cm->op_nr,
	    .read_nr = cm->rw->read_nr,
	    .list_len = (uint32_t)cm->list.len,
	};

	if (proofs_outdated(cm))
		return -DER_EP_OLD;
	m.head.view = (cm->rw->flags & DC_TF_NO_HISTORY) == 0;
	m.head.waits_since_ns = cm->rw->tx.waits_since_ns;
	m.head.relies = (cm->rw->flags & DC_TF_RELIES) != 0;
	r->data_bytes = cm->list.len;
	cm->iov = (struct iovec){.iov_base = cm->list.base, .iov_len = cm->list.len};
	if (cm->list.len > TX_LIST_INLINE_MAX) {
		struct rpc_bulk_desc desc;
		int rc = rpc_bulk_create(r->op->ctx->ep, &cm->iov, 1,
					 RPC_BULK_READ | RPC_BULK_AHEAD, &cm->bulk);

		if (rc != 0)
			return rc;
		r->bulk = cm->bulk;
		desc = rpc_bulk_describe(cm->bulk);
		m.bulk = desc.bytes;
		m.bulk_len = desc.len;
		m.crc = crc32c(0, cm->list.base, cm->list.len);
	} else {
		r->tail = &cm->iov;
		r->tail_nr = 1;
	}
	tx_msg_encode(w, &m);
	return 0;
}

static void
commit_end(struct obj_rpc *r)
{
	struct commit *cm = container_of(r, struct commit, rpc);

	if (cm->bulk != NULL)
		rpc_bulk_destroy(cm->bulk);
	cm->bulk = NULL;
}

static int
commit_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct commit *cm = container_of(r, struct commit, rpc);

	return status != 0 ? status : tx_rep_decode(buf, len, &cm->rep);
}

/* Each group that is changed takes part. */
static bool
commit_lost_too(struct obj_rpc *r, const struct pool_gone *gone)
{
	const struct commit *cm = container_of(r, struct commit, rpc);

	list_for_each_entry (c, const struct tx_change, link, &cm->rw->changes) {
		uint32_t end, g = groups_of(c, &end);

		for (; g < end; g++)
			if (obj_group_lost(c->obj, g, true, concerned(c), gone))
				return true;
	}
	return false;
}

/* A group refused the proof that it is entered: somebody punched the object, or it was restarted.
 * Which one it was nobody says. */
static void
forget_proofs(struct tx_rw *rw)
{
	list_for_each_entry (change, struct tx_change, link, &rw->changes)
		obj_groups_forget(change->obj, UINT64_MAX);
}

static int co_fn
commit_send(struct commit *cm)
{
	struct op_ident ident;
	int rc;

	op_ident_begin(cm->rpc.op, &ident);
	cm->rpc.ident = &ident;
	do {
		rc = list_make(cm);
		if (rc == 0)
			rc = obj_rpc_run(&cm->rpc);
		codec_wr_fini(&cm->list);
		if (rc == -DER_EP_OLD) {
			ident.open = true; /* other participants may hold their part */
			if (!proofs_outdated(cm))
				forget_proofs(cm->rw);
		}
	} while (rc == -DER_EP_OLD);
	op_ident_end(cm->rpc.op, &ident);
	return rc;
}

static bool
only_removes(const struct tx_rw *rw)
{
	list_for_each_entry (c, const struct tx_change, link, &rw->changes)
		if (!c->punch && stores(c))
			return false;
	return true;
}

/* The change whose leader coordinates: of an object with copies if there is one, because another
 * member can then decide (server/object/obj_tx.c finds the same). */
static const struct tx_change *
lead_of(const struct tx_rw *rw)
{
	list_for_each_entry (c, const struct tx_change, link, &rw->changes)
		if (c->obj->shape.group_size > 1 && !c->is_short)
			return c;
	return list_first(&rw->changes, struct tx_change, link);
}

int co_fn
tx_commit(struct op *op, struct tx_rw *rw)
{
	struct commit cm = {
	    .rpc =
		{
		    .op = op,
		    .opc = OPC_TX_COMMIT,
		    .change = true,
		    .build = commit_build,
		    .reply = commit_reply,
		    .end = commit_end,
		    .lost_too = commit_lost_too,
		},
	    .rw = rw,
	};
	const struct tx_change *lead;
	struct obj_full full = {0};
	int rc;

	INVARIANT(rw->state == TX_COMMITTING);
	INVARIANT((rw->flags & DAOS_TF_RDONLY) == 0 || list_empty(&rw->changes));
	op->tx = &rw->tx; /* -DER_TX_RESTART is an answer */
	if (list_empty(&rw->changes)) {
		if (rw->tx.epoch == 0)
			rw->tx.epoch = client_hlc(rw->tx.client);
		op->tx = NULL;
		return 0;
	}
	lead = lead_of(rw);
	cm.rpc.obj = lead->obj;
	full.cont = lead->obj->cont;
	if ((rw->flags & DC_TF_RELIES) == 0) /* a delayed change cannot be refused any more */
		full.punch = &cm.rpc;
	if (lead->has_dkey)
		cm.rpc.dkey = &lead->dkey;
	cm.rpc.group = groups_of(lead, &(uint32_t){0});
	cm.rpc.among = concerned(lead);
	do
		rc = commit_send(&cm);
	while ((rw->flags & DC_TF_NO_WAIT) == 0 && only_removes(rw) &&
	       obj_full_again(op, &full, rc));
	op->tx = NULL; /* it is pinned by who called */
	INVARIANT(rc != 0 || rw->read_nr == 0 || cm.rep.epoch > rw->tx.epoch);
	if (rc == 0)
		rw->tx.epoch = cm.rep.epoch;
	return rc;
}
