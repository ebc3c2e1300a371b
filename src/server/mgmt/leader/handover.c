/*
 * Handles engines that are known to have ended, so that the service need not wait for their leases
 * to expire.
 *
 * An engine that is stopped on purpose passes on the leadership, ends its own lease, and reports
 * that. A supervisor reports a process that it has reaped. Either way the rank cannot answer a
 * client any more, and the leader marks it down at once. If the rank was the leader, the report
 * reaches only followers, which start an election without waiting for their timeouts.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"
#include "server/mgmt/leader/leader.h"

static bool
same_server(const struct st_rank *a, const struct st_rank *b)
{
	return a == b ||
	       (a->control_addr[0] != '\0' && strcmp(a->control_addr, b->control_addr) == 0);
}

bool
ms_needs_server_of(const struct mgmt *mgmt, const struct st_rank *rank)
{
	uint32_t all = 0, there = 0;

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		all += mgmt->st->ranks[i]->raft_id != 0;
		there += mgmt->st->ranks[i]->raft_id != 0 && same_server(mgmt->st->ranks[i], rank);
	}
	return 2 * there >= all;
}

bool
ms_has_stopped_majority(const struct mgmt *mgmt)
{
	uint32_t all = 0, stopped = 0;

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		all += rank->raft_id != 0;
		stopped += rank->raft_id != 0 && rank->state == SYS_ST_STOPPED;
	}
	return 2 * stopped >= all;
}

/* Return the Raft id of the best next leader, or 0. That is the serving voter that has answered
 * last. One on another server comes first, because this whole server may be stopping. */
static uint64_t
successor(struct mgmt *mgmt)
{
	const struct st_rank *self = state_rank(mgmt->st, ms_leader_rank(mgmt));
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(rdb_node(mgmt->rdb), servers);
	uint64_t now = xs_now_fresh_ns(mgmt->xs), best = 0, best_ack_ns = 0;
	bool best_elsewhere = false;

	for (uint32_t i = 0; self != NULL && i < nr; i++) {
		const struct st_rank *rank = state_rank_by_raft_id(mgmt->st, servers[i].id);
		bool elsewhere = rank != NULL && !same_server(rank, self);

		if (rank == NULL || rank == self || servers[i].role != RNODE_VOTER ||
		    ms_rank_leaves(mgmt, rank) || !ms_rank_alive(mgmt, rank) ||
		    ms_rank_gone(mgmt, rank->rank) ||
		    now - servers[i].ack_ns > RNODE_ELECTION_MS * MS_NS)
			continue;
		if (elsewhere != best_elsewhere ? !elsewhere : servers[i].ack_ns < best_ack_ns)
			continue;
		best = servers[i].id;
		best_ack_ns = servers[i].ack_ns;
		best_elsewhere = elsewhere;
	}
	return best;
}

bool co_fn
mgmt_hand_over(struct mgmt *mgmt)
{
	uint64_t id = mgmt->leading ? successor(mgmt) : 0;
	bool done;

	if (id == 0 || !ms_enter(mgmt))
		return false;
	log_note("rank %u passes the leadership of the management service to rank %u",
		 ms_leader_rank(mgmt), state_rank_by_raft_id(mgmt->st, id)->rank);
	rnode_hand_over(rdb_node(mgmt->rdb), id);
	done = !mgmt->leading;
	ms_leave(mgmt);
	return done;
}

void
ms_follower_hears_of_end(struct mgmt *mgmt, const Mgmt__RankDiedReq *msg)
{
	const struct st_rank *rank = state_rank(mgmt->st, msg->rank);

	if (rank != NULL && !msg->left && rank->incarnation == msg->incarnation &&
	    rank->raft_id != 0)
		rnode_peer_died(rdb_node(mgmt->rdb), rank->raft_id);
}

int co_fn
svc_rank_died(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__RankDiedReq *msg = req->msg;
	const struct st_rank *rank;
	struct beat *b;

	if (ms_confirm(mgmt, false) != 0)
		return -DER_NOTLEADER;
	if (mgmt->watch_epoch != mgmt->epoch)
		return -DER_AGAIN; /* a new leader is about to forget all that it has heard */
	rank = state_rank(mgmt->st, msg->rank);
	if (rank == NULL)
		return -DER_NONEXIST;
	b = ms_beat(mgmt, rank->rank, true);
	if (b == NULL)
		return -DER_NOMEM;
	/* Another process of the rank may have joined already. */
	if (rank->incarnation != msg->incarnation || b->died_ns != 0)
		return 0;
	if (msg->left) /* the rank has served until now, which a new leader may not know */
		ms_heard(mgmt, b);
	b->died_ns = xs_now_fresh_ns(mgmt->xs);
	b->left = msg->left;
	if (b->heard_ns == 0)
		b->heard_ns = b->died_ns;
	co_waitq_wake_all(&mgmt->watch_wq);
	return 0;
}
