/* A rebuild beside targets that the pool still waits for: server/rebuild/README.md, "Interim
 * rebuilds". Like state.h, all of this is pure. */
#ifndef MGMT_STATE_INTERIM_H
#define MGMT_STATE_INTERIM_H

#include "server/mgmt/state/state.h"
#include "cluster/map/interim.h"

/* The end of a part that has all remaining groups. UINT32_MAX is that of an extension. */
#define INTERIM_LAST_BATCH (UINT32_MAX - 1)

bool state_interim_runs(const struct st_pool *pool);
/* Does the bypass that is under way give the target's groups another member? */
bool state_interim_replaces(const struct st_pool *pool, const struct st_target *t);
/* Are the same targets away as when it began? */
bool state_interim_is_valid(const struct st_pool *pool);
/* Would one move further groups? Targets that went down by down_by_ms have had their delay. It is 0
 * if the pool does not rebuild by itself. */
bool state_interim_due(const struct st_pool *pool, uint64_t down_by_ms);
int state_interim_begin(struct state *st, struct st_pool *pool, uint64_t down_by_ms);

#endif
