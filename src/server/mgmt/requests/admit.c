/*
 * The first check of a user's request in a secure system: it must carry a valid credential or an
 * open handle, as proto/senders.c demands. The handlers then check the rights for the request
 * itself.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "base/log.h"
#include "proto/credential.h"
#include "proto/senders.h"
#include "server/mgmt/mgmt_internal.h"

/* NULL: the request has no such field. */
static const void *
field_of(const struct ms_req *req, const char *name)
{
	const ProtobufCFieldDescriptor *field =
	    protobuf_c_message_descriptor_get_field_by_name(req->row->desc, name);

	return field != NULL ? (const char *)req->msg + field->offset : NULL;
}

static int
credential_check(struct mgmt *mgmt, const struct ms_req *req, const struct rpc_peer *peer)
{
	Mgmt__Credential *const *cred = field_of(req, "cred");
	const char *why = "";
	int rc = credential_verify(cred != NULL ? *cred : NULL, rpc_ep_key(mgmt->conf.ep),
				   env_real_ns(xs_env(mgmt->xs)) / 1000000000, &why);

	if (rc == -DER_NO_PERM)
		log_every(1000, LOG_LVL_WARN, "the credential from %s is refused: %s",
			  rpc_peer_uri(peer), why);
	return rc;
}

static int
handle_check(struct mgmt *mgmt, const struct ms_req *req)
{
	static const char *const names[] = {"cont_handle", "pool_handle", "handle"};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const ProtobufCBinaryData *handle = field_of(req, names[i]);

		if (handle != NULL && handle->len == sizeof(uuid_t) &&
		    state_handle(mgmt->st, handle->data) != NULL)
			return 0;
	}
	return -DER_NO_HDL;
}

int
ms_admit(struct mgmt *mgmt, const struct ms_req *req, const struct rpc_in *in)
{
	enum sender sender;
	int rc = -DER_NO_PERM;

	if (req->from_member)
		return 0;
	sender = sender_row_of(in->opc)->sender;
	if (sender == SENDER_AGENT && in->role == RPC_AGENT)
		rc = 0;
	else if (sender == SENDER_CREDENTIAL)
		rc = credential_check(mgmt, req, in->peer);
	else if (sender == SENDER_HANDLE)
		rc = handle_check(mgmt, req);
	if (rc == 0)
		rpc_peer_admit(in->peer);
	return rc;
}

bool
ms_may_see_pool(struct mgmt *mgmt, const struct ms_req *req, const struct st_pool *pool,
		const ProtobufCBinaryData *handle)
{
	const struct st_handle *h =
	    handle->len == sizeof(uuid_t) ? state_handle(mgmt->st, handle->data) : NULL;

	return req->from_member || (h != NULL && h->pool == pool);
}
