/* Commands about client nodes and the handles that they hold. The rules of apply.c hold. */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "server/mgmt/apply/apply.h"

void
ap_handle_lease(struct ap *a, struct st_handle *h)
{
	uuid_t node;

	if (uuid_of(&a->cmd->node, node))
		must0(state_handle_hold(a->st, h, node));
}

int
apply_node_hold(struct ap *a)
{
	struct state *st = a->st;
	uuid_t node;

	if (!uuid_of(&a->cmd->node, node))
		return -DER_INVAL;
	REQ(Mgmt__NodeHoldReq, mgmt__node_hold_req);
	for (size_t off = 0; off + sizeof(uuid_t) <= req->hold.len; off += sizeof(uuid_t)) {
		struct st_handle *h = state_handle(st, req->hold.data + off);

		/* Nobody watches the opener of a handle without a lease: it must not expire. */
		if (h != NULL && state_handle_leased(h))
			must0(state_handle_hold(st, h, node));
	}
	for (size_t off = 0; off + sizeof(uuid_t) <= req->release.len; off += sizeof(uuid_t)) {
		struct st_handle *h = state_handle(st, req->release.data + off);

		if (h != NULL && state_handle_held_by(h, node))
			state_handle_release(st, h, state_node(st, node));
	}
	REQ_FREE();
	return 0;
}

int
apply_node_expire(struct ap *a)
{
	struct st_node *node;
	uuid_t uuid;

	if (!uuid_of(&a->cmd->node, uuid))
		return -DER_INVAL;
	while ((node = state_node(a->st, uuid)) != NULL)
		state_handle_release(a->st, node->handles.v[node->handles.nr - 1], node);
	return 0;
}

int
apply_orphans_close(struct ap *a)
{
	struct list *pos, *tmp;
	struct list due;
	uint64_t nr = 0;

	/* In two steps, because a pool handle takes other entries of the list with it. */
	list_init(&due);
	list_for_each_safe (pos, tmp, &a->st->orphans) {
		if (list_entry(pos, struct st_handle, orphan_link)->orphan_seq > a->cmd->number)
			continue;
		list_del(pos);
		list_push_back(&due, pos);
		nr++;
	}
	while (!list_empty(&due))
		ap_handle_evict(a->st, list_first(&due, struct st_handle, orphan_link));
	ap_reply_rep(a, nr, NULL);
	return 0;
}
