/* The way out for a system without FEAT_ABSENCES whose pool cannot mark a dead rank down. */
#ifndef MGMT_OLDER_POOLS_STALLED_H
#define MGMT_OLDER_POOLS_STALLED_H

#include "server/mgmt/health/health.h"

/* Is there such a pool? An upgrade then does not wait for the ranks that are gone. */
bool older_system_stalls(struct mgmt *mgmt);
/* Remove their replicas of the service, which could return with an earlier release. */
void co_fn older_replicas_drop(struct mgmt *mgmt);
/* Name the upgrade that lets the pool recover. Returns whether it needs one. */
bool older_health(struct health *h, const struct st_pool *pool);

#endif
