/*
 * One pool handle and one container handle for the processes of a user on a node (README.md).
 *
 * The first process opens them and offers them through the agent. The others import the pool
 * handle, and let the service confirm that a new connection would get the same rights. All then
 * treat the handles as imported, so they ask through an engine, and the last one closes them.
 */
#include <stdlib.h>
#define XXH_INLINE_ALL
#define XXH_NO_INLINE_HINTS 1 /* gcc cannot follow them under -Og */
#include <xxhash.h>

#include <daos/common.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/cont/cont_internal.h"
#include "client/core/job_id.h"
#include "client/lib/cont_private.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "runtime/fork_gen.h"

enum { FIND_NR = 64, PAUSE_MAX_MS = 100 };

static int
ask(struct client *client, uint32_t method, const uuid_t key, const uuid_t handle,
    ProtobufCBinaryData *offer)
{
	Agent__Request req = AGENT__REQUEST__INIT;

	req.method = method;
	req.handle = msg_uuid(handle);
	if (key != NULL)
		req.key = msg_uuid(key);
	if (method == AGENT_SHARE_OFFER)
		req.offer = *offer;
	return client_share_ask(client, &req, method == AGENT_SHARE_FIND ? offer : NULL);
}

/* Make the key under which processes find a shared connection. It covers all that the service
 * records with a handle, or checks when it opens one. */
static int
key_make(struct client *client, const struct dc_connection *c, uuid_t ret_key)
{
	CLEANUP(freep)
	char *text = mem_printf("%s\n%s\n%x %x %s\n%s", c->pool, c->cont, c->pool_flags,
				c->cont_flags, RELEASE_NAME, job_id());
	CLEANUP(freep)
	uint8_t *packed = NULL;
	Mgmt__Credential *cred;
	XXH128_hash_t hash;
	int rc = text != NULL ? client_credential(client, &cred) : -DER_NOMEM;

	if (rc != 0)
		return rc;
	cred->made_s = cred->signature.len = 0;
	packed = mem_alloc(mgmt__credential__get_packed_size(cred));
	if (packed != NULL) {
		hash = XXH3_128bits_withSeed(packed, mgmt__credential__pack(cred, packed),
					     XXH3_64bits(text, strlen(text)));
		memcpy(ret_key, &hash, sizeof(uuid_t));
	}
	mgmt__credential__free_unpacked(cred, NULL);
	return packed != NULL ? 0 : -DER_NOMEM;
}

/* Give this process a token of its own, because its open files must not outlast it. That is done
 * only if the hold's file counts its users, because the agent reports on no other. */
static void
token_separate(struct cont *cont)
{
	if (hold_user_nr(&cont->hold) > 0)
		cont->hold_number = cont->hold.number;
}

static bool
join(struct client *client, struct dc_connection *c, const ProtobufCBinaryData *offer)
{
	const size_t len = offer->len - SHARE_HEAD_BYTES;

	if (daos_pool_global2local((d_iov_t){offer->data + SHARE_HEAD_BYTES, len, len}, &c->poh) !=
	    0)
		return false;
	if (cont_join(c, offer->data + sizeof(uuid_t)) == 0) {
		if (ask(client, AGENT_SHARE_ENTER, NULL, offer->data, NULL) == 0) {
			CONT_PIN(cont, client, c->coh);

			cont->shared = true;
			token_separate(cont);
			return true;
		}
		daos_cont_close(c->coh, NULL);
	}
	daos_pool_disconnect(c->poh, NULL);
	return false;
}

/* Offer the new handles to other processes. If the connection has failed, the offer is empty, which
 * tells the waiting processes to connect by themselves. */
static void
offer_make(struct client *client, const struct dc_connection *c, const uuid_t key, bool is_open)
{
	CONT_PIN(cont, client, is_open ? c->coh : DAOS_HDL_INVAL);
	uint8_t *buf = mem_calloc(1, SHARE_OFFER_MAX);
	ProtobufCBinaryData offer = {.data = buf};
	d_iov_t glob = {buf + SHARE_HEAD_BYTES, SHARE_OFFER_MAX - SHARE_HEAD_BYTES};

	if (buf != NULL && cont != NULL && cont->hold.doubts != NULL &&
	    cont->pool->hold.doubts != NULL && daos_pool_local2global(c->poh, &glob) == 0) {
		uuid_copy(buf, cont->pool->handle);
		uuid_copy(buf + sizeof(uuid_t), cont->handle);
		offer.len = SHARE_HEAD_BYTES + glob.iov_len;
		cont->shared = cont->from_global = cont->pool->from_global = true;
	}
	if (buf != NULL)
		(void)ask(client, AGENT_SHARE_OFFER, key, buf, &offer); /* it may still arrive */
	if (offer.len > 0)
		token_separate(cont);
	free(buf);
}

static int co_fn
pause_op(struct op *op, void *ms)
{
	return op_sleep(op, *(uint32_t *)ms * MS_NS);
}

int
dc_connect_shared(struct dc_connection *c, int (*open)(struct dc_connection *c, void *arg),
		  void *arg)
{
	struct client *client = client_default();
	int found = 0, rc = client != NULL ? client_attach(client, c->sys) : -DER_UNINIT;
	uuid_t key, refused = {0};

	if (rc == 0)
		rc = key_make(client, c, key);
	if (rc != 0)
		return daos_der2errno(rc);
	for (uint32_t i = 1; i <= FIND_NR && (found == 0 || found == -DER_AGAIN); i++) {
		ProtobufCBinaryData offer = {0};
		uint32_t pause_ms = i * i < PAUSE_MAX_MS ? i * i : PAUSE_MAX_MS;
		bool joined = false;

		found = ask(client, AGENT_SHARE_FIND, key, refused, &offer);
		if (found == -DER_AGAIN)
			(void)op_call(client, pause_op, &pause_ms);
		if (offer.len > SHARE_HEAD_BYTES) {
			joined = join(client, c, &offer);
			uuid_copy(refused, offer.data);
		}
		free(offer.data);
		if (joined)
			return 0;
	}
	rc = open(c, arg);
	if (found == -DER_NONEXIST)
		offer_make(client, c, key, rc == 0);
	return rc;
}

/* Without an answer from the agent, the count in the hold still shows a single user. */
void
cont_share_leave(struct cont *cont)
{
	struct pool *pool = cont->pool;
	uint32_t user_nr;
	uuid_t node;
	int rc;

	if (cont->owner_gen != fork_gen() || !atomic_exchange(&cont->shared, false))
		return;
	user_nr = hold_user_nr(&pool->hold);
	uuid_copy(node, pool->hold.node);
	client_hold_drop(cont->client, &pool->hold);
	rc = ask(cont->client, AGENT_SHARE_LEAVE, node, pool->handle, NULL);
	cont->abandoned = rc == -DER_NONEXIST;
	if (rc == 0 || cont->abandoned || (rc != -DER_BUSY && user_nr <= 1))
		cont->from_global = pool->from_global = false;
}
