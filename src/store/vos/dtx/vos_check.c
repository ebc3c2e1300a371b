/*
 * Proves by only reading that a prepared transaction will be able to commit. That is cheaper than
 * the trial of vos_dtx.c.
 *
 * A commit can fail because of a condition, a value of another kind or record size, a damaged
 * record on its way, or because it changes more than a log record holds. For a few small operations
 * on different dkeys that meet few versions, a walk to their values rules out all of these. In any
 * doubt the result is VOS_NEEDS_TRIAL, so this file never has to decide a hard case.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/index/vos_key.h"
#include "store/vos/io/vos_update.h"

enum {
	OPS_MAX = 4,
	AKEYS_MAX = 4,
	INLINE_BYTES_MAX = 8000, /* up to this size, no allocation needs adjacent slabs */
	SEGMENTS_MAX = 4,        /* the most segments that one piece may cover or cut */
	PUNCHES_MAX = 64,        /* the most punches of one key; a further one copies them */
};

static bool
update_small(const struct vos_update *up)
{
	uint64_t key_bytes = up->dkey.len;

	if (up->io.base != 0 || up->io.iod_nr > AKEYS_MAX || up->piece_nr > VOS_SMALL_PIECES ||
	    up->ext_nr > VOS_SMALL_PIECES || up->buf_bytes + up->sums_bytes > INLINE_BYTES_MAX)
		return false;
	for (uint32_t i = 0; i < up->io.iod_nr; i++) {
		key_bytes += up->iods[i].akey.len;
		for (uint32_t k = 0; k < i; k++)
			if (vos_key_equal(&up->iods[k].akey, &up->iods[i].akey))
				return false;
	}
	return key_bytes <= VOS_FOLD_KEYS_MAX;
}

static struct vos_scope
scope_of(const struct vos_ops_one *one)
{
	if (one->up != NULL)
		return (struct vos_scope){.oid = &one->up->io.oid, .dkey = &one->up->dkey};
	return (struct vos_scope){.oid = &one->punch.oid,
				  .dkey = one->punch.dkey.buf != NULL ? &one->punch.dkey : NULL};
}

/* Tell whether an operation in one of these scopes may change what an operation in the other
 * finds. */
static bool
related(struct vos_scope a, struct vos_scope b)
{
	if (a.oid->id.lo != b.oid->id.lo || a.oid->id.hi != b.oid->id.hi ||
	    a.oid->shard != b.oid->shard)
		return false;
	return a.dkey == NULL || b.dkey == NULL || vos_key_equal(a.dkey, b.dkey);
}

bool
vos_ops_small(const struct vos_ops *ops)
{
	if (ops->nr > OPS_MAX)
		return false;
	for (uint32_t i = 0; i < ops->nr; i++) {
		const struct vos_ops_one *one = &ops->one[i];

		if (one->up != NULL
			? !update_small(one->up)
			: one->punch.akey_nr != 0 || one->punch.dkey.len > VOS_FOLD_KEYS_MAX)
			return false;
		for (uint32_t k = 0; k < i; k++)
			if (related(scope_of(&ops->one[k]), scope_of(one)))
				return false;
	}
	return true;
}

static int
punches_check(struct heap *heap, const struct vos_krec *k)
{
	const struct vos_punches_df *list;
	int rc;

	if (k->punch == 0)
		return 0;
	rc = vos_punches_get(heap, k, &list);
	return rc == 0 && list->nr > PUNCHES_MAX ? VOS_NEEDS_TRIAL : rc;
}

/* Check what the commit will read of a key's record. off is 0 if the key does not exist. */
static int
key_check(struct heap *heap, uint64_t off, enum vos_key_kind kind, struct vos_krec *ret_k)
{
	struct vos_fold fold;
	int rc;

	if (off == 0)
		return 0;
	rc = vos_krec_get(heap, off, kind, ret_k);
	if (rc == 0 && ret_k->fold_top != 0) /* the commit may expand it */
		return vos_fold_get(heap, off, &fold);
	return rc != 0 ? rc : punches_check(heap, ret_k);
}

/* Check what the commit will read of a version that it cuts or replaces. */
static int
storage_check(struct heap *heap, const struct vos_seg_df *seg)
{
	const struct vos_ver_df *ver = &seg->ver;
	struct vos_sums sums;

	if (ver->kind == VOS_VER_COUNTED &&
	    heap_try_df(heap, ver->addr, sizeof(struct vos_ext_df)) == NULL)
		return HEAP_MISS;
	if (ver->kind == VOS_VER_INLINE &&
	    heap_try(heap, ver->addr + ver->ext_off, seg->len * ver->rec_size) == NULL)
		return VOS_NEEDS_TRIAL; /* the trial loads it only if it is needed */
	return vos_sums_get(heap, NULL, ver, 0, seg->len, &sums);
}

/* Check the segments that a piece overlaps, and add to *bytes what cutting them may copy. It goes
 * backwards from the end, so that an append takes only one search. */
static int
extent_check(struct heap *heap, const struct vos_krec *akey, const struct vos_piece *piece,
	     uint64_t *bytes)
{
	uint64_t end = piece->idx + piece->nr, pos = end;

	for (uint32_t nr = 0; pos > piece->idx; nr++) {
		struct vos_seg seg;
		int rc = vos_seg_near(heap, akey, pos - 1, NULL, &seg);

		if (rc == -DER_NONEXIST)
			rc = vos_seg_find(heap, akey, BTREE_LE, pos - 1, &seg);
		if (rc != 0 || seg.start + seg.df.len <= piece->idx)
			return rc == -DER_NONEXIST ? 0 : rc;
		if (nr == SEGMENTS_MAX || seg.df.ver.older != 0)
			return VOS_NEEDS_TRIAL;
		rc = storage_check(heap, &seg.df);
		if (rc != 0)
			return rc;
		if (seg.start != piece->idx || seg.start + seg.df.len != end)
			*bytes += VOS_COPY_MAX;
		pos = seg.start;
	}
	return 0;
}

static int
value_check(struct heap *heap, const struct vos_update *up, uint32_t i, const struct vos_krec *akey,
	    uint64_t *bytes)
{
	const struct update_iod *ui = &up->iods[i];
	const daos_iod_t *iod = &up->io.iods[i];
	struct vos_sv sv;
	int rc = punches_check(heap, akey);

	if (rc != 0 || akey->child == 0)
		return rc;
	if ((akey->tag == VOS_CHILD_SV) != (iod->iod_type == DAOS_IOD_SINGLE))
		return VOS_NEEDS_TRIAL;
	if (akey->tag == VOS_CHILD_SV)
		return vos_sv_get(heap, akey, akey->child, &sv);
	if (iod->iod_size != 0 && iod->iod_size != akey->rec_size)
		return VOS_NEEDS_TRIAL;
	for (uint32_t j = 0; rc == 0 && j < ui->piece_nr; j++)
		rc = extent_check(heap, akey, &up->pieces[ui->piece_first + j], bytes);
	return rc;
}

static int
update_check(struct vos_tx *t, struct vos_update *up, uint64_t *bytes)
{
	struct vos_krec parent, akey;
	uint64_t obj, dkey = 0;
	int rc = vos_update_conditions(t, up);

	*bytes += up->buf_bytes + up->sums_bytes;
	if (rc == 0)
		rc = vos_path_again(t->cont, &up->io.oid, &up->dkey, &up->found, &obj, &dkey);
	if (rc == 0 && obj != dkey) /* a compact record may be both */
		rc = key_check(t->heap, obj, VOS_KEY_OBJ, &parent);
	if (rc == 0)
		rc = key_check(t->heap, dkey, VOS_KEY_DKEY, &parent);
	for (uint32_t i = 0; rc == 0 && dkey != 0 && i < up->io.iod_nr; i++) {
		rc = vos_child_get(t->heap, &parent, VOS_KEY_AKEY, vos_akey_kind(up->io.oid.id),
				   &up->iods[i].akey, &akey);
		if (rc == 0 && akey.off != 0)
			rc = value_check(t->heap, up, i, &akey, bytes);
	}
	return rc;
}

static int
punch_check(struct vos_tx *t, const struct vos_punch *p)
{
	uint64_t obj, dkey = 0;
	struct vos_krec k;
	int rc = vos_punch_conditions(t, p);

	if (rc == 0)
		rc = p->dkey.buf != NULL ? vos_path_find(t->cont, &p->oid, &p->dkey, &obj, &dkey)
					 : vos_obj_find(t->cont, &p->oid, &obj);
	if (rc == 0)
		rc = key_check(t->heap, obj, VOS_KEY_OBJ, &k);
	return rc != 0 ? rc : key_check(t->heap, dkey, VOS_KEY_DKEY, &k);
}

int
vos_ops_check(struct vos_tx *t, const struct vos_ops *ops, uint64_t *ret_bytes)
{
	int rc = 0;

	/* The copy of a damaged object counts the attempts to change it. */
	if (!vos_ops_small(ops) || t->cont->anew.on)
		return VOS_NEEDS_TRIAL;
	*ret_bytes = 0;
	for (uint32_t i = 0; rc == 0 && i < ops->nr; i++) {
		const struct vos_ops_one *one = &ops->one[i];

		rc = one->up != NULL ? update_check(t, one->up, ret_bytes)
				     : punch_check(t, &one->punch);
	}
	return rc;
}
