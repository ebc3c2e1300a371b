/*
 * Tells the management service before a group works without an absent member, or stores an object
 * of a wide class (dtx_absence.h). The leaders of updates and transactions call it before they
 * write. The target remembers each confirmation, so only the first write after a failure waits for
 * the service. Every request yields, so the map version is checked again afterwards.
 */
#define LOG_FACILITY "dtx"

#include "server/dtx/dtx_absence.h"

#include <sys/param.h>

#include "cluster/map/racks.h"

uint32_t
dtx_absence_tolerance(const struct dtx_group *g)
{
	uint32_t tolerated = g->shape.parity_nr > 0 ? g->shape.parity_nr : g->shape.group_size - 1;
	uint32_t absent_nr = 0, vacant_nr = 0;

	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		absent_nr += g->members[m].absent;
		vacant_nr += g->members[m].vacant;
	}
	if (absent_nr == vacant_nr || absent_nr > tolerated)
		return DTX_NOBODY_ABSENT;
	return MIN(tolerated - vacant_nr, ABSENCE_TOLERATED_MAX);
}

/* Tell whether the service has already recorded the absences for this tolerance. Either the map
 * says so, or this target has asked under the same map. */
static bool
is_confirmed(const struct pool_shard *pool, uint32_t tolerated)
{
	return tolerated > pool_map_move(pool->map)->unconfirmed ||
	       (pool->confirmed_ver == pool->map_ver && tolerated >= pool->confirmed_tolerated);
}

int co_fn
dtx_absence_confirm(struct dtx_svc *svc, struct pool_shard *pool, uint32_t map_ver,
		    uint32_t tolerated)
{
	if (tolerated == DTX_NOBODY_ABSENT)
		return 0;
	if (pool->map_ver != map_ver)
		return -DER_AGAIN;
	if (is_confirmed(pool, tolerated))
		return 0;
	if (svc->ops->confirm(svc->ops_arg, pool, tolerated, 0) != 0 || pool->map_ver != map_ver)
		return -DER_AGAIN;
	if (!is_confirmed(pool, tolerated)) {
		pool->confirmed_ver = map_ver;
		pool->confirmed_tolerated = tolerated;
	}
	return 0;
}

int co_fn
dtx_wide_confirm(struct dtx_svc *svc, struct cont_shard *cont, uint32_t map_ver, uint8_t wide)
{
	if (cont->wide)
		return 0;
	if (svc->ops->wide(svc->ops_arg, cont, wide == RACK_WIDENED) != 0)
		return -DER_AGAIN;
	cont->wide = true;
	return cont->pool->map_ver == map_ver ? 0 : -DER_AGAIN;
}

void co_fn
dtx_absence_cover(struct dtx_svc *svc, struct pool_shard *pool, const struct map_target *t,
		  uint64_t epoch, enum absence_cover how)
{
	/* With an epoch, the request carries `how` in place of the tolerance. */
	if (t->state == TGT_ST_DOWN && epoch <= t->lacks_from)
		(void)svc->ops->confirm(svc->ops_arg, pool, how, epoch);
}
