/* Hides the differences between libraft's releases 0.15, 0.18 and 0.22 (rlib.h). */
#include "cluster/raft/rlib.h"

#include "base/list.h"

enum { INFLIGHT_ENTRIES_MAX = 1024 };

enum rlib_pre_vote
rlib_pre_vote_get(const struct raft_request_vote_result *result)
{
#ifdef RLIB_HAS_TRIBOOL
	return (enum rlib_pre_vote)result->pre_vote;
#else
	if (result->version < 2)
		return RLIB_PRE_VOTE_UNKNOWN;
	return result->pre_vote ? RLIB_PRE_VOTE_YES : RLIB_PRE_VOTE_NO;
#endif
}

void
rlib_pre_vote_set(struct raft_request_vote_result *result, enum rlib_pre_vote value)
{
#ifdef RLIB_HAS_TRIBOOL
	result->pre_vote = (raft_tribool)value;
#else
	result->version = value == RLIB_PRE_VOTE_UNKNOWN ? 1 : 2;
	result->pre_vote = value == RLIB_PRE_VOTE_YES;
#endif
}

void
rlib_configure(struct raft *raft)
{
#ifdef RLIB_HAS_CAPACITY
	/* A full disk shows as a failed write. */
	raft_set_capacity_threshold(raft, 0);
	raft_set_max_inflight_entries(raft, INFLIGHT_ENTRIES_MAX);
#endif
}

/*
 * libraft 0.18.3 and 0.22 put finished requests on a list that only its own libuv back end
 * empties. The list is circular, and a link is {next, previous}. All kinds of request begin with
 * the same fields.
 */
void
rlib_complete_requests(struct raft *raft)
{
#ifdef RLIB_HAS_REQUEST_QUEUE
	void **head = raft->legacy.requests;

	while (head[0] != head) {
		void **link = head[0];
		struct raft_apply *req = container_of((void *)link, struct raft_apply, queue);

		head[0] = link[0];
		((void **)link[0])[1] = head;
		switch (req->type) {
		case RAFT_COMMAND:
			req->cb(req, req->status, req->result);
			break;
		case RAFT_BARRIER:
			((struct raft_barrier *)req)->cb((struct raft_barrier *)req, req->status);
			break;
		case RAFT_CHANGE:
			((struct raft_change *)req)->cb((struct raft_change *)req, req->status);
			break;
		default:
			((struct raft_transfer *)req)->cb((struct raft_transfer *)req);
		}
	}
#endif
}

int
rlib_snapshot_refuse(struct raft *raft)
{
#ifdef RLIB_HAS_PENDING_SNAPSHOT
	raft->snapshot.pending.term = 0; /* 0.18.1 would wait for this one forever */
#endif
	return RAFT_BUSY;
}

raft_index *
rlib_committed_index(struct raft *raft)
{
#ifdef RLIB_HAS_COMMITTED_INDEX
	return &raft->configuration_committed_index;
#else
	return &raft->configuration_index;
#endif
}

struct raft_configuration *
rlib_committed_conf(struct raft *raft)
{
#ifdef RLIB_HAS_COMMITTED_CONF
	return &raft->configuration_committed;
#else
	return NULL;
#endif
}

raft_index
rlib_match_index(struct raft *raft, raft_id id)
{
#ifdef RLIB_HAS_COMMITTED_CONF
	raft_index index;

	if (raft_match_index(raft, id, &index) == 0)
		return index;
#endif
	return 0;
}

/* libraft 0.15 tries to commit only the leader's last stored entry. Steady proposals keep that
 * entry ahead of slower followers, so the leader pretends for a moment that it has stored no more
 * than this follower. */
void
rlib_recv_result(struct raft *raft, raft_io_recv_cb recv, struct raft_message *msg)
{
#ifdef RLIB_HAS_PUBLIC_LOG
	const raft_index stored = raft->last_stored;

	if (msg->append_entries_result.last_log_index < stored)
		raft->last_stored = msg->append_entries_result.last_log_index;
	recv(raft->io, msg);
	raft->last_stored = stored;
#else
	recv(raft->io, msg);
#endif
}

void
rlib_snapshot_insist(const struct raft *raft, struct raft_install_snapshot *msg)
{
#ifdef RLIB_HAS_PUBLIC_LOG
	const struct raft_log *log = &raft->log;
	raft_term own;

	if (msg->last_index <= log->offset ||
	    msg->last_index > raft_last_index((struct raft *)raft))
		return;
	own = log->entries[(log->front + msg->last_index - log->offset - 1) % log->size].term;
	if (own > msg->last_term)
		msg->last_term = own + 1;
#endif
}

void
rlib_snapshot_term_restore(struct raft *raft, const struct raft_snapshot *snapshot, raft_term term)
{
#ifdef RLIB_HAS_PUBLIC_LOG
	((struct raft_snapshot *)snapshot)->term = term;
	raft->log.snapshot.last_term = term;
#endif
}
