/* Compaction: moving records out of sparse slabs, so that values of any size can use the space. */
#ifndef STORE_VOS_COMPACT_H
#define STORE_VOS_COMPACT_H

#include "store/vos/vos.h"

/* Tell whether a pass of compaction is under way, or would free enough to be worth starting. This
 * check is cheap. */
bool vos_compact_wanted(const struct vos_pool *pool);
/* Are punched data or destroyed containers being freed? A pass may be worth its cost afterwards. */
bool vos_pool_is_freeing(const struct vos_pool *pool);
/* Begin a pass or continue it, for about budget_ns and at least one step. *ret_more is false when
 * the pass has ended. Only one call may run at a time. With `always`, which is for tests, every
 * record moves that can. */
int co_fn vos_compact(struct vos_pool *pool, uint64_t budget_ns, bool always, bool *ret_more);
/* Free the state of compaction, before the pool closes. */
void vos_compact_fini(struct vos_pool *pool);

#endif
