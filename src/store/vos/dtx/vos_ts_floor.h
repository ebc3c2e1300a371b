/* For an owner who learns late which reads a restart has forgotten. */
#ifndef STORE_VOS_TS_FLOOR_H
#define STORE_VOS_TS_FLOOR_H

#include "store/vos/vos.h"

/* Raise vos_pool_conf.ts_floor of an open pool. */
void vos_pool_ts_floor(struct vos_pool *pool, uint64_t epoch);

#endif
