/* The reserve of a pool's heap (README.md, "Space"). */
#ifndef STORE_VOS_RESERVE_H
#define STORE_VOS_RESERVE_H

#include "store/vos/vos.h"

/* Is only the third left that must stay for what gives space back? */
bool vos_pool_reserve_is_scarce(const struct vos_pool *pool);

/* While it is on, vos_copy_begin() may fill the heap up to its half. It is only in memory. */
void vos_pool_overflow_set(struct vos_pool *pool, bool on);
/* vos_update_begin() for a version that this member has missed. If the pool may overflow, values
 * for which the bulk tier has no room go to the heap. */
int co_fn vos_copy_begin(struct vos_cont *cont, const struct vos_io *io,
			 struct vos_update **ret_up);

#endif
