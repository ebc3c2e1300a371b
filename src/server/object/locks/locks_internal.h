/*
 * The state of the file locks on the leader of a file's entry (README.md). stored.c reads and
 * writes the locks, merge.c changes them, and queue.c has the waiters. A kept lock is one that a
 * mount holds in advance, and gives back when another mount wants it.
 */
#ifndef SERVER_OBJ_LOCKS_INTERNAL_H
#define SERVER_OBJ_LOCKS_INTERNAL_H

#include "proto/object/lock_proto.h"
#include "server/object/obj_internal.h"

/* A file with a lock request under way. */
struct lock_file {
	struct hnode node;
	const struct cont_shard *cont;
	daos_obj_id_t oid;
	uint32_t refs;
	struct co_mutex merging; /* held from the read of the records to the end of their update */
	struct lock_record *records; /* as last read or written */
	uint32_t record_nr;
	uint64_t read_ns;
	struct list waiters;  /* the one that has waited longest comes first */
	struct list called;   /* waiters that have been told to try again */
	struct list watchers; /* the mounts that have a kept lock */
	struct co_waitq turn_ended;
};

/* One lock request. */
struct lock_call {
	struct obj_svc *svc;
	struct rpc_in *in;
	struct cont_shard *cont;
	struct lock_file *file;
	struct obj_lock m;
	uint8_t inode[LOCK_INODE_BYTES]; /* as read with the records */
	uint32_t inode_len;              /* the first release has stored shorter ones */
	bool of_reader;                  /* the caller may not write */
	struct lock_rep rep;
};

/* --- stored.c; the caller holds file->merging --- */

int co_fn lock_records_read(struct lock_call *c);
/* Store a file's lock records, and take ownership of the array. */
int co_fn lock_records_write(struct lock_call *c, struct lock_record *records, uint32_t nr);

/* --- queue.c --- */

/* Return a stored lock that conflicts with `wanted`, or NULL. The locks of the session `fenced` are
 * ignored. It returns a kept lock only if no other one conflicts. */
const struct lock_record *lock_blocker(const struct lock_file *f, const struct lock_record *wanted,
				       uint64_t fenced);
/* Return the count of a session's locks on this target. The target may forget it. */
uint32_t *lock_session_count(struct obj_svc *svc, uint64_t session);
void lock_session_heard(struct obj_svc *svc, uint64_t session);
bool lock_session_alive(struct obj_svc *svc, uint64_t session);
/* Before a LOCK_OP_TAKE: let the waiters that were called for this range go first. */
void co_fn lock_queue_give_way(struct lock_call *c);
/* After a change or a refusal: end the caller's turn, and call the next waiters. */
void lock_queue_advance(struct lock_call *c);
/* Serve a LOCK_OP_WAIT, _RECALL or _WATCH, including its reply. */
void co_fn lock_queue_wait(struct lock_call *c);

/* --- merge.c --- */

void lock_reply(struct lock_call *c, int rc);

#endif
