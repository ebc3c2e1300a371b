/*
 * Counts how long each client node has been silent, and closes its handles when its lease expires.
 * One coroutine of the leader does that (ms_leases_watch()), and the nodes' agents renew the
 * leases.
 *
 * The replicated state says which nodes hold which handles. How long a node has been silent is
 * known to the leader alone, so a renewal writes nothing. The leader counts silence in ticks, and
 * counts a tick only when a majority has confirmed that it still leads. Time in which the service
 * had no leader, or its leader stood still, is therefore not counted, and a new leader begins
 * again.
 *
 * A handle that no node holds any more is an orphan. It is closed ORPHAN_MS later, not at once,
 * because another node may have imported it a moment ago and its agent may be about to say so.
 */
#define LOG_FACILITY "mgmt"

#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/hold_report.h"
#include "proto/session.h"
#include "proto/object/use_proto.h"
#include "server/mgmt/clients/clients.h"
#include "server/mgmt/state/state_fence.h"

enum {
	TICK_MS = 500,
	TICK_MAX_MS = 1000, /* a tick that took longer counts as this */
	ORPHAN_MS = 1500,
	RENEWALS_PER_LEASE = 5,
	/* A new leader adds this to a node's lease and to ORPHAN_MS. Agents must first find it, and
	 * may still renew at the rate that the last leader asked for. */
	NEW_LEADER_MS = NODE_RENEW_MAX_MS + 2000,
};

/* What the leader counts during one leadership. */
struct term_state {
	uint64_t epoch;
	uint64_t orphan_seq; /* the last of the orphans that are closed next */
	int64_t orphan_ms;   /* for how long those orphans have waited */
};

/* Find or add the node's lease. Without memory it returns NULL, and no silence is counted. */
static struct node_lease *
lease_get(struct mgmt *mgmt, const uuid_t node)
{
	bool found;
	uint32_t pos = uvec_pos(&mgmt->leases, node, &found);
	struct node_lease *lease;

	if (found)
		return mgmt->leases.v[pos];
	lease = mem_new(struct node_lease);
	if (lease == NULL)
		return NULL;
	uuid_copy(lease->node, node);
	lease->silent_ms = -NEW_LEADER_MS;
	if (uvec_insert(&mgmt->leases, lease) != 0) {
		free(lease);
		return NULL;
	}
	return lease;
}

static void
lease_free(struct node_lease *lease)
{
	free(lease->ended_holds.data);
	free(lease);
}

void
ms_leases_forget(struct mgmt *mgmt)
{
	for (uint32_t i = 0; i < mgmt->leases.nr; i++)
		lease_free(mgmt->leases.v[i]);
	free(mgmt->leases.v);
	mgmt->leases = (struct uvec){0};
}

/* The part of the present tick that has passed. */
static int64_t
tick_passed_ms(const struct mgmt *mgmt, uint64_t most_ms)
{
	const uint64_t ms = (xs_now_fresh_ns(mgmt->xs) - mgmt->lease_tick_ns) / MS_NS;

	return mgmt->lease_tick_ns == 0 ? 0 : (int64_t)(ms < most_ms ? ms : most_ms);
}

void
ms_lease_renew(struct mgmt *mgmt, const uuid_t node, const char *machine, uint32_t key)
{
	struct node_lease *lease = lease_get(mgmt, node);

	if (lease == NULL)
		return;
	lease->silent_ms = -tick_passed_ms(mgmt, TICK_MAX_MS); /* the whole tick will be added */
	if (machine == NULL)
		return;
	snprintf(lease->machine, sizeof(lease->machine), "%s", machine);
	lease->key = key;
}

void
ms_lease_report(struct mgmt *mgmt, const uuid_t node, const ProtobufCBinaryData *report)
{
	struct node_lease *lease = lease_get(mgmt, node);
	uint8_t *copy;

	if (lease == NULL || report->len > HOLD_REPORT_BYTES)
		return;
	copy = report->len > 0 ? mem_dup(report->data, report->len) : NULL;
	free(lease->ended_holds.data);
	lease->ended_holds = (ProtobufCBinaryData){copy != NULL ? report->len : 0, copy};
}

uint32_t
ms_lease_renew_ms(const struct mgmt *mgmt)
{
	uint64_t ms = mgmt->conf.node_lease_s * 1000ull / RENEWALS_PER_LEASE;

	return ms == 0 || ms > NODE_RENEW_MAX_MS ? NODE_RENEW_MAX_MS : (uint32_t)ms;
}

int co_fn
ms_commit_for_node(struct mgmt *mgmt, Ms__Cmd *cmd, const ProtobufCBinaryData *node)
{
	int rc;

	if (node->len != 0 && node->len != sizeof(uuid_t))
		return -DER_INVAL;
	cmd->node = *node;
	rc = ms_commit(mgmt, cmd, NULL);
	if (rc == 0 && node->len != 0) {
		ms_lease_renew(mgmt, node->data, NULL, 0);
		co_waitq_wake_all(&mgmt->lease_wq);
	}
	return rc;
}

static uint32_t
node_silence(struct mgmt *mgmt, const struct st_node *node)
{
	const struct node_lease *lease = lease_get(mgmt, node->uuid);
	const int64_t ms = lease != NULL ? lease->silent_ms + tick_passed_ms(mgmt, TICK_MS) : 0;

	return ms < 0 ? 0 : ms < INT32_MAX ? (uint32_t)ms : INT32_MAX;
}

uint32_t
ms_session_silence(struct mgmt *mgmt, const struct st_handle *session)
{
	if (session == NULL)
		return UINT32_MAX;
	return session->nodes.nr > 0 ? node_silence(mgmt, session->nodes.v[0]) : 0;
}

const char *
ms_node_machine(struct mgmt *mgmt, const struct st_node *node, const char *guess)
{
	const struct node_lease *lease = node != NULL ? lease_get(mgmt, node->uuid) : NULL;

	return lease != NULL && lease->machine[0] != '\0' ? lease->machine : guess ?: "name unknown";
}

const char *
ms_session_machine(struct mgmt *mgmt, const struct st_handle *session)
{
	return ms_node_machine(mgmt, session->nodes.nr > 0 ? session->nodes.v[0] : NULL, NULL);
}

static bool
process_has_ended(struct mgmt *mgmt, const struct st_handle *h, const struct st_node *node,
		  uint32_t number)
{
	const struct node_lease *lease = lease_get(mgmt, node->uuid);

	return lease != NULL &&
	       hold_has_ended(lease->ended_holds.data, lease->ended_holds.len, h->uuid, number);
}

/* Return for how many ms the client with this token has been silent, or UINT32_MAX if it has no
 * handle or its process has ended. *ret_node is set only if the token names a handle and its node.
 */
static uint32_t
client_silence(struct mgmt *mgmt, const struct st_cont *cont, uint64_t token,
	       const struct st_node **ret_node)
{
	if (token_is_session(token))
		return ms_session_silence(mgmt, state_cont_session(mgmt->st, cont, token));
	list_for_each_entry (h, const struct st_handle, link, &cont->handles) {
		const uint64_t plain = client_token(h->uuid, NULL);
		const uint64_t number = (plain ^ token) >> TOKEN_HOLD_SHIFT;
		const uint64_t of_node = token ^ number << TOKEN_HOLD_SHIFT;

		if (plain >> TOKEN_NODE_BITS != of_node >> TOKEN_NODE_BITS ||
		    number > HOLD_NUMBER_MAX)
			continue;
		if (plain == token) /* a client without an agent has no lease to lose */
			return 0;
		uvec_for_each (node, const struct st_node, &h->nodes) {
			if (client_token(h->uuid, node->uuid) == of_node &&
			    !process_has_ended(mgmt, h, node, number)) {
				*ret_node = node;
				return node_silence(mgmt, node);
			}
		}
	}
	return UINT32_MAX;
}

int co_fn
svc_cont_clients(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContClientsReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	Mgmt__ContClientsRep *rep = ms_new(req, Mgmt__ContClientsRep, mgmt__cont_clients_rep__init);

	if (h == NULL)
		return -DER_NO_HDL;
	if (msg->n_tokens > USE_CLIENTS_MAX)
		return -DER_INVAL;
	if (rep == NULL)
		return -DER_NOMEM;
	rep->silent_ms = arena_alloc(&req->arena, USE_CLIENTS_MAX * sizeof(uint32_t));
	rep->machines = arena_alloc(&req->arena, USE_CLIENTS_MAX * sizeof(char *));
	if (rep->silent_ms == NULL || rep->machines == NULL)
		return -DER_NOMEM;
	rep->n_silent_ms = rep->n_machines = msg->n_tokens;
	for (size_t i = 0; i < msg->n_tokens; i++) {
		const struct st_node *node = NULL;

		rep->silent_ms[i] = client_silence(mgmt, h->cont, msg->tokens[i], &node);
		rep->machines[i] = (char *)ms_node_machine(mgmt, node, NULL);
	}
	req->reply = &rep->base;
	return 0;
}

static bool
still_leading(const struct mgmt *mgmt, const struct term_state *term)
{
	return mgmt->leading && !mgmt->stopping && mgmt->epoch == term->epoch;
}

static void
leases_age(struct mgmt *mgmt, uint32_t ms)
{
	uint32_t kept = 0;

	uvec_for_each (lease, struct node_lease, &mgmt->leases) {
		if (state_node(mgmt->st, lease->node) != NULL)
			mgmt->leases.v[kept++] = lease;
		else
			lease_free(lease);
	}
	mgmt->leases.nr = kept;
	uvec_for_each (node, const struct st_node, &mgmt->st->nodes) {
		struct node_lease *lease = lease_get(mgmt, node->uuid);

		if (lease != NULL)
			lease->silent_ms += ms;
	}
}

/* Others may insert leases during a commit; only this coroutine removes them. */
static void co_fn
leases_expire(struct mgmt *mgmt, const struct term_state *term)
{
	int64_t limit_ms = mgmt->conf.node_lease_s * 1000ll;

	if (limit_ms == 0)
		return;
	for (uint32_t i = 0; i < mgmt->leases.nr && still_leading(mgmt, term); i++) {
		struct node_lease *lease = mgmt->leases.v[i];
		Ms__Cmd cmd;

		if (lease->silent_ms <= limit_ms || state_node(mgmt->st, lease->node) == NULL)
			continue;
		ms_cmd_start(mgmt, &cmd, MS_CMD_NODE_EXPIRE);
		cmd.node.data = lease->node;
		cmd.node.len = sizeof(uuid_t);
		if (ms_commit(mgmt, &cmd, NULL) == 0)
			log_note("client node " UUID_F " (%s) has not renewed its lease for %u s "
				 "and loses its handles",
				 UUID_P(lease->node),
				 lease->machine[0] != '\0' ? lease->machine : "name unknown",
				 mgmt->conf.node_lease_s);
	}
}

static void co_fn
orphans_age(struct mgmt *mgmt, struct term_state *term, uint32_t ms)
{
	uint64_t nr = 0;
	Ms__Cmd cmd;

	term->orphan_ms += ms;
	if (term->orphan_seq != 0 && term->orphan_ms < ORPHAN_MS)
		return;
	if (term->orphan_seq != 0 && !list_empty(&mgmt->st->orphans)) {
		ms_cmd_start(mgmt, &cmd, MS_CMD_ORPHANS_CLOSE);
		orphans_close_args_set(&cmd,
				       (struct orphans_close_args){.orphan_seq = term->orphan_seq});
		if (ms_commit_number(mgmt, &cmd, &nr) != 0)
			return;
		if (nr > 0)
			log_note("closed %lu handles that no process has any more",
				 (unsigned long)nr);
	}
	term->orphan_seq = list_empty(&mgmt->st->orphans) ? 0 : mgmt->st->orphan_seq;
	if (term->orphan_ms > 0)
		term->orphan_ms = 0;
}

/* Wait for one tick. Returns the milliseconds that count as silence. */
static uint32_t co_fn
tick(struct mgmt *mgmt, const struct term_state *term)
{
	uint64_t begin_ns = xs_now_fresh_ns(mgmt->xs);
	uint64_t end_ns = begin_ns + TICK_MS * MS_NS;
	uint64_t ms;

	mgmt->lease_tick_ns = begin_ns;
	while (still_leading(mgmt, term) && xs_now_fresh_ns(mgmt->xs) < end_ns)
		co_waitq_wait(&mgmt->lease_wq, end_ns);
	if (!still_leading(mgmt, term) || ms_confirm(mgmt, true) != 0 || !still_leading(mgmt, term))
		return 0;
	ms = (xs_now_fresh_ns(mgmt->xs) - begin_ns) / MS_NS;
	return ms < TICK_MAX_MS ? (uint32_t)ms : TICK_MAX_MS;
}

void co_fn
ms_leases_watch(void *arg)
{
	struct mgmt *mgmt = arg;
	struct term_state term = {0};

	while (!mgmt->stopping) {
		uint32_t ms;

		if (!still_leading(mgmt, &term)) {
			term = (struct term_state){.epoch = mgmt->leading ? mgmt->epoch : 0};
			if (mgmt->st->nodes.nr > 0 || !list_empty(&mgmt->st->orphans))
				term.orphan_ms = -NEW_LEADER_MS;
			ms_leases_forget(mgmt);
		}
		if (!mgmt->leading || (mgmt->st->nodes.nr == 0 && mgmt->leases.nr == 0 &&
				       list_empty(&mgmt->st->orphans))) {
			co_waitq_wait(&mgmt->lease_wq, 0);
			continue;
		}
		ms = tick(mgmt, &term);
		mgmt->lease_tick_ns = 0;
		if (ms == 0)
			continue;
		leases_age(mgmt, ms);
		leases_expire(mgmt, &term);
		if (still_leading(mgmt, &term))
			orphans_age(mgmt, &term, ms);
	}
	ms_leave(mgmt);
}
