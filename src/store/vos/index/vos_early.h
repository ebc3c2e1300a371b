/* Looking for keys before they are needed (vos_early.c). Private to VOS. */
#ifndef STORE_VOS_EARLY_H
#define STORE_VOS_EARLY_H

#include "store/vos/vos_internal.h"

/* Where an object and its dkey were when heap_change_seq() was seq; UINT64_MAX: not known. */
struct vos_found {
	uint64_t seq, obj, dkey;
	struct btree_leaf segments; /* of vos_early_segment(); root_off 0: none */
};

/* Find them, and ask the processor for the dkey's record. */
void vos_early_path(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey,
		    struct vos_found *ret_found);
/* Ask it for the segment of record idx, if the dkey has one array with many. False: it has not. */
bool vos_early_segment(struct heap *heap, struct vos_found *found, uint64_t idx);
/* Both, for a fetch; others run while each step's memory is on its way. */
void co_fn vos_early_fetch(struct vos_cont *cont, const struct vos_io *io,
			   const struct vos_key *dkey, struct vos_found *ret_found);

/* vos_path_find(), unless nothing has changed since they were found. */
static inline int
vos_path_again(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey,
	       const struct vos_found *found, uint64_t *ret_obj, uint64_t *ret_dkey)
{
	if (found->seq != heap_change_seq(cont->pool->heap))
		return vos_path_find(cont, oid, dkey, ret_obj, ret_dkey);
	*ret_obj = found->obj;
	*ret_dkey = found->dkey;
	return 0;
}

/* The leaf with the segment of record idx of the array, if it was found before. Else NULL. */
static inline const struct btree_leaf *
vos_leaf_again(struct heap *heap, const struct vos_found *found, const struct vos_krec *akey,
	       uint64_t idx)
{
	const struct btree_leaf *leaf = &found->segments;

	if (leaf->root_off == 0 || found->seq != heap_change_seq(heap))
		return NULL;
	return leaf->root_off == akey->child && leaf->num == idx ? leaf : NULL;
}

#endif
