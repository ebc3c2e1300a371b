/*
 * Gives a rollback to a snapshot exclusive use of its container (proto/rollback.h).
 *
 * One command sets PROP_CO_ROLLBACK, which keeps others from opening the container's present state.
 * If other handles use that state, the command fails, or with `force` evicts them. The reply waits
 * until no engine accepts their capabilities.
 *
 * The same command with epoch 0 clears the property, and treats other handles in the same way.
 * Nobody can therefore reopen a half-restored container for use while a rollback is still changing
 * it.
 */
#include "proto/msg.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/clients/clients.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/rights.h"

static bool
may_roll_back(const struct st_handle *h)
{
	return (h->rights & DAOS_ACL_PERM_WRITE) != 0 && access_may_destroy(h);
}

static int co_fn
commit_and_revoke(struct mgmt *mgmt, Ms__Cmd *cmd, const struct st_cont *cont)
{
	uuid_t pool_uuid, cont_uuid;

	uuid_copy(pool_uuid, cont->pool->uuid);
	uuid_copy(cont_uuid, cont->uuid);
	cmd->pool = msg_uuid(pool_uuid);
	cmd->cont = msg_uuid(cont_uuid);
	return ms_commit(mgmt, cmd, NULL) ?: ms_revoke(mgmt, pool_uuid, cont_uuid);
}

int co_fn
svc_cont_rollback(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContRollbackReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Ms__Cmd cmd;

	if (h == NULL)
		return -DER_NO_HDL;
	if (!may_roll_back(h))
		return -DER_NO_PERM;
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_ROLLBACK);
	ms_cmd_ident(&cmd, msg->id);
	ms_history_attach(req, &cmd);
	cmd.req = (ProtobufCBinaryData){.data = (uint8_t *)req->body, .len = req->body_len};
	return commit_and_revoke(mgmt, &cmd, h->cont);
}

int co_fn
ms_rollback_sessions_end(struct mgmt *mgmt, const struct st_handle *h)
{
	Ms__Cmd cmd;

	if (!may_roll_back(h))
		return -DER_NO_PERM;
	/* Only a rollback that has set PROP_CO_ROLLBACK may end the container's sessions. */
	if (cont_rollback_epoch(h->cont) == 0)
		return -DER_NOTSUPPORTED;
	ms_cmd_start(mgmt, &cmd, MS_CMD_SESSIONS_END);
	return commit_and_revoke(mgmt, &cmd, h->cont);
}
