/*
 * Committing a window: a series of pieces of a write that the targets have staged (window.h). The
 * commit is that of a transaction whose changes only name the staged data.
 *
 * The leader of the last piece coordinates. Where a write begins with an overwrite, that piece is
 * the likeliest to be staged, and a coordinator needs a part of its own.
 */
#define LOG_FACILITY "tx"

#include "client/tx/window.h"

#include "base/cleanup.h"
#include "client/object/obj_internal.h"
#include "proto/opcodes.h"

struct window_call {
	struct obj_rpc rpc;
	struct window *w;
	enum tx_window kind;
	daos_key_t dkey; /* of the last piece */
	struct codec_wr list;
	struct iovec list_iov;
	/* If it is not 0, the list has proofs that hold only under the map of this version. */
	uint32_t proof_map_ver;
	bool is_sent;
};

static daos_key_t
piece_dkey(struct window_piece *piece)
{
	daos_key_t dkey;

	d_iov_set(&dkey, &piece->dkey, sizeof(piece->dkey));
	return dkey;
}

static int co_fn
piece_prove(struct window_call *call, struct obj_rw *m)
{
	const struct window *w = call->w;
	const uint32_t map_ver = obj_map_ver(w->obj);
	const int rc = obj_groups_enter(w->op, w->obj, &m->dkey, &m->proof);

	if (rc != 0 || m->proof == 0)
		return rc;
	m->rw_flags |= OBJ_RW_PROOF;
	if (obj_has_summary(w->obj) && call->proof_map_ver == 0)
		call->proof_map_ver = map_ver;
	/* A truncation has not told a group that was not in use. */
	return w->uncut_since != 0 && obj_truncated(w->obj) > w->uncut_since ? WINDOW_CUT : 0;
}

static int co_fn
piece_put(struct window_call *call, struct window_piece *piece)
{
	struct obj *obj = call->w->obj;
	struct obj_rw m = {
	    .head.oid = obj->oid,
	    .rw_flags =
		(obj_is_ec(obj) ? OBJ_RW_PARITY : 0) | (piece->name != 0 ? OBJ_RW_NAMED : 0),
	    .dkey = piece_dkey(piece),
	    .iod_nr = 1,
	    .iods = &piece->iod,
	    .span = piece->span,
	    .name = piece->name,
	    .stage.id = piece->id,
	    .uncut_since = call->w->uncut_since,
	};
	CLEANUP(codec_wr_fini)
	struct codec_wr body;
	int rc = 0;

	codec_wr_init(&body, TX_LIST_INLINE_MAX);
	m.head.shard = obj_group_of(obj, &m.dkey) * obj->shape.group_size;
	if (obj->shape.group_nr > 1 && call->kind != TX_WINDOW_DROP)
		rc = piece_prove(call, &m);
	if (rc != 0)
		return rc;
	obj_rw_encode(&body, &m);
	tx_op_encode(&call->list,
		     &(struct tx_op){.kind = TX_OP_UPDATE, .body = body.base, .len = body.len});
	return codec_wr_err(&body) ?: codec_wr_err(&call->list);
}

static bool
window_proofs_are_old(const struct window_call *call)
{
	return call->proof_map_ver != 0 && call->proof_map_ver != obj_map_ver(call->w->obj);
}

static int
window_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct window_call *call = container_of(r, struct window_call, rpc);
	const struct tx_msg m = {.head = *head,
				 .window = call->kind,
				 .op_nr = call->w->nr,
				 .list_len = (uint32_t)call->list.len};

	if (call->is_sent && call->kind != TX_WINDOW_COMMIT)
		return -DER_TX_UNCERTAIN;
	if (window_proofs_are_old(call))
		return -DER_EP_OLD;
	call->is_sent = true;
	call->list_iov = (struct iovec){call->list.base, call->list.len};
	r->tail = &call->list_iov;
	r->tail_nr = 1;
	tx_msg_encode(w, &m);
	return 0;
}

static int
window_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct window *w = container_of(r, struct window_call, rpc)->w;
	struct tx_rep rep;
	const int rc = status ?: tx_rep_decode(buf, len, &rep);

	if (rc == 0)
		w->epoch = rep.epoch;
	return rc;
}

/* Is the group of any piece lost? All of them take part in the commit. */
static bool
window_lost_too(struct obj_rpc *r, const struct pool_gone *gone)
{
	struct window *w = container_of(r, struct window_call, rpc)->w;
	struct obj *obj = w->obj;

	for (struct window_piece *piece = w->pieces; piece < w->pieces + w->nr; piece++) {
		const daos_key_t dkey = piece_dkey(piece);
		const uint32_t among = obj_is_ec(obj)
					   ? ec_concerned(obj->oid, &obj->ec, dkey.iov_buf,
							  dkey.iov_len, &piece->iod, 1)
					   : 0;

		if (obj_group_lost(obj, obj_group_of(obj, &dkey), true, among, gone))
			return true;
	}
	return false;
}

static int co_fn
window_send(struct window *w, enum tx_window kind)
{
	struct window_call call = {
	    .rpc =
		{
		    .op = w->op,
		    .obj = w->obj,
		    .dkey = &call.dkey,
		    .opc = OPC_TX_COMMIT,
		    .change = true,
		    .with_cap = true, /* a participant that asked for it would cost the attempt */
		    .no_wait = kind == TX_WINDOW_DROP,
		    .ident = &w->ident,
		    .build = window_build,
		    .reply = window_reply,
		    .lost_too = window_lost_too,
		},
	    .w = w,
	    .kind = kind,
	    .dkey = piece_dkey(&w->pieces[w->nr - 1]),
	};
	int rc = 0;

	call.rpc.group = obj_group_of(w->obj, &call.dkey);
	codec_wr_init(&call.list, RPC_INLINE_MAX);
	for (uint32_t i = w->nr; rc == 0 && i-- > 0;)
		rc = piece_put(&call, &w->pieces[i]);
	if (rc == 0)
		rc = obj_rpc_run(&call.rpc);
	codec_wr_fini(&call.list);
	w->doubt_epoch = w->doubt_epoch ?: call.rpc.doubt_epoch;
	if (rc == -DER_EP_OLD) {
		w->ident.open |= call.is_sent; /* other participants may hold their part */
		if (!window_proofs_are_old(&call))
			obj_groups_forget(w->obj, UINT64_MAX);
	}
	return rc;
}

int co_fn
window_commit_early(struct window *w)
{
	const int rc = window_send(w, TX_WINDOW_EARLY);

	return rc == -DER_EP_OLD ? -DER_TX_UNCERTAIN : rc;
}

int co_fn
window_commit(struct window *w)
{
	int rc;

	do
		rc = window_send(w, TX_WINDOW_COMMIT);
	while (rc == -DER_EP_OLD);
	return rc;
}

void co_fn
window_drop(struct window *w)
{
	const bool was_open = w->ident.open;

	(void)window_send(w, TX_WINDOW_DROP);
	w->ident.open = was_open; /* its answer says nothing of the commit */
}
