/*
 * Keeps a request from executing twice when a rebuild has moved its object. The client asks the
 * former members whether they have committed the request, and has the new ones record that
 * (proto/object/executed.h).
 */
#include "server/object/obj_executed.h"

#include <daos_errno.h>

#include "proto/object/executed.h"
#include "server/object/obj_internal.h"

static int co_fn
executed_ask(struct cont_shard *cont, const struct obj_head *head)
{
	struct vos_dtx_id id = {.client = {head->client[0], head->client[1]}, .seq = head->seq};
	struct vos_dtx_info info = {.state = VOS_DTX_UNKNOWN};
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL)
		rc = vos_dtx_status(vos, &id, &info);
	if (rc != 0)
		return rc;
	/* A member that took part in the rebuild has nothing prepared from before it. */
	return info.state == VOS_DTX_COMMITTED || info.state == VOS_DTX_FORGOTTEN ? 0
										  : -DER_NONEXIST;
}

static int co_fn
executed_note(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head)
{
	struct vos_cont *vos;
	struct vos_opid id;
	uint64_t epoch;
	int rc = obj_epoch_next(svc, &epoch);

	if (rc == 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = vos_ids_note(vos, obj_opid(head, &id), epoch);
	return rc == -DER_ALREADY ? 0 : rc;
}

void co_fn
obj_executed_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_query m;
	int rc = obj_query_decode(in->body, in->body_len, &m);

	if (rc == 0 &&
	    (m.head.seq == 0 || (m.query_flags != EXECUTED_ASK && m.query_flags != EXECUTED_NOTE)))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = obj_begin_cont(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0)
		rc = m.query_flags == EXECUTED_ASK ? executed_ask(cont, &m.head)
						   : executed_note(svc, cont, &m.head);
	obj_finish(svc, in, cont, rc, NULL);
}
