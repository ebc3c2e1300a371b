/*
 * Reading the records of objects, dkeys and akeys, folded or not.
 *
 * Every operation does that several times and needs a few fields of each. So it is inline: calls
 * that fill in all of them were a quarter of a small fetch.
 */
#ifndef STORE_VOS_KREC_H
#define STORE_VOS_KREC_H

#include <string.h>

#include <daos_errno.h>

#include "store/heap/heap.h"
#include "store/tree/btree.h"
#include "store/vos/vos_format.h"

enum { VOS_FOLD_KEYS_MAX = 512 }; /* bytes of the keys in a folded record */

/* A key given by the user or found in the index. */
struct vos_key {
	const void *buf;
	uint32_t len;
};

static inline bool
vos_key_equal(const struct vos_key *a, const struct vos_key *b)
{
	return a->len == b->len && memcmp(a->buf, b->buf, a->len) == 0;
}

/* What the record of a key says, whatever form it has in the heap; only vos_key.c and
 * vos_fold.c know the bytes besides. A copy, good until the next change or yield. */
struct vos_krec {
	uint64_t off;       /* of the record */
	uint64_t upd_epoch; /* as in struct vos_key_df */
	uint64_t chg_epoch;
	uint64_t child; /* heap offset of what is beneath; 0 = nothing */
	uint64_t punch; /* list of punches; 0 = none */
	uint32_t tag;   /* what child is: enum vos_child_tag; 0 = nothing */
	uint32_t rec_size;
	uint32_t fold_top;  /* folded (vos_fold.c): kind of the topmost key in it; else 0 */
	struct vos_key key; /* the key, if the record carries it; else len 0 */
};

/* The first bytes of a record change with everything that changes the epochs of its key. */
enum { VOS_KREC_HEAD = 24 };

__attribute__((cold)) void vos_damage_log(uint64_t off, const char *what);

static inline int
vos_damaged(uint64_t off, const char *what)
{
	vos_damage_log(off, what);
	return -DER_CSUM;
}

/* The record of a key in a tree of keys; 0 = not there. */
int vos_tree_find(struct heap *heap, uint64_t root, enum btree_kind kind, const struct vos_key *key,
		  uint64_t *ret_off);
/* The same in a dkey with VOS_CHILD_PAIR, whose record was just read. */
int vos_pair_find(struct heap *heap, uint64_t dkey, const struct vos_key *key, uint64_t *ret_off);
/* The same for a number whose leaf is known. */
int vos_leaf_find(struct heap *heap, const struct btree_leaf *leaf, uint64_t *ret_off);

/* The rest of a record of its own, whose first byte was seen. */
static inline int
vos_key_rest(struct heap *heap, uint64_t off, enum vos_key_kind kind, const struct vos_key_df *k)
{
	if (k->kind != kind)
		return vos_damaged(off, "key record of another kind than expected");
	return heap_try_more(heap, off, sizeof(*k)) &&
		       heap_try_more(heap, off, sizeof(*k) + k->key_len)
		   ? 0
		   : HEAP_MISS;
}

/* The bytes of a record of its own. */
static inline int
vos_key_at(struct heap *heap, uint64_t off, enum vos_key_kind kind, struct vos_key_df **ret_k)
{
	*ret_k = heap_try_df(heap, off, 1);
	return *ret_k == NULL ? HEAP_MISS : vos_key_rest(heap, off, kind, *ret_k);
}

static inline bool
vos_fold_is(uint8_t kind)
{
	return kind == (VOS_KEY_OBJ | VOS_FOLDED) || kind == (VOS_KEY_DKEY | VOS_FOLDED) ||
	       kind == (VOS_KEY_AKEY | VOS_FOLDED);
}

/* Bytes from the start of a folded record to its keys. */
static inline uint32_t
vos_fold_keys_at(uint8_t flags)
{
	return sizeof(struct vos_fold_df) + (flags & VOS_FOLD_START ? sizeof(uint64_t) : 0);
}

/* The head of a folded record whose first byte was seen. */
static inline int
vos_fold_head(struct heap *heap, uint64_t off, const struct vos_fold_df *df)
{
	if (!heap_try_more(heap, off, sizeof(*df)))
		return HEAP_MISS;
	if (!vos_fold_is(df->kind) || df->dkey_len + df->akey_len > VOS_FOLD_KEYS_MAX ||
	    (df->flags & ~VOS_FOLD_FLAGS) != 0 ||
	    ((df->flags & VOS_FOLD_ARRAY) != 0) != (df->rec_size != 0))
		return vos_damaged(off, "damaged folded record");
	return 0;
}

/* One level of a folded record whose head was checked and whose keys are in memory. */
static inline struct vos_krec
vos_fold_level(const struct vos_fold_df *df, uint64_t off, enum vos_key_kind kind)
{
	const uint8_t *keys = (const uint8_t *)df + vos_fold_keys_at(df->flags);
	bool dkey = kind == VOS_KEY_DKEY, akey = kind == VOS_KEY_AKEY;

	return (struct vos_krec){
	    .off = off,
	    .fold_top = df->kind & ~VOS_FOLDED,
	    .upd_epoch = df->epoch,
	    .chg_epoch = df->epoch,
	    .child = off,
	    .tag = akey && df->rec_size == 0 ? VOS_CHILD_SV : VOS_CHILD_ONE,
	    .rec_size = df->rec_size,
	    .key.buf = akey ? keys + df->dkey_len : keys,
	    .key.len = dkey * df->dkey_len + akey * df->akey_len,
	};
}

static inline int
vos_fold_krec(struct heap *heap, uint64_t off, const struct vos_fold_df *df, enum vos_key_kind kind,
	      struct vos_krec *ret_k)
{
	int rc;

	rc = vos_fold_head(heap, off, df);
	if (rc != 0)
		return rc;
	if (kind < (df->kind & ~VOS_FOLDED))
		return vos_damaged(off, "damaged folded record");
	if (!heap_try_more(heap, off, vos_fold_keys_at(df->flags) + df->dkey_len + df->akey_len))
		return HEAP_MISS;
	*ret_k = vos_fold_level(df, off, kind);
	return 0;
}

/* The record at off, which must be of this kind. HEAP_MISS, -DER_CSUM. */
static inline int
vos_krec_get(struct heap *heap, uint64_t off, enum vos_key_kind kind, struct vos_krec *ret_k)
{
	const struct vos_key_df *k = heap_try_df(heap, off, 1);
	int rc;

	if (k == NULL)
		return HEAP_MISS;
	if (k->kind & VOS_FOLDED)
		return vos_fold_krec(heap, off, (const struct vos_fold_df *)k, kind, ret_k);
	rc = vos_key_rest(heap, off, kind, k);
	if (rc != 0)
		return rc;
	*ret_k = (struct vos_krec){
	    .off = off,
	    .upd_epoch = k->upd_epoch,
	    .chg_epoch = k->chg_epoch,
	    .child = k->child & ~(uint64_t)VOS_CHILD_MASK,
	    .punch = k->punch,
	    .tag = k->child & VOS_CHILD_MASK,
	    .rec_size = k->rec_size,
	    .key = {.buf = k->key, .len = k->key_len},
	};
	return 0;
}

/* From a record that was just read to that of a child: ret_k->off = 0 when there is none. */
static inline int
vos_child_get(struct heap *heap, const struct vos_krec *parent, enum vos_key_kind child_kind,
	      enum btree_kind kind, const struct vos_key *key, struct vos_krec *ret_k)
{
	uint64_t off = parent->tag == 0 ? 0 : parent->child;
	int rc = parent->tag > VOS_CHILD_TREE ? -DER_CSUM : 0;

	ret_k->off = 0;
	if (parent->tag == VOS_CHILD_TREE)
		rc = vos_tree_find(heap, parent->child, kind, key, &off);
	else if (parent->tag == VOS_CHILD_PAIR)
		rc = vos_pair_find(heap, parent->off, key, &off);
	if (rc != 0 || off == 0)
		return rc;
	if (parent->fold_top != 0)
		*ret_k = vos_fold_level(heap_ptr(heap, off), off, child_kind);
	else
		rc = vos_krec_get(heap, off, child_kind, ret_k);
	if (rc == 0 && parent->tag == VOS_CHILD_ONE && !vos_key_equal(&ret_k->key, key))
		ret_k->off = 0;
	return rc;
}

#endif
