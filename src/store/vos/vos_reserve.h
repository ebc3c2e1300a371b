/*
 * The reserve is the part of a pool's heap that ordinary updates must leave free (README.md,
 * "Space").
 */
#ifndef STORE_VOS_RESERVE_H
#define STORE_VOS_RESERVE_H

#include "store/vos/vos.h"

/* Tell whether only a third of the reserve is left. That third is kept for operations that free
 * space. */
bool vos_pool_reserve_is_scarce(const struct vos_pool *pool);

/* Allow or forbid overflow. While it is allowed, vos_copy_begin() may fill up to half of the heap
 * with values that belong in the bulk tier. The setting is not stored. */
void vos_pool_overflow_set(struct vos_pool *pool, bool on);
/* vos_update_begin() for a version that this member has missed. If the pool may overflow, values
 * for which the bulk tier has no room go to the heap. */
int co_fn vos_copy_begin(struct vos_cont *cont, const struct vos_io *io,
			 struct vos_update **ret_up);

#endif
