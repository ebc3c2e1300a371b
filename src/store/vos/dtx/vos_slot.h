/* Giving a pool its slots for prepared transactions. */
#ifndef STORE_VOS_SLOT_H
#define STORE_VOS_SLOT_H

#include "store/vos/vos.h"

struct heap_tx;

/* Allocate the slots of a heap of this size. Its first page must be in memory. */
int vos_slots_create(struct heap_tx *tx, uint64_t scm_bytes);
/* Bring the slots into memory. Transactions hold heap reservations while they wait for a page. */
int co_fn vos_slots_load(struct vos_pool *pool);
/* Raise an older pool's format to VOS_FORMAT_SLOTS, which includes vos_pool_index_changes().
 * -DER_NOSPACE: the pool goes on working without slots. */
int co_fn vos_pool_add_slots(struct vos_pool *pool);

#endif
