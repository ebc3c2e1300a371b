/* Taking over the handles of a process that has ended. */
#ifndef CLIENT_CONT_ADOPT_H
#define CLIENT_CONT_ADOPT_H

#include <daos_types.h>

/* With handles, treat an imported container handle and its pool handle as this process's own, so
 * that closing them ends them. The same for a session of locks, unless that is 0. Returns a DER
 * code. */
__attribute__((visibility("default"))) int dc_cont_adopt(daos_handle_t coh, bool handles,
							 uint64_t session);
/* Tell the service that no older program uses these handles any more, so that they do not block an
 * upgrade of the pool. */
__attribute__((visibility("default"))) int dc_cont_release_tell(daos_handle_t coh);

#endif
