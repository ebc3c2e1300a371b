/* The locks of files, on the leaders of their entries. README.md explains them. */
#ifndef SERVER_OBJ_LOCKS_H
#define SERVER_OBJ_LOCKS_H

#include "base/htable.h"
#include "net/rpc/rpc.h"

enum { LOCK_SESSION_SLOTS = 256 };

struct obj_locks {
	struct htable files; /* the files with a request under way */
	uint32_t waiter_nr, watcher_nr;
	/* Recently seen sessions: when each last showed life, and when the service was asked about
	 * it. */
	struct lock_session {
		uint64_t id, alive_ns, asked_ns;
		/* When it was last asked for a caller that may not write. That question fences no
		 * silent session. */
		uint64_t reader_asked_ns;
		uint32_t lock_nr; /* the locks that it has taken here and not released */
	} sessions[LOCK_SESSION_SLOTS];
};

struct cont_shard;
struct obj_rw;

void obj_lock_handle(struct rpc_in *in, void *arg);
/* Tell whether an update stores only the locks of a file, and the flag in its inode. */
bool obj_locks_are_all(const struct obj_rw *m);
/* Tell whether it is such an update, and so small that neither a quota nor a full pool may refuse
 * it. */
bool obj_locks_exempt(const struct rpc_in *in, const struct obj_rw *m);
/* Tell whether the update is exempt, and the space that is kept for removals can still take it. */
bool obj_locks_have_room(const struct rpc_in *in, const struct cont_shard *cont,
			 const struct obj_rw *m);
/* Tell whether a client's update replaces a file's locks directly. That is refused, because the
 * targets merge the changes of locks. */
bool obj_locks_bypassed(const struct obj_rw *m);

#endif
