/*
 * Interim rebuilds. An ordinary rebuild cannot finish until every target is up to date or leaves.
 * An interim rebuild replaces the failed targets meanwhile, in the groups that are available
 * without the absent targets. It changes no role. See server/rebuild/README.md, "Interim rebuilds".
 */
#ifndef MGMT_STATE_INTERIM_H
#define MGMT_STATE_INTERIM_H

#include "server/mgmt/state/state.h"
#include "cluster/map/interim.h"

/* The end key of a batch that has all remaining groups (map_batch_key()). It is below UINT32_MAX,
 * which a batch of an extension has. */
#define INTERIM_LAST_BATCH (UINT32_MAX - 1)

bool state_interim_runs(const struct st_pool *pool);
/* Tell whether the running interim rebuild gives the target's groups another member. */
bool state_interim_replaces(const struct st_pool *pool, const struct st_target *t);
/* Tell whether the interim rebuild can go on, because the absent targets have not changed. */
bool state_interim_is_valid(const struct st_pool *pool);
/* Tell whether a new interim rebuild would move further groups. Targets that went down until
 * down_by_ms have been down for rebuild_delay. That time is 0 if the pool does not rebuild by
 * itself. */
bool state_interim_due(const struct st_pool *pool, uint64_t down_by_ms);
int state_interim_begin(struct state *st, struct st_pool *pool, uint64_t down_by_ms);

#endif
