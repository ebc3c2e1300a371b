/*
 * Serves `dmg system remove`. No pool may have shards on the ranks. Their replicas of the service
 * are removed first (leader/members.c), then one command removes the ranks, and last their engines
 * are stopped. Each step checks the present state, so the request can be repeated.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "base/bytes.h"
#include "base/log.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/requests/refusal.h"
#include "server/mgmt/requests/requests.h"

enum { REPLICAS_WAIT_MS = 20000, POLL_MS = 100 };

struct removal {
	struct mgmt *mgmt;
	struct arena *arena;
	Mgmt__SystemRemoveRep *rep;
	uint32_t *ranks; /* those of the request that are not removed yet */
	uint32_t rank_nr;
};

static bool
runs(struct mgmt *mgmt, uint32_t rank)
{
	return ms_rank_runs(mgmt, state_rank(mgmt->st, rank));
}

/* --- checks --- */

/* Collect the ranks to remove in r->ranks. Refuse if one is unknown, or no running rank would
 * remain. */
static int
check_members(struct removal *r, const Mgmt__SystemRemoveReq *msg)
{
	const struct state *st = r->mgmt->st;

	for (size_t i = 0; i < msg->n_ranks; i++) {
		uint32_t rank = msg->ranks[i];

		if (state_rank(st, rank) == NULL)
			return reason_set(r->rep->reason, -DER_NONEXIST,
					  "rank %u is not a member of the system", rank);
		/* A rank that was already removed is skipped, so that a repetition succeeds. */
		if (state_member(st, rank) != NULL && !u32s_has(r->ranks, r->rank_nr, rank))
			r->ranks[r->rank_nr++] = rank;
	}
	for (uint32_t i = 0; i < st->rank_nr; i++)
		if (runs(r->mgmt, st->ranks[i]->rank) &&
		    !u32s_has(r->ranks, r->rank_nr, st->ranks[i]->rank))
			return 0;
	return reason_set(r->rep->reason, -DER_INVAL,
			  "no running rank would be left: the system has %u, and %u would go",
			  st->rank_nr, r->rank_nr);
}

static int co_fn
refuse_undrained(struct removal *r, const struct st_pool *pool, uint32_t rank)
{
	Eng__PoolQueryReq ask = ENG__POOL_QUERY_REQ__INIT;
	const char *name = label_or_uuid(r->arena, pool->label, pool->uuid);
	char text[BYTES_STR_LEN] = "data";
	ProtobufCMessage *got = NULL;
	uint64_t used = 0;
	uuid_t uuid;

	if (name == NULL)
		return -DER_NOMEM;
	uuid_copy(uuid, pool->uuid);
	ask.pool = msg_uuid(uuid);
	if (ms_engine_call(r->mgmt, rank, OPC_ENG_POOL_QUERY, &ask.base,
			   &eng__pool_query_rep__descriptor, &got, MS_POOL_QUERY_CALL_MS) == 0) {
		const Eng__PoolQueryRep *space = (const Eng__PoolQueryRep *)got;

		for (size_t i = 0; i < space->n_targets; i++) {
			const Eng__TargetSpace *t = space->targets[i];

			used += t->scm_total - t->scm_free + t->nvme_total - t->nvme_free;
		}
		bytes_fmt_dec(used, text);
		protobuf_c_message_free_unpacked(got, NULL);
	}
	return reason_set(
	    r->rep->reason, -DER_BUSY,
	    "rank %u holds %s of pool %s; run 'dmg system drain --ranks=%u --wait' first", rank,
	    text, name, rank);
}

/* Refuse if a pool still needs one of the ranks. A running rank must be drained. For ranks that do
 * not run, the reply names one pool, from which the caller can exclude them. */
static int co_fn
check_pools(struct removal *r)
{
	const struct state *st = r->mgmt->st;
	const struct st_pool *first = NULL;
	Mgmt__SystemRemoveRep *rep = r->rep;

	uvec_for_each (pool, const struct st_pool, &st->pools) {
		for (const uint32_t *rank = r->ranks; rank < r->ranks + r->rank_nr; rank++) {
			if (!state_pool_needs(pool, *rank))
				continue;
			if (runs(r->mgmt, *rank))
				return refuse_undrained(r, pool, *rank);
			first = first != NULL ? first : pool;
			if (pool == first)
				rep->lost_ranks[rep->n_lost_ranks++] = *rank;
		}
	}
	if (first == NULL)
		return 0;
	rep->pool = label_or_uuid(r->arena, first->label, first->uuid);
	if (rep->pool == NULL)
		return -DER_NOMEM;
	return reason_set(r->rep->reason, -DER_BUSY,
			  "pool %s still has data on rank %u; see 'dmg pool query %s'", rep->pool,
			  rep->lost_ranks[0], rep->pool);
}

/* --- removing --- */

static const struct st_rank *
with_replica(const struct removal *r)
{
	for (uint32_t i = 0; i < r->rank_nr; i++) {
		const struct st_rank *rank = state_rank(r->mgmt->st, r->ranks[i]);

		if (rank->raft_id != 0)
			return rank;
	}
	return NULL;
}

static int
refuse_replica(struct removal *r, uint32_t rank)
{
	const struct state *st = r->mgmt->st;
	uint32_t others = 0, running = 0;

	for (uint32_t i = 0; i < st->rank_nr; i++) {
		bool other = st->ranks[i]->raft_id != 0 && st->ranks[i]->rank != rank;

		others += other;
		running += other && runs(r->mgmt, st->ranks[i]->rank);
	}
	return reason_set(
	    r->rep->reason, -DER_BUSY,
	    "the management service needs its replica on rank %u: %u of the %u others run; "
	    "start or remove the rest first",
	    rank, running, others);
}

static int co_fn
remove_members(struct removal *r)
{
	struct mgmt *mgmt = r->mgmt;
	Ms__Cmd cmd;

	for (uint32_t ms = 0; with_replica(r) != NULL; ms += POLL_MS) {
		if (!mgmt->leading || mgmt->stopping)
			return -DER_NOTLEADER;
		if (ms >= REPLICAS_WAIT_MS)
			return refuse_replica(r, with_replica(r)->rank);
		ms_kick(mgmt);
		co_sleep_ns(POLL_MS * MS_NS);
	}
	ms_cmd_start(mgmt, &cmd, MS_CMD_RANK_REMOVE);
	cmd.ranks = r->ranks;
	cmd.n_ranks = r->rank_nr;
	return ms_commit(mgmt, &cmd, NULL);
}

/* While a rank is leaving, leader/members.c moves its replica of the service away. */
static void
set_leaving(struct removal *r, bool leaving)
{
	for (uint32_t i = 0; i < r->rank_nr; i++) {
		struct beat *b = ms_beat(r->mgmt, r->ranks[i], leaving);

		if (b != NULL && (leaving || b->removal_nr > 0))
			b->removal_nr += leaving ? 1 : -1;
	}
}

/* Remove the ranks, and stop their engines. An engine that misses that request ends when its next
 * heartbeat is refused. */
static int co_fn
remove_and_stop(struct removal *r)
{
	struct ms_answer *answers = arena_alloc(r->arena, r->rank_nr * sizeof(*answers));
	Eng__StopReq stop = ENG__STOP_REQ__INIT;
	uint32_t nr = 0;
	int rc;

	if (answers == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < r->rank_nr; i++)
		if (!ms_rank_gone(r->mgmt, r->ranks[i]))
			answers[nr++].rank = r->ranks[i];
	set_leaving(r, true);
	rc = remove_members(r);
	set_leaving(r, false);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < r->rank_nr; i++) {
		log_note("rank %u is removed from the system", r->ranks[i]);
		ms_maps_spread(r->mgmt, r->ranks[i]);
	}
	ms_fanout(r->mgmt, OPC_ENG_STOP, &stop.base, NULL, answers, nr, MS_ENGINE_CALL_MS);
	return 0;
}

int co_fn
svc_system_remove(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__SystemRemoveReq *msg = req->msg;
	Mgmt__SystemRemoveRep *rep =
	    ms_new(req, Mgmt__SystemRemoveRep, mgmt__system_remove_rep__init);
	struct removal r = {.mgmt = mgmt, .arena = &req->arena, .rep = rep};
	int rc;

	if (msg->n_ranks == 0)
		return -DER_INVAL;
	if (rep == NULL)
		return -DER_NOMEM;
	rep->reason = arena_alloc(r.arena, REFUSAL_LEN);
	rep->lost_ranks = arena_alloc(r.arena, msg->n_ranks * sizeof(*rep->lost_ranks));
	r.ranks = arena_alloc(r.arena, msg->n_ranks * sizeof(*r.ranks));
	if (rep->reason == NULL || rep->lost_ranks == NULL || r.ranks == NULL)
		return -DER_NOMEM;
	rc = check_members(&r, msg);
	if (rc == 0)
		rc = check_pools(&r);
	if (rc == 0 && r.rank_nr > 0)
		rc = remove_and_stop(&r);
	if (rc != 0 && rep->reason[0] == '\0')
		return rc;
	rep->status = rc;
	req->reply = &rep->base;
	return 0;
}
