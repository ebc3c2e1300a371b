/*
 * Measures how far a target's background work, such as aggregation, lags behind the writers, and
 * slows the writers down if it lags too far.
 */
#ifndef SERVER_ENGINE_BACKLOG_H
#define SERVER_ENGINE_BACKLOG_H

#include "proto/metrics.pb-c.h"
#include "server/engine/engine_internal.h"

/* How long aggregation needs to free overwritten data. */
enum { AGG_FREES_MS = AGG_SETTLED_MS + 3 * AGG_PERIOD_MS };

/* Is space scarce in one of the pool's tiers? */
bool backlog_presses(const struct pool_shard *pool);
/* Has the present round of aggregation taken more than AGG_LATE_MS? */
bool backlog_is_late(const struct target *t);
/* Return how many overwritten bytes of the bulk tier aggregation will free within AGG_FREES_MS. */
uint64_t backlog_dead_bytes(const struct target *t, const struct pool_shard *pool);
/* Count a change, before the container is marked for aggregation. */
void backlog_note(const struct target *t, struct cont_shard *cont);
/* Tell whether this round of aggregation skips the container, to let its recent changes accumulate.
 * Call it once in each round. */
bool backlog_gathers(const struct target *t, struct cont_shard *cont);
/* Return the pause that the target must keep between two writes like this one, or 0. arg is the
 * struct target. */
uint32_t backlog_gap_ns(void *arg, const struct cont_shard *cont, daos_obj_id_t oid);

void backlog_describe_target(const struct target *t, Met__Target *msg);
void backlog_describe_shard(const struct pool_shard *pool, Met__Shard *msg);

#endif
