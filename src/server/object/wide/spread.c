/*
 * Serves a spread request, in which a client hands this target a query or punch for many groups of
 * an array. The client then need not send a request to each group.
 *
 * This target acts as the client would, with the client's capability and request ids, so each group
 * admits and executes an ordinary request. It asks each group once. Whatever gets no final answer
 * is left to the client, which knows how to wait for it.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/co_share.h"
#include "server/dtx/dtx_group.h"
#include "server/object/wide/wide_internal.h"

enum {
	/* A target serves at most so many spread requests at once, because its other handlers have
	 * to serve the requests to its groups. */
	SPREADS_MAX = 1024,
	ANSWER_MS = 3000, /* the time within which all groups must answer */
};

struct answer {
	struct obj_query_rep found;
	uint8_t states[];
};

struct spread {
	struct obj_svc *svc;
	struct cont_shard *cont;
	struct spread_req m;
	struct oclass_shape shape;
	struct answer *answer;
	/* The indexes of the request's groups that may be asked now. */
	uint32_t next, end;
	uint64_t deadline_ns;
};

/* Find the member to ask for the ith group of the request, which is its leader. A query needs a
 * member that knows all of the group's data, so with erasure coding it gets -DER_AGAIN if a data
 * member leads. */
static int
member_find(const struct spread *s, uint32_t i, daos_obj_id_t oid, const daos_key_t *dkey,
	    struct place_shard *ret_member)
{
	const uint8_t *number = s->m.groups + i * sizeof(uint16_t);
	uint32_t shard = (number[0] | (uint32_t)number[1] << 8) * s->shape.group_size, leader;
	struct dtx_group group;
	int rc = dtx_group_of(s->cont, oid, shard, &group);

	if (rc != 0)
		return rc;
	leader = dtx_leader_of(&group, oid, dkey->iov_buf, dkey->iov_len, 0);
	if (leader == PLACE_NONE ||
	    (!s->m.is_punch && s->shape.parity_nr > 0 && leader < s->shape.data_nr))
		return -DER_AGAIN;
	*ret_member = group.members[leader];
	return 0;
}

static int co_fn
member_call(struct spread *s, uint32_t i, struct rpc_call *call)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	struct spread_req m = s->m;
	struct obj_head *head = spread_head(&m);
	struct place_shard member;
	struct rpc_peer *peer;
	struct iovec body;
	int rc;

	codec_wr_init(&w, RPC_INLINE_MAX);
	m.punch.has_dkey = m.dkeys != NULL;
	m.punch.dkey = (daos_key_t){0};
	if (m.punch.has_dkey)
		d_iov_set(&m.punch.dkey, (void *)(m.dkeys + i * sizeof(uint64_t)),
			  sizeof(uint64_t));
	rc = member_find(s, i, head->oid, &m.punch.dkey, &member);
	if (rc != 0)
		return rc;
	head->shard = member.shard;
	head->seq += m.is_punch ? i : 0;
	if (m.home_seq != 0 && i == m.nr - 1) {
		head->seq = m.home_seq;
		m.punch.groups = OBJ_PUNCH_PLAIN;
	}
	if (m.is_punch)
		obj_punch_encode(&w, &m.punch);
	else
		obj_query_encode(&w, &m.query);
	rc = codec_wr_err(&w);
	if (rc == 0)
		rc = dtx_peer(s->svc->dtx, s->cont, member.target_id, &peer);
	if (rc != 0)
		return rc;
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	*call = (struct rpc_call){.opc = m.is_punch ? OPC_OBJ_PUNCH : OPC_OBJ_QUERY_KEY,
				  .map_ver = s->cont->pool->map_ver,
				  .hlc = s->svc->hlc.last,
				  .body = &body,
				  .body_nr = 1,
				  .deadline_ns = s->deadline_ns};
	rc = rpc_call_send(s->svc->dtx->ep, peer, call);
	rpc_peer_put(peer);
	call->body = NULL;
	return rc;
}

static enum spread_state co_fn
reply_take(struct spread *s, const struct rpc_call *call)
{
	struct dtx_svc *dtx = s->svc->dtx;
	struct obj_query_rep rep;

	/* The client's next request has to follow what the group has done. */
	if (call->reply_hlc > s->svc->hlc.last &&
	    dtx->ops->clock(dtx->ops_arg, call->reply_hlc) != 0)
		return SPREAD_LEFT;
	if (call->status != 0)
		return s->m.is_punch && call->status == -DER_NONEXIST ? SPREAD_NONEXIST
								      : SPREAD_LEFT;
	if (s->m.is_punch)
		return SPREAD_DONE;
	if (obj_query_rep_decode(call->reply, call->reply_len, &rep) != 0)
		return SPREAD_LEFT;
	obj_query_rep_merge(&s->answer->found, &rep, s->m.query.query_flags);
	return SPREAD_DONE;
}

static int co_fn
worker_run(void *arg)
{
	struct spread *s = arg;

	while (s->next < s->end && xs_now_ns(s->svc->xs) < s->deadline_ns) {
		uint32_t i = s->next++;
		struct rpc_call call;

		if (member_call(s, i, &call) != 0)
			continue;
		s->answer->states[i] = reply_take(s, &call);
		rpc_call_fini(&call);
	}
	return 0;
}

static int co_fn
groups_ask(void *arg)
{
	struct spread *s = arg;
	struct co_group workers;
	int rc;

	s->end = s->m.nr - (s->m.home_seq != 0);
	s->deadline_ns = xs_now_ns(s->svc->xs) + ANSWER_MS * MS_NS;
	co_group_init(&workers);
	for (uint32_t i = 1; i < s->end && i < SPREAD_AT_ONCE; i++)
		(void)co_group_spawn(&workers, worker_run, s);
	worker_run(s);
	rc = co_group_join(&workers);
	if (rc != 0 || memchr(s->answer->states, SPREAD_LEFT, s->end) != NULL)
		return rc;
	s->end = s->m.nr;
	return worker_run(s);
}

/* Ask the groups, and share the answer with equal queries that wait at the same time
 * (runtime/co_share.h). The comparison ignores the capabilities, because this target has checked
 * each of them. */
static int co_fn
groups_ask_shared(struct spread *s)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr key;
	struct spread_req m = s->m;

	codec_wr_init(&key, RPC_INLINE_MAX);
	memset(m.query.head.cap_id, 0, sizeof(m.query.head.cap_id));
	m.query.head.cap = NULL;
	codec_wr_uuid(&key, s->cont->pool->uuid);
	codec_wr_uuid(&key, s->cont->uuid);
	spread_req_encode(&key, &m);
	if (codec_wr_err(&key) != 0)
		return groups_ask(s);
	return co_share(&s->svc->wide.shared,
			&(struct co_question){.key = key.base,
					      .key_len = key.len,
					      .run = groups_ask,
					      .arg = s,
					      .answer = s->answer,
					      .answer_len = sizeof(*s->answer) + m.nr,
					      .patience_ns = ANSWER_MS * MS_NS});
}

static int co_fn
spread_serve(struct spread *s, const struct rpc_in *in)
{
	const struct obj_head *head = spread_head(&s->m);
	struct obj_wide *wide = &s->svc->wide;
	int rc;

	if (in->map_ver > s->cont->pool->map_ver || wide->spread_nr == SPREADS_MAX)
		return -DER_AGAIN;
	rc = oclass_shape(s->cont->pool->map, daos_obj_id2class(head->oid), s->cont->place_flags,
			  &s->shape);
	if (rc != 0)
		return rc;
	s->answer = mem_calloc(1, sizeof(*s->answer) + s->m.nr);
	if (s->answer == NULL)
		return -DER_NOMEM;
	wide->spread_nr++;
	rc = s->m.is_punch || s->m.query.revoke != 0 || s->m.query.punches ? groups_ask(s)
									   : groups_ask_shared(s);
	wide->spread_nr--;
	return rc;
}

void
obj_spread_handle(struct rpc_in *in, void *arg)
{
	struct spread s = {.svc = arg};
	struct codec_wr w;
	int rc = spread_req_decode(in->body, in->body_len, &s.m);

	codec_wr_init(&w, RPC_INLINE_MAX);
	if (rc == 0)
		rc = obj_begin_cont(s.svc, in, spread_head(&s.m), CAP_READ, &s.cont);
	if (rc == 0)
		rc = spread_serve(&s, in);
	if (rc == 0) {
		spread_rep_encode(&w, &(struct spread_rep){.nr = s.m.nr,
							   .states = s.answer->states,
							   .found = s.answer->found});
		rc = codec_wr_err(&w);
	}
	obj_reply(s.svc, in, s.cont, rc, &(struct iovec){.iov_base = w.base, .iov_len = w.len},
		  rc == 0 ? 1 : 0);
	codec_wr_fini(&w);
	free(s.answer);
	if (s.cont != NULL)
		cont_leave(s.cont);
}
