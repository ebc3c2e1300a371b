/*
 * Stores a dkey with two akeys without a tree (vos_pair.h). A small file is a dkey with two akeys,
 * its inode and its data. A tree for them would be a quarter of its metadata, and two more pages to
 * read. So the dkey's record points to both.
 */
#include "store/vos/index/vos_pair.h"

struct vos_pair
vos_pair_get(struct heap *heap, uint64_t dkey)
{
	const struct vos_key_df *k = heap_ptr(heap, dkey);
	uint64_t second = (uint64_t)k->second_hi << 32 | k->rec_size;

	return (struct vos_pair){
	    .akey = {k->child & ~(uint64_t)VOS_CHILD_MASK, second & ~(uint64_t)VOS_CHILD_MASK},
	    .reversed = (second & VOS_PAIR_REVERSED) != 0,
	};
}

static int
pair_put(struct vos_tx *t, uint64_t dkey, const struct vos_pair *pair)
{
	struct vos_key_df *k = heap_ptr(t->heap, dkey);
	int rc = heap_tx_add(t->tx, dkey, offsetof(struct vos_key_df, punch));

	if (rc != 0)
		return rc;
	k->child = pair->akey[0] | VOS_CHILD_PAIR;
	k->second_hi = (uint8_t)(pair->akey[1] >> 32);
	k->rec_size = (uint32_t)pair->akey[1] | (pair->reversed ? VOS_PAIR_REVERSED : 0);
	return 0;
}

int
vos_pair_find(struct heap *heap, uint64_t dkey, const struct vos_key *key, uint64_t *ret_off)
{
	struct vos_pair pair = vos_pair_get(heap, dkey);

	*ret_off = 0;
	for (int i = 0; i < 2 && *ret_off == 0; i++) {
		struct vos_krec k;
		int rc = vos_krec_get(heap, pair.akey[i], VOS_KEY_AKEY, &k);

		if (rc != 0)
			return rc;
		if (vos_key_equal(&k.key, key))
			*ret_off = k.off;
	}
	return 0;
}

int
vos_pair_make(struct vos_tx *t, const struct vos_krec *dkey, const struct vos_key *key,
	      uint64_t off)
{
	struct vos_pair pair = {.akey = {dkey->child, off}};
	struct vos_krec first;
	int rc = vos_krec_get(t->heap, dkey->child, VOS_KEY_AKEY, &first);

	if (rc != 0)
		return rc;
	pair.reversed = vos_key_cmp(BTREE_HASH, key, &first.key) < 0;
	return pair_put(t, dkey->off, &pair);
}

int
vos_pair_replace(struct vos_tx *t, uint64_t dkey, const struct vos_key *key, uint64_t off,
		 uint64_t *ret_was)
{
	struct vos_pair pair = vos_pair_get(t->heap, dkey);
	int i, rc = vos_pair_find(t->heap, dkey, key, ret_was);

	if (rc != 0)
		return rc;
	if (*ret_was == 0)
		return vos_damaged(dkey, "pair without the akey that was found in it");
	i = *ret_was == pair.akey[1];
	if (off == 0)
		return vos_krec_set_child(t, dkey, VOS_KEY_DKEY, pair.akey[!i], VOS_CHILD_ONE);
	pair.akey[i] = off;
	return pair_put(t, dkey, &pair);
}
