/*
 * Serves the agents of client nodes. An agent renews its node's lease and gets the list of the
 * handles that the node holds, or it holds and releases handles. Neither request writes to the log
 * unless it changes what the node holds, or what the service has stored of its key.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "server/mgmt/keys/keys.h"
#include "server/mgmt/requests/requests.h"

/* Record the key with which the agent renews. A key from before level 8 has no serial and is
 * refused, so the agent fetches a new one. The node's handles then get the new serial. */
static int co_fn
key_follow(struct mgmt *mgmt, const struct ms_req *req)
{
	const Mgmt__NodeRenewReq *msg = req->msg;
	Ms__Cmd cmd;

	if (req->key == 0)
		return req->from_member || (mgmt->st->features & FEAT_LEVEL_8) == 0 ? 0
										    : -DER_NO_PERM;
	(void)ms_key_used(mgmt, state_key_by_serial(mgmt->st, req->key), msg->machine);
	if (!state_node_lacks_key(state_node(mgmt->st, msg->node.data), req->key))
		return 0;
	ms_cmd_start(mgmt, &cmd, MS_CMD_NODE_HOLD);
	cmd.key = req->key;
	return ms_commit_for_node(mgmt, &cmd, &msg->node);
}

int co_fn
svc_node_renew(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__NodeRenewReq *msg = req->msg;
	Mgmt__NodeRenewRep *rep = ms_new(req, Mgmt__NodeRenewRep, mgmt__node_renew_rep__init);
	const struct st_node *node;
	uint32_t pos = 0, nr;
	bool found;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->node.len != sizeof(uuid_t) ||
	    (msg->after.len != 0 && msg->after.len != sizeof(uuid_t)))
		return -DER_INVAL;
	rep->renew_ms = ms_lease_renew_ms(mgmt);
	req->reply = &rep->base;
	if (state_node(mgmt->st, msg->node.data) != NULL)
		ms_lease_renew(mgmt, msg->node.data, msg->machine, req->key);
	if (state_node(mgmt->st, msg->node.data) != NULL && msg->after.len == 0)
		ms_lease_report(mgmt, msg->node.data, &msg->ended_holds);
	rc = key_follow(mgmt, req);
	node = state_node(mgmt->st, msg->node.data);
	if (rc != 0 || node == NULL)
		return rc;
	if (msg->after.len != 0) {
		pos = uvec_pos(&node->handles, msg->after.data, &found);
		pos += found ? 1 : 0;
	}
	rep->more = node->handles.nr - pos > NODE_HANDLES_PAGE;
	nr = rep->more ? NODE_HANDLES_PAGE : node->handles.nr - pos;
	rep->handles.len = nr * sizeof(uuid_t);
	rep->handles.data = arena_alloc(&req->arena, rep->handles.len);
	if (rep->handles.data == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		const struct st_handle *h = node->handles.v[pos + i];

		uuid_copy(rep->handles.data + i * sizeof(uuid_t), h->uuid);
	}
	return 0;
}

static bool
hold_changes(const struct state *st, const Mgmt__NodeHoldReq *msg)
{
	for (size_t off = 0; off < msg->hold.len; off += sizeof(uuid_t)) {
		const struct st_handle *h = state_handle(st, msg->hold.data + off);

		if (h != NULL && state_handle_leased(h) && !state_handle_held_by(h, msg->node.data))
			return true;
	}
	for (size_t off = 0; off < msg->release.len; off += sizeof(uuid_t)) {
		const struct st_handle *h = state_handle_or_session(st, msg->release.data + off);

		if (h != NULL && state_handle_held_by(h, msg->node.data))
			return true;
	}
	return false;
}

int co_fn
svc_node_hold(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__NodeHoldReq *msg = req->msg;
	Mgmt__NodeHoldRep *rep = ms_new(req, Mgmt__NodeHoldRep, mgmt__node_hold_rep__init);
	Ms__Cmd cmd;

	if (msg->node.len != sizeof(uuid_t) || msg->hold.len % sizeof(uuid_t) != 0 ||
	    msg->release.len % sizeof(uuid_t) != 0)
		return -DER_INVAL;
	if (rep == NULL)
		return -DER_NOMEM;
	rep->unknown.data = arena_alloc(&req->arena, msg->hold.len);
	if (rep->unknown.data == NULL)
		return -DER_NOMEM;
	for (size_t off = 0; off < msg->hold.len; off += sizeof(uuid_t)) {
		if (state_handle_or_session(mgmt->st, msg->hold.data + off) != NULL)
			continue;
		uuid_copy(rep->unknown.data + rep->unknown.len, msg->hold.data + off);
		rep->unknown.len += sizeof(uuid_t);
	}
	req->reply = &rep->base;
	if (!hold_changes(mgmt->st, msg))
		return 0;
	ms_cmd_start(mgmt, &cmd, MS_CMD_NODE_HOLD);
	ms_cmd_ident(&cmd, msg->id);
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	cmd.key = req->key;
	return ms_commit_for_node(mgmt, &cmd, &msg->node);
}
