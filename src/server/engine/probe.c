/* What any client may ask of any endpoint of an engine: an echo, the version, and transfers that
 * test the network. */
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "proto/security/credential.h"
#include "proto/opcodes.h"
#include "proto/transfer.pb-c.h"
#include "server/engine/engine_internal.h"

/* A caller without rights has only a short queue for replies. These bound the wait for room in it,
 * in case the caller does not read. */
enum { ROOM_WAIT_NS = 100000, ROOM_WAIT_NR = 2000 };

static void co_fn
reply_when_room(struct rpc_in *in, const void *bytes, uint32_t len)
{
	const struct iovec body = {.iov_base = (void *)bytes, .iov_len = len};

	for (uint32_t i = 0; i < ROOM_WAIT_NR && !rpc_reply_has_room(in, len); i++)
		co_sleep_ns(ROOM_WAIT_NS);
	rpc_reply(in, 0, &body, 1);
}

static void co_fn
echo(struct rpc_in *in, void *arg)
{
	reply_when_room(in, in->body, in->body_len);
}

/* All transfers share these two buffers, so their number does not affect the memory. Nothing reads
 * the sink, and nothing writes the zeros. */
enum { PIECE_BYTES = 4 << 20 };
static uint8_t sink[PIECE_BYTES], zeros[PIECE_BYTES];

static int
transfer_admit(const struct rpc_in *in, const Transfer__Request *req)
{
	const struct mac_key *key = rpc_ep_key(in->ep);
	uint64_t now_s = env_real_ns(xs_env(xs_self())) / SECOND_NS;
	const char *why;
	int rc = key != NULL && in->role != RPC_MEMBER
		     ? credential_verify(req->cred, key, now_s, &why)
		     : 0;

	if (rc == -DER_NO_PERM && req->cred != NULL &&
	    key_expiry_s(req->cred->key_expires_s) > now_s &&
	    credential_verify(req->cred, key, req->cred->made_s, &why) == 0)
		return -DER_HLC_SYNC;
	if (rc == 0)
		rpc_peer_admit(in->peer);
	return rc;
}

static int co_fn
transfer_bulk(struct rpc_in *in, const Transfer__Request *req, bool push)
{
	const struct rpc_bulk_desc desc = {req->bulk.data, (uint32_t)req->bulk.len};
	uint64_t bytes = push ? req->push_bytes : req->pull_bytes;
	int rc = bytes > 0 && bytes > rpc_bulk_desc_size(&desc) ? -DER_PROTO : 0;

	for (uint64_t off = 0; rc == 0 && off < bytes; off += PIECE_BYTES) {
		struct iovec piece = {push ? zeros : sink, MIN(bytes - off, PIECE_BYTES)};

		rc = (push ? rpc_bulk_push : rpc_bulk_pull)(in, &desc, off, &piece, 1,
							    in->deadline_ns);
	}
	return rc;
}

static void co_fn
transfer(struct rpc_in *in, void *arg)
{
	Transfer__Request *req = transfer__request__unpack(NULL, in->body_len, in->body);
	int rc = req != NULL && req->reply_bytes <= RPC_INLINE_MAX ? transfer_admit(in, req)
								   : -DER_PROTO;

	if (rc == 0)
		rc = transfer_bulk(in, req, false);
	if (rc == 0)
		rc = transfer_bulk(in, req, true);
	if (rc == 0)
		reply_when_room(in, zeros, req->reply_bytes);
	else
		rpc_reply(in, rc, NULL, 0);
	transfer__request__free_unpacked(req, NULL);
}

static void
version(struct rpc_in *in, void *arg)
{
	const struct iovec body = {.iov_base = DAOS_VERSION_STR,
				   .iov_len = strlen(DAOS_VERSION_STR)};

	rpc_reply(in, 0, &body, 1);
}

int
engine_probe_register(struct rpc_ep *ep)
{
	int rc = rpc_register(ep, OPC_ENG_ECHO, echo, NULL);

	if (rc == 0)
		rc = rpc_register_once(ep, OPC_ENG_TRANSFER, transfer, NULL);
	return rc != 0 ? rc : rpc_register(ep, OPC_ENG_VERSION, version, NULL);
}
