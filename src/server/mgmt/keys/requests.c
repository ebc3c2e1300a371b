/* Serves the requests that list and withdraw keys, and records a key's use when its owner calls. */
#define LOG_FACILITY "mgmt"

#include <stdio.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/keys/keys.h"
#include "server/mgmt/clients/clients.h"

enum {
	STORE_USE_MS = DAY_S * 1000, /* the stored time of a key's last use may be so old */
	PAGE_NR = 8192,
};

/* Commit a command, with an entry of the history unless record is NULL. */
static int co_fn
commit(struct mgmt *mgmt, uint32_t kind, const ProtobufCMessage *msg, struct change_record *record)
{
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(protobuf_c_message_get_packed_size(msg) + 1);
	Ms__Cmd cmd;

	if (buf == NULL)
		return -DER_NOMEM;
	ms_cmd_start(mgmt, &cmd, kind);
	cmd.req = (ProtobufCBinaryData){.data = buf, .len = protobuf_c_message_pack(msg, buf)};
	return record != NULL ? ms_history_commit(mgmt, &cmd, record) : ms_commit(mgmt, &cmd, NULL);
}

int co_fn
ms_key_used(struct mgmt *mgmt, struct st_key *key, const char *from)
{
	Mgmt__Key msg;

	if (key == NULL)
		return 0;
	key->heard.ms = env_real_ns(xs_env(mgmt->xs)) / MS_NS;
	snprintf(key->heard.from, sizeof(key->heard.from), "%s", from);
	if (key->heard.ms < key->stored.ms + STORE_USE_MS)
		return 0;
	msg = state_key_msg(key);
	msg.used_ms = key->heard.ms;
	msg.used_from = key->heard.from;
	return commit(mgmt, MS_CMD_KEY_USED, &msg.base, NULL);
}

int co_fn
ms_key_admit(struct mgmt *mgmt, Mgmt__Key *msg, uint32_t *ret_serial)
{
	struct st_key *key;
	int rc = 0;

	if (msg == NULL || (mgmt->st->features & FEAT_LEVEL_8) == 0)
		return 0;
	msg->used_ms = env_real_ns(xs_env(mgmt->xs)) / MS_NS;
	if (state_key(mgmt->st, msg->id) == NULL)
		rc = commit(mgmt, MS_CMD_KEY_USED, &msg->base, NULL);
	key = state_key(mgmt->st, msg->id);
	if (rc != 0 || state_key_withdrawn(key))
		return rc ?: -DER_NO_PERM;
	*ret_serial = key->serial;
	return ms_key_used(mgmt, key, msg->used_from);
}

/* --- listing --- */

static int
page_fill(const struct state *st, struct ms_req *req, uint32_t after, Mgmt__KeysRep *rep)
{
	uint32_t max = MIN(st->keys.nr, PAGE_NR);
	Mgmt__Key *msgs = arena_alloc(&req->arena, max * sizeof(*msgs));

	rep->keys = arena_alloc(&req->arena, max * sizeof(Mgmt__Key *));
	if (msgs == NULL || rep->keys == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < st->keys.nr && rep->n_keys < max; i++) {
		const struct st_key *key = st->keys.v[i];

		if (key->serial <= after)
			continue;
		*msgs = state_key_msg(key);
		if (key->heard.ms > key->stored.ms) {
			msgs->used_ms = key->heard.ms;
			msgs->used_from = (char *)key->heard.from;
		}
		rep->keys[rep->n_keys++] = msgs++;
	}
	rep->more = rep->n_keys == PAGE_NR;
	return 0;
}

/* Count the pool handles with this serial. */
static uint32_t
handles_count(const struct state *st, uint32_t serial)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < st->pools.nr; i++) {
		list_for_each_entry (h, const struct st_handle, link,
				     &((const struct st_pool *)st->pools.v[i])->handles)
			nr += state_handle_has_key(h, serial);
	}
	return nr;
}

static int
users_fill(struct mgmt *mgmt, struct ms_req *req, uint32_t serial, Mgmt__KeysRep *rep)
{
	rep->handle_nr = handles_count(mgmt->st, serial);
	rep->nodes = arena_alloc(&req->arena, mgmt->st->nodes.nr * sizeof(char *));
	if (rep->nodes == NULL)
		return -DER_NOMEM;
	uvec_for_each (node, const struct st_node, &mgmt->st->nodes) {
		uint32_t k = 0;

		while (k < node->handles.nr && !state_handle_has_key(node->handles.v[k], serial))
			k++;
		if (k < node->handles.nr)
			rep->nodes[rep->n_nodes++] = (char *)ms_node_machine(
			    mgmt, node, ((const struct st_handle *)node->handles.v[k])->machine);
	}
	return 0;
}

int co_fn
svc_keys_list(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__KeysReq *msg = req->msg;
	Mgmt__KeysRep *rep = ms_new(req, Mgmt__KeysRep, mgmt__keys_rep__init);
	const struct st_key *key;

	if (rep == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	if (msg->n_keys == 0)
		return page_fill(mgmt->st, req, msg->after, rep);
	key = state_key(mgmt->st, msg->keys[0]->id);
	return key != NULL ? users_fill(mgmt, req, key->serial, rep) : 0;
}

/* --- withdrawing --- */

/* Return whether the request changes a key, and describe that for the history. The description is
 * used for a change of client_cert_dir, because daos_server records only administrators' calls. */
static bool
changes_describe(const struct state *st, const Mgmt__KeysReq *msg, struct change_record *record)
{
	bool changes = false;

	record_init(record);
	record_name(record->node, msg->server);
	for (size_t i = 0; i < msg->n_keys; i++) {
		const Mgmt__Key *m = msg->keys[i];
		const struct st_key *key = state_key(st, m->id);

		if (key != NULL && key->revoked)
			continue;
		if (!m->revoked && m->suspended == (key != NULL && key->suspended))
			continue;
		record_name(record->operation, m->suspended ? "key suspend" : "key resume");
		record_detail(record, "key:" KEY_ID_F "%s%s", m->id,
			      m->name[0] != '\0' ? " name:" : "", m->name);
		changes = true;
	}
	return changes;
}

/* Returns when no engine accepts a capability from before the last withdrawal. */
static int co_fn
pools_revoke(struct mgmt *mgmt)
{
	uuid_t uuid = {0};
	bool found;
	int rc = 0;

	while (rc == 0) {
		uint32_t pos = uvec_pos(&mgmt->st->pools, uuid, &found);

		pos += found;
		if (pos == mgmt->st->pools.nr)
			break;
		uuid_copy(uuid, ((const struct st_pool *)mgmt->st->pools.v[pos])->uuid);
		rc = ms_revoke(mgmt, uuid, NULL);
	}
	return rc;
}

int co_fn
svc_keys_set(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__KeysReq *msg = req->msg;
	const Mgmt__Key *first = msg->n_keys > 0 ? msg->keys[0] : NULL;
	bool ends = first != NULL && (first->revoked || first->suspended) &&
		    (first->id & KEY_ID_ADMIN) == 0;
	struct change_record record;
	int rc = 0;

	if (changes_describe(mgmt->st, msg, &record))
		rc = commit(mgmt, MS_CMD_KEYS_SET, &msg->base,
			    msg->server[0] != '\0' ? &record : NULL);
	return rc == 0 && ends ? pools_revoke(mgmt) : rc;
}

int co_fn
ms_key_change_note(struct mgmt *mgmt)
{
	Ms__Cmd cmd;
	int rc;

	if (mgmt->st->key_check == mgmt->key_check)
		return 0;
	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_KEY_CHANGED);
	cmd.key_check = mgmt->key_check;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0 && mgmt->st->pools.nr > 0)
		log_note("the servers' key has changed, so all handles were closed");
	return rc == -DER_ALREADY ? 0 : rc;
}
