/* The space that the pool property space_rb keeps for a rebuild. It is neither free nor used. */
#ifndef PROTO_REBUILD_RESERVE_H
#define PROTO_REBUILD_RESERVE_H

#include "proto/mgmt.pb-c.h"

/* Return the reserve of a tier, which may be NULL. */
static inline uint64_t
rebuild_reserve_of(const Mgmt__TierSpace *tier)
{
	return tier != NULL && tier->told_case == MGMT__TIER_SPACE__TOLD_RESERVE ? tier->reserve
										 : 0;
}

#endif
