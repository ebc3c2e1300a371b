/*
 * Saves and restores the position of a scrub inside an object. A dkey can be too long to store, so
 * the position has a hash of it, the tag. If that dkey is gone, or an earlier one has the same tag,
 * the scrub repeats work and skips nothing.
 */
#ifndef STORE_VOS_SCRUB_DKEY_H
#define STORE_VOS_SCRUB_DKEY_H

#include "store/vos/vos.h"

/* Return a hash of the dkey, never 0. It is stored, so it must not change. */
uint32_t vos_dkey_tag(const void *dkey, size_t len);
/* Return the tag of the dkey that the scrub has come to; 0: the beginning of its object. */
uint32_t vos_scrub_dkey_at(const struct vos_scrub *scrub);
/* Return how many bytes of that dkey the scrub has compared. */
uint64_t vos_scrub_dkey_bytes(const struct vos_scrub *scrub);
/* Make the scrub begin its object at the dkey with this tag. Call it after vos_scrub_seek(). */
void vos_scrub_dkey_seek(struct vos_scrub *scrub, uint32_t tag);

#endif
