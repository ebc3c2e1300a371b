/*
 * Changes the leader without waiting for an election timeout. A leader can hand over to a chosen
 * replica, and followers that hear of their leader's death campaign at once.
 */
#include "cluster/raft/rnode_internal.h"

/* The voters campaign one after the other, so that they do not split the vote. The first one waits
 * until the others have had the same news: a follower that has a leader refuses its vote. */
enum { CAMPAIGN_FIRST_MS = 30, CAMPAIGN_NEXT_MS = 150 };

static void
transfer_done(struct raft_transfer *req)
{
	struct rnode *node = req->data;

	node->transfer.busy = false;
	co_waitq_wake_all(&node->transfer.wq);
}

static void
transfer_event(struct rnode *node, struct rnode_ev *ev)
{
	node->transfer.req = (struct raft_transfer){.data = node};
	if (node->closing || !node->ready || node->raft.leader_state.promotee_id != 0 ||
	    raft_transfer(&node->raft, &node->transfer.req, node->transfer.to, transfer_done) != 0)
		transfer_done(&node->transfer.req);
}

void co_fn
rnode_hand_over(struct rnode *node, uint64_t id)
{
	/* libraft 0.22 waits without end for a successor that has died, so this wait has a limit.
	 * Closing the node ends libraft's request. */
	uint64_t until_ns = xs_now_fresh_ns(node->xs) + 2000000ull * node->conf.election_ms;

	if (!node->ready)
		return;
	if (!node->transfer.busy) {
		node->transfer.busy = true;
		node->transfer.to = id;
		rnode_post(node, &node->transfer.ev, transfer_event);
	}
	while (node->transfer.busy && co_waitq_wait(&node->transfer.wq, until_ns) == 0)
		;
}

static void
died_event(struct rnode *node, struct rnode_ev *ev)
{
	struct raft *raft = &node->raft;
	uint64_t id = node->died_id, wait_ms = CAMPAIGN_FIRST_MS;

	node->died_id = 0;
	if (rnode_leader_id(node) != id || raft->state != RAFT_FOLLOWER)
		return;
	for (unsigned i = 0; i < raft->configuration.n; i++) {
		const struct raft_server *s = &raft->configuration.servers[i];

		if (s->role == RAFT_VOTER && s->id != id && s->id < rnode_id(node))
			wait_ms += CAMPAIGN_NEXT_MS;
	}
	raft->follower_state.current_leader.id = 0;
	wait_ms += node->io.time(&node->io) - raft->election_timer_start;
	if (wait_ms < raft->follower_state.randomized_election_timeout)
		raft->follower_state.randomized_election_timeout = (unsigned)wait_ms;
}

void
rnode_peer_died(struct rnode *node, uint64_t id)
{
	if (node->died_id != 0 || rnode_leader_id(node) != id)
		return;
	node->died_id = id;
	rnode_post(node, &node->died_ev, died_event);
}
