/* Helpers for the exit handlers of libdfs, which finish work that a program leaves at exit(). */
#ifndef CLIENT_DFS_CORE_EXIT_H
#define CLIENT_DFS_CORE_EXIT_H

#include <stdatomic.h>
#include <stdlib.h>

#include "client/lib/closing.h"

/* Is this thread between dfs_lock() and the end of dfs_unlock()? */
bool thread_has_lock(void);

/* Register fn with atexit(), once. A destructor would be too late for TLS: if the program has used
 * OpenSSL before libdaos, OpenSSL ends after fn but before all destructors. */
static inline void
exit_register(atomic_bool *registered, void (*fn)(void))
{
	if (!*registered && !atomic_exchange(registered, true))
		*registered = atexit(fn) == 0;
}

/* May an exit handler call libdfs? Not if a signal handler has called exit() in the middle of a
 * call. */
static inline bool
exit_may_call(void)
{
	return !thread_has_lock() && !dc_call_is_interrupted();
}

#endif
