/*
 * Releases the old cells of erasure-coded objects that were pinned for a snapshot, after that
 * snapshot has been destroyed. A background search finds them (ec_unpin.c).
 */
#ifndef SERVER_EC_UNPIN_H
#define SERVER_EC_UNPIN_H

#include "server/ec/ec_svc.h"

/* Search the container for a few seconds, and ask the leaders to release such cells. Every target
 * must be up to date, and no write may arrive at or below `settled`. Return whether work is
 * left. */
bool co_fn ec_unpin_step(struct ec_svc *svc, struct cont_shard *cont, uint64_t settled);
/* Schedule a search of the container if an erasure-coded object has changed after the epoch
 * `folded`. */
int co_fn ec_unpin_request(struct ec_svc *svc, struct cont_shard *cont, uint64_t folded);

#endif
