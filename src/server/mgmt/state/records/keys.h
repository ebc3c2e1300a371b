/*
 * The records of the agents' and administrators' keys in the replicated state
 * (../../keys/README.md). A key's id is a hash of its public key. Its serial is a shorter number,
 * which the service assigns and pool handles record.
 */
#ifndef MGMT_STATE_KEYS_H
#define MGMT_STATE_KEYS_H

#include "proto/security/key_id.h"
#include "server/mgmt/state/state.h"

struct st_key {
	uuid_t order; /* the serial, big-endian; first, as the key of a uvec */
	uint64_t id;
	uint32_t serial; /* 0: the record stands for all agents' keys from before level 8 */
	bool revoked, suspended;
	char name[KEY_NAME_LEN];
	struct key_use {
		uint64_t ms;
		char from[KEY_NAME_LEN];
		/* The last use that the log has, and the last one that the leader has heard of. */
	} stored, heard;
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
/* Tell whether the node holds a pool handle that does not record this serial. node may be NULL. */
bool state_node_lacks_key(const struct st_node *node, uint32_t serial);
/* The message points into the record. */
Mgmt__Key state_key_msg(const struct st_key *key);
int state_key_restore(struct state *st, const Mgmt__Key *msg);

#endif
