/*
 * The position of a scrub inside an object. A dkey can be too long to store, so a tag stands for
 * it. If the dkey is gone, or an earlier one has the same tag, the scrub repeats work and skips
 * nothing.
 */
#ifndef STORE_VOS_SCRUB_DKEY_H
#define STORE_VOS_SCRUB_DKEY_H

#include "store/vos/vos.h"

/* Never 0. It is stored. */
uint32_t vos_dkey_tag(const void *dkey, size_t len);
/* The tag of the dkey that the scrub has come to; 0: the beginning of its object. */
uint32_t vos_scrub_dkey_at(const struct vos_scrub *scrub);
/* How much of that dkey it has compared. */
uint64_t vos_scrub_dkey_bytes(const struct vos_scrub *scrub);
/* After vos_scrub_seek(): begin that object there. */
void vos_scrub_dkey_seek(struct vos_scrub *scrub, uint32_t tag);

#endif
