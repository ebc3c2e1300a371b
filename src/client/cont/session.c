/*
 * The client's side of sessions (proto/session.h, client/lib/for_dfs.h). A session names what a
 * process holds on the servers. If the process falls silent, others can have the session fenced:
 * the engines then refuse its requests.
 *
 * A container handle has at most three sessions in a process: one for locks and receipts, the
 * holder's for delegations and delayed changes, and one for open files. A fence of the second
 * therefore costs no lock, and nobody fences the third. Each is opened when the process first wants
 * to hold something, and stays open. It has a hold of its own at the agent (../core/hold.h), so it
 * ends with the process even if others share the handle. The agent's lease keeps it alive, and the
 * client asks the service only before it grants something new or when an engine refuses the
 * capability.
 */
#define LOG_FACILITY "cont"

#include <string.h>

#include "base/err.h"
#include "base/time_units.h"
#include "client/cont/cont_internal.h"
#include "client/core/hold_watch.h"
#include "client/event/event.h"
#include "client/lib/delegation.h"
#include "client/lib/opens.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/deleg_defs.h"
#include "proto/session.h"
#include "runtime/fork_gen.h"

enum {
	MARGIN_MS = 1000,   /* the service counts silence in ticks */
	BRIEF_MS = 1000,    /* for a request that is not urgent */
	AGAIN_MS = 10000,   /* after a renewal of the capability has failed */
	ASK_AGAIN_MS = 500, /* while the agent is silent */
	OPENING_MS = 2,
};

/* The place in the handle for a session with this id. Only the id of a holder's session has bits of
 * SESSION_KINDS. */
static struct cont_session *
session_at(struct cont *cont, uint64_t id)
{
	return &cont->sessions[session_is_of_opens(id) ? 2 : (id & SESSION_KINDS) != 0];
}

static void
replace_locked(struct cont_session *s, const struct cont_session *by)
{
	s->id = s->asked_ns = s->try_ns = s->opening_gen = 0;
	s->hold = by->hold;
	s->cap = by->cap;
	s->renew_ns = by->renew_ns;
	s->sure_ns = by->sure_ns;
	s->id = by->id;
}

static int
answer_note_locked(struct cont_session *s, const Mgmt__SessionRep *rep, uint64_t sent_ns)
{
	uint64_t silent_ms = (uint64_t)rep->silent_ms + MARGIN_MS;

	if (rep->capability.len != CAP_BYTES)
		return -DER_PROTO;
	memcpy(s->cap.cap, rep->capability.data, CAP_BYTES);
	s->cap.len = CAP_BYTES;
	cap_id(s->cap.cap, s->cap.id);
	s->cap.renewed_nr++;
	s->renew_ns = sent_ns + rep->cap_expire_ms * MS_NS / 2;
	if (silent_ms < SESSION_SILENT_MS)
		s->sure_ns = sent_ns + (SESSION_SILENT_MS - silent_ms) * MS_NS;
	return 0;
}

uint32_t
cont_silent_ranks(const struct cont *cont, uint64_t now_ns, uint32_t ret_ranks[CONT_SILENT_NR])
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < CONT_SILENT_NR; i++) {
		const uint64_t noted = cont->silent[i];

		if (noted != 0 && (noted >> 32) * 1000 + SESSION_SILENT_MS > now_ns / MS_NS)
			ret_ranks[nr++] = (uint32_t)noted;
	}
	return nr;
}

/*
 * Renew a session at the service. Returns -DER_EVICTED if it has ended. `report` may be NULL.
 *
 * With max_age_ms, an answer of that age will do. That is for a process that has joined another's
 * session and needs only the capability.
 */
static int co_fn
session_renew(struct op *op, struct cont *cont, uint64_t id, uint32_t max_age_ms,
	      uint64_t deadline_ns, struct dc_report *report)
{
	uint64_t sent_ns = xs_now_fresh_ns(op->ctx->xs);
	Mgmt__SessionReq req = MGMT__SESSION_REQ__INIT;
	struct cont_session *s = session_at(cont, id);
	Mgmt__SessionRep *rep = NULL;
	struct ms_request r = {.opc = OPC_MS_SESSION_RENEW,
			       .msg = &req.base,
			       .rep_desc = &mgmt__session_rep__descriptor,
			       .ret_rep = &rep,
			       .deadline_ns = deadline_ns};
	uint32_t silent[CONT_SILENT_NR];
	struct hold hold = {0};
	uint64_t age_ns = 0;
	int rc = 0;

	req.cont_handle = msg_uuid(cont->handle);
	req.session = id;
	if (report != NULL) {
		req.confirmed_version = report->map_ver;
		req.claims = report->claims;
		req.unreached = report->unreached.ranks;
		req.n_unreached = report->unreached.nr;
		req.idle_ticket = report->ticket;
		req.claimed_version = report->claimed_ver;
		req.stalled_ms = report->stalled_ms;
		req.stores = report->stores;
		req.silent = silent;
		req.n_silent = report->stores ? cont_silent_ranks(cont, sent_ns, silent) : 0;
	}
	if (max_age_ms == 0 || !cont->from_global ||
	    !pool_relay(op, cont->pool, &r, max_age_ms, &age_ns))
		rc = ms_request_send(op, &r);
	if (rc == 0 && report != NULL)
		*report = (struct dc_report){.map_ver = rep->map_version, .ticket = rep->ticket};
	sent_ns = sent_ns > age_ns ? sent_ns - age_ns : 0;
	pthread_mutex_lock(cont->lock);
	if (s->id == id && (rc == -DER_NONEXIST || rc == -DER_NO_HDL)) {
		hold = hold_steal(&s->hold);
		s->id = s->asked_ns = 0;
	}
	if (s->id != id) {
		rc = -DER_EVICTED;
	} else {
		rc = rc == 0 ? answer_note_locked(s, rep, sent_ns) : rc;
		/* A late answer may be too old to rely on although the agent is not silent. The
		 * next request then need not wait. */
		s->asked_ns = rc == 0 && s->sure_ns > sent_ns ? sent_ns : xs_now_ns(op->ctx->xs);
	}
	pthread_mutex_unlock(cont->lock);
	client_hold_drop(cont->client, &hold);
	mgmt__session_rep__free_unpacked(rep, NULL);
	return rc;
}

/* --- the capability --- */

int co_fn
session_get_cap(struct op *op, struct cont *cont, uint64_t id, struct cont_cap *ret_cap)
{
	struct cont_session *s = session_at(cont, id);
	uint64_t now_ns = xs_now_ns(op->ctx->xs);
	bool joined, due, open;
	int rc = 0;

	pthread_mutex_lock(cont->lock);
	joined = s->id == id && s->cap.len == 0;
	due = s->id == id && now_ns >= s->renew_ns;
	if (due)
		s->renew_ns = now_ns + AGAIN_MS * MS_NS;
	open = s->id == id;
	*ret_cap = s->cap;
	pthread_mutex_unlock(cont->lock);
	if (!joined && !due)
		return open ? 0 : -DER_EVICTED;
	if (joined)
		rc = session_renew(op, cont, id, RELAY_LASTING_MS, 0, NULL);
	else
		(void)session_renew(op, cont, id, RELAY_LASTING_MS, now_ns + BRIEF_MS * MS_NS,
				    NULL);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(cont->lock);
	open = s->id == id;
	*ret_cap = s->cap;
	pthread_mutex_unlock(cont->lock);
	return open ? 0 : -DER_EVICTED;
}

int co_fn
session_renew_cap(struct op *op, struct cont *cont, uint64_t id, uint64_t renewed_nr)
{
	bool changed;

	pthread_mutex_lock(cont->lock);
	changed =
	    session_at(cont, id)->id != id || session_at(cont, id)->cap.renewed_nr != renewed_nr;
	pthread_mutex_unlock(cont->lock);
	return changed ? 0 : session_renew(op, cont, id, 0, 0, NULL);
}

/* --- opening --- */

/* Open a session. As for a handle, the hold is taken first, so if the request fails, the agent ends
 * what it may have opened. */
static int co_fn
session_open(struct op *op, struct cont *cont, uint64_t kinds, uint64_t deadline_ns)
{
	uint64_t random = env_rand_u64(client_env(cont->client)) & ~SESSION_KINDS;
	struct cont_session fresh = {.id = session_of_random(random | kinds)};
	struct cont_session *s = session_at(cont, kinds);
	uint64_t sent_ns = xs_now_fresh_ns(op->ctx->xs);
	Mgmt__SessionReq req = MGMT__SESSION_REQ__INIT;
	Mgmt__SessionRep *rep = NULL;
	uuid_t uuid;
	int rc;

	if (kinds != 0)
		fresh.id &= ~SESSION_UNREPORTED;
	session_uuid(cont->uuid, fresh.id, uuid);
	rc = client_try_hold(cont->client, uuid, &fresh.hold) == 0 ? 0 : -DER_AGAIN;
	req.cont_handle = msg_uuid(cont->handle);
	req.session = fresh.id;
	req.node = hold_node(&fresh.hold);
	if (rc == 0)
		rc = cont_request(op, cont,
				  &(struct ms_request){.opc = OPC_MS_SESSION_OPEN,
						       .msg = &req.base,
						       .rep_desc = &mgmt__session_rep__descriptor,
						       .ret_rep = &rep,
						       .deadline_ns = deadline_ns});
	pthread_mutex_lock(cont->lock);
	if (rc == 0)
		rc = answer_note_locked(&fresh, rep, sent_ns);
	if (rc == 0 && (fresh.id & SESSION_KINDS) != 0)
		cont->holder = fresh.id;
	if (rc == 0)
		replace_locked(s, &fresh);
	else if (rc == -DER_AGAIN)
		s->asked_ns = xs_now_fresh_ns(op->ctx->xs);
	s->opening_gen = 0;
	pthread_mutex_unlock(cont->lock);
	if (rc != 0)
		client_hold_drop(cont->client, &fresh.hold);
	mgmt__session_rep__free_unpacked(rep, NULL);
	return rc == -DER_NONEXIST ? -DER_AGAIN : rc;
}

static bool
asked_lately(const struct cont_session *s, uint64_t now_ns)
{
	return s->asked_ns != 0 && now_ns < s->asked_ns + ASK_AGAIN_MS * MS_NS;
}

static int co_fn
session_get(struct op *op, struct cont *cont, uint64_t kinds, uint64_t *ret_id)
{
	struct cont_session *s = session_at(cont, kinds);
	int rc = 0;

	while (rc == 0 || rc == -DER_EVICTED) {
		uint64_t now_ns = xs_now_fresh_ns(op->ctx->xs), id;
		bool sure, silent, opens;

		pthread_mutex_lock(cont->lock);
		id = s->id;
		sure = id != 0 && now_ns < s->sure_ns;
		silent = asked_lately(s, now_ns);
		opens = id == 0 && !silent && s->opening_gen != fork_gen();
		if (opens)
			s->opening_gen = fork_gen();
		pthread_mutex_unlock(cont->lock);
		*ret_id = id;
		if (sure || silent)
			return sure ? 0 : -DER_AGAIN;
		if (id != 0)
			rc = session_renew(op, cont, id, 0, 0, NULL);
		else
			rc = opens ? session_open(op, cont, kinds, 0)
				   : op_sleep(op, OPENING_MS * MS_NS);
	}
	return rc;
}

uint64_t co_fn
session_try(struct op *op, struct cont *cont)
{
	uint64_t until_ns = xs_now_ns(op->ctx->xs) + BRIEF_MS * MS_NS;
	struct cont_session *s = session_at(cont, 0);
	int rc = 0;

	for (;;) {
		uint64_t now_ns = xs_now_ns(op->ctx->xs), id;
		bool done, opens;

		pthread_mutex_lock(cont->lock);
		id = s->id;
		if (id == 0 && (rc != 0 || now_ns >= until_ns))
			s->try_ns = now_ns + AGAIN_MS * MS_NS;
		done = id != 0 || now_ns < s->try_ns;
		opens = !done && s->opening_gen != fork_gen();
		if (opens)
			s->opening_gen = fork_gen();
		pthread_mutex_unlock(cont->lock);
		if (done)
			return id;
		rc = opens ? session_open(op, cont, 0, until_ns) : op_sleep(op, OPENING_MS * MS_NS);
	}
}

static int co_fn
session_check(struct op *op, struct cont *cont, uint64_t id)
{
	struct cont_session *s = session_at(cont, id);
	uint64_t now_ns = xs_now_fresh_ns(op->ctx->xs);
	bool open, ask;

	pthread_mutex_lock(cont->lock);
	open = s->id == id;
	ask = open && now_ns >= s->sure_ns && !asked_lately(s, now_ns);
	pthread_mutex_unlock(cont->lock);
	if (ask)
		open =
		    session_renew(op, cont, id, 0, now_ns + BRIEF_MS * MS_NS, NULL) != -DER_EVICTED;
	return open ? 0 : -DER_EVICTED;
}

struct opens_call {
	daos_handle_t coh;
	struct dc_report report;
};

/* Send the report under the session for open files. That is opened again if a rollback or an
 * expired lease has ended it. */
static int co_fn
opens_report_op(struct op *op, void *arg)
{
	struct opens_call *c = arg;
	CONT_PIN(cont, op->ctx->client, c->coh);
	int rc = -DER_EVICTED;

	if (cont == NULL)
		return -DER_NO_HDL;
	op->deadline_ns = xs_now_fresh_ns(op->ctx->xs) + 2 * BRIEF_MS * MS_NS;
	for (int try = 0; rc == -DER_EVICTED && try < 2; try++) {
		const struct cont_session *s = session_at(cont, SESSION_OF_OPENS);
		const bool needless = s->id == 0 && c->report.map_ver == OPENS_NONE;

		rc = s->id == 0 && !needless
			 ? session_open(op, cont, SESSION_OF_OPENS, op->deadline_ns)
			 : 0;
		if (needless)
			c->report = (struct dc_report){0};
		else if (rc == 0)
			rc = session_renew(op, cont, s->id, 0, op->deadline_ns, &c->report);
	}
	if (rc == 0 && atomic_load(&cont->pool->map_ver) < c->report.map_ver)
		rc = pool_refresh(op, cont->pool, c->report.map_ver - 1);
	if (rc == 0 && atomic_load(&cont->pool->map_ver) < c->report.map_ver)
		rc = -DER_STALE;
	return rc;
}

int
dc_opens_report(daos_handle_t coh, enum opens_report report, uint64_t *ticket)
{
	struct opens_call c = {.coh = coh, .report = {report, *ticket}};
	int rc = op_run(NULL, opens_report_op, &c, sizeof(c));

	*ticket = rc == 0 ? c.report.ticket : 0;
	return rc;
}

void
dc_impatient(bool on)
{
	((struct op *)co_local())->impatient = on;
}

/* --- fences --- */

static int co_fn
session_fence(struct op *op, struct cont *cont, uint64_t id, bool force)
{
	Mgmt__SessionFenceReq req = MGMT__SESSION_FENCE_REQ__INIT;

	req.cont_handle = msg_uuid(cont->handle);
	req.session = id;
	req.force = force;
	return cont_request(op, cont,
			    &(struct ms_request){.opc = OPC_MS_SESSION_FENCE, .msg = &req.base});
}

/* Without an answer of the service, the agent ends the session because nobody holds it. */
int co_fn
cont_session_abandon(struct op *op, struct cont *cont, uint64_t id)
{
	struct cont_session *s = session_at(cont, id);
	struct hold hold = {0};
	bool open;
	int rc;

	pthread_mutex_lock(cont->lock);
	open = s->id == id;
	if (open) {
		hold = hold_steal(&s->hold);
		s->id = s->asked_ns = 0;
	}
	pthread_mutex_unlock(cont->lock);
	op->deadline_ns = xs_now_fresh_ns(op->ctx->xs) + BRIEF_MS * MS_NS;
	rc = open ? session_fence(op, cont, id, true) : 0;
	client_hold_drop(cont->client, &hold);
	return rc;
}

int co_fn
cont_sessions_end(struct op *op, struct cont *cont)
{
	return session_fence(op, cont, 0, true);
}

/* --- for libdfs and dfuse --- */

struct asking {
	enum { ASK_GET, ASK_HOLDER, ASK_CHECK, ASK_FENCE, ASK_ABANDON, ASK_REPORT } what;
	daos_handle_t coh;
	uint64_t token;
	bool force;
	struct dc_report *report;
};

static int co_fn
ask_op(struct op *op, void *arg)
{
	struct asking *a = arg;
	CONT_PIN(cont, op->ctx->client, a->coh);
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	if (a->what == ASK_FENCE)
		rc = session_fence(op, cont, a->token, a->force);
	else if (a->what == ASK_ABANDON)
		rc = cont_session_abandon(op, cont, a->token);
	else if (a->what == ASK_REPORT)
		rc = session_renew(op, cont, a->token, 0,
				   xs_now_fresh_ns(op->ctx->xs) + BRIEF_MS * MS_NS, a->report);
	else if (a->what == ASK_CHECK)
		rc = session_check(op, cont, a->token);
	else
		rc = session_get(op, cont, a->what == ASK_HOLDER ? cont->session_kinds : 0,
				 &a->token);
	return rc;
}

static int
token_get(struct asking a, uint64_t *ret_token)
{
	int rc = op_run(NULL, ask_op, &a, sizeof(a));

	if (rc == 0)
		*ret_token = a.token;
	return rc;
}

int
dc_session_get(daos_handle_t coh, uint64_t *ret_token)
{
	return token_get((struct asking){.what = ASK_GET, .coh = coh}, ret_token);
}

int
dc_holder_get(daos_handle_t coh, uint64_t *ret_token)
{
	return token_get((struct asking){.what = ASK_HOLDER, .coh = coh}, ret_token);
}

int
dc_holder_report(daos_handle_t coh, uint64_t session, struct dc_report *report)
{
	struct asking a = {.what = ASK_REPORT, .coh = coh, .token = session, .report = report};

	return op_run(NULL, ask_op, &a, sizeof(a));
}

int
dc_session_join(daos_handle_t coh, uint64_t token)
{
	CONT_PIN(cont, client_default(), coh);
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	pthread_mutex_lock(cont->lock);
	if (session_at(cont, token)->hold.doubts != NULL)
		rc = -DER_BUSY; /* it has one of its own */
	else if (session_at(cont, token)->id != token && token_is_session(token))
		replace_locked(session_at(cont, token), &(struct cont_session){.id = token});
	pthread_mutex_unlock(cont->lock);
	return rc;
}

bool
dc_session_ended(daos_handle_t coh, uint64_t token, bool ask)
{
	struct asking a = {.what = ASK_CHECK, .coh = coh, .token = token};
	CONT_PIN(cont, client_default(), coh);

	if (!token_is_session(token))
		return false;
	if (ask)
		return op_run(NULL, ask_op, &a, sizeof(a)) == -DER_EVICTED;
	return cont == NULL || session_at(cont, token)->id != token;
}

bool
dc_session_is_sure(daos_handle_t coh, uint64_t token)
{
	CONT_PIN(cont, client_default(), coh);

	return cont != NULL && dc_clock_ns(false) < session_at(cont, token)->sure_ns &&
	       session_at(cont, token)->id == token;
}

const void *
dc_session_hold(daos_handle_t coh, uint64_t token)
{
	CONT_PIN(cont, client_default(), coh);
	const void *hold = NULL;

	if (cont == NULL)
		return NULL;
	pthread_mutex_lock(cont->lock);
	if (session_at(cont, token)->id == token)
		hold = (const void *)session_at(cont, token)->hold.doubts;
	pthread_mutex_unlock(cont->lock);
	return hold;
}

void
dc_session_abandon(daos_handle_t coh, uint64_t token)
{
	struct asking a = {.what = ASK_ABANDON, .coh = coh, .token = token};

	if (token_is_session(token))
		(void)op_run(NULL, ask_op, &a, sizeof(a));
}

int
dc_session_fence(daos_handle_t coh, uint64_t token, bool force)
{
	struct asking a = {.what = ASK_FENCE, .coh = coh, .token = token, .force = force};

	return token_is_session(token) ? op_run(NULL, ask_op, &a, sizeof(a)) : 0;
}

uint64_t
dc_session_bind(uint64_t token)
{
	struct op *outermost = co_local();
	uint64_t was = outermost->session;

	outermost->session = token_is_session(token) ? token : 0;
	return was;
}

struct bound {
	uint64_t token;
	dc_job_fn_t fn;
	void *arg;
};

static int
bound_run(void *arg)
{
	const struct bound *b = arg;
	uint64_t was = dc_session_bind(b->token);
	int rc = b->fn(b->arg);

	dc_session_bind(was);
	return rc;
}

int
dc_session_run(uint64_t token, dc_job_fn_t fn, void *arg)
{
	return dc_job_launch(NULL, bound_run,
			     &(struct bound){.token = token, .fn = fn, .arg = arg});
}
