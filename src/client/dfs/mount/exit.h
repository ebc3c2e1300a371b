/* What a destructor may still do if a signal handler has called exit(). */
#ifndef CLIENT_DFS_MOUNT_EXIT_H
#define CLIENT_DFS_MOUNT_EXIT_H

#include "client/lib/closing.h"

/* Is this thread between dfs_lock() and the end of dfs_unlock()? */
bool thread_has_lock(void);

static inline bool
exit_may_call(void)
{
	return !thread_has_lock() && !dc_call_is_interrupted();
}

#endif
