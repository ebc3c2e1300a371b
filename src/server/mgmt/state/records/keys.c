/*
 * Finds and restores the records of agents' and administrators' keys, and tells which keys have
 * used a pool handle (keys.h).
 */
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/compare.h"
#include "base/mem.h"
#include "net/rpc/key.h"
#include "server/mgmt/state/records/keys.h"

static void
order_make(uint32_t serial, uuid_t ret_order)
{
	uuid_clear(ret_order);
	memcpy(ret_order, &(uint32_t){htobe32(serial)}, sizeof(serial));
}

struct st_key *
state_key_by_serial(const struct state *st, uint32_t serial)
{
	uuid_t order;

	order_make(serial, order);
	return uvec_find(&st->keys, order);
}

/* Returns the serial that the key has or would get: the first from the upper half of its id that no
 * other key has. A service that has lost the record thus chooses the same one again. */
uint32_t
state_key_serial(const struct state *st, uint64_t id)
{
	for (uint32_t serial = id >> 32;; serial++) {
		const struct st_key *key = state_key_by_serial(st, serial);

		if (serial >= KEY_SERIAL_MIN && (key == NULL || key->id == id))
			return serial;
	}
}

struct st_key *
state_key(const struct state *st, uint64_t id)
{
	return state_key_by_serial(st, state_key_serial(st, id));
}

bool
state_serial_withdrawn(const struct state *st, uint32_t serial)
{
	return state_key_withdrawn(state_key_by_serial(st, serial));
}

Mgmt__Key
state_key_msg(const struct st_key *key)
{
	Mgmt__Key m = MGMT__KEY__INIT;

	m.id = key->id;
	m.name = (char *)key->name;
	m.serial = key->serial;
	m.revoked = key->revoked;
	m.suspended = key->suspended;
	m.used_ms = key->stored.ms;
	m.used_from = (char *)key->stored.from;
	return m;
}

int
state_key_restore(struct state *st, const Mgmt__Key *m)
{
	struct st_key key = {.id = m->id,
			     .serial = m->serial,
			     .revoked = m->revoked,
			     .suspended = m->suspended,
			     .stored.ms = m->used_ms},
		      *copy;

	if (state_key_by_serial(st, m->serial) != NULL)
		return -DER_PROTO;
	order_make(m->serial, key.order);
	snprintf(key.name, sizeof(key.name), "%s", m->name);
	snprintf(key.stored.from, sizeof(key.stored.from), "%s", m->used_from);
	copy = mem_dup(&key, sizeof(key));
	if (copy != NULL && uvec_insert(&st->keys, copy) == 0)
		return 0;
	free(copy);
	return -DER_NOMEM;
}

/* --- the serials of a pool handle --- */

bool
state_handle_has_key(const struct st_handle *h, uint32_t serial)
{
	return h->key_nr > 0 &&
	       bsearch(&serial, h->keys, h->key_nr, sizeof(serial), compare_u32) != NULL;
}

bool
state_node_lacks_key(const struct st_node *node, uint32_t serial)
{
	for (uint32_t i = 0; node != NULL && i < node->handles.nr; i++) {
		const struct st_handle *h = node->handles.v[i];

		if (h->cont == NULL && !state_handle_has_key(h, serial))
			return true;
	}
	return false;
}
