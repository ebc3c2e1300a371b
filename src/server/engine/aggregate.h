/*
 * The interface between a target (target.c) and its background aggregation (aggregate.c). In both
 * functions, arg is the struct target.
 */
#ifndef SERVER_ENGINE_AGGREGATE_H
#define SERVER_ENGINE_AGGREGATE_H

#include "server/engine/engine_internal.h"

/* Tell whether the target may serve requests. */
bool target_may_serve(void *arg);
/* Aggregate the target's containers in rounds until the target stops, and then complete its
 * agg_done. */
void co_fn target_agg_run(void *arg);

#endif
