/*
 * Requests that tell the management service what a redundancy group is about to do.
 *
 * A group writes without an absent member only after the service has recorded that this may happen.
 * When that target returns, the service can therefore tell which writes it cannot have missed
 * (cluster/map/absence.h).
 */
#ifndef SERVER_DTX_ABSENCE_H
#define SERVER_DTX_ABSENCE_H

#include "cluster/map/absence.h"
#include "server/dtx/dtx_group.h"

#define DTX_NOBODY_ABSENT UINT32_MAX

/* Return how many absent members the group tolerates besides its vacant ones, which no target owns.
 * Return DTX_NOBODY_ABSENT if there is nothing to confirm, because only vacant members are absent
 * or the group is unavailable. */
uint32_t dtx_absence_tolerance(const struct dtx_group *g);
/* Have the service record that groups with this tolerance work without their absent members in that
 * map version, or return -DER_AGAIN. Call it before such a group writes, decides an attempt or
 * records a read timestamp. Only the first call after a target has gone down sends a request. */
int co_fn dtx_absence_confirm(struct dtx_svc *svc, struct pool_shard *pool, uint32_t map_ver,
			      uint32_t tolerated);
/* Have the service flag the container as one with a wide class (cluster/map/racks.h), or return
 * -DER_AGAIN. Call it before such an object is written. Only the first call sends a request. */
int co_fn dtx_wide_confirm(struct dtx_svc *svc, struct cont_shard *cont, uint32_t map_ver,
			   uint8_t wide);
/* Ask the service to lower the lacks_from of a target that is down, which is the epoch at which its
 * resync will start. An attempt at `epoch` cannot be decided without that target until the resync
 * includes it. */
void co_fn dtx_absence_cover(struct dtx_svc *svc, struct pool_shard *pool,
			     const struct map_target *t, uint64_t epoch, enum absence_cover how);

#endif
