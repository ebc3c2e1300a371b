/*
 * libraft's header, and what differs between its releases 0.15, 0.18 and 0.22. meson.build finds
 * out what the installed one has and defines the RLIB_HAS_* macros, because some releases state a
 * wrong version number.
 */
#ifndef RLIB_H
#define RLIB_H

#include <raft.h>

#ifndef RLIB_HAS_IO_MESSAGE_NAMES
#define RAFT_IO_APPEND_ENTRIES        RAFT_APPEND_ENTRIES
#define RAFT_IO_APPEND_ENTRIES_RESULT RAFT_APPEND_ENTRIES_RESULT
#define RAFT_IO_REQUEST_VOTE          RAFT_REQUEST_VOTE
#define RAFT_IO_REQUEST_VOTE_RESULT   RAFT_REQUEST_VOTE_RESULT
#define RAFT_IO_INSTALL_SNAPSHOT      RAFT_INSTALL_SNAPSHOT
#define RAFT_IO_TIMEOUT_NOW           RAFT_TIMEOUT_NOW
#endif

/*
 * From 0.22 on, libraft asserts that its host never reports a failure, except RAFT_CANCELED for a
 * write while it closes.
 */
#ifdef RLIB_HAS_COMMITTED_CONF
#define RLIB_ACCEPTS_FAILURES false
#else
#define RLIB_ACCEPTS_FAILURES true
#endif

/* Whether a vote answers a pre-vote. The values are those on the wire. */
enum rlib_pre_vote { RLIB_PRE_VOTE_UNKNOWN, RLIB_PRE_VOTE_YES, RLIB_PRE_VOTE_NO };

enum rlib_pre_vote rlib_pre_vote_get(const struct raft_request_vote_result *result);
void rlib_pre_vote_set(struct raft_request_vote_result *result, enum rlib_pre_vote value);

/* Turn off the limits that only some releases of libraft have. Call it after raft_init(). */
void rlib_configure(struct raft *raft);
/* Run the callbacks of the requests that have ended. */
void rlib_complete_requests(struct raft *raft);
/* Return the value by which a state machine says that it cannot give a snapshot now. */
int rlib_snapshot_refuse(struct raft *raft);

/* Return a pointer to the log index of the configuration that libraft regards as the last committed
 * one. */
raft_index *rlib_committed_index(struct raft *raft);
/* Return libraft's copy of the committed configuration, or NULL if it keeps none. */
struct raft_configuration *rlib_committed_conf(struct raft *raft);
/* Return the index up to which the leader knows that server's log to match; 0 if libraft does not
 * tell. */
raft_index rlib_match_index(struct raft *raft, raft_id id);

/* Hand a follower's answer to a leader that has committed an entry of its own term. */
void rlib_recv_result(struct raft *raft, raft_io_recv_cb recv, struct raft_message *msg);
/*
 * Make libraft install a leader's snapshot although its own log has a later term at that index.
 * This raises the term in the message, so call rlib_snapshot_term_restore() with the true one when
 * libraft asks to store the snapshot.
 */
void rlib_snapshot_insist(const struct raft *raft, struct raft_install_snapshot *msg);
void rlib_snapshot_term_restore(struct raft *raft, const struct raft_snapshot *snapshot,
				raft_term term);

#endif
