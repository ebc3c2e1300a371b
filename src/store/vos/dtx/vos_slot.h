/* The upgrade of a pool to the format with slots for prepared transactions. */
#ifndef STORE_VOS_SLOT_H
#define STORE_VOS_SLOT_H

#include "store/vos/vos.h"

/* Raise the pool's format to VOS_FORMAT_SLOTS, which includes vos_pool_index_changes().
 * -DER_NOSPACE: the pool goes on working without slots. */
int co_fn vos_pool_add_slots(struct vos_pool *pool);

#endif
