/*
 * Makes the first check of a user's request in a secure system, before mgmt.c calls its handler.
 * The request must carry a valid credential or an open handle, as proto/security/senders.c demands.
 * The handler then checks the rights for the request itself.
 */
#define LOG_FACILITY "mgmt"

#include <stdcountof.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"
#include "proto/security/credential.h"
#include "proto/security/senders.h"
#include "runtime/system_clock.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/state/records/keys.h"

/* Verify a credential's age. While clocks are being set, the client's may match that of most
 * servers, that of this server, or the system time, so each is tried. -DER_HLC_SYNC: only the
 * client's clock is wrong. */
static int
credential_check_at_any(struct mgmt *mgmt, const Mgmt__Credential *cred, const char **ret_why)
{
	const struct mac_key *key = rpc_ep_key(mgmt->conf.ep);
	const uint64_t agreed_s = ms_agreed_ns(mgmt) / SECOND_NS;
	int rc = credential_verify(cred, key, agreed_s, ret_why);
	const char *why;

	if (rc != -DER_NO_PERM || cred == NULL || key_expiry_s(cred->key_expires_s) <= agreed_s ||
	    credential_verify(cred, key, cred->made_s, &why) != 0)
		return rc;
	if (credential_verify(cred, key, env_machine_ns(xs_env(mgmt->xs)) / SECOND_NS, &why) == 0 ||
	    credential_verify(cred, key, env_real_ns(xs_env(mgmt->xs)) / SECOND_NS, &why) == 0)
		return 0;
	ms_client_clock_heard(mgmt, cred);
	return -DER_HLC_SYNC;
}

static int
key_check(const struct mgmt *mgmt, struct ms_req *req, uint32_t serial)
{
	req->key = (mgmt->st->features & FEAT_LEVEL_8) != 0 ? serial : 0;
	return state_serial_withdrawn(mgmt->st, serial) ? -DER_NO_PERM : 0;
}

static int
credential_check(struct mgmt *mgmt, struct ms_req *req, const struct rpc_peer *peer)
{
	Mgmt__Credential *const *cred = ms_req_field(req, "cred");
	const char *why = "the key of its agent is revoked or suspended";
	int rc = credential_check_at_any(mgmt, cred != NULL ? *cred : NULL, &why);

	if (rc == 0)
		rc = key_check(mgmt, req, key_serial((*cred)->key_expires_s));
	if (rc == -DER_NO_PERM || rc == -DER_HLC_SYNC)
		log_every(1000, LOG_LVL_WARN, "the credential from %s is refused: %s",
			  rpc_peer_uri(peer), why);
	return rc;
}

static int
handle_check(struct mgmt *mgmt, const struct ms_req *req)
{
	static const char *const names[] = {"cont_handle", "pool_handle", "handle"};

	for (size_t i = 0; i < countof(names); i++) {
		const ProtobufCBinaryData *handle = ms_req_field(req, names[i]);

		if (handle != NULL && handle->len == sizeof(uuid_t) &&
		    state_handle(mgmt->st, handle->data) != NULL)
			return 0;
	}
	return -DER_NO_HDL;
}

int
ms_admit(struct mgmt *mgmt, struct ms_req *req, const struct rpc_in *in)
{
	enum sender sender;
	int rc = -DER_NO_PERM;

	if (req->from_member)
		return 0;
	sender = sender_row_of(in->opc)->sender;
	if (sender == SENDER_AGENT && in->role == RPC_AGENT)
		rc = key_check(mgmt, req, rpc_peer_key_serial(in->peer));
	else if (sender == SENDER_CREDENTIAL)
		rc = credential_check(mgmt, req, in->peer);
	else if (sender == SENDER_HANDLE)
		rc = handle_check(mgmt, req);
	if (rc == 0)
		rpc_peer_admit(in->peer);
	return rc;
}
