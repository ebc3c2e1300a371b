/* The keys of agents and administrators, and their withdrawal: see README.md. */
#ifndef MGMT_KEYS_H
#define MGMT_KEYS_H

#include "proto/security/key_id.h"
#include "runtime/xs.h"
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

/* --- records.c --- */

struct st_key *state_key(const struct state *st, uint64_t id);
struct st_key *state_key_by_serial(const struct state *st, uint32_t serial);
bool state_serial_withdrawn(const struct state *st, uint32_t serial);
bool state_handle_has_key(const struct st_handle *h, uint32_t serial);
/* Does the node, which may be NULL, hold a pool handle without this serial? */
bool state_node_lacks_key(const struct st_node *node, uint32_t serial);
/* The message points into the record. */
Mgmt__Key state_key_msg(const struct st_key *key);
int state_key_restore(struct state *st, const Mgmt__Key *msg);

struct ap;
/* Both do nothing for the serial 0. The node may be NULL. */
void ap_handle_key_add(struct st_handle *h, uint32_t serial);
void ap_node_key_set(const struct st_node *node, uint32_t serial);
int apply_key_used(struct ap *a);
int apply_keys_set(struct ap *a);

/* --- requests.c --- */

struct mgmt;
struct ms_req;
/* Record a use of the key, which may be NULL. from: a machine's name or address. */
int co_fn ms_key_used(struct mgmt *mgmt, struct st_key *key, const char *from);
/* Enrol or find the key of a caller of daos_server. -DER_NO_PERM: it is withdrawn. Without a key,
 * or below level 8, this succeeds without a result. */
int co_fn ms_key_admit(struct mgmt *mgmt, Mgmt__Key *msg, uint32_t *ret_serial);
int co_fn svc_keys_list(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_keys_set(struct mgmt *mgmt, struct ms_req *req);

#endif
