/*
 * Hands a received message to libraft. Some releases of libraft mishandle certain messages, so the
 * replica drops those as if they were lost, or corrects them first. The README lists the reasons.
 */
#define LOG_FACILITY "raft"

#include "base/log.h"
#include "cluster/raft/rnode_internal.h"

/* Might the message bring back an entry that was cut off, and that a write or a send still uses? */
static bool
restores_used_entry(const struct rnode *node, const struct raft_append_entries *ae)
{
	if (node->cut.index == 0 || ae->prev_log_index + ae->n_entries < node->cut.index)
		return false;
	for (unsigned i = 0; i < ae->n_entries; i++)
		if (ae->prev_log_index + 1 + i >= node->cut.index &&
		    ae->entries[i].term <= node->cut.term)
			return true;
	return false;
}

static bool
asks_for_second_vote(const struct rnode *node, const struct raft_request_vote *vote)
{
	return !vote->pre_vote && vote->term == node->raft.current_term &&
	       node->raft.voted_for != 0 && node->raft.voted_for != vote->candidate_id;
}

/* Is this a message that libraft has no use for now, and that some of its releases mishandle? */
static bool
is_useless(struct rnode *node, uint64_t from, const struct raft_message *msg)
{
	const struct raft_append_entries_result *res = &msg->append_entries_result;

	switch (msg->type) {
	case RAFT_IO_APPEND_ENTRIES:
		return restores_used_entry(node, &msg->append_entries);
	case RAFT_IO_REQUEST_VOTE:
		return asks_for_second_vote(node, &msg->request_vote);
	case RAFT_IO_REQUEST_VOTE_RESULT:
		return node->raft.state != RAFT_CANDIDATE;
	case RAFT_IO_INSTALL_SNAPSHOT:
		return node->snap_writing;  /* the leader sends it again */
	case RAFT_IO_APPEND_ENTRIES_RESULT: /* a rejection that a later success has overtaken */
		return res->term == node->raft.current_term && res->rejected != 0 &&
		       res->last_log_index < rlib_match_index(&node->raft, from);
	default:
		return false;
	}
}

/* Lower the last index in a rejection to the entry before the conflict. A follower with libraft
 * 0.15 or 0.18 names its last entry there, even if that lies beyond the conflict. */
static void
rejection_limit(struct raft_message *msg)
{
	struct raft_append_entries_result *res = &msg->append_entries_result;

	if (msg->type == RAFT_IO_APPEND_ENTRIES_RESULT && res->rejected != 0 &&
	    res->last_log_index >= res->rejected)
		res->last_log_index = res->rejected - 1;
}

/* Turn a message with the entries from index 1 on into a heartbeat, if a snapshot has replaced
 * those entries here. libraft would take them for new, and append them to the end of its log. The
 * snapshot is committed, so the sender's log has its last entry. */
static void
compacted_skip(const struct rnode *node, struct raft_message *msg)
{
	struct raft_append_entries *ae = &msg->append_entries;
	uint64_t term, index = rlog_snap_index(node->log, &term);
	struct raft_message heartbeat = *msg;

	if (msg->type != RAFT_IO_APPEND_ENTRIES || ae->prev_log_index != 0 || index == 0)
		return;
	heartbeat.append_entries.prev_log_index = index;
	heartbeat.append_entries.prev_log_term = term;
	heartbeat.append_entries.entries = NULL;
	heartbeat.append_entries.n_entries = 0;
	rcodec_msg_fini(msg);
	*msg = heartbeat;
}

void
rnode_deliver(struct rnode *node, uint64_t from, const char *addr, struct raft_message *msg)
{
	uint64_t term = 0;
	uint64_t end = 0;

	rejection_limit(msg);
	if (is_useless(node, from, msg)) {
		rcodec_msg_fini(msg);
		return;
	}
	compacted_skip(node, msg);
	msg->server_id = from;
	msg->server_address = addr;
	if (msg->type == RAFT_IO_APPEND_ENTRIES) {
		struct raft_append_entries *ae = &msg->append_entries;

		term = ae->term;
		end = ae->prev_log_index + ae->n_entries;
		if (ae->leader_commit > end)
			ae->leader_commit = end;
	} else if (msg->type == RAFT_IO_INSTALL_SNAPSHOT) {
		term = msg->install_snapshot.term;
		end = msg->install_snapshot.last_index;
		node->cur_snap_term = msg->install_snapshot.last_term;
		rlib_snapshot_insist(&node->raft, &msg->install_snapshot);
	}
	if (term != 0 && node->raft.state == RAFT_LEADER && term == node->raft.current_term) {
		log_err("replica %llu claims to lead term %llu, which this one leads",
			(unsigned long long)from, (unsigned long long)term);
		rcodec_msg_fini(msg);
		return;
	}
	if (term >= node->raft.current_term && term != 0)
		node->leader_heard_ms = node->io.time(&node->io);
	node->cur_term = term;
	node->cur_end = end;
	if (msg->type == RAFT_IO_APPEND_ENTRIES_RESULT && node->ready)
		rlib_recv_result(&node->raft, node->recv_cb, msg);
	else
		rnode_conf_recv(node, msg);
	node->cur_term = 0;
	node->cur_end = 0;
}
