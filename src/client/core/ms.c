/*
 * Connection to the management service.
 *
 * A connection is a bounded list of addresses and a guess which of them leads. A call goes to the
 * guess; without one, to the next address in turn. An answer of "not the leader" brings the
 * addresses of the replicas and usually the leader's, which is tried at once; a replica that cannot
 * be reached or knows no leader costs one step to the next address. After a full round without
 * success the call pauses, doubling up to half a second: an election takes about that long.
 *
 * A leader that has not been heard for a while may be silent for good, which takes seconds to be
 * certain. So requests that never take long are sent to the next address when a second has passed.
 *
 * Only an answer that comes from a leader ends a call, so the outcome "unknown" never reaches the
 * caller: the command is repeated under the same identity until somebody answers, the deadline
 * passes, or the service has been silent for as long as the connection's owner waits.
 */
#define LOG_FACILITY "mgmt"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include "client/core/ms.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/le.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/core/client.h"
#include "client/core/ms_endpoint.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "runtime/xs.h"

#define MS_NO_LEADER UINT32_MAX

enum {
	HOP_NR_MAX =
	    8, /* hints followed in a row before pausing: two replicas may name each other */
	QUICK_MS = 1000, /* doubled with every round */
	HEARD_MS = 3000, /* who has answered within that is not doubted */
	WAIT_LOG_FIRST_MS = 2000,
	WAIT_LOG_NEXT_MS = 60000,
};

struct ms_addr {
	char *uri;
	bool replica; /* as somebody said last who is not the leader */
	bool silent;  /* did not answer when it was asked last */
};

struct ms_conn {
	struct rpc_ep *ep;
	uint32_t addr_nr, reused_nr;
	struct ms_addr addrs[MS_URI_MAX];
	uint32_t system;   /* ms_system_tag(), or 0 */
	uint32_t leader;   /* index of the presumed leader, MS_NO_LEADER */
	uint32_t next;     /* who is asked without a leader */
	uint64_t heard_ns; /* the leader's last answer; 0 = none */
	uint64_t seq;      /* last one given out */
	bool has_id;
	uint8_t id[16];    /* incarnation */
	struct list cmds;  /* struct ms_cmd under way */
	struct list calls; /* struct ms_attempt under way */
	bool canceled;
	struct ms_silence *silence; /* NULL: nobody gives up */
	uint64_t give_up_ns;
	void (*on_lost)(struct ms_conn *conn, void *arg);
	void *lost_arg;
	struct rpc_ep *(*ep_get)(void *arg, const char *uri); /* NULL: ep never changes */
	void *ep_arg;
};

struct ms_attempt {
	struct list link;
	struct rpc_call call;
};

static uint32_t
conn_find(const struct ms_conn *conn, const char *uri)
{
	uint32_t i;

	for (i = 0; i < conn->addr_nr; i++)
		if (strcmp(conn->addrs[i].uri, uri) == 0)
			return i;
	return MS_NO_LEADER;
}

/* Index of the address, which is added when new; MS_NO_LEADER when it cannot be kept. The second
 * half of a full table is reused in turn, because the replicas move as servers are replaced. */
static uint32_t
conn_learn(struct ms_conn *conn, const char *uri)
{
	uint32_t idx = conn_find(conn, uri);
	char *copy;

	if (idx != MS_NO_LEADER || uri[0] == '\0' || strlen(uri) >= RPC_URI_MAX)
		return idx;
	copy = mem_strdup(uri);
	if (copy == NULL)
		return MS_NO_LEADER;
	if (conn->addr_nr < MS_URI_MAX)
		idx = conn->addr_nr++;
	while (idx == MS_NO_LEADER || idx == conn->leader)
		idx = MS_URI_MAX - 1 - conn->reused_nr++ % (MS_URI_MAX / 2);
	free(conn->addrs[idx].uri);
	conn->addrs[idx] = (struct ms_addr){.uri = copy};
	return idx;
}

int
ms_conn_set_uris(struct ms_conn *conn, const char *const *uris, uint32_t uri_nr)
{
	uint32_t i;

	for (i = 0; i < uri_nr; i++)
		conn_learn(conn, uris[i]);
	return conn->addr_nr == 0 ? -DER_INVAL : 0;
}

uint32_t
ms_system_tag(const uint8_t *uuid, size_t len)
{
	return len == sizeof(uuid_t) && !uuid_is_null(uuid) ? get32(uuid) | 1 : 0;
}

void
ms_conn_set_system(struct ms_conn *conn, uint32_t tag)
{
	conn->system = tag;
}

void
ms_conn_prefer(struct ms_conn *conn, const char *uri)
{
	conn->leader = conn_learn(conn, uri);
}

uint32_t
ms_conn_uri_nr(const struct ms_conn *conn)
{
	return conn->addr_nr;
}

const char *
ms_conn_leader(const struct ms_conn *conn)
{
	return conn->leader == MS_NO_LEADER ? NULL : conn->addrs[conn->leader].uri;
}

/* --- silence --- */

static void
silence_note(struct ms_silence *s, uint64_t now_ns, bool failed)
{
	uint64_t asked = atomic_exchange(&s->asked_ns, now_ns);

	if (now_ns > asked + MS_UNASKED_MS * 1000000ull)
		atomic_store(&s->since_ns, 0);
	if (failed && atomic_load(&s->since_ns) == 0)
		atomic_store(&s->since_ns, now_ns);
}

void
ms_silence_over(struct ms_silence *silence)
{
	if (atomic_load_explicit(&silence->since_ns, memory_order_relaxed) != 0)
		atomic_store(&silence->since_ns, 0);
}

bool
ms_silent_for(const struct ms_silence *silence, uint64_t now_ns, uint64_t ns)
{
	uint64_t since = atomic_load_explicit(&silence->since_ns, memory_order_relaxed);

	return since != 0 && now_ns > since && now_ns - since >= ns &&
	       now_ns <= atomic_load(&silence->asked_ns) + MS_UNASKED_MS * 1000000ull;
}

void
ms_conn_give_up_after(struct ms_conn *conn, struct ms_silence *silence, uint64_t ns)
{
	conn->silence = silence;
	conn->give_up_ns = ns;
}

void
ms_conn_on_lost(struct ms_conn *conn, void (*fn)(struct ms_conn *conn, void *arg), void *arg)
{
	conn->on_lost = fn;
	conn->lost_arg = arg;
}

void
ms_conn_endpoint_from(struct ms_conn *conn, struct rpc_ep *(*fn)(void *arg, const char *uri),
		      void *arg)
{
	conn->ep_get = fn;
	conn->ep_arg = arg;
}

/* If all addresses are silent, the service may have others now. Returns whether one was added. */
static bool
conn_look_elsewhere(struct ms_conn *conn)
{
	uint32_t nr = conn->addr_nr;

	for (uint32_t i = 0; i < nr; i++)
		if (!conn->addrs[i].silent)
			return false;
	if (conn->on_lost != NULL)
		conn->on_lost(conn, conn->lost_arg);
	if (conn->addr_nr > nr)
		conn->next = nr;
	return conn->addr_nr > nr;
}

/* An attempt at an address begins (rc 0) or has failed. */
static void
conn_note(struct ms_conn *conn, int rc)
{
	if (conn->silence != NULL)
		silence_note(conn->silence, xs_now_ns(co_xs()), rc != 0);
}

static void
conn_heard(struct ms_conn *conn)
{
	if (conn->silence != NULL)
		ms_silence_over(conn->silence);
}

void
ms_conn_missing(const struct ms_conn *conn, uint32_t (*rank_of)(void *arg, const char *uri),
		void *arg, char text[MS_MISSING_LEN])
{
	bool replicas = false, nameless = false;
	char list[192] = "";
	size_t len = 0;

	for (uint32_t i = 0; i < conn->addr_nr; i++)
		replicas |= conn->addrs[i].replica;
	for (uint32_t i = 0; i < conn->addr_nr && len + RPC_URI_MAX < sizeof(list); i++) {
		const struct ms_addr *a = &conn->addrs[i];
		const char *sep = len > 0 ? "," : "";
		uint32_t rank;

		if (!a->silent || (replicas && !a->replica))
			continue;
		rank = rank_of(arg, a->uri);
		if (rank == MGMT_RANK_NONE)
			len +=
			    (size_t)snprintf(list + len, sizeof(list) - len, "%s%s", sep, a->uri);
		else
			len += (size_t)snprintf(list + len, sizeof(list) - len, "%s%u", sep, rank);
		nameless |= rank == MGMT_RANK_NONE;
	}
	if (len == 0)
		snprintf(text, MS_MISSING_LEN,
			 "the management service has no leader; dmg system query shows its ranks");
	else
		snprintf(text, MS_MISSING_LEN,
			 "the management service does not answer; silent: rank %s. To bring it "
			 "back: dmg system start%s%s",
			 list, nameless ? "" : " --ranks=", nameless ? "" : list);
}

int
ms_conn_create(struct rpc_ep *ep, const char *const *uris, uint32_t uri_nr,
	       struct ms_conn **ret_conn)
{
	struct ms_conn *conn = mem_new(struct ms_conn);

	if (conn == NULL)
		return -DER_NOMEM;
	conn->ep = ep;
	conn->leader = MS_NO_LEADER;
	list_init(&conn->cmds);
	list_init(&conn->calls);
	ms_conn_set_uris(conn, uris, uri_nr);
	*ret_conn = conn;
	return 0;
}

void
ms_conn_destroy(struct ms_conn *conn)
{
	uint32_t i;

	if (conn == NULL)
		return;
	assert(list_empty(&conn->cmds));
	for (i = 0; i < conn->addr_nr; i++)
		free(conn->addrs[i].uri);
	free(conn);
}

void
ms_conn_cancel(struct ms_conn *conn)
{
	conn->canceled = true;
	list_for_each_entry (attempt, struct ms_attempt, link, &conn->calls)
		rpc_call_cancel(&attempt->call);
}

void
ms_cmd_begin(struct ms_conn *conn, struct ms_cmd *cmd)
{
	const struct ms_cmd *oldest;

	if (!conn->has_id) {
		env_rand_fill(xs_env(co_xs()), conn->id, sizeof(conn->id));
		conn->has_id = true;
	}
	mgmt__cmd_id__init(&cmd->id);
	cmd->id.client.data = conn->id;
	cmd->id.client.len = sizeof(conn->id);
	cmd->id.seq = ++conn->seq;
	list_push_back(&conn->cmds, &cmd->link);
	oldest = list_first(&conn->cmds, struct ms_cmd, link);
	cmd->id.low_seq = oldest->id.seq;
}

void
ms_cmd_end(struct ms_cmd *cmd)
{
	list_del(&cmd->link);
}

/* Take over what an answer of -DER_NOTLEADER says. True when it names a leader to try. */
static bool
conn_take_hint(struct ms_conn *conn, const struct rpc_call *call)
{
	Mgmt__LeaderHint *hint;
	size_t i;

	conn->leader = MS_NO_LEADER;
	hint = mgmt__leader_hint__unpack(NULL, call->reply_len, call->reply);
	if (hint == NULL)
		return false;
	for (i = 0; hint->n_replica_uris > 0 && i < conn->addr_nr; i++)
		conn->addrs[i].replica = false;
	for (i = 0; i < hint->n_replica_uris; i++) {
		uint32_t idx = conn_learn(conn, hint->replica_uris[i]);

		if (idx != MS_NO_LEADER)
			conn->addrs[idx].replica = true;
	}
	if (hint->leader_uri != NULL)
		conn->leader = conn_learn(conn, hint->leader_uri);
	mgmt__leader_hint__free_unpacked(hint, NULL);
	return conn->leader != MS_NO_LEADER;
}

/* Does this answer say only that somebody else, or the same one later, has to be asked? */
static bool
status_is_elsewhere(int status)
{
	switch (status) {
	case -DER_NOTLEADER:
	case -DER_NOTREPLICA:
	case -DER_UNREG:
	case -DER_SHUTDOWN:
	case -DER_NO_SERVICE:
	case -DER_NOREPLY:
		return true;
	default:
		return false;
	}
}

/* An address does not know the opcode. Was that the leader, or have all said so repeatedly? */
static bool
leader_is_older(const struct ms_conn *conn, uint32_t idx, uint32_t opc, struct ms_handle *handle)
{
	return opc > OPC_MS_NODE_HOLD && opc < OPC_MS_POOL_CREATE &&
	       (conn->leader == idx || ++handle->unknown_nr > 4 * conn->addr_nr);
}

/* One attempt at one address. True when *ret_rc is the outcome of the whole call. */
static bool co_fn
ms_try(struct ms_conn *conn, uint32_t idx, uint32_t opc, const struct iovec *body,
       const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep, uint64_t deadline_ns,
       struct ms_handle *handle, int *ret_rc, bool *ret_hinted)
{
	struct ms_attempt at = {
	    .call =
		{
		    .opc = opc,
		    .map_ver = conn->system,
		    .body = body,
		    .body_nr = body->iov_len == 0 ? 0 : 1,
		    .deadline_ns = deadline_ns,
		},
	};
	struct rpc_call *call = &at.call;
	struct rpc_peer *peer = NULL;
	bool final = false;
	int rc;

	*ret_hinted = false;
	conn_note(conn, 0);
	if (conn->ep_get != NULL)
		conn->ep = conn->ep_get(conn->ep_arg, conn->addrs[idx].uri);
	rc = rpc_peer_get(conn->ep, conn->addrs[idx].uri, &peer);
	if (rc == 0) {
		list_push_back(&conn->calls, &at.link);
		handle->call = call;
		rc = rpc_call_send(conn->ep, peer, call);
		handle->call = NULL;
		list_del(&at.link);
	}
	conn->addrs[idx].silent = false;
	if (rc == 0 && call->status == -DER_BAD_TARGET) {
		log_every(60000, LOG_LVL_WARN, "%s belongs to another system of the same name",
			  conn->addrs[idx].uri);
		rc = -DER_UNREACH;
	}
	if (rc == -DER_CANCELED || rc == -DER_INVAL || rc == -DER_NOMEM) {
		final = true;
	} else if (rc != 0) {
		conn->addrs[idx].silent = true;
		conn_note(conn, rc);
		if (conn->leader == idx)
			conn->leader = MS_NO_LEADER;
	} else if (call->status == -DER_NOTLEADER) {
		rc = call->status;
		conn_note(conn, rc);
		*ret_hinted = conn_take_hint(conn, call);
	} else if (call->status == -DER_UNREG && leader_is_older(conn, idx, opc, handle)) {
		rc = -DER_NOTSUPPORTED;
		final = true;
	} else if (status_is_elsewhere(call->status)) {
		rc = call->status;
		conn_note(conn, rc);
		conn->leader = MS_NO_LEADER;
	} else if (call->status == -DER_AGAIN || call->status == -DER_OVERLOAD_RETRY) {
		rc = call->status; /* the right one, but not now */
		conn_heard(conn);
	} else {
		conn_heard(conn);
		conn->leader = idx;
		conn->heard_ns = xs_now_ns(co_xs());
		rc = call->status;
		final = true;
		if (rc == 0 && rep_desc != NULL) {
			*ret_rep =
			    protobuf_c_message_unpack(rep_desc, NULL, call->reply_len, call->reply);
			if (*ret_rep == NULL)
				rc = -DER_PROTO;
		}
	}
	rpc_call_fini(call);
	rpc_peer_put(peer);
	*ret_rc = rc;
	return final;
}

/* Requests that a leader answers at once, and that may be with two replicas at a time. */
static bool
is_quick(uint32_t opc)
{
	switch (opc) {
	case OPC_MS_ATTACH_INFO:
	case OPC_MS_RANK_DIED:
	case OPC_MS_NODE_RENEW:
	case OPC_MS_NODE_HOLD:
	case OPC_MS_POOL_CONNECT:
	case OPC_MS_POOL_QUERY:
	case OPC_MS_POOL_MAP_GET:
	case OPC_MS_CONT_OPEN:
	case OPC_MS_CONT_CONF:
	case OPC_MS_CONT_RENEW:
	case OPC_MS_CONT_CLIENTS:
		return true;
	default:
		return false;
	}
}

/* How long one attempt may take. */
static uint64_t
attempt_deadline(const struct ms_conn *conn, uint32_t opc, uint32_t round, uint64_t deadline_ns)
{
	uint64_t now = xs_now_ns(co_xs());
	uint64_t until = now + ((uint64_t)QUICK_MS << (round < 5 ? round : 5)) * 1000000;

	if (!is_quick(opc) || conn->addr_nr < 2 ||
	    (conn->heard_ns != 0 && now - conn->heard_ns < HEARD_MS * 1000000ull))
		return deadline_ns;
	return deadline_ns != 0 && deadline_ns < until ? deadline_ns : until;
}

_Atomic uint32_t client_absence_nr;
_Atomic uint64_t client_held_ns[RPC_HELD_NR], client_absence_ns;
_Thread_local uint64_t client_thread_request_nr;

/* Pause between rounds: half of it fixed, half of it chance, so that many clients spread. */
static void co_fn
ms_pause(uint32_t backoff_ms, uint64_t deadline_ns, struct ms_handle *handle)
{
	struct xs *xs = co_xs();
	uint64_t ns = (uint64_t)backoff_ms * 1000000;
	uint64_t now = xs_now_ns(xs);

	ns = ns / 2 + env_rand_below(xs_env(xs), ns / 2 + 1);
	if (deadline_ns != 0 && now + ns > deadline_ns)
		ns = deadline_ns > now ? deadline_ns - now : 0;
	client_absence_nr++;
	co_waitq_wait(&handle->pause, now + ns);
}

void
ms_cancel(struct ms_handle *handle)
{
	handle->canceled = true;
	if (handle->call != NULL)
		rpc_call_cancel(handle->call);
	co_waitq_wake_all(&handle->pause);
}

int co_fn
ms_call(struct ms_conn *conn, uint32_t opc, const ProtobufCMessage *req,
	const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
	uint64_t deadline_ns)
{
	struct ms_handle handle = {0};

	return ms_call_cancelable(conn, opc, req, rep_desc, ret_rep, deadline_ns, &handle);
}

int co_fn
ms_call_cancelable(struct ms_conn *conn, uint32_t opc, const ProtobufCMessage *req,
		   const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
		   uint64_t deadline_ns, struct ms_handle *handle)
{
	CLEANUP(freep)
	uint8_t *packed = NULL;
	struct iovec body = {0};
	uint32_t tried_nr = 0, hop_nr = 0, round = 0, backoff_ms = MS_BACKOFF_MIN_MS;
	uint64_t begin_ns = xs_now_ns(co_xs());
	uint64_t log_ns = begin_ns + WAIT_LOG_FIRST_MS * 1000000ull;
	int rc;

	co_waitq_init(&handle->pause);
	if (req != NULL) {
		size_t len = protobuf_c_message_get_packed_size(req);

		packed = mem_alloc(len + 1);
		if (packed == NULL)
			return -DER_NOMEM;
		body.iov_base = packed;
		body.iov_len = protobuf_c_message_pack(req, packed);
	}
	if (conn->addr_nr == 0)
		return -DER_NO_SERVICE;

	for (;;) {
		uint32_t idx = conn->leader;
		uint64_t now;
		bool hinted;

		if (conn->canceled || handle->canceled)
			return -DER_CANCELED;
		if (idx == MS_NO_LEADER) {
			idx = conn->next++ % conn->addr_nr;
			tried_nr++;
		}
		if (ms_try(conn, idx, opc, &body, rep_desc, ret_rep,
			   attempt_deadline(conn, opc, round, deadline_ns), handle, &rc, &hinted))
			return rc;
		now = xs_now_ns(co_xs());
		if (deadline_ns != 0 && now >= deadline_ns) {
			conn_look_elsewhere(conn); /* a round may take longer than any one call */
			return -DER_TIMEDOUT;
		}
		if (hinted && conn->leader != idx && ++hop_nr < HOP_NR_MAX)
			continue;
		if (conn->leader == MS_NO_LEADER && tried_nr < conn->addr_nr)
			continue;
		if (conn_look_elsewhere(conn))
			continue;
		if (conn->silence != NULL && ms_silent_for(conn->silence, now, conn->give_up_ns))
			return -DER_NO_SERVICE;

		if (now >= log_ns) {
			log_err("request 0x%x waits for the management service since %.0f s: "
				"%s answered " ERR_F ", %u addresses known",
				opc, (double)(now - begin_ns) / 1e9, conn->addrs[idx].uri,
				ERR_P(rc), conn->addr_nr);
			log_ns = now + WAIT_LOG_NEXT_MS * 1000000ull;
		}
		ms_pause(backoff_ms, deadline_ns, handle);
		if (backoff_ms < MS_BACKOFF_MAX_MS)
			backoff_ms *= 2;
		tried_nr = 0;
		hop_nr = 0;
		round++;
	}
}
