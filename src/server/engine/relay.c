/*
 * Passes on questions to the management service that many ask at once. They come from the processes
 * that share a handle (client/pool/relay.c), and from this engine's targets. The engine asks once
 * and shares the answer (runtime/answers.h).
 *
 * Only equal requests share an answer. A client's request names its handle, which is its proof of a
 * right, and the service checks that for each answer. No answer is used after the engine has heard
 * of a change of the system, such as an eviction or a destroyed container, or of a new map of the
 * pool.
 *
 * For object ids the answer is a range, of which each caller takes a part.
 */
#define LOG_FACILITY "engine"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "proto/quota.pb-c.h"
#include "proto/relay.pb-c.h"
#include "runtime/answers.h"
#include "server/engine/engine_internal.h"

enum {
	CALL_MS = LEASE_MS,
	AGE_MAX_MS = 600000,
	BODY_MAX = 512,
	/* The object ids in one range. A caller that wants more asks the service itself. */
	OIDS_NR = 128,
};

/* One request to the service. */
struct asking {
	struct engine *e;
	uint32_t opc;
	const ProtobufCMessage *req;
	const ProtobufCMessageDescriptor *rep_desc;
};

static int co_fn
service_call(const struct asking *a, ProtobufCMessage **ret_rep)
{
	if (a->e->ms == NULL)
		return -DER_AGAIN;
	return ms_call(a->e->ms, a->opc, a->req, a->rep_desc, ret_rep,
		       xs_now_ns(a->e->sys) + CALL_MS * MS_NS);
}

static int co_fn
fetch_packed(void *arg, struct answer *answer)
{
	ProtobufCMessage *rep;
	int rc = service_call(arg, &rep);

	if (rc != 0)
		return rc;
	answer->data = mem_alloc(protobuf_c_message_get_packed_size(rep) + 1);
	if (answer->data != NULL)
		answer->len = protobuf_c_message_pack(rep, answer->data);
	protobuf_c_message_free_unpacked(rep, NULL);
	return answer->data != NULL ? 0 : -DER_NOMEM;
}

struct key {
	uint32_t opc;
	uint32_t from_member;
	uint8_t body[BODY_MAX];
};

static struct question
question_of(struct asking *a, const struct key *key, size_t body_len, const uuid_t pool,
	    uint32_t max_age_ms)
{
	uint64_t now = xs_now_ns(a->e->sys);
	uint64_t age_ns = (max_age_ms < AGE_MAX_MS ? max_age_ms : AGE_MAX_MS) * MS_NS;

	return (struct question){.key = key,
				 .key_len = offsetof(struct key, body) + body_len,
				 .version = a->e->sys_version + a->e->revoked_version +
					    a->e->ended_nr + engine_map_version(a->e, pool),
				 .since_ns = now > age_ns ? now - age_ns : 0,
				 .fetch = fetch_packed,
				 .arg = a};
}

int co_fn
engine_ask_shared(struct engine *e, uint32_t opc, const ProtobufCMessage *req, const uuid_t pool,
		  uint32_t max_age_ms, const ProtobufCMessageDescriptor *rep_desc,
		  ProtobufCMessage **ret_rep)
{
	struct asking a = {e, opc, req, rep_desc};
	struct key key = {.opc = opc};
	struct answer *answer;
	struct question q;
	int rc = protobuf_c_message_get_packed_size(req) <= BODY_MAX ? engine_helper_begin(e)
								     : -DER_OVERFLOW;

	if (rc != 0)
		return rc;
	q = question_of(&a, &key, protobuf_c_message_pack(req, key.body), pool, max_age_ms);
	rc = answers_get(&e->answers, &q, &answer);
	if (rc == 0) {
		*ret_rep = protobuf_c_message_unpack(rep_desc, NULL, answer->len, answer->data);
		rc = *ret_rep != NULL ? 0 : -DER_NOMEM;
	}
	engine_helper_end(e);
	return rc;
}

/* --- for clients --- */

static int
reply_send(struct rpc_in *in, void *body, size_t len, uint64_t age_ns)
{
	Relay__Rep rep = RELAY__REP__INIT;
	CLEANUP(freep)
	uint8_t *buf = NULL;

	rep.body = (ProtobufCBinaryData){.data = body, .len = len};
	rep.age_ns = age_ns;
	buf = mem_alloc(relay__rep__get_packed_size(&rep) + 1);
	if (buf == NULL)
		return -DER_NOMEM;
	rpc_peer_admit(in->peer);
	rpc_reply_large(in, 0, buf, relay__rep__pack(&rep, buf));
	return 0;
}

/* The ids that are left of a range. A caller that finds the range used up asks again, and one of
 * those callers fetches the next. */
struct oid_range {
	uint64_t first, nr;
	uint8_t rep[]; /* the service's reply, packed */
};

static int co_fn
fetch_oids(void *arg, struct answer *answer)
{
	struct oid_range *range;
	ProtobufCMessage *rep;
	int rc = service_call(arg, &rep);

	if (rc != 0)
		return rc;
	answer->data = range = mem_alloc(sizeof(*range) + protobuf_c_message_get_packed_size(rep));
	answer->len = 0;
	if (range != NULL) {
		*range = (struct oid_range){.first = ((Mgmt__ContAllocOidsRep *)rep)->first,
					    .nr = OIDS_NR};
		answer->len = sizeof(*range) + protobuf_c_message_pack(rep, range->rep);
	}
	protobuf_c_message_free_unpacked(rep, NULL);
	return answer->data != NULL ? 0 : -DER_NOMEM;
}

/* Send the service's reply with another first id. The id is appended, because in protobuf the last
 * value of a field that comes twice counts. */
static int
oids_reply(struct rpc_in *in, const struct answer *answer, uint64_t first)
{
	Mgmt__ContAllocOidsRep own = MGMT__CONT_ALLOC_OIDS_REP__INIT;
	const struct oid_range *range = answer->data;
	const size_t len = answer->len - sizeof(*range);
	CLEANUP(freep)
	uint8_t *body = NULL;

	own.first = first;
	body = mem_alloc(len + mgmt__cont_alloc_oids_rep__get_packed_size(&own) + 1);
	if (body == NULL)
		return -DER_NOMEM;
	memcpy(body, range->rep, len);
	return reply_send(in, body, len + mgmt__cont_alloc_oids_rep__pack(&own, body + len), 0);
}

static int co_fn
oids_give(struct engine *e, struct question *q, uint64_t nr, struct rpc_in *in)
{
	q->fetch = fetch_oids;
	while (xs_now_ns(e->sys) < q->deadline_ns) {
		struct oid_range *range;
		struct answer *answer;
		int rc = answers_get(&e->answers, q, &answer);

		if (rc != 0)
			return rc;
		range = answer->data;
		if (range->nr >= nr) {
			range->first += nr;
			range->nr -= nr;
			return oids_reply(in, answer, range->first - nr);
		}
		answer_withdraw(answer);
	}
	return -DER_TIMEDOUT;
}

/* Turn the body of key into the request for a whole range. Returns the number that it asked for,
 * or 0. */
static uint64_t
oids_widen(struct key *key, size_t *len)
{
	Mgmt__ContAllocOidsReq *req = mgmt__cont_alloc_oids_req__unpack(NULL, *len, key->body);
	uint64_t nr = 0;

	if (req == NULL)
		return 0;
	if (req->id == NULL && req->nr <= OIDS_NR)
		nr = req->nr;
	req->nr = OIDS_NR;
	if (mgmt__cont_alloc_oids_req__get_packed_size(req) <= BODY_MAX)
		*len = mgmt__cont_alloc_oids_req__pack(req, key->body);
	else
		nr = 0;
	mgmt__cont_alloc_oids_req__free_unpacked(req, NULL);
	return nr;
}

/* Return the type of the reply to this opcode, or NULL if requests of this kind are not passed
 * on. */
static const ProtobufCMessageDescriptor *
reply_desc_of(uint32_t opc)
{
	switch (opc) {
	case OPC_MS_POOL_QUERY:
		return &mgmt__pool_query_rep__descriptor;
	case OPC_MS_POOL_MAP_GET:
		return &mgmt__pool_map_get_rep__descriptor;
	case OPC_MS_USAGE_QUERY:
		return &quota__usage_rep__descriptor;
	case OPC_MS_CONT_OPEN:
		return &mgmt__cont_open_rep__descriptor;
	case OPC_MS_CONT_RENEW:
		return &mgmt__cont_renew_rep__descriptor;
	case OPC_MS_SESSION_RENEW:
		return &mgmt__session_rep__descriptor;
	case OPC_MS_CONT_ALLOC_OIDS:
		return &mgmt__cont_alloc_oids_rep__descriptor;
	default:
		return NULL;
	}
}

/* Serve a client's relayed request. This sends the reply unless it returns an error. */
static int co_fn
relay_run(struct engine *e, struct rpc_in *in, Relay__Req req)
{
	struct asking a = {e, OPC_MS_RELAYED, &req.base, reply_desc_of(req.opc)};
	struct key key = {.opc = req.opc, .from_member = in->role == RPC_MEMBER};
	struct answer *answer;
	struct question q;
	uint64_t oid_nr = 0;
	int rc;

	if (a.rep_desc == NULL || req.pool.len != sizeof(uuid_t) || req.body.len == 0 ||
	    req.body.len > BODY_MAX)
		return -DER_INVAL;
	/* Without a lease, this engine may have missed a change of rights. */
	if (req.opc == OPC_MS_CONT_OPEN && xs_now_ns(e->sys) >= atomic_load(&e->lease_until_ns))
		return -DER_AGAIN;
	memcpy(key.body, req.body.data, req.body.len);
	req.body.data = key.body;
	req.from_member = key.from_member;
	if (req.opc == OPC_MS_CONT_ALLOC_OIDS && (oid_nr = oids_widen(&key, &req.body.len)) == 0)
		return -DER_INVAL;
	q = question_of(&a, &key, req.body.len, req.pool.data, req.max_age_ms);
	q.deadline_ns = in->deadline_ns;
	if (oid_nr == 0) {
		rc = answers_get(&e->answers, &q, &answer);
		return rc != 0 ? rc
			       : reply_send(in, answer->data, answer->len,
					    xs_now_ns(e->sys) - answer->asked_ns);
	}
	return oids_give(e, &q, oid_nr, in);
}

static void co_fn
relay_handle(struct rpc_in *in, void *arg)
{
	Relay__Req *req = relay__req__unpack(NULL, in->body_len, in->body);
	int rc = req != NULL ? engine_helper_begin(arg) : -DER_PROTO;

	if (rc == 0) {
		rc = relay_run(arg, in, *req);
		engine_helper_end(arg);
	}
	if (rc != 0)
		rpc_reply(in, rc, NULL, 0);
	relay__req__free_unpacked(req, NULL);
}

int
engine_relay_register(struct engine *e)
{
	return rpc_register(e->ep, OPC_ENG_RELAY, relay_handle, e);
}
