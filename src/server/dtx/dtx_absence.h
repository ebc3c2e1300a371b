/*
 * Nothing is decided without a member before the management service knows that this may happen. A
 * target that was absent can then tell what it cannot have missed (cluster/map/absence.h).
 */
#ifndef SERVER_DTX_ABSENCE_H
#define SERVER_DTX_ABSENCE_H

#include "cluster/map/absence.h"
#include "server/dtx/dtx_internal.h"

#define DTX_NOBODY_ABSENT UINT32_MAX

/* Return how many absent members the group tolerates besides the vacant ones, if it has any and
 * goes on. */
uint32_t dtx_absence_of(const struct dtx_group *g);
/*
 * Have the service confirm the absences of that map, or return -DER_AGAIN. Call it before such a
 * group writes, decides an attempt or records a read timestamp. It yields only for the first of
 * those after a target has gone down.
 */
int co_fn dtx_absence_confirm(struct dtx_svc *svc, struct pool_shard *pool, uint32_t map_ver,
			      uint32_t tolerated);
/* Have the service mark the container, or return -DER_AGAIN. Call it before an object of a wide
 * class (cluster/map/racks.h) is written under that map. It yields only the first time. */
int co_fn dtx_wide_confirm(struct dtx_svc *svc, struct cont_shard *cont, uint32_t map_ver);
/* Ask for a map in which the target's resync covers this epoch, because an attempt waits for that.
 * The request has `how` in place of `tolerated`. */
void co_fn dtx_absence_cover(struct dtx_svc *svc, struct pool_shard *pool,
			     const struct map_target *t, uint64_t epoch, enum absence_cover how);

#endif
