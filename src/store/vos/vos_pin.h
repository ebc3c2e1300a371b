/* Pinning the versions of a snapshot. README.md, "Pinned versions". */
#ifndef STORE_VOS_PIN_H
#define STORE_VOS_PIN_H

#include "store/vos/vos.h"

/* Do what vos_hold_at() does, at an epoch that the container keeps. The call also pins the versions
 * of that epoch that newer ones have hidden. At another epoch it pins those that are still there,
 * so the caller must read them afterwards. */
int co_fn vos_hold_kept(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch);

#endif
