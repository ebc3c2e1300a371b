/*
 * The index of changes lets a walk skip the subtrees in which nothing has changed since some epoch.
 * The nodes of the trees of objects, dkeys and akeys record the newest change below them
 * (store/tree/btree_changed.c). Private to VOS.
 *
 * Invariant: if a key's newest change is above the pool's `indexed_from`, every node above the key
 * has an epoch of at least vos_changed_round() of that change.
 */
#ifndef STORE_VOS_CHANGED_H
#define STORE_VOS_CHANGED_H

#include "store/vos/vos_internal.h"

/* Round an epoch of the clock up to the end of its period of 1.07 s. Further changes of a key in
 * that period cost nothing. */
static inline uint64_t
vos_changed_round(uint64_t epoch)
{
	enum { EXACT_BITS = 28 };

	return epoch == 0 ? 0 : epoch | UINT64_MAX >> __builtin_clzll(epoch) >> EXACT_BITS;
}

static inline bool
vos_is_indexed(const struct vos_pool *pool)
{
	return pool->df->version >= VOS_FORMAT_INDEXED;
}

/* Return what the trees are to record for a change at this epoch; 0: nothing. */
static inline uint64_t
vos_changed_epoch(const struct vos_pool *pool, uint64_t epoch)
{
	return vos_is_indexed(pool) ? vos_changed_round(epoch) : 0;
}

/* Return the bound for btree_skip_unchanged() in a walk that needs only what has changed after the
 * epoch. */
static inline uint64_t
vos_changed_after(const struct vos_pool *pool, uint64_t epoch)
{
	return vos_is_indexed(pool) && epoch >= pool->df->indexed_from ? epoch : 0;
}

/* Record that the object and the dkey of the path, as far as they exist, are about to change at
 * t->ord. New keys are recorded as they are inserted. */
int vos_changed_path(struct vos_tx *t, const struct vos_path *path);
/* Record the same for the path's akey. Its dkey must have a record of its own. */
int vos_changed_akey(struct vos_tx *t, const struct vos_path *path);
/* Record that an object's record has been replaced by one with changes up to this epoch. */
int vos_changed_obj(struct vos_tx *t, const struct vos_oid *oid, uint64_t epoch);
/* Write a struct vos_folded_df into the pool's root record. */
int vos_folded_write(struct vos_tx *t, void *df);

#endif
