/*
 * Records which client nodes hold which handles, for the commands in apply/apply_node.c. Each node
 * lists its handles, and each handle lists its nodes. A handle that loses its last node becomes an
 * orphan, which the leader closes soon after (clients/lease.c). A session ends at once instead.
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/mgmt/state/state.h"

struct st_node *
state_node(const struct state *st, const uuid_t uuid)
{
	return uvec_find(&st->nodes, uuid);
}

bool
state_handle_leased(const struct st_handle *h)
{
	return h->nodes.nr > 0 || h->orphan_seq != 0;
}

bool
state_handle_held_by(const struct st_handle *h, const uuid_t node)
{
	return uvec_find(&h->nodes, node) != NULL;
}

static struct st_node *
node_get(struct state *st, const uuid_t uuid)
{
	struct st_node *node = state_node(st, uuid);

	if (node != NULL)
		return node;
	node = mem_new(struct st_node);
	if (node == NULL)
		return NULL;
	uuid_copy(node->uuid, uuid);
	if (uvec_insert(&st->nodes, node) != 0) {
		free(node);
		return NULL;
	}
	return node;
}

static void
hold_remove(struct state *st, struct st_handle *h, struct st_node *node)
{
	uvec_remove(&h->nodes, node->uuid);
	uvec_remove(&node->handles, h->uuid);
	if (node->handles.nr > 0)
		return;
	uvec_remove(&st->nodes, node->uuid);
	free(node->handles.v);
	free(node);
}

int
state_handle_hold(struct state *st, struct st_handle *h, const uuid_t uuid)
{
	struct st_node *node;

	if (state_handle_held_by(h, uuid))
		return 0;
	node = node_get(st, uuid);
	if (node == NULL)
		return -DER_NOMEM;
	if (uvec_insert(&node->handles, h) != 0 || uvec_insert(&h->nodes, node) != 0) {
		hold_remove(st, h, node);
		return -DER_NOMEM;
	}
	h->orphan_seq = 0;
	list_del(&h->orphan_link);
	return 0;
}

void
state_handle_release(struct state *st, struct st_handle *h, struct st_node *node)
{
	hold_remove(st, h, node);
	if (h->nodes.nr > 0)
		return;
	if (h->is_session) { /* no other node can have imported it */
		state_handle_free(st, h);
		return;
	}
	h->orphan_seq = ++st->orphan_seq;
	list_push_back(&st->orphans, &h->orphan_link);
}

void
state_handle_unlease(struct state *st, struct st_handle *h)
{
	while (h->nodes.nr > 0)
		hold_remove(st, h, h->nodes.v[h->nodes.nr - 1]);
	free(h->nodes.v);
	h->nodes = (struct uvec){0};
	h->orphan_seq = 0;
	list_del(&h->orphan_link);
}
