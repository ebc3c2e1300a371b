/*
 * Renews the node's lease at the management service, and keeps the service's record of the node's
 * handles right. Each round renews the lease and reads that record, then lists the handles that the
 * processes hold, and then sends the differences. The order matters. A process takes its hold
 * before it opens the handle, so a handle that is in the record and not in the later list is really
 * unused.
 *
 * No round depends on an earlier one, so restarts of the agent, changes of the leader and lost
 * messages need no handling of their own.
 */
#define LOG_FACILITY "agent"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/hold_report.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/agent/lease.h"

enum {
	CALL_MS = 30000,
	RETRY_MS = 500,
	RENEW_MIN_MS = 100,
	PAGE_NR_MAX = 1024,
	/* The lease sleeps after so many rounds without a handle. The second round finds a handle
	 * whose process died while the service was opening it. */
	EMPTY_ROUNDS = 2,
};

struct lease {
	struct lease_conf conf;
	struct ms_conn *conn;  /* NULL: connect first */
	struct ms_handle call; /* the last call, so that it can be cancelled */
	uint32_t renew_ms;
	uint32_t empty_nr; /* rounds in a row with no handle in the record or in the list */
	uint64_t kick_nr;
	uint64_t told_nr; /* kick_nr at the start of the last round that succeeded */
	bool calling;
	bool stopping;
	bool ended;
	struct co_waitq wq;      /* lease_run() waits here */
	struct co_waitq stop_wq; /* woken after each round, and at the end */
};

struct handles {
	uuid_t *v;
	uint32_t nr;
};

static void
handles_fini(struct handles *handles)
{
	free(handles->v);
}

static int co_fn
call(struct lease *lease, uint32_t opc, const ProtobufCMessage *req,
     const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep)
{
	int rc;

	if (lease->stopping)
		return -DER_CANCELED;
	lease->call = (struct ms_handle){0};
	lease->calling = true;
	rc = ms_call_cancelable(lease->conn, opc, req, rep_desc, ret_rep,
				xs_now_fresh_ns(lease->conf.xs) + CALL_MS * MS_NS, &lease->call);
	lease->calling = false;
	return rc;
}

static int
record_add(struct handles *record, const ProtobufCBinaryData *page)
{
	uint32_t nr = (uint32_t)(page->len / sizeof(uuid_t));
	uuid_t *v;

	if (nr == 0)
		return 0;
	v = mem_realloc(record->v, record->nr + nr, sizeof(*v));
	if (v == NULL)
		return -DER_NOMEM;
	memcpy(v + record->nr, page->data, nr * sizeof(*v));
	record->v = v;
	record->nr += nr;
	return 0;
}

static int co_fn
renew(struct lease *lease, struct handles *record)
{
	Mgmt__NodeRenewReq req = MGMT__NODE_RENEW_REQ__INIT;
	CLEANUP(freep)
	uint8_t *report = lease->conf.ops->report != NULL ? mem_alloc(HOLD_REPORT_BYTES) : NULL;
	bool more = true;
	int rc = 0;

	req.node = msg_uuid(lease->conf.node);
	req.machine = (char *)lease->conf.machine;
	if (report != NULL)
		req.ended_holds =
		    (ProtobufCBinaryData){lease->conf.ops->report(lease->conf.arg, report), report};
	for (uint32_t i = 0; rc == 0 && more && i < PAGE_NR_MAX; i++) {
		Mgmt__NodeRenewRep *rep = NULL;

		if (record->nr > 0)
			req.after = msg_uuid(record->v[record->nr - 1]);
		rc = call(lease, OPC_MS_NODE_RENEW, &req.base, &mgmt__node_renew_rep__descriptor,
			  (ProtobufCMessage **)&rep);
		if (rc != 0)
			return rc;
		lease->renew_ms = rep->renew_ms > RENEW_MIN_MS ? rep->renew_ms : RENEW_MIN_MS;
		more = rep->more;
		req.ended_holds.len = 0;
		rc = record_add(record, &rep->handles);
		mgmt__node_renew_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

/* Remove from both lists what is in both. */
static void
keep_differences(struct handles *a, struct handles *b)
{
	uint32_t i = 0, j = 0, a_nr = 0, b_nr = 0;

	while (i < a->nr || j < b->nr) {
		int order = i == a->nr ? 1 : -1;

		if (i < a->nr && j < b->nr)
			order = memcmp(a->v[i], b->v[j], sizeof(uuid_t));
		if (order < 0) {
			memmove(a->v[a_nr++], a->v[i++], sizeof(uuid_t));
		} else if (order > 0) {
			memmove(b->v[b_nr++], b->v[j++], sizeof(uuid_t));
		} else {
			i++;
			j++;
		}
	}
	a->nr = a_nr;
	b->nr = b_nr;
}

/* Take up to max handles from the end of a list. */
static ProtobufCBinaryData
take(struct handles *handles, uint32_t max)
{
	uint32_t nr = handles->nr < max ? handles->nr : max;

	if (nr == 0)
		return (ProtobufCBinaryData){0};
	handles->nr -= nr;
	return (ProtobufCBinaryData){.data = handles->v[handles->nr], .len = nr * sizeof(uuid_t)};
}

/* Send one message of differences. */
static int co_fn
correct(struct lease *lease, struct handles *hold, struct handles *release)
{
	Mgmt__NodeHoldReq req = MGMT__NODE_HOLD_REQ__INIT;
	Mgmt__NodeHoldRep *rep = NULL;
	struct ms_cmd cmd;
	int rc;

	req.node = msg_uuid(lease->conf.node);
	req.hold = take(hold, NODE_HANDLES_PAGE / 2);
	req.release = take(release, NODE_HANDLES_PAGE / 2);
	ms_cmd_begin(lease->conn, &cmd);
	req.id = &cmd.id;
	rc = call(lease, OPC_MS_NODE_HOLD, &req.base, &mgmt__node_hold_rep__descriptor,
		  (ProtobufCMessage **)&rep);
	ms_cmd_end(&cmd);
	if (rc != 0)
		return rc;
	for (size_t off = 0; off + sizeof(uuid_t) <= rep->unknown.len; off += sizeof(uuid_t))
		lease->conf.ops->doubt(lease->conf.arg, rep->unknown.data + off);
	mgmt__node_hold_rep__free_unpacked(rep, NULL);
	return 0;
}

static int co_fn
round_run(struct lease *lease)
{
	CLEANUP(handles_fini)
	struct handles record = {0};
	CLEANUP(handles_fini)
	struct handles held = {0};
	int rc = 0;

	if (lease->conn == NULL)
		rc = lease->conf.ops->connect(lease->conf.arg, &lease->conn);
	if (rc == 0)
		rc = renew(lease, &record);
	if (rc == 0)
		rc = lease->conf.ops->list(lease->conf.arg, &held.v, &held.nr);
	if (rc != 0)
		return rc;
	lease->empty_nr = record.nr == 0 && held.nr == 0 ? lease->empty_nr + 1 : 0;
	keep_differences(&held, &record);
	while (rc == 0 && (held.nr > 0 || record.nr > 0))
		rc = correct(lease, &held, &record);
	return rc;
}

static void co_fn
lease_run(void *arg)
{
	struct lease *lease = arg;
	struct xs *xs = lease->conf.xs;

	while (!lease->stopping) {
		uint64_t kick_nr = lease->kick_nr;
		uint64_t next_ns = xs_now_fresh_ns(xs);
		int rc;

		if (kick_nr == lease->told_nr && lease->empty_nr >= EMPTY_ROUNDS) {
			co_waitq_wait(&lease->wq, 0);
			continue;
		}
		if (kick_nr != lease->told_nr)
			lease->empty_nr = 0;
		rc = round_run(lease);
		if (rc == 0) {
			lease->told_nr = kick_nr;
			next_ns += lease->renew_ms * MS_NS;
		} else if (!lease->stopping) {
			log_every(60000, LOG_LVL_WARN,
				  "cannot renew the lease of this node: " ERR_F, ERR_P(rc));
			lease->conn = NULL;
			lease->empty_nr = 0;
			next_ns = xs_now_fresh_ns(xs) + RETRY_MS * MS_NS;
		}
		co_waitq_wake_all(&lease->stop_wq);
		if (!lease->stopping && lease->kick_nr == kick_nr)
			co_waitq_wait(&lease->wq, next_ns);
	}
	lease->ended = true;
	co_waitq_wake_all(&lease->stop_wq);
}

int
lease_start(const struct lease_conf *conf, struct lease **ret_lease)
{
	struct lease *lease = mem_new(struct lease);
	int rc;

	if (lease == NULL)
		return -DER_NOMEM;
	lease->conf = *conf;
	lease->empty_nr = EMPTY_ROUNDS;
	co_waitq_init(&lease->wq);
	co_waitq_init(&lease->stop_wq);
	rc = co_spawn(conf->xs, lease_run, lease);
	if (rc != 0) {
		free(lease);
		return rc;
	}
	*ret_lease = lease;
	return 0;
}

void
lease_kick(struct lease *lease)
{
	lease->kick_nr++;
	co_waitq_wake_all(&lease->wq);
}

void co_fn
lease_stop(struct lease *lease, uint32_t wait_ms)
{
	uint64_t deadline_ns = xs_now_fresh_ns(lease->conf.xs) + wait_ms * MS_NS;

	while (lease->told_nr != lease->kick_nr && xs_now_fresh_ns(lease->conf.xs) < deadline_ns)
		co_waitq_wait(&lease->stop_wq, deadline_ns);
	lease->stopping = true;
	if (lease->calling)
		ms_cancel(&lease->call);
	co_waitq_wake_all(&lease->wq);
	while (!lease->ended)
		co_waitq_wait(&lease->stop_wq, 0);
	free(lease);
}
