/*
 * A callback by which libdfs stores its buffered writes before the program closes the handles that
 * they need.
 */
#ifndef CLIENT_LIB_CLOSING_H
#define CLIENT_LIB_CLOSING_H

#include <stdbool.h>

/* For destructors: has a signal handler interrupted a call of this thread? The thread can then make
 * no other call. */
__attribute__((visibility("default"))) bool dc_call_is_interrupted(void);
/* daos_cont_close(), daos_pool_disconnect() and daos_fini() call fn first, unless it is NULL.
 * If it returns false, they fail with -DER_BUSY. */
__attribute__((visibility("default"))) void dc_before_closing(bool (*fn)(void));
/* Call the registered function, if any, for one of those three calls, and return its result. */
bool closing_announce(void);

#endif
