/*
 * A restart loses a pool's read timestamps. vos_pool_conf.ts_floor is an upper bound of the lost
 * ones, and stands in for them. This is for a caller that learns the bound only after it has opened
 * the pool.
 */
#ifndef STORE_VOS_TS_FLOOR_H
#define STORE_VOS_TS_FLOOR_H

#include "store/vos/vos.h"

/* Raise vos_pool_conf.ts_floor of an open pool. */
void vos_pool_ts_floor(struct vos_pool *pool, uint64_t epoch);

#endif
