/*
 * Applies the commands that record, revoke and suspend the keys of agents and administrators
 * (../keys/README.md). It also records on each pool handle the serial numbers of the keys that have
 * used it.
 */
#define LOG_FACILITY "mgmt"

#include <stdio.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/records/keys.h"
#include "server/mgmt/state/state_fence.h"

void
ap_handle_key_add(struct st_handle *h, uint32_t serial)
{
	uint32_t pos = h->key_nr;

	if (serial == 0 || h->cont != NULL || state_handle_has_key(h, serial))
		return;
	h->keys = must(mem_realloc(h->keys, ++h->key_nr, sizeof(serial)));
	for (; pos > 0 && h->keys[pos - 1] > serial; pos--)
		h->keys[pos] = h->keys[pos - 1];
	h->keys[pos] = serial;
}

/* A handle that only this node has had loses the node's former key, so that an administrator can
 * revoke that key while the node's mounts go on. */
void
ap_node_key_set(const struct st_node *node, uint32_t serial)
{
	for (uint32_t i = 0; serial != 0 && node != NULL && i < node->handles.nr; i++) {
		struct st_handle *h = node->handles.v[i];

		if (h->nodes.nr == 1 && h->key_nr == 1)
			h->key_nr = 0;
		ap_handle_key_add(h, serial);
	}
}

static struct st_key *
key_enrol(struct state *st, const Mgmt__Key *msg)
{
	Mgmt__Key first = MGMT__KEY__INIT;

	first.id = msg->id;
	first.name = msg->name;
	first.serial = state_key_serial(st, msg->id);
	must0(state_key_restore(st, &first)); /* it does nothing if the key exists */
	return state_key_by_serial(st, first.serial);
}

int
apply_key_used(struct ap *a)
{
	struct st_key *key;

	REQ(Mgmt__Key, mgmt__key);
	key = key_enrol(a->st, req);
	key->stored.ms = req->used_ms;
	snprintf(key->stored.from, sizeof(key->stored.from), "%s", req->used_from);
	return 0;
}

static bool
any_withdrawn(const struct state *st, const uint32_t *serials, uint32_t nr)
{
	while (nr > 0 && !state_serial_withdrawn(st, serials[nr - 1]))
		nr--;
	return nr > 0;
}

static bool
lapsed_is_withdrawn(const struct st_lapsed *l, const void *st)
{
	return any_withdrawn(st, l->keys, l->key_nr);
}

/* Close the handles of all withdrawn keys. The service cannot tell whose key or handle it is if
 * that has no serial, so those end too. Their owners can open such handles again if they have a
 * valid key. */
static void
handles_end(struct state *st)
{
	Mgmt__Key old_keys = MGMT__KEY__INIT;

	old_keys.revoked = true;
	must0(state_key_restore(st, &old_keys));
	state_lapsed_drop(st, lapsed_is_withdrawn, st);
	uvec_for_each (pool, struct st_pool, &st->pools) {
		list_for_each_entry_safe (h, struct st_handle, link, &pool->handles) {
			if (h->key_nr == 0)
				ap_handle_lapse(st, h);
			else if (any_withdrawn(st, h->keys, h->key_nr))
				ap_handle_evict(st, h);
		}
		/* The capabilities of handles that were closed earlier may be valid too. */
		pool->revoked_at = ++st->sys_version;
	}
}

int
apply_keys_set(struct ap *a)
{
	bool refused, ends = false;

	REQ(Mgmt__KeysReq, mgmt__keys_req);
	/* Of two administrators who revoke each other at once, one remains. */
	refused = state_key_withdrawn(state_key(a->st, req->caller));
	for (size_t i = 0; !refused && i < req->n_keys; i++) {
		struct st_key *key = key_enrol(a->st, req->keys[i]);
		bool was_valid = !state_key_withdrawn(key);

		key->revoked |= req->keys[i]->revoked;
		key->suspended = req->keys[i]->suspended;
		ends |= was_valid && state_key_withdrawn(key) && (key->id & KEY_ID_ADMIN) == 0;
	}
	if (ends)
		handles_end(a->st);
	return refused ? -DER_NO_PERM : 0;
}

int
apply_sys_key_changed(struct ap *a)
{
	static const Mgmt__PoolEvictReq all = MGMT__POOL_EVICT_REQ__INIT;
	struct state *st = a->st;

	if (st->key_check == a->cmd->key_check)
		return -DER_ALREADY;
	st->key_check = a->cmd->key_check;
	uvec_for_each (pool, struct st_pool, &st->pools) {
		while (!list_empty(&pool->handles))
			ap_handle_evict(st, list_first(&pool->handles, struct st_handle, link));
		ap_lapsed_evict_pool(st, pool, &all);
		pool->revoked_at = ++st->sys_version;
	}
	return 0;
}
