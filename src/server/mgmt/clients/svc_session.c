/*
 * Serves clients that open, renew or fence a session (proto/session.h), and targets that ask about
 * a container's sessions. A fence makes all engines refuse the session's updates.
 *
 * The leader fences the wanted sessions of a container in batches, and a batch takes two commands.
 * The first ends the sessions and raises the system's version, so that every later lease of an
 * engine comes with the fences. The leader then asks the pool's engines until each has confirmed or
 * has lost its lease. The second command records that, so the next client that meets one of the
 * sessions costs no request to an engine.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/opens_defs.h"
#include "proto/delegs.pb-c.h"
#include "proto/session.h"
#include "server/mgmt/clients/clients.h"
#include "server/mgmt/clients/svc_holders.h"
#include "server/mgmt/state/state_fence.h"

enum {
	ASK_MS = 500, /* one request to an engine */
	PAUSE_MS = 20,
	ATTEMPT_MS = 5000, /* then the client repeats its request */
	BATCH_MAX = 2048,
	/* So many batches with shorter gaps mean that a job has failed. Further ones are paced. */
	BURST_NR = 4,
	BURST_GAP_MS = 1000,
	PACE_MS = 250,
	LAPSED_LIFE_DAYS = 30,
};

/* The fences that the leader is sending to the engines. A container has one batch at a time. */
struct batch {
	struct list link; /* mgmt->fences_spreading */
	uuid_t pool, cont;
	uint32_t nr;
	uuid_t uuids[BATCH_MAX];
	uint64_t sessions[BATCH_MAX];
};

static int
cont_handle_get(struct mgmt *mgmt, const ProtobufCBinaryData *handle, struct st_handle **ret_h)
{
	*ret_h = ms_cont_handle(mgmt, handle);
	return *ret_h != NULL ? 0 : -DER_NO_HDL;
}

int co_fn
svc_session_renew(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SessionReq *msg = req->msg;
	Mgmt__SessionRep *rep = ms_new(req, Mgmt__SessionRep, mgmt__session_rep__init);
	struct st_handle *h, *session;
	int rc = cont_handle_get(mgmt, &msg->cont_handle, &h);

	if (rc != 0)
		return rc;
	if (rep == NULL)
		return -DER_NOMEM;
	session = state_cont_session(mgmt->st, h->cont, msg->session);
	if (session == NULL || session->up != h)
		return -DER_NONEXIST;
	rep->cap_expire_ms = CAP_LIFE_MS;
	rep->silent_ms = ms_session_silence(mgmt, session);
	req->reply = &rep->base;
	rc = ms_capability(mgmt, &req->arena, session, &rep->capability);
	return rc == 0 && msg->confirmed_version != 0 ? ms_holder_report(mgmt, session, msg, rep)
						      : rc;
}

int co_fn
svc_session_open(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SessionReq *msg = req->msg;
	struct st_handle *h, *session;
	bool is_new;
	Ms__Cmd cmd;
	uuid_t uuid;
	int rc = cont_handle_get(mgmt, &msg->cont_handle, &h);

	if (rc != 0)
		return rc;
	if (!token_is_session(msg->session))
		return -DER_INVAL;
	ms_cmd_start(mgmt, &cmd, MS_CMD_SESSION_OPEN);
	cmd.handle = msg->cont_handle;
	session_open_args_set(&cmd, (struct session_open_args){.session = msg->session});
	session_uuid(h->cont->uuid, msg->session, uuid);
	is_new = state_fence(mgmt->st, uuid) == NULL;
	rc = ms_commit_for_node(mgmt, &cmd, &msg->node);
	/* It counts as idle for this leader until its first report. */
	session = rc == 0 && is_new ? state_handle_or_session(mgmt->st, uuid) : NULL;
	if (session != NULL && session->report.heard_ns == 0 &&
	    (msg->session & SESSION_MAY_DELAY) != 0)
		session->report.heard_ns = xs_now_fresh_ns(mgmt->xs);
	return rc != 0 ? rc : svc_session_renew(mgmt, req);
}

/* --- fences --- */

Mgmt__Revocation *
ms_fence_msg(struct arena *a, const struct st_fence *fence)
{
	const struct st_fence *copy = arena_dup(a, fence, sizeof(*fence));
	Mgmt__Revocation *m = arena_alloc(a, sizeof(*m));

	if (copy == NULL || m == NULL)
		return NULL;
	mgmt__revocation__init(m);
	m->pool = msg_uuid(copy->pool);
	m->cont = msg_uuid(copy->cont);
	m->version = copy->fenced_at;
	m->session = session_of_uuid(copy->uuid);
	return m;
}

/* Reduce the list to the ranks that may still execute an update of the session, and return their
 * number. */
static uint32_t
ranks_left(struct mgmt *mgmt, struct ms_answer *answers, uint32_t nr)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < nr; i++)
		if (answers[i].rc != 0 && !ms_rank_gone(mgmt, answers[i].rank))
			answers[kept++] = answers[i];
	return kept;
}

static int co_fn
engines_confirm(struct mgmt *mgmt, struct batch *b, uint64_t until_ns)
{
	const struct st_pool *pool = state_pool(mgmt->st, b->pool);
	uint32_t nr = pool != NULL ? pool->rank_nr : 0;
	uint64_t epoch = mgmt->epoch;
	CLEANUP(freep)
	struct ms_answer *answers = mem_calloc(nr + 1, sizeof(*answers));
	Mgmt__Revocation msg = MGMT__REVOCATION__INIT;

	if (answers == NULL)
		return -DER_AGAIN;
	for (uint32_t i = 0; i < nr; i++)
		answers[i] = (struct ms_answer){.rank = pool->ranks[i], .rc = -DER_AGAIN};
	msg.pool = msg_uuid(b->pool);
	msg.cont = msg_uuid(b->cont);
	msg.version = mgmt->st->sys_version;
	msg.session = b->sessions[0];
	msg.further = b->sessions + 1;
	msg.n_further = b->nr - 1;
	for (uint32_t round = 0; (nr = ranks_left(mgmt, answers, nr)) > 0; round++) {
		if (mgmt->stopping || xs_now_fresh_ns(mgmt->xs) >= until_ns)
			return -DER_AGAIN;
		if (round > 0)
			co_sleep_ns(PAUSE_MS * MS_NS);
		(void)ms_fanout(mgmt, OPC_ENG_REVOKE, &msg.base, NULL, answers, nr, ASK_MS);
	}
	/* Only a leader that was never replaced knows which ranks have no lease. */
	return mgmt->leading && mgmt->epoch == epoch ? 0 : -DER_NOTLEADER;
}

static int co_fn
batch_commit(struct mgmt *mgmt, uint32_t kind, struct batch *b)
{
	Ms__Cmd cmd;

	ms_cmd_start(mgmt, &cmd, kind);
	cmd.handle = (ProtobufCBinaryData){.data = b->uuids[0], .len = b->nr * sizeof(uuid_t)};
	return ms_commit(mgmt, &cmd, NULL);
}

static struct st_cont *
cont_find(const struct mgmt *mgmt, const uuid_t pool_uuid, const uuid_t uuid)
{
	const struct st_pool *pool = state_pool(mgmt->st, pool_uuid);

	return pool != NULL ? state_cont(pool, uuid) : NULL;
}

/* Returns true if the fence belongs to this container and is not confirmed yet. A copy of a
 * container has the locks of the original, whose sessions cannot write it. */
static bool
is_unfenced(const struct st_fence *fence, const struct st_cont *cont)
{
	return fence != NULL && cont != NULL && !fence->confirmed &&
	       memcmp(fence->cont, cont->uuid, sizeof(uuid_t)) == 0 &&
	       memcmp(fence->pool, cont->pool->uuid, sizeof(uuid_t)) == 0;
}

static bool
is_wanted(const struct mgmt *mgmt, const struct st_fence *fence)
{
	return fence->wanted_ns != 0 && xs_now_ns(mgmt->xs) < fence->wanted_ns + ATTEMPT_MS * MS_NS;
}

/* Choose the session for the next batch. With a reason, the log tells of an open one. */
static void
fence_want(struct mgmt *mgmt, struct st_fence *fence, const char *reason)
{
	const struct st_handle *session = state_handle_or_session(mgmt->st, fence->uuid);

	if (session != NULL && reason != NULL && !is_wanted(mgmt, fence))
		log_note("client node %s does not answer, and is fenced in container " UUID_F
			 " because %s",
			 ms_session_machine(mgmt, session), UUID_P(fence->cont), reason);
	fence->wanted_ns = xs_now_fresh_ns(mgmt->xs);
}

/* A client that takes over from a failed job meets its sessions one after the other. So choose all
 * of these kinds that could be fenced on request. */
static void
job_want(struct mgmt *mgmt, const struct st_cont *cont, uint64_t kinds)
{
	uvec_for_each (fence, struct st_fence, &mgmt->st->fences) {
		const uint64_t id = session_of_uuid(fence->uuid);
		const struct st_handle *h;

		if (!is_unfenced(fence, cont) || (id & SESSION_KINDS) != kinds ||
		    session_is_of_opens(id))
			continue;
		h = state_handle_or_session(mgmt->st, fence->uuid);
		if (ms_session_silence(mgmt, h) >= SESSION_SILENT_MS ||
		    ((id & SESSION_MAY_DELAY) != 0 && !h->idle && h->report.ticket != 0 &&
		     ms_holder_is_overdue(mgmt, h, UINT32_MAX, MGMT_RANK_NONE)))
			fence_want(mgmt, fence, "many of its nodes have failed at once");
	}
}

static int co_fn
batch_run(struct mgmt *mgmt, struct batch *b, uint64_t kinds, uint64_t until_ns)
{
	struct st_cont *cont = cont_find(mgmt, b->pool, b->cont);
	bool is_stored = true;
	int rc;

	if (xs_now_ns(mgmt->xs) > cont->batch_ns + BURST_GAP_MS * MS_NS)
		cont->batch_nr = 0;
	if (++cont->batch_nr > BURST_NR) {
		co_sleep_ns(PACE_MS * MS_NS);
		cont = cont_find(mgmt, b->pool, b->cont);
		job_want(mgmt, cont, kinds);
	}
	for (uint32_t i = 0; i < mgmt->st->fences.nr && b->nr < BATCH_MAX; i++) {
		const struct st_fence *fence = mgmt->st->fences.v[i];

		if (!is_wanted(mgmt, fence) || !is_unfenced(fence, cont))
			continue;
		is_stored &= fence->fenced_at != 0;
		uuid_copy(b->uuids[b->nr], fence->uuid);
		b->sessions[b->nr++] = session_of_uuid(fence->uuid);
	}
	if (b->nr == 0)
		return 0;
	rc = is_stored ? 0 : batch_commit(mgmt, MS_CMD_SESSION_FENCE, b);
	if (rc == 0)
		rc = engines_confirm(mgmt, b, until_ns);
	if (rc == 0)
		rc = batch_commit(mgmt, MS_CMD_FENCE_CONFIRMED, b);
	cont = cont_find(mgmt, b->pool, b->cont);
	if (cont != NULL)
		cont->batch_ns = xs_now_fresh_ns(mgmt->xs);
	return rc;
}

static bool
is_spreading(const struct mgmt *mgmt, const uuid_t cont)
{
	list_for_each_entry (batch, const struct batch, link, &mgmt->fences_spreading)
		if (uuid_compare(batch->cont, cont) == 0)
			return true;
	return false;
}

/* Run the container's next batch, or wait for the one that is running. The caller then looks
 * whether its sessions, which have these SESSION_KINDS, were among them. *cont may become NULL. */
static int co_fn
batch_await(struct mgmt *mgmt, struct st_cont **cont, uint64_t kinds, uint64_t until_ns)
{
	CLEANUP(freep)
	struct batch *b = NULL;
	uuid_t pool, uuid;
	int rc = 0;

	if (mgmt->stopping || xs_now_fresh_ns(mgmt->xs) >= until_ns)
		return -DER_AGAIN;
	uuid_copy(pool, (*cont)->pool->uuid);
	uuid_copy(uuid, (*cont)->uuid);
	if (!is_spreading(mgmt, uuid)) {
		b = mem_new(struct batch);
		if (b == NULL)
			return -DER_AGAIN;
		uuid_copy(b->pool, pool);
		uuid_copy(b->cont, uuid);
		list_push_back(&mgmt->fences_spreading, &b->link);
		rc = batch_run(mgmt, b, kinds, until_ns);
		list_del(&b->link);
	}
	for (uint32_t round = 0; is_spreading(mgmt, uuid) && round < PACE_MS / PAUSE_MS; round++)
		co_sleep_ns(PAUSE_MS * MS_NS);
	*cont = cont_find(mgmt, pool, uuid);
	return rc;
}

static int co_fn
session_fence(struct mgmt *mgmt, struct st_cont *cont, uint64_t id, const char *reason)
{
	const uint64_t until_ns = xs_now_fresh_ns(mgmt->xs) + ATTEMPT_MS * MS_NS;
	uuid_t uuid;
	int rc = 0;

	session_uuid(cont->uuid, id, uuid);
	while (rc == 0 && is_unfenced(state_fence(mgmt->st, uuid), cont)) {
		fence_want(mgmt, state_fence(mgmt->st, uuid), reason);
		rc = batch_await(mgmt, &cont, id & SESSION_KINDS, until_ns);
	}
	return rc;
}

static int co_fn
silent_fence(struct mgmt *mgmt, struct st_cont *cont, uint64_t id, bool force,
	     const struct st_handle *asker)
{
	const struct st_handle *session = state_cont_session(mgmt->st, cont, id);

	if (!force && ms_session_silence(mgmt, session) < SESSION_SILENT_MS)
		return -DER_BUSY;
	return session_fence(mgmt, cont, id,
			     session != NULL && session->up == asker
				 ? NULL
				 : "another client wants its locks or files");
}

int co_fn
svc_session_fence(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SessionFenceReq *msg = req->msg;
	struct st_handle *h;
	int rc = cont_handle_get(mgmt, &msg->cont_handle, &h);

	if (rc != 0)
		return rc;
	if ((h->rights & CAP_WRITE) == 0)
		return -DER_NO_PERM;
	return msg->session == 0 ? ms_rollback_sessions_end(mgmt, h)
				 : silent_fence(mgmt, h->cont, msg->session, msg->force, h);
}

/* --- grace periods (server/object/delegation/README.md) --- */

static const char late_reason[] = "it may have delayed changes from before a server's failure";

enum claims { CLAIMS_DONE, CLAIMS_AWAITED, CLAIMS_NEED_FENCES };

static enum claims
claims_survey(struct mgmt *mgmt, struct st_cont *cont, const Delegs__SessionsReq *msg)
{
	const uint32_t map_ver = msg->claim_version;
	enum claims claims = CLAIMS_DONE;
	bool at_all_ranks = true;

	if (cont == NULL || cont->claimed_ver >= map_ver)
		return CLAIMS_DONE;
	if (map_ver > cont->pool->map_version)
		return CLAIMS_AWAITED;
	list_for_each_entry (h, const struct st_handle, link, &cont->sessions) {
		if ((session_of_uuid(h->uuid) & SESSION_MAY_DELAY) == 0)
			continue;
		at_all_ranks &= ms_holder_has_claimed(mgmt, h, map_ver, MGMT_RANK_NONE);
		if (ms_holder_has_claimed(mgmt, h, map_ver, msg->rank))
			continue;
		claims = MAX(claims, CLAIMS_AWAITED);
		if (ms_holder_is_overdue(mgmt, h, msg->age_ms, msg->rank)) {
			fence_want(mgmt, state_fence(mgmt->st, h->uuid), late_reason);
			claims = CLAIMS_NEED_FENCES;
		}
	}
	/* A session that has ended cannot report, but its capability may still be valid. */
	for (uint32_t i = 0; claims != CLAIMS_AWAITED && i < mgmt->st->fences.nr; i++) {
		struct st_fence *fence = mgmt->st->fences.v[i];

		if (fence->ended && (session_of_uuid(fence->uuid) & SESSION_MAY_DELAY) != 0 &&
		    is_unfenced(fence, cont)) {
			fence_want(mgmt, fence, NULL);
			claims = CLAIMS_NEED_FENCES;
		}
	}
	if (claims == CLAIMS_DONE && at_all_ranks)
		cont->claimed_ver = map_ver;
	return claims;
}

static int co_fn
kinds_tell(struct mgmt *mgmt, struct st_cont *cont, const Delegs__SessionsReq *msg,
	   Delegs__SessionsRep *rep)
{
	const uint64_t until_ns = xs_now_fresh_ns(mgmt->xs) + ATTEMPT_MS * MS_NS;
	enum claims claims;
	int rc = 0;

	while (rc == 0 && (claims = claims_survey(mgmt, cont, msg)) == CLAIMS_NEED_FENCES)
		rc = batch_await(mgmt, &cont, SESSION_KINDS, until_ns);
	if (rc != 0 || cont == NULL)
		return rc;
	rep->kinds = ms_holders_unknown(mgmt, cont, msg->age_ms, msg->map_version);
	if (msg->claim_version != 0)
		rep->kinds = (rep->kinds & SESSION_MAY_CACHE) |
			     (claims == CLAIMS_DONE ? 0 : SESSION_MAY_DELAY);
	return 0;
}

int co_fn
svc_cont_sessions(struct mgmt *mgmt, struct ms_req *req)
{
	const Delegs__SessionsReq *msg = req->msg;
	Delegs__SessionsRep *rep = ms_new(req, Delegs__SessionsRep, delegs__sessions_rep__init);
	const struct st_handle *session;
	struct st_cont *cont;
	bool overdue;

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->pool.len != sizeof(uuid_t) || msg->cont.len != sizeof(uuid_t))
		return -DER_INVAL;
	req->reply = &rep->base;
	cont = cont_find(mgmt, msg->pool.data, msg->cont.data);
	if (cont != NULL && msg->opens)
		rep->opens_age_ms = ms_opens_age_ms(mgmt, cont);
	if (cont == NULL || msg->opens)
		return 0;
	if (msg->fence == 0)
		return kinds_tell(mgmt, cont, msg, rep);
	session = state_cont_session(mgmt->st, cont, msg->fence);
	overdue = session != NULL && (msg->fence & SESSION_MAY_DELAY) != 0 &&
		  ms_holder_is_overdue(mgmt, session, msg->age_ms, msg->rank);
	if (session != NULL && (msg->only_ended || (msg->only_overdue && !overdue)))
		return -DER_BUSY;
	return silent_fence(mgmt, cont, msg->fence, msg->force || overdue, NULL);
}

void co_fn
ms_ended_forget(struct mgmt *mgmt)
{
	const uint64_t lapsed_life_ms = LAPSED_LIFE_DAYS * 86400000ull;
	Ms__Cmd cmd;

	ms_cmd_start(mgmt, &cmd, MS_CMD_ENDED_FORGET);
	ended_forget_args_set(
	    &cmd, (struct ended_forget_args){.ended_before_ms = cmd.now_ms > MS_TOMB_LIFE_MS
								    ? cmd.now_ms - MS_TOMB_LIFE_MS
								    : 0});
	cmd.lapsed_before_ms = cmd.now_ms > lapsed_life_ms ? cmd.now_ms - lapsed_life_ms : 0;
	if (state_ended_due(mgmt->st, ended_forget_args_get(&cmd).ended_before_ms,
			    cmd.lapsed_before_ms))
		(void)ms_commit(mgmt, &cmd, NULL);
}
