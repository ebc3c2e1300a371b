/*
 * The methods of the management API that list and revoke the keys of agents and administrators
 * (server/mgmt/keys/README.md).
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/times.h"
#include "proto/opcodes.h"
#include "proto/security/key_id.h"
#include "server/control/api/api_internal.h"

static json_t *
key_json(const Mgmt__Key *key)
{
	char time[CLI_TIME_LEN];

	return json_pack("{s:o,s:s,s:o,s:s,s:s?,s:o}", "key", json_sprintf(KEY_ID_F, key->id),
			 "role", (key->id & KEY_ID_ADMIN) != 0 ? "admin" : "agent", "name",
			 cli_json_text(key->name), "state",
			 key->revoked     ? "revoked"
			 : key->suspended ? "suspended"
					  : "valid",
			 "last_use",
			 key->used_ms != 0 ? cli_time_text((time_t)(key->used_ms / 1000), time)
					   : NULL,
			 "used_from", cli_json_text(key->used_from));
}

/* List all keys. If the request names a "key", answer instead with the nodes and the number of
 * handles that revoking it would affect. */
int
do_system_list_keys(struct call *call)
{
	Mgmt__Key one = MGMT__KEY__INIT, *list = &one;
	Mgmt__KeysReq req = MGMT__KEYS_REQ__INIT;
	json_auto_t *keys = json_array(), *nodes = json_array();
	uint32_t handle_nr = 0;

	one.id = strtoull(str_of(call, "key"), NULL, 16);
	req.keys = &list;
	req.n_keys = one.id != 0;
	for (bool more = true; more;) {
		Mgmt__KeysRep *rep = NULL;
		int rc = call_ask(call, OPC_MS_KEYS_LIST, &req.base, &mgmt__keys_rep__descriptor,
				  &rep, MS_QUERY_MS);

		if (rc != 0)
			return call->error[0] != '\0'
				   ? rc
				   : fail_der(call, rc, "listing the keys failed");
		for (size_t i = 0; i < rep->n_keys; i++) {
			json_array_append_new(keys, key_json(rep->keys[i]));
			req.after = rep->keys[i]->serial;
		}
		for (size_t i = 0; i < rep->n_nodes; i++)
			json_array_append_new(nodes, cli_json_text(rep->nodes[i]));
		handle_nr = rep->handle_nr;
		more = rep->more;
	}
	call->response = one.id != 0 ? json_pack("{s:O,s:i}", "nodes", nodes, "handles", handle_nr)
				     : json_pack("{s:O}", "keys", keys);
	return 0;
}

int
do_system_revoke_key(struct call *call)
{
	Mgmt__Key key = MGMT__KEY__INIT, *list = &key;
	Mgmt__KeysReq req = MGMT__KEYS_REQ__INIT;
	int rc;

	key.id = strtoull(str_of(call, "key"), NULL, 16);
	key.name = (char *)str_of(call, "name");
	key.revoked = true;
	req.keys = &list;
	req.n_keys = 1;
	req.caller = call->key_id;
	if (call->key_id == 0)
		return fail(call, -DER_INVAL,
			    "this system runs without certificates, so it has no key to revoke");
	if (key.id == 0)
		return fail(call, -DER_INVAL, "the request names no key");
	if (key.id == call->key_id)
		return fail(call, -DER_BUSY,
			    "this command runs with that key, which may be the last "
			    "administrator's; run it with the key of another administrator");
	rc = ms_ask(call, OPC_MS_KEYS_SET, &req.base, NULL, NULL, MS_CHANGE_MS);
	return rc == 0 || call->error[0] != '\0' ? rc
						 : fail_der(call, rc, "revoking the key failed");
}
