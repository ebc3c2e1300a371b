/*
 * Creates and loads a pool's slots. A slot is a preallocated place in the heap for the record of
 * one prepared transaction, which saves an allocation in each update (vos_slot.c).
 */
#ifndef STORE_VOS_SLOT_H
#define STORE_VOS_SLOT_H

#include "store/vos/vos.h"

struct heap_tx;

/* Allocate the slots of a heap of this size. Its first page must be in memory. */
int vos_slots_create(struct heap_tx *tx, uint64_t scm_bytes);
/* Bring the slots into memory in advance. A transaction that had to wait for their pages would hold
 * its heap reservation meanwhile. */
int co_fn vos_slots_load(struct vos_pool *pool);
/* Raise an older pool's format to VOS_FORMAT_SLOTS, which includes vos_pool_index_changes().
 * -DER_NOSPACE: the pool goes on working without slots. */
int co_fn vos_pool_add_slots(struct vos_pool *pool);

#endif
