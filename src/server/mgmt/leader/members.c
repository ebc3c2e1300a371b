/*
 * The set of replicas: 1 in a system of one or two ranks, then 3, and 5 in a large system. A pool
 * whose svc_rf, or a container whose rd_fac, is n raises it to 2n + 1, as far as there are ranks.
 * It grows by itself, one step at a time: the rank gets an id (committed), its
 * engine starts an empty replica, the replica is added as a spare and becomes a voter when it has
 * caught up. Each step looks at what is, so a new leader goes on where the last one stopped.
 *
 * A replica whose engine is alive but which does not answer as a replica has lost its disk, or its
 * engine could not use what was on it: it is removed and the rank may get a new one under a new id.
 * A replica whose rank has been gone for rebuild_delay is removed once another rank has taken its
 * place. So is that of a rank which leaves the system, after another has been added if one is
 * wanted. A replica moves in the same way if its storage is full or has lost files, or if another
 * rank has a better place in the tree of fault domains (place_cost()).
 */
#define LOG_FACILITY "mgmt"

#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/fault_path.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "server/mgmt/leader/leader.h"

enum { FAILED_LATELY_MS = 60000, ANSWER_MS = 3000 };

static const struct rnode_server *
server_find(const struct rnode_server *servers, uint32_t nr, uint64_t id)
{
	uint32_t i;

	for (i = 0; i < nr; i++)
		if (servers[i].id == id)
			return &servers[i];
	return NULL;
}

bool
ms_rank_leaves(struct mgmt *mgmt, const struct st_rank *rank)
{
	const struct beat *b = ms_beat(mgmt, rank->rank, false);

	return b != NULL && b->removal_nr > 0;
}

static bool
stays_joined(struct mgmt *mgmt, const struct st_rank *rank)
{
	return rank->state == SYS_ST_JOINED && !ms_rank_leaves(mgmt, rank);
}

/* How many fault domains the joined ranks are in, and how many ranks that is. */
static uint32_t
domains(struct mgmt *mgmt, uint32_t *ret_ranks)
{
	const struct state *st = mgmt->st;
	uint32_t nr = 0;
	uint32_t i;
	uint32_t k;

	*ret_ranks = 0;
	for (i = 0; i < st->rank_nr; i++) {
		if (!stays_joined(mgmt, st->ranks[i]))
			continue;
		(*ret_ranks)++;
		for (k = 0; k < i; k++)
			if (stays_joined(mgmt, st->ranks[k]) &&
			    strcmp(st->ranks[k]->fault_domain, st->ranks[i]->fault_domain) == 0)
				break;
		if (k == i)
			nr++;
	}
	return nr;
}

/* How many failures the pools and their containers are meant to survive. */
static uint64_t
failures_to_survive(struct mgmt *mgmt)
{
	uint64_t index = rnode_applied(rdb_node(mgmt->rdb)), most = 0;
	const struct state *st = mgmt->st;

	if (mgmt->survive_index == index)
		return mgmt->survive_nr;
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		uint64_t svc_rf = prop_num(&pool->props, DAOS_PROP_PO_SVC_REDUN_FAC, 0);
		uint64_t rd_fac = state_pool_tolerated(pool);

		if (svc_rf > most)
			most = svc_rf;
		if (rd_fac > most)
			most = rd_fac;
	}
	mgmt->survive_index = index;
	mgmt->survive_nr = most;
	return most;
}

uint32_t
ms_replicas_wanted(struct mgmt *mgmt)
{
	uint32_t ranks;
	uint32_t doms = domains(mgmt, &ranks);
	uint32_t want = 1;

	if (ranks >= MS_REPLICAS_3_FROM)
		want = 3;
	if (ranks >= MS_REPLICAS_5_FROM && doms >= 5)
		want = 5;
	while (want + 2 <= ranks && want / 2 < failures_to_survive(mgmt))
		want += 2;
	if (mgmt->conf.replica_max != 0 && want > mgmt->conf.replica_max)
		want = mgmt->conf.replica_max;
	return want;
}

/* The ranks that have a replica. */
struct holders {
	const struct st_rank *v[RNODE_SERVERS_MAX + 1];
	uint32_t nr;
};

static struct holders
holders_of(const struct state *st)
{
	struct holders all = {.nr = 0};

	for (uint32_t i = 0; i < st->rank_nr && all.nr <= RNODE_SERVERS_MAX; i++)
		if (st->ranks[i]->raft_id != 0)
			all.v[all.nr++] = st->ranks[i];
	return all;
}

/*
 * How bad a place this rank is, beside the replicas of all ranks but `without`. The digits count
 * the replicas that share its domain at each level, from the top down. The last one says that
 * mgmt_svc_replicas does not name its server. Each move lowers the sum of all costs, so moves end.
 */
static uint64_t
place_cost(struct mgmt *mgmt, const struct holders *all, const struct st_rank *rank,
	   const struct st_rank *without)
{
	enum { LEVEL_NR = 8, DIGIT_BITS = 6 };
	const struct beat *b = ms_beat(mgmt, rank->rank, false);
	uint64_t cost = !b->listed;

	for (uint32_t i = 0; i < all->nr; i++) {
		const char *other = all->v[i]->fault_domain;

		for (uint32_t level = 1; all->v[i] != without && level <= LEVEL_NR; level++) {
			if (fault_path_cmp_at(rank->fault_domain, other,
					      level < LEVEL_NR ? level : UINT32_MAX) != 0)
				break;
			cost += 1ull << DIGIT_BITS * (LEVEL_NR + 1 - level);
		}
	}
	return cost;
}

static void
note_failure(struct mgmt *mgmt, uint32_t rank)
{
	struct beat *b = ms_beat(mgmt, rank, false);

	if (b != NULL)
		b->replica_failed_ns = xs_now_fresh_ns(mgmt->xs);
}

/* When a replica failed on this rank, which is alive; 0: not lately. */
static uint64_t
failed_ns(struct mgmt *mgmt, const struct st_rank *rank)
{
	uint64_t ns = ms_beat(mgmt, rank->rank, false)->replica_failed_ns;

	return xs_now_fresh_ns(mgmt->xs) - ns < FAILED_LATELY_MS * 1000000ull ? ns : 0;
}

/* The best rank for a replica that comes in addition, or in place of that on `without`. Ranks on
 * which one has failed lately come last, and take turns. */
static const struct st_rank *
candidate_for(struct mgmt *mgmt, const struct st_rank *without)
{
	const struct holders all = holders_of(mgmt->st);
	uint64_t best_cost = UINT64_MAX, best_ns = UINT64_MAX;
	const struct st_rank *best = NULL;

	for (uint32_t i = 0; (best_cost > 0 || best_ns > 0) && i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		const struct beat *b = ms_beat(mgmt, rank->rank, false);
		uint64_t cost, ns;

		/* Until a rank has been heard, another engine may be at its address. */
		if (rank->raft_id != 0 || !ms_rank_alive(mgmt, rank) ||
		    ms_rank_gone(mgmt, rank->rank) || ms_rank_leaves(mgmt, rank) ||
		    b->seen_ns == 0 || b->unfit_for_replica)
			continue;
		ns = failed_ns(mgmt, rank);
		cost = place_cost(mgmt, &all, rank, without);
		if (ns < best_ns || (ns == best_ns && cost < best_cost)) {
			best = rank;
			best_cost = cost;
			best_ns = ns;
		}
	}
	return best;
}

static const struct st_rank *
candidate(struct mgmt *mgmt)
{
	return candidate_for(mgmt, NULL);
}

int co_fn
ms_replica_drop(struct mgmt *mgmt, uint64_t id)
{
	Ms__Cmd cmd;
	int rc;

	log_note("replica %llu is removed", (unsigned long long)id);
	rc = rnode_remove(rdb_node(mgmt->rdb), id);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	ms_cmd_start(mgmt, &cmd, MS_CMD_REPLICA_DEL);
	replica_del_args_set(&cmd, (struct replica_del_args){.raft_id = id});
	return ms_commit(mgmt, &cmd, NULL);
}

/* Make the engine of a rank start an empty replica with this id. */
static int co_fn
start_replica(struct mgmt *mgmt, uint32_t rank, uint64_t id)
{
	Eng__StartMsReq msg = ENG__START_MS_REQ__INIT;
	struct arena arena = {0};
	int rc;

	msg.raft_id = id;
	rc = ms_replica_uris(mgmt, &arena, &msg.replica_uris, &msg.n_replica_uris);
	if (rc == 0)
		rc = ms_engine_call(mgmt, rank, OPC_ENG_START_MS, &msg.base, NULL, NULL,
				    MS_ENGINE_CALL_MS);
	arena_fini(&arena);
	if (rc != 0)
		log_warn("rank %u does not start a replica: " ERR_F, rank, ERR_P(rc));
	return rc;
}

/* Bring a new replica of a rank into the group. */
static int co_fn
bring_in(struct mgmt *mgmt, uint32_t rank_nr, uint64_t id)
{
	const struct st_rank *rank = state_rank(mgmt->st, rank_nr);
	char uri[RPC_URI_MAX];
	Ms__Cmd cmd;
	int rc;

	if (rank == NULL || !ms_rank_alive(mgmt, rank) || strlen(rank->uri) >= sizeof(uri))
		return -DER_UNREACH;
	strcpy(uri, rank->uri);
	rc = start_replica(mgmt, rank_nr, id);
	if (rc == 0)
		rc = rnode_add(rdb_node(mgmt->rdb), id, uri);
	if (rc == 0)
		rc = rnode_promote(rdb_node(mgmt->rdb), id);
	if (rc != 0) {
		log_warn("rank %u as a replica: " ERR_F, rank_nr, ERR_P(rc));
		note_failure(mgmt, rank_nr);
		return rc;
	}
	log_note("rank %u is a replica now", rank_nr);
	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_CHANGED);
	return ms_commit(mgmt, &cmd, NULL);
}

static int co_fn
grow(struct mgmt *mgmt, const struct st_rank *rank)
{
	uint32_t rank_nr;
	uint64_t id;
	Ms__Cmd cmd;
	int rc;

	if (rank == NULL)
		return -DER_NONEXIST;
	rank_nr = rank->rank;
	ms_cmd_start(mgmt, &cmd, MS_CMD_REPLICA_ADD);
	cmd.rank = rank_nr;
	replica_add_args_set(
	    &cmd, (struct replica_add_args){.raft_id = env_rand_u64(xs_env(mgmt->xs)) >> 1 | 1});
	rc = ms_commit_number(mgmt, &cmd, &id);
	if (rc != 0)
		return rc;
	return bring_in(mgmt, rank_nr, id);
}

/* Whether the engine runs the replica it should; anything but a clear no counts as yes. */
static bool co_fn
is_running(struct mgmt *mgmt, uint32_t rank)
{
	ProtobufCMessage *rep = NULL;
	bool runs = true;
	int rc;

	rc = ms_engine_call(mgmt, rank, OPC_ENG_PING, NULL, &eng__ping_rep__descriptor, &rep,
			    MS_ENGINE_CALL_MS);
	if (rc == 0) {
		runs = ((Eng__PingRep *)rep)->ms_replica;
		protobuf_c_message_free_unpacked(rep, NULL);
	}
	return runs;
}

/* Long enough that an engine that just started has its replica running by now. */
static bool
silent_long(struct mgmt *mgmt, const struct rnode_server *s)
{
	uint64_t since = s->ack_ns > mgmt->lead_since_ns ? s->ack_ns : mgmt->lead_since_ns;

	return xs_now_fresh_ns(mgmt->xs) - since > MS_REPLICA_SILENT_MS * 1000000ull;
}

static bool
is_lost(struct mgmt *mgmt, const struct st_rank *rank)
{
	return ms_rank_gone(mgmt, rank->rank) &&
	       ms_rebuild_due(mgmt, ms_beat(mgmt, rank->rank, false)->heard_ns);
}

static bool
was_replaced(struct mgmt *mgmt, const struct st_rank *rank)
{
	const struct beat *b = ms_beat(mgmt, rank->rank, false);

	return b != NULL && b->lost_raft_id == rank->raft_id;
}

/* Its replica could return with an earlier release, and there may be no rank to move it to. */
static bool
holds_up_upgrade(struct mgmt *mgmt, const struct st_rank *rank)
{
	return mgmt->st->features != features_supported() && rank->state == SYS_ST_ADMIN_EXCLUDED &&
	       ms_rank_gone(mgmt, rank->rank);
}

/* A step for ranks that leave the system. Those that are down go first and the leader last, and
 * none unless the majority of the rest runs. */
static int co_fn
step_leavers(struct mgmt *mgmt)
{
	const struct st_rank *next = NULL;
	uint32_t all = 0, running = 0, staying = 0, self = ms_leader_rank(mgmt);
	bool next_runs = true;

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		bool runs = ms_rank_runs(mgmt, rank);

		if (rank->raft_id == 0)
			continue;
		all++;
		running += runs;
		if (!ms_rank_leaves(mgmt, rank) && !holds_up_upgrade(mgmt, rank)) {
			staying++;
		} else if (next == NULL || next->rank == self || !runs) {
			next = rank;
			next_runs = runs;
		}
	}
	if (next == NULL)
		return -DER_NONEXIST;
	if (next_runs && staying < ms_replicas_wanted(mgmt) && candidate(mgmt) != NULL)
		return grow(mgmt, candidate_for(mgmt, next));
	if (2 * (running - next_runs) <= all - 1)
		return -DER_NONEXIST;
	if (next->rank == self)
		return mgmt_hand_over(mgmt) ? 0 : -DER_AGAIN;
	return ms_replica_drop(mgmt, next->raft_id);
}

bool
ms_replica_answers(struct mgmt *mgmt, const struct rnode_server *s)
{
	uint64_t since = s->ack_ns > mgmt->lead_since_ns ? s->ack_ns : mgmt->lead_since_ns;

	return s->id == rnode_id(rdb_node(mgmt->rdb)) ||
	       xs_now_fresh_ns(mgmt->xs) - since < ANSWER_MS * 1000000ull;
}

static int co_fn
take_from(struct mgmt *mgmt, const struct st_rank *rank)
{
	if (rank->rank == ms_leader_rank(mgmt))
		return mgmt_hand_over(mgmt) ? 0 : -DER_AGAIN;
	return ms_replica_drop(mgmt, rank->raft_id);
}

/* The rank for this one's replica, if any costs less than that. */
static const struct st_rank *
better_place(struct mgmt *mgmt, const struct holders *all, const struct st_rank *rank,
	     uint64_t cost)
{
	const struct st_rank *to = cost > 0 ? candidate_for(mgmt, rank) : NULL;

	return to != NULL && failed_ns(mgmt, to) == 0 && place_cost(mgmt, all, to, rank) < cost
		   ? to
		   : NULL;
}

static int co_fn
move_from(struct mgmt *mgmt, const struct holders *all, const struct st_rank *rank, uint64_t cost)
{
	const struct st_rank *to = better_place(mgmt, all, rank, cost);

	if (to == NULL)
		return -DER_NONEXIST;
	log_note("the replica of rank %u moves to rank %u", rank->rank, to->rank);
	return grow(mgmt, to) == 0 ? 0 : -DER_AGAIN;
}

/* A step towards better places, but only while all replicas work. An even number of voters has one
 * to spare, so a move adds one and then finds the worst. */
static int co_fn
step_moves(struct mgmt *mgmt, const struct rnode_server *servers, uint32_t nr)
{
	const uint64_t unsound = UINT64_MAX;
	const struct holders all = holders_of(mgmt->st);
	const struct st_rank *worst = NULL;
	uint64_t worst_cost = 0;
	int rc = -DER_NONEXIST;

	for (const struct rnode_server *s = servers; s < servers + nr; s++) {
		const struct st_rank *rank = state_rank_by_raft_id(mgmt->st, s->id);
		const struct beat *b = rank != NULL ? ms_beat(mgmt, rank->rank, false) : NULL;
		uint64_t cost;

		if (b == NULL || !b->has_heartbeat || !ms_rank_runs(mgmt, rank) ||
		    !ms_replica_answers(mgmt, s))
			return -DER_NONEXIST;
		cost = b->unfit_for_replica || b->damaged_raft_id == s->id
			   ? unsound
			   : place_cost(mgmt, &all, rank, rank);
		if (worst == NULL || cost > worst_cost ||
		    (cost == worst_cost && rank->rank != ms_leader_rank(mgmt))) {
			worst = rank;
			worst_cost = cost;
		}
	}
	if (worst == NULL)
		return -DER_NONEXIST;
	if (nr % 2 == 0 && nr > ms_replicas_wanted(mgmt) && (worst_cost == unsound || nr > 2))
		return take_from(mgmt, worst);
	if (nr % 2 == 1 && worst_cost == unsound)
		rc = move_from(mgmt, &all, worst, unsound);
	for (uint32_t i = 0;
	     nr % 2 == 1 && nr > 1 && worst_cost != unsound && rc == -DER_NONEXIST && i < all.nr;
	     i++)
		rc = move_from(mgmt, &all, all.v[i], place_cost(mgmt, &all, all.v[i], all.v[i]));
	/* A damaged replica is made again in its place. */
	if (rc == -DER_NONEXIST && worst_cost == unsound && nr >= 3 &&
	    !ms_beat(mgmt, worst->rank, false)->unfit_for_replica)
		return take_from(mgmt, worst);
	return rc;
}

/* The pause after a failure does not hold up a rank on which no replica has failed. */
static bool
may_grow(struct mgmt *mgmt)
{
	const struct st_rank *rank = candidate(mgmt);

	return rank != NULL &&
	       (failed_ns(mgmt, rank) == 0 || xs_now_fresh_ns(mgmt->xs) >= mgmt->grow_after_ns);
}

/* One step; 0 when there was one and it worked, -DER_NONEXIST when there is nothing to do. */
static int co_fn
step(struct mgmt *mgmt)
{
	struct rnode *node = rdb_node(mgmt->rdb);
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(node, servers);
	uint64_t lost_id = 0;
	uint32_t voters = 0;
	uint32_t i;
	int rc;

	for (i = 0; i < nr; i++) {
		const struct rnode_server *s = &servers[i];
		const struct st_rank *rank = state_rank_by_raft_id(mgmt->st, s->id);

		if (s->role == RNODE_VOTER)
			voters++;
		if (s->id == rnode_id(node))
			continue;
		if (rank == NULL) { /* the first replica's rank is known when that joins */
			if (s->id == mgmt->st->boot_raft_id)
				continue;
			return ms_replica_drop(mgmt, s->id);
		}
		if (s->role != RNODE_VOTER)
			return ms_replica_drop(mgmt, s->id);
		if (was_replaced(mgmt, rank))
			return ms_replica_drop(mgmt, s->id);
		if (is_lost(mgmt, rank))
			lost_id = s->id;
		if (ms_rank_alive(mgmt, rank) && silent_long(mgmt, s)) {
			uint32_t rank_nr = rank->rank;

			if (!is_running(mgmt, rank_nr)) {
				note_failure(mgmt, rank_nr);
				return ms_replica_drop(mgmt, s->id);
			}
		}
	}
	for (i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		if (rank->raft_id != 0 && server_find(servers, nr, rank->raft_id) == NULL)
			return ms_replica_drop(mgmt, rank->raft_id);
	}
	/* Its successor comes first: if that fails, the lost one may still return and vote. */
	if (lost_id != 0 && voters % 2 == 0 && voters > ms_replicas_wanted(mgmt))
		return ms_replica_drop(mgmt, lost_id);
	if ((lost_id != 0 || voters < ms_replicas_wanted(mgmt)) && may_grow(mgmt)) {
		const struct st_rank *lost =
		    lost_id != 0 ? state_rank_by_raft_id(mgmt->st, lost_id) : NULL;

		rc = grow(mgmt, candidate_for(mgmt, lost));
		/* A rank that becomes available gets its replica at once. */
		if (rc != 0 && rc != -DER_NONEXIST)
			mgmt->grow_after_ns =
			    xs_now_fresh_ns(mgmt->xs) + MS_GROW_AGAIN_MS * 1000000ull;
		if (rc != -DER_NONEXIST)
			return rc;
	}
	rc = step_leavers(mgmt);
	return rc == -DER_NONEXIST ? step_moves(mgmt, servers, nr) : rc;
}

void co_fn
ms_members_look_after(struct mgmt *mgmt)
{
	while (mgmt->leading && !mgmt->stopping && step(mgmt) == 0)
		;
}
