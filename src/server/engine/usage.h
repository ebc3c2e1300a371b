/*
 * Reports the space and files that the engine's targets use to the management service, and receives
 * the allowances that they may spend under quotas (usage.c, server/quota/README.md).
 */
#ifndef SERVER_ENGINE_USAGE_H
#define SERVER_ENGINE_USAGE_H

#include "server/engine/engine_internal.h"

/* Start reporting usage. Call it before the first heartbeat. */
int engine_usage_start(struct engine *e);
/* Wake the reporter, because the engine is stopping. */
void engine_usage_stop(struct engine *e);
/* Free the accounts, after the engine's targets have closed. */
void engine_usage_fini(struct engine *e);
/* Send a report if one is due. Call it with the answer to each heartbeat, before that renews the
 * lease. */
void engine_usage_beat(struct engine *e, const Mgmt__HeartbeatRep *rep);

/* Set up a target's quotas, on its xstream. */
void target_usage_open(struct target *t);

#endif
