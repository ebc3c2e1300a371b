/* The space that the pool property space_rb keeps for a rebuild. It is neither free nor used. */
#ifndef PROTO_REBUILD_RESERVE_H
#define PROTO_REBUILD_RESERVE_H

#include <sys/param.h>

#include <daos_types.h>
#include <daos_pool.h>

#include "proto/feature.h"

/* Estimates the reserve of the bulk tier, or of the only tier, for releases that do not tell it. */
static inline uint64_t
rebuild_reserve_bytes(uint64_t total, uint64_t free_bytes, uint64_t pct)
{
	return pct < 100 && free_bytes < total ? MIN(total / 100 * pct, total - free_bytes) : 0;
}

/* Returns the reserve in one tier of the reply. */
static inline uint64_t
rebuild_reserve_of(const Mgmt__PoolQueryRep *rep, const Mgmt__TierSpace *tier)
{
	if (tier != NULL && tier->told_case == MGMT__TIER_SPACE__TOLD_RESERVE)
		return tier->reserve;
	if (tier == NULL ||
	    tier != (rep->nvme != NULL && rep->nvme->total > 0 ? rep->nvme : rep->scm) ||
	    rep->info == NULL || (rep->info->features & FEAT_GROUP_RECOVERY) == 0 ||
	    (rep->degraded && rep->rebuild_state == DRS_IN_PROGRESS))
		return 0;
	for (size_t i = 0; i < rep->n_props; i++)
		if (rep->props[i]->type == DAOS_PROP_PO_SPACE_RB)
			return rebuild_reserve_bytes(tier->total, tier->free, rep->props[i]->num);
	return 0;
}

#endif
