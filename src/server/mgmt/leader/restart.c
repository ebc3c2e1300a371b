/*
 * Makes a rank resync if it restarts before anybody has marked it down. Its join calls this.
 *
 * An engine reports a mark, which is an epoch above all that it has written. By that, marks.c
 * detects reverted storage, but not a revert to a moment after the last mark. So the rank resyncs
 * before it serves redundant data, like a rank that was down, and other members decide its
 * undecided writes. Storage that was closed in order joins with a mark and needs no resync, because
 * the next run logs a higher mark before its first write.
 *
 * A resync needs all ranks that the pool counts on. The join therefore waits until each of them has
 * been heard or marked down, and leaves out the pools that wait for a silent rank. When all ranks
 * have restarted together, none is more credible than another, and none resyncs.
 */
#include <daos_errno.h>

#include "base/time_units.h"
#include "server/mgmt/leader/leader.h"

enum { ALL_HEARD_MS = 2 * HEARTBEAT_MS }; /* by then a new leader has heard all running ranks */

/* Tell whether this leader, or another rank, has kept running while the rank restarted. */
static bool
others_kept_running(const struct mgmt *mgmt, const struct beat *own)
{
	for (const struct beat *b = mgmt->beats; b < mgmt->beats + mgmt->beat_nr; b++)
		if (b->seen_ns != 0 && (b == own || b->restart.first_ns == 0))
			return true;
	return false;
}

static bool
is_heard_since(const struct beat *b, uint64_t since_ns)
{
	return b != NULL && (b->seen_ns >= since_ns || b->restart.last_ns >= since_ns);
}

static bool
may_yet_hear_of_others(struct mgmt *mgmt)
{
	if (xs_now_fresh_ns(mgmt->xs) - mgmt->lead_since_ns > ALL_HEARD_MS * MS_NS)
		return false;
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		if (rank->state == SYS_ST_JOINED &&
		    !is_heard_since(ms_beat(mgmt, rank->rank, false), mgmt->lead_since_ns))
			return true;
	}
	return false;
}

/* List in cmd->ranks the ranks that have lost their lease but cannot be marked down. -DER_AGAIN:
 * some rank may still answer, or is about to be marked down. */
static int
unmarked_ranks_list(struct mgmt *mgmt, struct arena *a, uint64_t since_ns, Ms__Cmd *cmd)
{
	cmd->ranks = arena_alloc(a, mgmt->st->rank_nr * sizeof(*cmd->ranks));
	if (cmd->ranks == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		uint32_t rank = mgmt->st->ranks[i]->rank;

		if (is_heard_since(ms_beat(mgmt, rank, false), since_ns))
			continue;
		if (!ms_rank_gone(mgmt, rank) || state_rank_may_go(mgmt->st, rank))
			return -DER_AGAIN;
		cmd->ranks[cmd->n_ranks++] = rank;
	}
	return 0;
}

int
ms_restart_plan(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank, Ms__Cmd *cmd)
{
	const Mgmt__JoinReq *msg = req->msg;
	uint64_t now = xs_now_fresh_ns(mgmt->xs);
	struct beat *b = ms_beat(mgmt, rank->rank, false);

	if (rank->incarnation == msg->incarnation)
		return 0;
	if (mgmt->watch_epoch != mgmt->epoch || b == NULL)
		return -DER_AGAIN; /* a new leader is about to forget all that it has heard */
	if (b->restart.first_ns == 0 || b->restart.incarnation != msg->incarnation)
		b->restart =
		    (struct rank_restart){.incarnation = msg->incarnation, .first_ns = now};
	b->restart.last_ns = now;
	if (msg->storage == NULL || msg->storage->mark != 0 ||
	    !state_rank_is_in(mgmt->st, rank->rank))
		return 0;
	/* The rank is waiting for others, and must not be marked down for that. */
	b->heard_ns = now;
	if (!others_kept_running(mgmt, b))
		return may_yet_hear_of_others(mgmt) ? -DER_AGAIN : 0;
	ms_lack_describe(mgmt, b, cmd);
	return unmarked_ranks_list(mgmt, &req->arena, b->restart.first_ns, cmd);
}
