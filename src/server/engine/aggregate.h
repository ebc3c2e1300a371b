/* What a target (target.c) and its aggregation (aggregate.c) know of each other. */
#ifndef SERVER_ENGINE_AGGREGATE_H
#define SERVER_ENGINE_AGGREGATE_H

#include "server/engine/engine_internal.h"

/* May the target serve requests? The argument of both is the struct target. */
bool target_may_serve(void *arg);
/* Runs until the target stops, and completes agg_done. */
void co_fn target_agg_run(void *arg);

#endif
