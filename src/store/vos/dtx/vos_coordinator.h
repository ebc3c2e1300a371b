/* What the coordinator of a transaction does with its own prepared part, beyond vos.h. */
#ifndef STORE_VOS_COORDINATOR_H
#define STORE_VOS_COORDINATOR_H

#include "store/vos/vos.h"

/* Like vos_dtx_prepare(), but the attempt is durable only after vos_dtx_sync(). If this succeeds
 * while an update's data blocks are still being written, *ret_writing is that update, and the
 * caller passes it to vos_dtx_write_end(). */
int co_fn vos_dtx_prepare_unsynced(struct vos_cont *cont, const struct vos_dtx_ref *ref,
				   uint64_t low_seq, const void *part, uint32_t part_len,
				   struct vos_op *ops, uint32_t op_nr,
				   struct vos_conflict *conflict, struct vos_update **ret_writing);
/* Wait until the update's blocks are written, and release it. up may be NULL. vos_dtx_sync()
 * reports errors. */
void co_fn vos_dtx_write_end(struct vos_update *up);
/* Record durably that the prepared attempt of this id, if there is one, is being aborted. It stays
 * prepared. This needs no space. */
int co_fn vos_dtx_abandon(struct vos_cont *cont, const struct vos_dtx_id *id);
int co_fn vos_dtx_is_abandoned(struct vos_cont *cont, const struct vos_dtx_id *id, bool *ret_yes);
/* Tell whether an attempt of this id is prepared. This does not yield. */
bool vos_dtx_is_prepared(const struct vos_cont *cont, const struct vos_dtx_id *id);

#endif
