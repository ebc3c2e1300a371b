/* Serves the requests that take, list and destroy the snapshots of a container. */
#include <string.h>

#include <daos_cont.h>
#include <daos_errno.h>

#include "proto/msg.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/leader/snapshots.h"
#include "server/mgmt/requests/requests.h"

/* Return the name under which the handle's snapshots are recorded. */
static char *
taker_of(struct mgmt *mgmt, struct ms_req *req, const struct st_handle *h)
{
	return arena_str(&req->arena, h->up != NULL && h->up->user != NULL ? h->up->user : "@");
}

/*
 * Record it, or (failed: an error) that it could not be taken. That too, because the command may be
 * a repetition of one that had succeeded, whose result then holds; and no late copy of this one may
 * succeed when its sender has heard that it failed.
 */
static int co_fn
record(struct mgmt *mgmt, struct ms_req *req, struct snap_op *op, int failed, uint64_t epoch,
       uint64_t *ret_epoch)
{
	const Mgmt__ContSnapCreateReq *msg = req->msg;
	Mgmt__ContSnapCreateRep *got;
	struct blob rep = {0};
	Ms__Cmd cmd;
	int rc;

	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_SNAP_CREATE);
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	cmd.pool = msg_uuid(op->pool);
	cmd.cont = msg_uuid(op->cont);
	snap_create_args_set(&cmd, (struct snap_create_args){.epoch = epoch});
	cmd.name = msg->name;
	cmd.user = op->taker;
	cmd.rc = failed;
	rc = ms_commit(mgmt, &cmd, &rep);
	if (rc == 0) {
		got = mgmt__cont_snap_create_rep__unpack(NULL, rep.len, rep.data);
		rc = got == NULL ? -DER_NOMEM : 0;
		*ret_epoch = got != NULL ? got->epoch : 0;
		mgmt__cont_snap_create_rep__free_unpacked(got, NULL);
		/* a repetition: it was taken before */
		if (rc == 0 && *ret_epoch != epoch)
			snap_op_release(mgmt, op);
	} else if (snap_is_refusal(rc)) {
		snap_op_release(mgmt, op);
	}
	blob_fini(&rep);
	return rc;
}

int co_fn
svc_cont_snap_create(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContSnapCreateReq *msg = req->msg;
	Mgmt__ContSnapCreateRep *rep =
	    ms_new(req, Mgmt__ContSnapCreateRep, mgmt__cont_snap_create_rep__init);
	const struct st_handle *h;
	struct snap_op op = {0};
	uint64_t epoch = 0;
	char *taker;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (strlen(msg->name) >= DAOS_SNAPSHOT_MAX_LEN)
		return -DER_INVAL;
	while ((h = ms_cont_handle(mgmt, &msg->cont_handle)) != NULL &&
	       ms_snap_is_being_taken(mgmt, h->cont->uuid) && !mgmt->stopping)
		co_waitq_wait(&mgmt->snap_wq, 0);
	if (h == NULL)
		return -DER_NO_HDL;
	if ((h->rights & DAOS_ACL_PERM_WRITE) == 0)
		return -DER_NO_PERM;
	taker = taker_of(mgmt, req, h);
	if (taker == NULL)
		return -DER_NOMEM;
	rc = ms_room_take(mgmt, msg->id, h->pool, &h->cont->props,
			  ROOM_SNAP_BYTES + strlen(msg->name) + strlen(taker));
	if (rc != 0)
		return rc;
	/* Whether the record is refused (name, number) shows when it is applied: only then is it
	 * known whether this is a repetition. */
	rc = snap_op_init(mgmt, &op, h->cont);
	op.taker = taker;
	if (rc == 0) {
		list_push_back(&mgmt->snap_ops, &op.link);
		rc = snap_op_take(mgmt, &op, &epoch);
		if (rc != -DER_NOTLEADER && rc != -DER_AGAIN) /* a recorded result is final */
			rc = record(mgmt, req, &op, rc, epoch, &rep->epoch);
		snap_op_end(mgmt, &op);
	}
	if (rc == 0)
		ms_snaps_tell(mgmt, op.pool, op.cont);
	snap_op_fini(&op);
	req->reply = &rep->base;
	return rc;
}

int co_fn
svc_cont_snap_list(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContSnapListReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Mgmt__ContSnapListRep *rep =
	    ms_new(req, Mgmt__ContSnapListRep, mgmt__cont_snap_list_rep__init);
	size_t bytes = 0;

	if (h == NULL)
		return -DER_NO_HDL;
	if ((h->rights & DAOS_ACL_PERM_READ) == 0)
		return -DER_NO_PERM;
	if (rep == NULL)
		return -DER_NOMEM;
	rep->snaps = arena_alloc(&req->arena, (h->cont->snap_nr + 1) * sizeof(*rep->snaps));
	if (rep->snaps == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < h->cont->snap_nr; i++) {
		const struct st_snap *s = &h->cont->snaps[i];
		Mgmt__Snapshot *m;

		if (s->epoch <= msg->after)
			continue;
		bytes += strlen(s->name) + 16;
		if (bytes > MS_REPLY_MAX) {
			rep->more = true;
			break;
		}
		m = ms_new(req, Mgmt__Snapshot, mgmt__snapshot__init);
		if (m == NULL)
			return -DER_NOMEM;
		m->epoch = s->epoch;
		m->name = s->name;
		rep->snaps[rep->n_snaps++] = m;
	}
	req->reply = &rep->base;
	return 0;
}

int co_fn
svc_cont_snap_destroy(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContSnapDestroyReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	uuid_t pool;
	uuid_t cont;
	Ms__Cmd cmd;
	int rc;

	if (h == NULL)
		return -DER_NO_HDL;
	if ((h->rights & DAOS_ACL_PERM_WRITE) == 0)
		return -DER_NO_PERM;
	if (msg->lo > msg->hi)
		return -DER_INVAL;
	uuid_copy(pool, h->pool->uuid);
	uuid_copy(cont, h->cont->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_SNAP_DESTROY);
	if (!access_may_destroy(h) && (cmd.user = taker_of(mgmt, req, h)) == NULL)
		return -DER_NOMEM;
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	cmd.pool = (ProtobufCBinaryData){.data = pool, .len = sizeof(pool)};
	cmd.cont = (ProtobufCBinaryData){.data = cont, .len = sizeof(cont)};
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0)
		ms_snaps_tell(mgmt, pool, cont);
	return rc;
}
