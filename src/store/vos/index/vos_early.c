/*
 * Looking for keys before they are needed.
 *
 * Of a large index the processor's cache holds the inner nodes. A leaf and a key's record come from
 * memory, one after the other, and each takes about as long as all instructions of a small fetch.
 * So they are asked for early, and the time is filled: by an update with its own preparation and
 * the arrival of its data, by a fetch with the other requests of its turn.
 *
 * Nothing here decides anything. A missing page or a damaged record ends the look; the operation
 * meets it again and deals with it. What was found is used only if the heap has not changed since.
 */
#include "store/vos/index/vos_early.h"

void
vos_early_path(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey,
	       struct vos_found *ret_found)
{
	int rc = vos_path_find(cont, oid, dkey, &ret_found->obj, &ret_found->dkey);

	ret_found->seq = rc == 0 ? heap_change_seq(cont->pool->heap) : UINT64_MAX;
	ret_found->segments.root_off = 0;
}

bool
vos_early_segment(struct heap *heap, struct vos_found *found, uint64_t idx)
{
	struct vos_krec k;

	if (found->seq != heap_change_seq(heap) || found->dkey == 0)
		return false;
	if (vos_krec_get(heap, found->dkey, VOS_KEY_DKEY, &k) != 0 || k.tag != VOS_CHILD_ONE)
		return false;
	if (vos_krec_get(heap, k.child, VOS_KEY_AKEY, &k) != 0 || k.tag != VOS_CHILD_TREE)
		return false;
	return btree_leaf_of(heap, k.child, idx, &found->segments) == 0;
}

/* A dkey that is a number: its leaf, then its record. Any other is compared with the key in its
 * record as soon as the leaf is there. */
static void co_fn
early_number(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey,
	     struct vos_found *found)
{
	struct heap *heap = cont->pool->heap;
	uint64_t seq = heap_change_seq(heap), num;
	struct btree_leaf leaf;
	struct vos_krec k;

	found->seq = UINT64_MAX;
	found->segments.root_off = 0;
	if (vos_obj_find(cont, oid, &found->obj) != 0 || found->obj == 0)
		return;
	if (vos_krec_get(heap, found->obj, VOS_KEY_OBJ, &k) != 0 || k.tag != VOS_CHILD_TREE)
		return;
	memcpy(&num, dkey->buf, sizeof(num));
	if (btree_leaf_of(heap, k.child, num, &leaf) != 0)
		return;
	co_step_aside();
	if (seq != heap_change_seq(heap) || vos_leaf_find(heap, &leaf, &found->dkey) != 0)
		return;
	found->seq = seq;
	co_step_aside();
}

/* A step pays where memory is likely to be waited for: the dkeys of values are many, those of
 * arrays few beside their segments. */
void co_fn
vos_early_fetch(struct vos_cont *cont, const struct vos_io *io, const struct vos_key *dkey,
		struct vos_found *ret_found)
{
	const daos_iod_t *iod = io->iods;
	bool array = io->iod_nr > 0 && iod->iod_type == DAOS_IOD_ARRAY;

	if (!array && vos_dkey_kind(io->oid.id) == BTREE_UINT) {
		early_number(cont, &io->oid, dkey, ret_found);
		return;
	}
	vos_early_path(cont, &io->oid, dkey, ret_found);
	if (array && iod->iod_nr > 0 && iod->iod_recxs != NULL &&
	    vos_early_segment(cont->pool->heap, ret_found, iod->iod_recxs[0].rx_idx))
		co_step_aside();
}
