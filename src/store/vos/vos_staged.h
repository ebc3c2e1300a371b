/*
 * Staged updates: their data is on the device, but no index or log names it yet.
 *
 * Such an update holds no buffers and no heap space, and refers to no memory of its caller. Its
 * blocks count as free, because the pool drops it as soon as another update needs them.
 */
#ifndef STORE_VOS_STAGED_H
#define STORE_VOS_STAGED_H

#include "base/list.h"
#include "store/vos/vos.h"

struct vos_staged {
	/* The caller sets these two. The pool calls dropped() when it has cancelled the update. */
	uint64_t owner; /* a key for vos_staged_drop(); not 0 */
	void (*dropped)(struct vos_staged *staged);

	struct list link; /* in its pool, oldest first */
	struct vos_update *up;
	const struct vos_cont *cont;
	uint64_t blk_nr;
	uint64_t memory_bytes;
};

/* Verify and write the data of a filled update, and free its buffers. After a failure, the caller
 * can only cancel the update. */
[[nodiscard]] int co_fn vos_update_detach(struct vos_update *up);
/* Hand a detached update over to its pool. */
void vos_staged_add(struct vos_staged *staged, struct vos_update *up);
/* Take the update back, to prepare or to cancel it. */
struct vos_update *vos_staged_take(struct vos_staged *staged);
/* Drop the staged updates of one owner in this container, or with 0 those of all owners. */
void vos_staged_drop(struct vos_cont *cont, uint64_t owner);

/* Return what the update writes. */
const struct vos_io *vos_update_io(const struct vos_update *up);

#endif
