/* The keys of agents and administrators in the replicated state (keys/README.md). */
#ifndef MGMT_STATE_KEYS_H
#define MGMT_STATE_KEYS_H

#include "proto/security/key_id.h"
#include "server/mgmt/state/state.h"

struct st_key {
	uuid_t order; /* first: uvec; the serial, big-endian */
	uint64_t id;
	uint32_t serial; /* 0: the record stands for all agents' keys from before level 8 */
	bool revoked, suspended;
	char name[KEY_NAME_LEN];
	struct key_use {
		uint64_t ms;
		char from[KEY_NAME_LEN];
	} stored, heard; /* the last use; only the leader has the second one */
};

static inline bool
state_key_withdrawn(const struct st_key *key)
{
	return key != NULL && (key->revoked || key->suspended);
}

uint32_t state_key_serial(const struct state *st, uint64_t id);
struct st_key *state_key(const struct state *st, uint64_t id);
struct st_key *state_key_by_serial(const struct state *st, uint32_t serial);
bool state_serial_withdrawn(const struct state *st, uint32_t serial);
bool state_handle_has_key(const struct st_handle *h, uint32_t serial);
/* Does the node, which may be NULL, hold a pool handle without this serial? */
bool state_node_lacks_key(const struct st_node *node, uint32_t serial);
/* The message points into the record. */
Mgmt__Key state_key_msg(const struct st_key *key);
int state_key_restore(struct state *st, const Mgmt__Key *msg);

#endif
