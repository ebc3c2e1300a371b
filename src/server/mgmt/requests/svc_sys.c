/*
 * Requests about the system: ranks that join and beat, queries, stopping, what clients need to
 * know.
 *
 * Heartbeats are not logged. Their answer extends the rank's lease, so the leader confirms that it
 * still leads (with raft's next heartbeat, which costs nothing); what changed since the version the
 * rank knows comes along, a page at a time (news.c).
 */
#define LOG_FACILITY "mgmt"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/metrics.pb-c.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/leader/cost.h"
#include "server/mgmt/leader/reach.h"
#include "server/mgmt/jobs/jobs.h"
#include "server/mgmt/keys/keys.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/quota/svc.h"
#include "server/mgmt/recovery/image.h"
#include "server/mgmt/requests/news.h"
#include "server/mgmt/state/pools/state_rebuild.h"

enum { TARGETS_MAX = 1024 }; /* of a rank; configurations allow fewer */

/* --- messages -------------------------------------------------------------------------------- */

static Mgmt__Rank *
ms_rank_msg(struct mgmt *mgmt, struct arena *a, const struct st_rank *rank)
{
	Mgmt__Rank *m = arena_alloc(a, sizeof(*m));
	const struct beat *b = ms_beat(mgmt, rank->rank, false);

	if (m == NULL)
		return NULL;
	mgmt__rank__init(m);
	m->rank = rank->rank;
	m->uuid = msg_uuid(arena_dup(a, rank->uuid, sizeof(uuid_t)));
	m->uri = arena_str(a, rank->uri);
	m->target_nr = rank->target_nr;
	m->fault_domain = arena_str(a, rank->fault_domain);
	m->state = rank->state;
	if (rank->state == SYS_ST_JOINED && mgmt->leading && !ms_rank_runs(mgmt, rank))
		m->state = SYS_ST_UNRESPONSIVE;
	m->incarnation = rank->incarnation;
	m->control_addr = arena_str(a, rank->control_addr);
	m->scm_total = rank->scm_total;
	m->nvme_total = rank->nvme_total;
	if (b != NULL) {
		m->scm_free = b->scm_free;
		m->nvme_free = b->nvme_free;
		m->release = arena_str(a, b->release);
		m->encryption = ms_encryption_msg(b, a);
	}
	m->ms_replica = rank->raft_id != 0;
	if (m->uuid.data == NULL || m->uri == NULL || m->fault_domain == NULL ||
	    m->control_addr == NULL || m->release == NULL)
		return NULL;
	return m;
}

/* --- join and heartbeat ---------------------------------------------------------------------- */

static int
join_reply(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank)
{
	const Mgmt__JoinReq *msg = req->msg;
	Mgmt__JoinRep *rep = ms_new(req, Mgmt__JoinRep, mgmt__join_rep__init);
	struct news news;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	rc = ms_news(mgmt, &req->arena, rank->rank, 0, msg->news_pos, &news);
	if (rc == 0)
		rc = ms_replica_uris(mgmt, &req->arena, &rep->replica_uris, &rep->n_replica_uris);
	if (rc != 0)
		return rc;
	rep->rank = rank->rank;
	rep->generation = generation_of(mgmt->st->sys_version);
	rep->time = ms_time_msg(mgmt, &req->arena);
	rep->features = mgmt->st->features;
	rep->cap_key.data = arena_dup(&req->arena, mgmt->st->cap_key, CAP_KEY_BYTES);
	rep->cap_key.len = CAP_KEY_BYTES;
	rep->maps = news.maps;
	rep->n_maps = news.map_nr;
	rep->dead_conts = news.dead;
	rep->n_dead_conts = news.dead_nr;
	rep->snaps = news.snaps;
	rep->n_snaps = news.snap_nr;
	rep->revoked = news.revoked;
	rep->n_revoked = news.revoked_nr;
	rep->sys_version = news.version;
	rep->news_pos = news.next;
	rep->system_uuid = msg_uuid(arena_dup(&req->arena, mgmt->st->uuid, sizeof(uuid_t)));
	if (rep->cap_key.data == NULL || rep->system_uuid.data == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	return 0;
}

/* Whether a join says something that is not on record. */
static bool
join_is_news(const struct st_rank *rank, const Mgmt__JoinReq *msg)
{
	return rank == NULL || rank->state != SYS_ST_JOINED ||
	       rank->incarnation != msg->incarnation || rank->target_nr != msg->target_nr ||
	       strcmp(rank->uri, msg->uri) != 0 ||
	       strcmp(rank->fault_domain, msg->fault_domain) != 0 ||
	       strcmp(rank->control_addr, msg->control_addr) != 0 ||
	       rank->scm_total != msg->scm_total || rank->nvme_total != msg->nvme_total;
}

/* Storage that the system does not know. -DER_EXIST: it is in the place of a rank's, and nobody
 * has asked to replace that. -DER_NONEXIST: somebody has, and there is no such rank. */
static int
check_newcomer(struct mgmt *mgmt, const Mgmt__JoinReq *msg, const struct st_rank **ret_replaced)
{
	const struct st_rank *old = state_rank_replaced_by(mgmt->st, msg);

	if (!msg->replace)
		return old != NULL ? -DER_EXIST : 0;
	if (old == NULL)
		return -DER_NONEXIST;
	/* The engine with the old storage may be running elsewhere. */
	if (!ms_rank_gone(mgmt, old->rank))
		return -DER_BUSY;
	*ret_replaced = old;
	return 0;
}

int co_fn
svc_join(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__JoinReq *msg = req->msg;
	const struct st_rank *rank;
	struct beat *b;
	uint64_t lost_raft_id = 0;
	bool is_known;
	bool was_down;
	Ms__Cmd cmd;
	int rc;

	if (msg->uuid.len != sizeof(uuid_t) || strlen(msg->uri) >= RPC_URI_MAX ||
	    msg->target_nr > TARGETS_MAX)
		return -DER_INVAL;
	if (msg->system_uuid.len == sizeof(uuid_t) &&
	    uuid_compare(msg->system_uuid.data, mgmt->st->uuid) != 0)
		return -DER_BAD_TARGET;
	rc = ms_release_check_engine(mgmt, msg);
	if (rc == 0)
		rc = ms_generation_check(mgmt, msg->rank, msg->known_version, true);
	if (rc != 0)
		return rc;
	rank = state_rank_by_uuid(mgmt->st, msg->uuid.data);
	if (state_rank_is_removed(mgmt->st, rank != NULL ? rank->rank : msg->rank))
		return -DER_OP_NOT_PERMITTED; /* for good, unlike -DER_EXCLUDED */
	is_known = rank != NULL;
	if (!is_known) {
		rc = ms_encryption_check_newcomer(mgmt, msg);
		if (rc == 0)
			rc = check_newcomer(mgmt, msg, &rank);
		if (rc != 0)
			return rc;
		lost_raft_id = rank != NULL ? rank->raft_id : 0;
	}
	if (rank != NULL && rank->state == SYS_ST_ADMIN_EXCLUDED)
		return -DER_EXCLUDED;
	rc = is_known ? ms_marks_join(mgmt, req, rank->rank) : 0;
	if (rc != 0)
		return rc < 0 ? rc : 0;
	if (rank != NULL && ms_reach_join(mgmt, rank->rank, msg) != 0)
		return -DER_OOG;
	if (is_known && !ms_stability_admit(mgmt, rank->rank, msg->incarnation, msg->crawls))
		return -DER_EVICTED;
	ms_cmd_start(mgmt, &cmd, MS_CMD_JOIN);
	rc = is_known ? ms_restart_plan(mgmt, req, rank, &cmd) : 0;
	if (rc != 0)
		return rc;
	if (rank != NULL && ms_snap_blocks(mgmt, rank->rank, true))
		return -DER_AGAIN;
	b = rank != NULL ? ms_beat(mgmt, rank->rank, false) : NULL;
	if (b != NULL && b->going)
		return -DER_AGAIN;
	if (rank != NULL && rank->incarnation == msg->incarnation && ms_address_taken(mgmt, rank))
		return -DER_AGAIN;
	was_down = rank != NULL && state_rank_is_down(mgmt->st, rank->rank);
	if (was_down || join_is_news(rank, msg)) {
		rc = ms_join_body(mgmt, req, rank, &cmd.req);
		mgmt->newcomer_nr += !is_known;
		if (rc == 0)
			rc = ms_commit(mgmt, &cmd, NULL);
		mgmt->newcomer_nr -= !is_known;
		if (rc != 0) {
			log_warn("%s may not join as rank %d: " ERR_F, msg->uri, (int)msg->rank,
				 ERR_P(rc));
			return rc;
		}
	} else {
		rc = ms_confirm(mgmt, false);
		if (rc != 0)
			return -DER_NOTLEADER;
	}
	rank = state_rank_by_uuid(mgmt->st, msg->uuid.data);
	if (rank == NULL)
		return -DER_NONEXIST;
	if (!is_known)
		ms_marks_forget(mgmt, rank->rank);
	if (ms_address_taken(mgmt,
			     rank)) /* its address is on record, so that two can swap theirs */
		return -DER_AGAIN;
	if (ms_snap_blocks(mgmt, rank->rank, true)) /* begun meanwhile */
		return -DER_AGAIN;
	b = ms_beat(mgmt, rank->rank, true);
	if (b != NULL) {
		ms_heard(mgmt, b);
		ms_release_heard(b, msg->release);
		ms_encryption_heard(b, msg->encryption);
		if (b->incarnation != rank->incarnation)
			b->died_ns = 0;
		b->incarnation = rank->incarnation;
		if (lost_raft_id != 0)
			b->lost_raft_id = lost_raft_id;
	}
	ms_clock_heard(mgmt, rank->rank, msg->clock, true);
	log_info("rank %u joined: %s", rank->rank, rank->uri);
	rc = join_reply(mgmt, req, rank);
	if (was_down || rank_absence_args_get(&cmd).lacks_from != 0 || msg->replace)
		ms_maps_spread(mgmt, rank->rank);
	ms_kick(mgmt);
	return rc;
}

int co_fn
svc_heartbeat(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__HeartbeatReq *msg = req->msg;
	int marks_rc = ms_marks_heartbeat(mgmt, msg);
	const struct st_rank *rank = state_member(mgmt->st, msg->rank);
	Mgmt__HeartbeatRep *rep = ms_new(req, Mgmt__HeartbeatRep, mgmt__heartbeat_rep__init);
	struct news news;
	struct beat *b;
	bool was_alive;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	if (marks_rc != 0 && marks_rc != -DER_STALE)
		return marks_rc;
	rc = ms_generation_check(mgmt, msg->rank, msg->sys_version, false);
	if (rc == 0 && msg->news_pos != NULL)
		rc = ms_generation_check(mgmt, msg->rank, msg->news_pos->version, false);
	if (rc != 0)
		return rc;
	/* one that was taken off while it joined, or was heard, comes back by joining again */
	if (marks_rc != 0 || rank == NULL || rank->incarnation != msg->incarnation ||
	    rank->state == SYS_ST_ADMIN_EXCLUDED || rank->state == SYS_ST_EXCLUDED ||
	    state_rank_is_down(mgmt->st, rank->rank) ||
	    (mgmt->st->features & ~release_features(msg->release)) != 0) {
		rep->rejoin = true;
		return 0;
	}
	if (ms_reach_heartbeat(mgmt, msg, rep))
		return 0;
	rep->rejoin = !ms_stability_admit(mgmt, rank->rank, msg->incarnation, msg->crawls);
	if (rep->rejoin)
		return 0;
	if (ms_snap_blocks(mgmt, rank->rank, false))
		return -DER_AGAIN;
	was_alive = ms_rank_alive(mgmt, rank);
	b = ms_beat(mgmt, rank->rank, true);
	if (b == NULL)
		return -DER_NOMEM;
	if (b->going)
		return -DER_AGAIN;
	ms_heard(mgmt, b);
	if (!msg->no_lease)
		b->served_ns = b->seen_ns;
	b->incarnation = rank->incarnation;
	b->scm_free = msg->scm_free;
	b->nvme_free = msg->nvme_free;
	b->device_failed = msg->device_failed;
	b->lost_files = msg->lost_files;
	b->has_heartbeat = true;
	b->listed = msg->listed;
	b->unfit_for_replica = msg->unfit_for_replica;
	b->damaged_raft_id = msg->damaged_raft_id;
	ms_release_heard(b, msg->release);
	ms_encryption_heard(b, msg->encryption);
	if (!was_alive)
		ms_kick(mgmt);
	ms_map_logs_begin(mgmt); /* before the first change under a new leader */
	ms_clock_heard(mgmt, rank->rank, msg->clock, false);
	if (!ms_marks_allow_leases(mgmt) || !ms_clock_serves(mgmt))
		return -DER_AGAIN;
	rep->marks = ms_marks_msg(mgmt, &req->arena, rank->rank);
	rep->time = ms_time_msg(mgmt, &req->arena);
	if (ms_reach_grant(mgmt, req, rep) != 0 || ms_rates_beat(mgmt, req, rep) != 0)
		return -DER_NOMEM;
	rep->lease_ms = LEASE_MS;
	rep->needs_server = ms_needs_server_of(mgmt, rank);
	rep->features = mgmt->st->features;
	rep->snap_busy = !list_empty(&mgmt->snap_ops);
	ms_silence_report(mgmt, &req->arena, rep);
	rep->usage_round = ms_usage_round(mgmt, rank);
	rep->sys_version = mgmt->st->sys_version;
	if (msg->sys_version == mgmt->st->sys_version)
		return 0;
	rc = ms_news(mgmt, &req->arena, rank->rank, msg->sys_version, msg->news_pos, &news);
	if (rc == 0)
		rc = ms_replica_uris(mgmt, &req->arena, &rep->replica_uris, &rep->n_replica_uris);
	if (rc != 0)
		return rc;
	rep->sys_version = news.version;
	rep->news_pos = news.next;
	rep->more = news.more;
	rep->maps = news.maps;
	rep->n_maps = news.map_nr;
	rep->dead_conts = news.dead;
	rep->n_dead_conts = news.dead_nr;
	rep->snaps = news.snaps;
	rep->n_snaps = news.snap_nr;
	rep->revoked = news.revoked;
	rep->n_revoked = news.revoked_nr;
	rep->cap_key.data = arena_dup(&req->arena, mgmt->st->cap_key, CAP_KEY_BYTES);
	rep->cap_key.len = rep->cap_key.data != NULL ? CAP_KEY_BYTES : 0;
	return 0;
}

/* --- queries --------------------------------------------------------------------------------- */

/* "0-3,7": is rank in it? -DER_INVAL for anything else. Empty: all. */
static int
ranks_match(const char *text, uint32_t rank, bool *ret_match)
{
	*ret_match = text[0] == '\0';
	while (*text != '\0') {
		unsigned long lo;
		unsigned long hi;
		char *end;

		if (*text < '0' || *text > '9')
			return -DER_INVAL;
		errno = 0;
		lo = strtoul(text, &end, 10);
		hi = lo;
		if (*end == '-') {
			if (end[1] < '0' || end[1] > '9')
				return -DER_INVAL;
			hi = strtoul(end + 1, &end, 10);
		}
		if (errno != 0 || lo > hi || hi >= MGMT_RANK_NONE)
			return -DER_INVAL;
		if (rank >= lo && rank <= hi)
			*ret_match = true;
		if (*end == ',')
			end++;
		else if (*end != '\0')
			return -DER_INVAL;
		text = end;
	}
	return 0;
}

int
ms_replica_ranks(struct mgmt *mgmt, struct arena *a, uint32_t **ret_ranks, size_t *ret_nr)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(rdb_node(mgmt->rdb), servers);
	uint32_t *ranks = arena_alloc(a, mgmt->st->rank_nr * sizeof(*ranks));
	uint32_t i;
	uint32_t k;

	*ret_nr = 0;
	if (ranks == NULL)
		return -DER_NOMEM;
	for (i = 0; i < mgmt->st->rank_nr; i++)
		for (k = 0; k < nr; k++)
			if (servers[k].id == mgmt->st->ranks[i]->raft_id &&
			    servers[k].role == RNODE_VOTER)
				ranks[(*ret_nr)++] = mgmt->st->ranks[i]->rank;
	*ret_ranks = ranks;
	return 0;
}

int co_fn
svc_system_query(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SystemQueryReq *msg = req->msg;
	Mgmt__SystemQueryRep *rep = ms_new(req, Mgmt__SystemQueryRep, mgmt__system_query_rep__init);
	uint32_t i;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	rep->ranks = arena_alloc(&req->arena, mgmt->st->rank_nr * sizeof(*rep->ranks));
	if (rep->ranks == NULL)
		return -DER_NOMEM;
	for (i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		bool match;

		rc = ranks_match(msg->ranks, rank->rank, &match);
		if (rc != 0)
			return rc;
		if (!match)
			continue;
		rep->ranks[rep->n_ranks] = ms_rank_msg(mgmt, &req->arena, rank);
		if (rep->ranks[rep->n_ranks] == NULL)
			return -DER_NOMEM;
		rep->n_ranks++;
	}
	rep->leader_rank = ms_leader_rank(mgmt);
	rep->name = mgmt->st->name;
	rep->release = release_own();
	rep->features = mgmt->st->features;
	rc = ms_replica_ranks(mgmt, &req->arena, &rep->replica_ranks, &rep->n_replica_ranks);
	req->reply = &rep->base;
	return rc;
}

int co_fn
svc_attach_info(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__AttachInfoReq *msg = req->msg;
	Mgmt__AttachInfoRep *rep = ms_new(req, Mgmt__AttachInfoRep, mgmt__attach_info_rep__init);
	uint32_t i;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	rc = ms_key_admit(mgmt, msg->key, &rep->key_serial);
	if (rc != 0 || msg->only_key)
		return rc;
	rep->ranks = arena_alloc(&req->arena, mgmt->st->rank_nr * sizeof(*rep->ranks));
	if (rep->ranks == NULL)
		return -DER_NOMEM;
	for (i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		Mgmt__Rank *r = ms_new(req, Mgmt__Rank, mgmt__rank__init);

		if (r == NULL)
			return -DER_NOMEM;
		r->rank = rank->rank;
		r->uri = arena_str(&req->arena, rank->uri);
		r->target_nr = rank->target_nr;
		r->state = rank->state;
		r->ms_replica = rank->raft_id != 0;
		if (r->ms_replica)
			r->control_addr = arena_str(&req->arena, rank->control_addr);
		if (r->uri == NULL || r->control_addr == NULL)
			return -DER_NOMEM;
		rep->ranks[rep->n_ranks++] = r;
	}
	rep->system = mgmt->st->name;
	rep->system_uuid = msg_uuid(mgmt->st->uuid);
	rep->provider = mgmt->provider;
	rep->release = release_own();
	rep->sys_version = mgmt->st->sys_version;
	rc = ms_replica_ranks(mgmt, &req->arena, &rep->replica_ranks, &rep->n_replica_ranks);
	/* The leader first: clients ask in this order, and another replica may be silent. */
	for (size_t k = 1; rc == 0 && k < rep->n_replica_ranks; k++) {
		if (rep->replica_ranks[k] == ms_leader_rank(mgmt)) {
			rep->replica_ranks[k] = rep->replica_ranks[0];
			rep->replica_ranks[0] = ms_leader_rank(mgmt);
		}
	}
	req->reply = &rep->base;
	return rc;
}

/* --- stop ------------------------------------------------------------------------------------ */

struct stop {
	struct mgmt *mgmt;
	bool force;
	struct ms_answer *answers;
	uint32_t nr;
	uint32_t self; /* last, when it is among them */
	bool self_too;
};

/* After the answer has left: other ranks first, replicas behind the rest, this engine at the end.
 */
static void co_fn
stop_ranks(void *arg)
{
	struct stop *s = arg;
	struct mgmt *mgmt = s->mgmt;
	Eng__StopReq msg = ENG__STOP_REQ__INIT;

	msg.force = s->force;
	msg.service_stops = ms_has_stopped_majority(mgmt);
	ms_fanout(mgmt, OPC_ENG_STOP, &msg.base, NULL, s->answers, s->nr, MS_ENGINE_CALL_MS);
	if (s->self_too)
		ms_engine_call(mgmt, s->self, OPC_ENG_STOP, &msg.base, NULL, NULL,
			       MS_ENGINE_CALL_MS);
	ms_answers_free(s->answers, s->nr);
	free(s);
	ms_leave(mgmt);
}

static bool
stop_wants(const Mgmt__SystemStopReq *msg, uint32_t rank)
{
	return msg->n_ranks == 0 || u32s_has(msg->ranks, (uint32_t)msg->n_ranks, rank);
}

/* The ranks get no lease and cannot join, so their pools treat them as down. Their engines go on
 * running: the service may need their replicas to end the exclusion. */
int co_fn
svc_system_exclude(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SystemExcludeReq *msg = req->msg;
	Ms__Cmd cmd;

	for (size_t i = 0; i < msg->n_ranks; i++)
		if (state_member(mgmt->st, msg->ranks[i]) == NULL)
			return -DER_NONEXIST;
	ms_cmd_start(mgmt, &cmd, MS_CMD_RANK_STATE);
	cmd.ranks = msg->ranks;
	cmd.n_ranks = msg->n_ranks;
	rank_state_args_set(&cmd,
			    (struct rank_state_args){.state = msg->clear ? SYS_ST_EXCLUDED
									 : SYS_ST_ADMIN_EXCLUDED});
	return ms_commit(mgmt, &cmd, NULL);
}

/* Have the engines get their master keys now. Returns a rank that could not, or NULL. */
static const struct ms_answer *co_fn
keyless_find(struct mgmt *mgmt, const Mgmt__SystemStopReq *msg)
{
	bool encrypts = false;

	for (uint32_t i = 0; i < mgmt->beat_nr; i++)
		encrypts |= mgmt->beats[i].encryption.storage;
	if (msg->force || !encrypts || ms_survey(mgmt) != 0)
		return NULL;
	for (uint32_t i = 0; i < mgmt->survey.answer_nr; i++) {
		const struct ms_answer *a = &mgmt->survey.answers[i];
		const Met__Reply *rep = (const Met__Reply *)a->rep;

		if (stop_wants(msg, a->rank) && rep != NULL && rep->checks != NULL &&
		    rep->checks->key_error[0] != '\0' && rep->checks->lost_file[0] == '\0')
			return a;
	}
	return NULL;
}

/* An engine whose files were deleted loses them when it ends, and one without its master key does
 * not start again. 1: req has the refusal. */
static int co_fn
stop_check(struct mgmt *mgmt, struct ms_req *req)
{
	enum { REASON_BYTES = COST_TEXT_LEN + 800 };
	const Mgmt__SystemStopReq *msg = req->msg;
	Mgmt__SystemStopRep *rep = ms_new(req, Mgmt__SystemStopRep, mgmt__system_stop_rep__init);
	char *reason = arena_alloc(&req->arena, REASON_BYTES), text[COST_TEXT_LEN];
	const struct ms_answer *keyless = keyless_find(mgmt, msg);
	uint32_t *ranks = arena_alloc(&req->arena, mgmt->st->rank_nr * sizeof(*ranks));
	struct target_set set = {.ranks = ranks};
	struct ms_cost cost = {0};

	if (rep == NULL || reason == NULL || ranks == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	if (keyless != NULL) {
		snprintf(reason, REASON_BYTES,
			 "rank %u would not start again without its master key: %s; restore the "
			 "key first, or run 'dmg system stop --force'",
			 keyless->rank, ((const Met__Reply *)keyless->rep)->checks->key_error);
		rep->status = -DER_BUSY;
		rep->reason = reason;
		return 1;
	}
	for (uint32_t i = 0; !msg->force && i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		if (stop_wants(msg, rank->rank) && ms_rank_runs(mgmt, rank) &&
		    ms_beat(mgmt, rank->rank, false)->lost_files)
			ranks[set.rank_nr++] = rank->rank;
	}
	for (uint32_t i = 0; set.rank_nr > 0 && i < mgmt->st->pools.nr; i++)
		ms_cost_add(mgmt, mgmt->st->pools.v[i], &set, &cost);
	if (cost.flags == 0)
		return 0;
	snprintf(
	    reason, REASON_BYTES,
	    "files of rank %u were deleted, and end with its engine: %s; run 'dmg system drain "
	    "--ranks=%u --wait' first, or give that data up with --force",
	    ranks[0], ms_cost_text(&cost, text), ranks[0]);
	rep->status = -DER_RF;
	rep->reason = reason;
	return 1;
}

int co_fn
svc_system_stop(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SystemStopReq *msg = req->msg;
	int rc = msg->may_refuse ? stop_check(mgmt, req) : 0;
	uint32_t *ranks;
	struct stop *s;
	uint32_t nr = 0;
	uint32_t i;
	Ms__Cmd cmd;

	if (rc == 0)
		rc = ms_marks_record(mgmt); /* afterwards there may be no majority */
	if (rc != 0)
		return rc < 0 ? rc : 0;
	for (i = 0; i < msg->n_ranks; i++)
		if (state_member(mgmt->st, msg->ranks[i]) == NULL)
			return -DER_NONEXIST;
	ranks = arena_alloc(&req->arena, mgmt->st->rank_nr * sizeof(*ranks));
	s = mem_new(struct stop);
	if (ranks == NULL || s == NULL) {
		free(s);
		return -DER_NOMEM;
	}
	s->answers = mem_calloc(mgmt->st->rank_nr + 1, sizeof(*s->answers));
	if (s->answers == NULL) {
		free(s);
		return -DER_NOMEM;
	}
	s->mgmt = mgmt;
	s->force = msg->force;
	s->self = ms_leader_rank(mgmt);
	for (i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		if (!stop_wants(msg, rank->rank))
			continue;
		ranks[nr++] = rank->rank;
		if (rank->rank == s->self)
			s->self_too = true;
		else if (rank->state == SYS_ST_JOINED)
			s->answers[s->nr++].rank = rank->rank;
	}
	/* First the record: afterwards there may be no majority to write it. */
	ms_cmd_start(mgmt, &cmd, MS_CMD_RANK_STATE);
	cmd.ranks = ranks;
	cmd.n_ranks = nr;
	rank_state_args_set(&cmd, (struct rank_state_args){.state = SYS_ST_STOPPED});
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0)
		rc = ms_spawn(mgmt, stop_ranks, s);
	if (rc != 0) {
		free(s->answers);
		free(s);
	}
	return rc;
}

/* --- attributes of the system ---------------------------------------------------------------- */

int co_fn
svc_system_set_attr(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__AttrReq *msg = req->msg;
	Ms__Cmd cmd;

	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_ATTR_SET);
	ms_cmd_ident(&cmd, msg->id);
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	return ms_commit(mgmt, &cmd, NULL);
}

int co_fn
svc_system_get_attr(struct mgmt *mgmt, struct ms_req *req)
{
	return svc_attrs_reply(req, &mgmt->st->attrs, false);
}
