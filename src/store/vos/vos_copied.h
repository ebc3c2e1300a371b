/*
 * Stores how far a resync or a rebuild has come, so that it can continue after a restart. VOS does
 * not interpret these positions. A position is logged after all earlier changes of the pool, so no
 * crash keeps it without them.
 */
#ifndef STORE_VOS_COPIED_H
#define STORE_VOS_COPIED_H

#include "store/vos/vos.h"
#include "store/vos/vos_format.h"

enum vos_copy_kind { VOS_COPY_RESYNC, VOS_COPY_REBUILD };

struct vos_copied_df vos_copied_get(const struct vos_pool *pool, enum vos_copy_kind kind);
/* Store how far a copy has come. It does not wait for the log. It does nothing in a pool whose
 * format an earlier release can still open. */
int co_fn vos_copied_set(struct vos_pool *pool, enum vos_copy_kind kind, struct vos_copied_df df);
/* Wait until all changes of the pool so far are durable. */
[[nodiscard]] int co_fn vos_pool_sync(struct vos_pool *pool);

#endif
