/* What the engine calls to run resync, rebuild and repair on one target. See README.md. */
#ifndef SERVER_REBUILD_H
#define SERVER_REBUILD_H

#include "server/dtx/dtx.h"

/* Register the handlers and start the background work. Call it right after dtx_svc_init(). The work
 * ends with that service. */
int rebuild_start(struct dtx_svc *svc);
/* Begin or continue this target's work for each pool that is being rebuilt. Call it after a new
 * map, and after each poll of the management service. */
void move_poll(struct dtx_svc *svc);
/* Return whether the repair of a corrupt object of the pool waits for space. */
bool rebuild_repair_is_full(struct dtx_svc *svc, const uuid_t pool);

#endif
