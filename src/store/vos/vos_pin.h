/*
 * Pins the versions that a snapshot reads, so that aggregation keeps them. README.md, "Pinned
 * versions", explains why erasure-coded objects need that.
 */
#ifndef STORE_VOS_PIN_H
#define STORE_VOS_PIN_H

#include "store/vos/vos.h"

/* A flag in the iod_flags of an array's update: pin what this iod writes, as VOS_HOLD_WRITTEN does.
 * Unlike that flag, it also works in prepared updates. */
#define VOS_IOD_PINNED (1ull << 31)

enum vos_pin_flag {
	/* Also pin the versions of the epoch that newer ones have hidden. Unless the container
	 * keeps that epoch, only some may be left, so the caller must read them afterwards. */
	VOS_PIN_HIDDEN = 1 << 0,
	/* A partial write that hides a pinned version is listed as partial until vos_release(). */
	VOS_PIN_KEEPS_PARTS = 1 << 1,
};

/* Do what vos_hold_at() does, with these flags. */
int co_fn vos_pin(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
		  uint32_t flags);

/* A question for vos_successor_find(). A successor is the version that directly follows the one
 * that a read finds. The first three fields limit which versions count. */
struct vos_successor {
	uint64_t older_to; /* the highest epoch of the version that is read */
	uint64_t until;    /* the highest epoch of its successor */
	uint32_t op_min;   /* the lowest operation number of its successor */
	bool found;
};

/* Set q->found if any record of the range, read at this epoch, has such a successor. The history
 * need not be complete there. */
int co_fn vos_successor_find(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
			     struct vos_successor *q);

#endif
