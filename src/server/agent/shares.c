/*
 * Lets the processes of this node share a connection to a container (client/cont/share.c). One
 * process opens it and leaves an offer here, which the others fetch.
 *
 * A client names a connection by a key. The agent adds the caller's identity from the kernel, so
 * only processes with the same user and groups share. A connection that does not fit into the table
 * is not shared.
 */
#include <stdlib.h>
#include <sys/socket.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "proto/mgmt_defs.h"
#include "server/agent/agent_internal.h"

enum { GROUP_NR_MAX = 4096 };

static bool
key_make(int fd, const uuid_t asked, uuid_t ret_key)
{
	struct {
		struct ucred peer;
		gid_t groups[GROUP_NR_MAX];
	} who;
	socklen_t len = sizeof(who.peer), groups_len = sizeof(who.groups);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who.peer, &len) != 0 ||
	    getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, who.groups, &groups_len) != 0)
		return false;
	who.peer.pid = 0;
	uuid_generate_sha1(ret_key, asked, (const char *)&who, len + groups_len);
	return true;
}

/* Return the entry of the key, or else a free one, whose until_ms is 0. NULL: the table is full. */
static struct share *
share_of(struct share shares[SHARE_NR], const uuid_t key, uint64_t now_ms)
{
	struct share *found = NULL;

	for (struct share *s = shares; s < shares + SHARE_NR; s++) {
		if (s->until_ms <= now_ms) {
			free(s->offer.data);
			*s = (struct share){0};
		}
		if (s->until_ms != 0 ? uuid_compare(s->key, key) == 0 : found == NULL)
			found = s;
	}
	return found;
}

/* Call holds_use() for both handles of an offer. Both must be held, because an importer of the pool
 * handle may outlive all users. */
static bool
handles_use(struct holds *holds, const ProtobufCBinaryData *offer, uint32_t method)
{
	return offer->len >= SHARE_HEAD_BYTES && holds_use(holds, offer->data, method) == 0 &&
	       holds_use(holds, offer->data + sizeof(uuid_t), method) == 0;
}

int
shares_serve(struct share shares[SHARE_NR], struct holds *holds, int fd, const Agent__Request *req,
	     ProtobufCBinaryData *ret_offer)
{
	const uint64_t now_ms = monotonic_ms();
	const bool offers = req->method == AGENT_SHARE_OFFER;
	struct share *s;
	uuid_t key;

	if (holds == NULL || req->handle.len != sizeof(uuid_t))
		return -DER_INVAL;
	if (req->method == AGENT_SHARE_LEAVE &&
	    (req->key.len != sizeof(uuid_t) || uuid_compare(req->key.data, holds_node(holds)) != 0))
		return -DER_NO_HDL;
	if (req->method == AGENT_SHARE_ENTER || req->method == AGENT_SHARE_LEAVE)
		return holds_use(holds, req->handle.data, req->method);
	if (req->key.len != sizeof(uuid_t) || !key_make(fd, req->key.data, key) ||
	    (s = share_of(shares, key, now_ms)) == NULL)
		return -DER_NOTSUPPORTED;
	if (!offers && s->until_ms != 0 && s->offer.len == 0)
		return s->opening ? -DER_AGAIN : -DER_NOTSUPPORTED;
	if (!offers && s->until_ms != 0 && uuid_compare(s->handle, req->handle.data) != 0 &&
	    handles_use(holds, &s->offer, AGENT_SHARE_FIND)) {
		*ret_offer = s->offer;
		return 0;
	}
	free(s->offer.data);
	*s = (struct share){.opening = !offers, .until_ms = now_ms + SHARE_OPEN_MS};
	uuid_copy(s->key, key);
	uuid_copy(s->handle, req->handle.data);
	if (offers && handles_use(holds, &req->offer, AGENT_SHARE_OFFER) &&
	    (s->offer.data = mem_dup(req->offer.data, req->offer.len)) != NULL) {
		s->offer.len = req->offer.len;
		s->until_ms = now_ms + SHARE_LIFE_MS;
	}
	return offers ? 0 : -DER_NONEXIST;
}
