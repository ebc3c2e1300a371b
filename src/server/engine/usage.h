/* The engine's accounts: what its targets use, and the allowances that it holds (usage.c). */
#ifndef SERVER_ENGINE_USAGE_H
#define SERVER_ENGINE_USAGE_H

#include "server/engine/engine_internal.h"

/* Before the first heartbeat. */
int engine_usage_start(struct engine *e);
/* The engine is stopping. */
void engine_usage_stop(struct engine *e);
/* After its targets have closed. */
void engine_usage_fini(struct engine *e);
/* A heartbeat was answered: report if that is due. */
void engine_usage_beat(struct engine *e, const Mgmt__HeartbeatRep *rep);

/* On the target's xstream. */
void target_usage_open(struct target *t);

#endif
