/* The reserve of a pool's heap (README.md, "Space"). */
#ifndef STORE_VOS_RESERVE_H
#define STORE_VOS_RESERVE_H

#include "store/vos/vos.h"

/* Is only the third left that must stay for what gives space back? */
bool vos_pool_reserve_is_scarce(const struct vos_pool *pool);

#endif
