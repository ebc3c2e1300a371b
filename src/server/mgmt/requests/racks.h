/*
 * Gives a new pool in several racks the property by_racks, and describes whether a pool would
 * survive the loss of a rack.
 */
#ifndef MGMT_REQUESTS_RACKS_H
#define MGMT_REQUESTS_RACKS_H

#include "server/mgmt/arena.h"
#include "server/mgmt/state/state.h"

struct mgmt;

/* Add the property by_racks to the request if it has none, and these ranks are in several racks. */
int racks_default(const struct state *st, struct arena *a, const uint32_t *ranks, size_t rank_nr,
		  Mgmt__PoolCreateReq *msg);
/* Describe how a pool is spread over racks. Returns NULL for a system without racks, or without
 * memory. */
Mgmt__Racks *racks_describe(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool);

#endif
