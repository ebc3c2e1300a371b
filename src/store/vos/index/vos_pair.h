/*
 * A pair is the compact form of a dkey with exactly two hashed akeys. The dkey's record points to
 * both, so it needs no tree (vos_pair.c). Private to VOS.
 */
#ifndef STORE_VOS_PAIR_H
#define STORE_VOS_PAIR_H

#include "store/vos/vos_internal.h"

struct vos_pair {
	uint64_t akey[2]; /* the offsets of their records, the older one first */
	bool reversed;    /* akey[1] has the lower key */
};

/* Return the two akeys of a dkey. Here and below, the dkey's record must just have been read. */
struct vos_pair vos_pair_get(struct heap *heap, uint64_t dkey);
/* Turn a dkey with one akey into a pair, by adding the akey record at off. */
int vos_pair_make(struct vos_tx *t, const struct vos_krec *dkey, const struct vos_key *key,
		  uint64_t off);
/* Replace the record of this akey by the one at off, or remove the akey if off is 0. *ret_was is
 * the old record, which is not freed. */
int vos_pair_replace(struct vos_tx *t, uint64_t dkey, const struct vos_key *key, uint64_t off,
		     uint64_t *ret_was);

#endif
