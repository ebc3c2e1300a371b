/*
 * Applies the commands about client nodes and the handles that they hold. A handle stays open while
 * some node holds it. When the last node releases it or loses its lease, it becomes an orphan,
 * which the leader closes soon after. A handle that was closed because a lease expired is
 * remembered as lapsed, so that its user can open it again. Like all commands, these must be
 * deterministic (apply.c).
 */
#define LOG_FACILITY "mgmt"

#include <daos_cont.h>
#include <daos_errno.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/state_fence.h"

void
ap_handle_lease(struct ap *a, struct st_handle *h)
{
	uuid_t node;

	if (uuid_of(&a->cmd->node, node))
		must0(state_handle_hold(a->st, h, node));
	ap_handle_key_add(h, a->cmd->key);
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

		/* A handle that was opened without an agent has no lease. No node may hold it, or
		 * it would be closed with that node while its opener still uses it. */
		if (h != NULL && state_handle_leased(h))
			ap_handle_lease(a, h);
	}
	for (size_t off = 0; off + sizeof(uuid_t) <= req->release.len; off += sizeof(uuid_t)) {
		struct st_handle *h = state_handle_or_session(st, req->release.data + off);

		if (h != NULL && state_handle_held_by(h, node))
			state_handle_release(st, h, state_node(st, node));
	}
	ap_node_key_set(state_node(st, node), a->cmd->key);
	return 0;
}

int
apply_node_expire(struct ap *a)
{
	struct st_node *node;
	uuid_t uuid;

	if (!uuid_of(&a->cmd->node, uuid))
		return -DER_INVAL;
	while ((node = state_node(a->st, uuid)) != NULL) {
		struct st_handle *h = node->handles.v[node->handles.nr - 1];

		h->lapsed = true;
		state_handle_release(a->st, h, node);
	}
	return 0;
}

/* Remember the handle as lapsed, unless it is exclusive. Others may now open the pool or container
 * of such a handle. */
static void
lapsed_note(struct state *st, const struct st_handle *h)
{
	const struct st_handle *ph = h->cont != NULL ? h->up : h;
	struct st_lapsed l = {.closed_ms = st->now_ms, .keys = h->keys, .key_nr = h->key_nr};

	if (ph == NULL || ph->user == NULL || st->lapsed.nr >= ST_LAPSED_MAX ||
	    (h->flags & (h->cont != NULL ? DAOS_COO_EX : DAOS_PC_EX)) != 0 ||
	    state_lapsed(st, h->uuid) != NULL)
		return;
	uuid_copy(l.uuid, h->uuid);
	uuid_copy(l.pool, h->pool->uuid);
	if (h->cont != NULL)
		uuid_copy(l.cont, h->cont->uuid);
	uuid_copy(l.pool_handle, ph->uuid);
	l.user = ph->user;
	l.machine = ph->machine;
	must0(state_lapsed_add(st, &l));
}

static void
orphan_note(struct state *st, const struct st_handle *h)
{
	if (!h->lapsed)
		return;
	lapsed_note(st, h);
	if (h->cont == NULL)
		list_for_each_entry (handle, const struct st_handle, child_link, &h->children)
			lapsed_note(st, handle);
}

void
ap_handle_lapse(struct state *st, struct st_handle *h)
{
	h->lapsed = true;
	orphan_note(st, h);
	ap_handle_evict(st, h);
}

int
apply_orphans_close(struct ap *a)
{
	struct list due;
	uint64_t nr = 0;

	/* Collect the orphans first, because closing a pool handle also removes its container
	 * handles from the list. */
	list_init(&due);
	list_for_each_entry_safe (handle, struct st_handle, orphan_link, &a->st->orphans) {
		if (handle->orphan_seq > orphans_close_args_get(a->cmd).orphan_seq)
			continue;
		orphan_note(a->st, handle);
		list_del(&handle->orphan_link);
		list_push_back(&due, &handle->orphan_link);
		nr++;
	}
	while (!list_empty(&due))
		ap_handle_evict(a->st, list_first(&due, struct st_handle, orphan_link));
	ap_reply_rep(a, nr, NULL);
	return 0;
}

/* --- handles that were closed by the expiry of a lease --- */

int
ap_handle_may_resume(const struct state *st, const uuid_t uuid, const struct st_pool *pool,
		     const struct st_cont *cont, const char *user)
{
	const struct st_lapsed *l = state_lapsed(st, uuid);

	if (l == NULL || user == NULL || strcmp(l->user, user) != 0 ||
	    uuid_compare(l->pool, pool->uuid) != 0)
		return -DER_NO_HDL;
	if (cont == NULL)
		return uuid_is_null(l->cont) ? 0 : -DER_NO_HDL;
	return uuid_compare(l->cont, cont->uuid) == 0 ? 0 : -DER_NO_HDL;
}

static bool
is_handle(const struct st_lapsed *l, const void *uuid)
{
	return uuid_compare(l->uuid, uuid) == 0;
}

void
ap_handle_resumed(struct state *st, struct st_handle *h)
{
	const struct st_lapsed *l = state_lapsed(st, h->uuid);

	must0(u32s_copy(&h->keys, &h->key_nr, l->keys, l->key_nr));
	state_lapsed_drop(st, is_handle, h->uuid);
}

struct eviction {
	const struct st_pool *pool;
	const Mgmt__PoolEvictReq *req;
	const struct st_cont *cont;
	const char *user;
};

static bool
leaves_pool(const struct st_lapsed *l, const void *arg)
{
	const struct eviction *e = arg;

	if (uuid_compare(l->pool, e->pool->uuid) != 0)
		return false;
	if (e->req->machine[0] != '\0')
		return strcmp(l->machine, e->req->machine) == 0;
	for (size_t i = 0; i < e->req->n_handles; i++)
		if (e->req->handles[i].len == sizeof(uuid_t) &&
		    uuid_compare(e->req->handles[i].data, l->pool_handle) == 0)
			return true;
	return e->req->n_handles == 0;
}

void
ap_lapsed_evict_pool(struct state *st, const struct st_pool *pool, const Mgmt__PoolEvictReq *req)
{
	state_lapsed_drop(st, leaves_pool, &(struct eviction){.pool = pool, .req = req});
}

static bool
leaves_cont(const struct st_lapsed *l, const void *arg)
{
	const struct eviction *e = arg;

	return uuid_compare(l->cont, e->cont->uuid) == 0 &&
	       (e->user == NULL || strcmp(l->user, e->user) == 0);
}

void
ap_lapsed_evict_cont(struct state *st, const struct st_cont *cont, const char *user)
{
	state_lapsed_drop(st, leaves_cont, &(struct eviction){.cont = cont, .user = user});
}
