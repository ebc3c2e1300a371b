/*
 * For a process that passes its holds to another one. A hold (hold.h) tells the node's agent that a
 * process still uses a handle or a session, so that the agent keeps it open.
 */
#ifndef CLIENT_HOLD_WATCH_H
#define CLIENT_HOLD_WATCH_H

#include <stdint.h>

#include <daos_types.h>

/* Have fn called with the descriptor of each new hold, and with -1 when that hold ends. A copy of
 * the descriptor keeps the hold, and if fn returns true, nothing else does. Call it before
 * daos_init(). Any thread may run fn. */
__attribute__((visibility("default"))) void dc_holds_watch(bool (*fn)(const void *hold, int fd));
/* Return the hold of a session of this process, as fn has got it; or NULL. */
__attribute__((visibility("default"))) const void *dc_session_hold(daos_handle_t coh,
								   uint64_t token);
/* Take reserves (proto/hold_time.h) of a session, and of the two handles that it depends on. The
 * caller closes the descriptors. False: the agent has not given them. */
enum { SESSION_RESERVE_NR = 3 };
__attribute__((visibility("default"))) bool dc_session_reserve(daos_handle_t coh, uint64_t token,
							       uint32_t seconds,
							       int ret_fds[SESSION_RESERVE_NR]);
/* Has this process gone on without a hold, because the agent did not answer? */
__attribute__((visibility("default"))) bool dc_holds_missed(void);

#endif
