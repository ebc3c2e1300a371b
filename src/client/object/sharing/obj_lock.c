/* Sending the request about file locks (OPC_OBJ_LOCK) for libdfs. */
#include "client/object/sharing/obj_lock.h"

#include <string.h>

#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "proto/object/lock_proto.h"
#include "proto/opcodes.h"

struct locking {
	struct obj_rpc rpc;
	daos_handle_t oh;
	struct obj_lock m;
	struct rpc_bulk *bulk;
	struct lock_rep *rep;
};

static int
lock_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct locking *l = container_of(r, struct locking, rpc);
	struct iovec records = {(void *)l->m.req.records,
				l->m.req.record_nr * sizeof(struct lock_record)};
	struct rpc_bulk_desc data = {records.iov_base, records.iov_len};

	if (l->m.req.record_nr > LOCK_INLINE_MAX) {
		int rc = rpc_bulk_create(r->op->ctx->ep, &records, 1, RPC_BULK_READ, &l->bulk);

		if (rc != 0)
			return rc;
		data = rpc_bulk_describe(l->bulk);
	}
	l->m.head = *head;
	l->m.data = data.bytes;
	l->m.data_len = data.len;
	obj_lock_encode(w, &l->m);
	return 0;
}

static int
lock_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	return status != 0 ? status
			   : lock_rep_decode(buf, len, container_of(r, struct locking, rpc)->rep);
}

static void
lock_end(struct obj_rpc *r)
{
	struct locking *l = container_of(r, struct locking, rpc);

	rpc_bulk_destroy(l->bulk);
	l->bulk = NULL;
}

static int co_fn
lock_op(struct op *op, void *arg)
{
	struct locking *l = arg;
	OBJ_PIN(obj, op->ctx->client, l->oh);

	if (obj == NULL)
		return -DER_NO_HDL;
	l->rpc = (struct obj_rpc){.op = op,
				  .obj = obj,
				  .group = obj_group_of(obj, &l->m.dkey),
				  .dkey = &l->m.dkey,
				  .opc = OPC_OBJ_LOCK,
				  .change = true,
				  .build = lock_build,
				  .reply = lock_reply,
				  .end = lock_end};
	return obj_rpc_run(&l->rpc);
}

int
dc_obj_lock(daos_handle_t oh, const char *key, const struct lock_req *req, struct lock_rep *ret_rep)
{
	struct locking l = {.oh = oh, .m.req = *req, .rep = ret_rep};

	d_iov_set(&l.m.dkey, (void *)key, strlen(key));
	return op_run(NULL, lock_op, &l, sizeof(l));
}
