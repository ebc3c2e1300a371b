/*
 * Answers all requests, for mgmt.c, while the service waits for its conversion. The rest of the
 * service treats that leader as a follower, so nothing runs in the background and no rank gets a
 * lease. The leader only tells what it waits for, notes the servers and clients that call, and
 * converts on an administrator's request.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/conversion/conversion.h"

#include <stdcountof.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/conversion.h"
#include "proto/opcodes.h"
#include "server/mgmt/apply/old_rules.h"
#include "server/mgmt/health/findings.h"
#include "server/mgmt/recovery/image.h"
#include "server/mgmt/requests/refusal.h"
#include "server/mgmt/requests/requests.h"

/* Every engine and every agent that runs calls within this time. */
enum { CALL_EVERY_MS = NODE_RENEW_MAX_MS + 2000 };

struct caller {
	uuid_t uuid; /* of a client node or a handle; first: uvec */
	uint64_t heard_ns;
};

void
ms_conversion_forget(struct mgmt *mgmt)
{
	for (uint32_t i = 0; i < mgmt->callers.nr; i++)
		free(mgmt->callers.v[i]);
	free(mgmt->callers.v);
	mgmt->callers = (struct uvec){0};
}

void
ms_conversion_judge(struct mgmt *mgmt, bool is_leader)
{
	bool awaits = is_leader && state_needs_conversion(mgmt->st);

	if (awaits && mgmt->awaits_conversion)
		return;
	if (awaits)
		mgmt->lead_since_ns = xs_now_fresh_ns(mgmt->xs);
	mgmt->awaits_conversion = awaits;
	mgmt->leading = is_leader && !awaits;
	ms_conversion_forget(mgmt);
	ms_kick(mgmt);
}

/* --- who runs --- */

static bool
is_recent(const struct mgmt *mgmt, uint64_t heard_ns)
{
	return heard_ns != 0 && xs_now_fresh_ns(mgmt->xs) - heard_ns < CALL_EVERY_MS * MS_NS;
}

/* Returns NULL unless the rank's engine runs. */
static const struct beat *
engine_heard(struct mgmt *mgmt, const struct st_rank *rank)
{
	const struct beat *b = ms_beat(mgmt, rank->rank, false);

	return b != NULL && is_recent(mgmt, b->seen_ns) ? b : NULL;
}

/* Record that an engine has called. An older engine takes most errors for final, so it is told to
 * wait. If it sends heartbeats, its system still runs, and needs an older leader. */
static int co_fn
engine_note(struct mgmt *mgmt, uint32_t rank_nr, const Mgmt__Release *release, bool has_joined)
{
	const struct st_rank *rank = state_member(mgmt->st, rank_nr);
	struct beat *b = rank != NULL ? ms_beat(mgmt, rank_nr, true) : NULL;

	if (b != NULL) {
		b->seen_ns = xs_now_fresh_ns(mgmt->xs);
		ms_release_heard(b, release);
	}
	if ((release_features(release) & FEAT_LEVEL_11) != 0)
		return -DER_DF_INCOMPT;
	if (has_joined && rank != NULL && rank->raft_id != 0)
		rnode_hand_over(rdb_node(mgmt->rdb), rank->raft_id);
	return -DER_AGAIN;
}

/* Only nodes and handles that the state has are noted, which bounds their number. */
static int
clients_note(struct mgmt *mgmt, const struct ms_req *req)
{
	static const char *const fields[] = {"node", "cont_handle", "pool_handle", "handle"};

	for (size_t i = 0; i < countof(fields); i++) {
		const ProtobufCBinaryData *id = ms_req_field(req, fields[i]);
		struct caller *c;

		if (id == NULL || id->len != sizeof(uuid_t) ||
		    (state_node(mgmt->st, id->data) == NULL &&
		     state_handle(mgmt->st, id->data) == NULL))
			continue;
		c = uvec_find(&mgmt->callers, id->data);
		if (c == NULL && (c = mem_new(struct caller)) != NULL) {
			uuid_copy(c->uuid, id->data);
			if (uvec_insert(&mgmt->callers, c) != 0) {
				free(c);
				c = NULL;
			}
		}
		if (c == NULL)
			return -DER_NOMEM;
		c->heard_ns = xs_now_fresh_ns(mgmt->xs);
	}
	return 0;
}

static bool
has_called(const struct mgmt *mgmt, const uuid_t uuid)
{
	const struct caller *c = uvec_find(&mgmt->callers, uuid);

	return c != NULL && is_recent(mgmt, c->heard_ns);
}

/* A handle that every node has released belongs to a process that has ended. */
static void
running_clients_add(const struct mgmt *mgmt, struct names *n, const struct list *handles)
{
	list_for_each_entry (h, const struct st_handle, link, handles) {
		bool runs = h->orphan_seq == 0 && has_called(mgmt, h->uuid);

		for (uint32_t i = 0; i < h->nodes.nr; i++)
			runs |= has_called(mgmt, ((const struct st_node *)h->nodes.v[i])->uuid);
		if (runs)
			names_add_client(n, h);
	}
}

static bool
running_programs_refuse(struct mgmt *mgmt, Mgmt__UpgradeRep *rep)
{
	struct names servers = {0}, clients = {0};

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct beat *b = engine_heard(mgmt, mgmt->st->ranks[i]);

		if (b != NULL && (b->features & FEAT_LEVEL_11) == 0)
			names_add(&servers, "rank %u (%s)", b->rank, b->release);
	}
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools) {
		if (!state_pool_needs_conversion(pool))
			continue;
		running_clients_add(mgmt, &clients, &pool->handles);
		for (uint32_t i = 0; i < pool->conts.nr; i++)
			running_clients_add(mgmt, &clients,
					    &((const struct st_cont *)pool->conts.v[i])->handles);
	}
	return names_refuse_ranks(rep, &servers) ||
	       names_refuse(rep, &clients, "these clients of an older release still run: ",
			    "; end their programs, unmount their containers, and install "
			    "release " RELEASE_NAME " there");
}

/* --- converting --- */

static int co_fn
state_save(struct mgmt *mgmt)
{
	struct rnode *node = rdb_node(mgmt->rdb);
	struct blob sealed = {0};
	int rc = image_seal(mgmt->st, rnode_term(node), rnode_applied(node), &sealed);

	if (rc == 0)
		rc = sealed_write(mgmt->xs, mgmt->conf.dir, UNCONVERTED_FILE, &sealed);
	blob_fini(&sealed);
	return rc;
}

/* Remove the replicas of silent ranks, which could return with their earlier release and lead. */
static int co_fn
silent_replicas_drop(struct mgmt *mgmt)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(rdb_node(mgmt->rdb), servers);
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		const struct st_rank *rank = state_rank_by_raft_id(mgmt->st, servers[i].id);

		if (servers[i].id != rnode_id(rdb_node(mgmt->rdb)) &&
		    (rank == NULL || engine_heard(mgmt, rank) == NULL))
			rc = ms_replica_drop(mgmt, servers[i].id);
	}
	return rc == -DER_BUSY ? -DER_AGAIN : rc;
}

/* Returns true once the leader has waited long enough for servers and clients to call. A new leader
 * listens for a while, unless nobody is left who could call. */
static bool
has_heard_all(struct mgmt *mgmt)
{
	bool all = true;

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++)
		all &= engine_heard(mgmt, mgmt->st->ranks[i]) != NULL;
	return (all && mgmt->st->nodes.nr == 0) || !is_recent(mgmt, mgmt->lead_since_ns);
}

static int co_fn
convert_locked(struct mgmt *mgmt, Mgmt__UpgradeRep *rep)
{
	uint64_t gained = features_supported() & ~mgmt->st->features;
	Ms__Cmd cmd;
	int rc;

	if (!mgmt->awaits_conversion || !has_heard_all(mgmt))
		return -DER_AGAIN;
	if (running_programs_refuse(mgmt, rep))
		return 0;
	rc = state_save(mgmt);
	if (rc != 0) {
		rep->status = rc;
		snprintf(rep->reason, REFUSAL_LEN,
			 "rank %u cannot save the management service's state in its directory; "
			 "make room there",
			 ms_leader_rank(mgmt));
		return 0;
	}
	rc = silent_replicas_drop(mgmt);
	if (rc != 0)
		return rc;
	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_UPGRADE);
	cmd.features = gained;
	cmd.key_check = mgmt->key_check;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc != 0)
		return rc;
	rep->system_gained = gained;
	log_note("the system was converted to release " RELEASE_NAME
		 "; rank %u has the service's earlier state in " UNCONVERTED_FILE,
		 ms_leader_rank(mgmt));
	return 0;
}

/* Only a request for the whole system converts, because that changes every pool. */
static int co_fn
convert(struct mgmt *mgmt, struct ms_req *req)
{
	Mgmt__UpgradeRep *rep = refusal_reply_new(req);
	int rc;

	if (((const Mgmt__UpgradeReq *)req->msg)->pool[0] != '\0')
		return -DER_DF_INCOMPT;
	if (rep == NULL)
		return -DER_NOMEM;
	co_mutex_lock(&mgmt->members_lock);
	rc = convert_locked(mgmt, rep);
	co_mutex_unlock(&mgmt->members_lock);
	return rc;
}

/* --- requests --- */

/* Answer a query of the system by who has called, because the stored states are outdated. */
static int co_fn
ranks_tell(struct mgmt *mgmt, struct ms_req *req)
{
	int rc = svc_system_query(mgmt, req);
	const Mgmt__SystemQueryRep *rep = (const Mgmt__SystemQueryRep *)req->reply;

	for (size_t i = 0; rc == 0 && i < rep->n_ranks; i++) {
		Mgmt__Rank *m = rep->ranks[i];

		if (m->state != SYS_ST_ADMIN_EXCLUDED)
			m->state = engine_heard(mgmt, state_rank(mgmt->st, m->rank)) != NULL
				       ? SYS_ST_READY
				       : SYS_ST_UNRESPONSIVE;
	}
	return rc;
}

static int
health_tell(struct ms_req *req)
{
	Health__Reply *rep = ms_new(req, Health__Reply, health__reply__init);
	struct findings f = {.arena = &req->arena};

	findings_add(
	    &f, &(Health__Finding){
		    .kind = CONVERSION_FINDING,
		    .severity = HEALTH_CRITICAL,
		    .text = "The system or a pool lacks the features of release 10.0.0, and serves "
			    "nothing until you convert it. That cannot be undone.",
		    .command = "dmg system upgrade",
		});
	if (rep == NULL || f.failed)
		return -DER_NOMEM;
	rep->findings = f.list;
	rep->n_findings = f.nr;
	req->reply = &rep->base;
	return 0;
}

int co_fn
ms_conversion_request(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__HeartbeatReq *beat = req->msg;
	const Mgmt__JoinReq *join = req->msg;
	int rc = clients_note(mgmt, req);

	if (rc != 0 || ms_confirm(mgmt, false) != 0)
		return rc != 0 ? rc : -DER_NOTLEADER;
	if (!mgmt->awaits_conversion)
		return -DER_AGAIN;
	switch (req->row->opc) {
	case OPC_MS_JOIN:
		return engine_note(mgmt, join->rank, join->release, false);
	case OPC_MS_HEARTBEAT:
		return engine_note(mgmt, beat->rank, beat->release, true);
	case OPC_MS_UPGRADE:
		return convert(mgmt, req);
	case OPC_MS_SYSTEM_QUERY:
		return ranks_tell(mgmt, req);
	case OPC_MS_HEALTH:
		return health_tell(req);
	case OPC_MS_ATTACH_INFO:
	case OPC_MS_POOL_LIST:
	case OPC_MS_NODE_RENEW:
	case OPC_MS_NODE_HOLD: /* an agent reports that a client has ended */
		return req->row->fn(mgmt, req);
	default:
		return -DER_DF_INCOMPT;
	}
}
