#ifndef SERVER_EC_UNPIN_H
#define SERVER_EC_UNPIN_H

#include "server/ec/ec_svc.h"

/*
 * Have the cells released that this target has pinned for destroyed snapshots. Every target must be
 * up to date, and no write may come at or below `settled`. Returns whether work is left.
 */
bool co_fn ec_unpin_step(struct ec_svc *svc, struct cont_shard *cont, uint64_t settled);

#endif
