/* The locks of files, on the leaders of their entries. README.md explains them. */
#ifndef SERVER_OBJ_LOCKS_H
#define SERVER_OBJ_LOCKS_H

#include "base/htable.h"
#include "net/rpc/rpc.h"

enum { LOCK_SESSION_SLOTS = 256 };

struct obj_locks {
	struct htable files; /* those with a request under way */
	uint32_t waiter_nr, watcher_nr;
	/* When a session last showed life, or the service was asked about it. */
	struct lock_session {
		uint64_t id, alive_ns, asked_ns;
		uint64_t reader_asked_ns; /* that question fences no silent session */
		uint32_t lock_nr;         /* that it has taken here and not released */
	} sessions[LOCK_SESSION_SLOTS];
};

struct cont_shard;
struct obj_rw;

void obj_lock_handle(struct rpc_in *in, void *arg);
/* Does it store only the locks of a file, and the flag in its inode? */
bool obj_locks_are_all(const struct obj_rw *m);
/* Is it such an update, and so small that no quota and no full pool may refuse it? */
bool obj_locks_exempt(const struct rpc_in *in, const struct obj_rw *m);
/* May it therefore use the space that is kept for removals? */
bool obj_locks_have_room(const struct rpc_in *in, const struct cont_shard *cont,
			 const struct obj_rw *m);
/* Does the update swap a file's locks, although the targets of this pool merge them? */
bool obj_locks_bypassed(const struct obj_rw *m);

#endif
