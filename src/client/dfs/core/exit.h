/* Work that is left at exit(). */
#ifndef CLIENT_DFS_CORE_EXIT_H
#define CLIENT_DFS_CORE_EXIT_H

#include <stdatomic.h>
#include <stdlib.h>

#include "client/lib/closing.h"

/* Is this thread between dfs_lock() and the end of dfs_unlock()? */
bool thread_has_lock(void);

/* TLS needs OpenSSL. If the program has used it before libdaos, it ends in a handler
 * of atexit(): after this one, but before all destructors. */
static inline void
exit_register(atomic_bool *registered, void (*fn)(void))
{
	if (!*registered && !atomic_exchange(registered, true))
		*registered = atexit(fn) == 0;
}

/* A signal handler may have called exit(). */
static inline bool
exit_may_call(void)
{
	return !thread_has_lock() && !dc_call_is_interrupted();
}

#endif
