/*
 * Carries the records of an extent over into a newer version, for a patch. No data is copied.
 *
 * Usually nobody needs the old version, and the new one takes its place in each segment. If a
 * snapshot has begun since the patch did, or a newer version has come first, the two share their
 * storage.
 */
#include "store/vos/index/vos_carry.h"

#include "base/code_probe.h"

/* Find the akey, and the newest punch of the keys above the array that a read at t->ord sees. */
static int
array_find(const struct vos_tx *t, const struct vos_range *extent, struct vos_krec *ret_akey,
	   struct vos_ord *ret_hidden)
{
	const struct vos_key dkey = {extent->dkey->iov_buf, extent->dkey->iov_len};
	const struct vos_key akey = {extent->akey->iov_buf, extent->akey->iov_len};
	uint64_t off[3] = {0};
	int rc = vos_path_find(t->cont, &extent->oid, &dkey, &off[0], &off[1]);

	if (rc == 0 && off[1] != 0)
		rc = vos_child_find(t->heap, off[1], VOS_KEY_DKEY, vos_akey_kind(extent->oid.id),
				    &akey, &off[2]);
	if (rc == 0 && off[2] == 0)
		rc = -DER_NONEXIST;
	*ret_hidden = (struct vos_ord){0};
	for (int i = 0; rc == 0 && i < 3; i++) {
		rc = vos_krec_get(t->heap, off[i], VOS_KEY_OBJ + i, ret_akey);
		if (rc == 0)
			rc = vos_hidden(t->heap, ret_akey, t->ord.epoch, *ret_hidden, ret_hidden);
	}
	return rc == 0 && ret_akey->tag == VOS_CHILD_SV ? -DER_NONEXIST : rc;
}

int
vos_patch_base_check(const struct vos_tx *t, const struct vos_range *extent, uint64_t base,
		     uint64_t rec_size, uint64_t *ret_akey)
{
	const uint64_t end = extent->recx.rx_idx + extent->recx.rx_nr;
	struct vos_krec akey = {0};
	struct vos_ord hidden;
	int rc = array_find(t, extent, &akey, &hidden);

	for (uint64_t pos = extent->recx.rx_idx; rc == 0 && pos < end;) {
		struct vos_ver_df ver;
		struct vos_seg seg;
		bool found = false;

		rc = vos_seg_find(t->heap, &akey, BTREE_LE, pos, &seg);
		if (rc == 0 && pos < seg.start + seg.df.len)
			rc = vos_ver_find(t->heap, &seg.df, t->ord.epoch, hidden, &ver, &found);
		if (rc != 0)
			return rc;
		if (!found || ver.epoch != base || ver.rec_size != rec_size ||
		    vos_ver_ord(&ver).op == VOS_OP_LOST)
			return -DER_NONEXIST;
		pos = seg.start + seg.df.len;
	}
	*ret_akey = akey.off;
	return rc;
}

/* Make a second user of the storage of the version beneath t->ord. */
static int
base_share(struct vos_tx *t, struct vos_seg *seg, struct vos_ver_df *ret_copy)
{
	struct vos_hist older = {.heap = t->heap, .older = seg->df.ver.older};
	struct vos_ver_df base;
	uint64_t off;
	int rc;

	CODE_PROBE("patch-shares-storage", true);
	if (seg->df.ver.epoch < t->ord.epoch)
		return vos_ver_share(t, &seg->df.ver, seg->start, seg->df.len, ret_copy);
	rc = vos_hist_near(&older, t->ord, NULL, &off);
	if (rc != 0)
		return rc;
	base = *(const struct vos_ver_df *)heap_ptr(t->heap, off);
	rc = vos_ver_share(t, &base, seg->start, seg->df.len, ret_copy);
	return rc != 0 ? rc : heap_tx_write(t->tx, off, &base, sizeof(base));
}

static int
seg_carry(struct vos_tx *t, struct vos_seg *seg, const struct vos_punches *p)
{
	struct vos_ver_df *newest = &seg->df.ver, ver = *newest;
	int rc = 0;

	if (newest->epoch < t->ord.epoch && !vos_needed(t, newest->epoch, t->ord.epoch)) {
		/* The push drops the old version, which has no storage left to free. */
		newest->kind = VOS_VER_PUNCH;
		vos_sums_here(newest, NULL, 0);
	} else {
		rc = base_share(t, seg, &ver);
	}
	ver.epoch = t->ord.epoch;
	ver.op_kept = t->ord.op;
	ver.older = 0;
	return rc != 0 ? rc : vos_seg_push(t, seg, p, &ver);
}

int
vos_patch_carry(struct vos_tx *t, uint64_t akey, const struct vos_punches *p,
		const struct vos_piece *piece)
{
	const uint64_t end = piece->idx + piece->nr;
	struct vos_ord punch;
	int rc = 0;

	if (vos_punch_after(p, t->ord, &punch) && !vos_needed(t, t->ord.epoch, punch.epoch))
		return 0; /* no read would see it */
	for (uint64_t pos = piece->idx; rc == 0 && pos < end;) {
		struct vos_seg seg, right;

		rc = vos_seg_from(t, akey, pos, &seg);
		if (rc == 0 && seg.start < pos) {
			rc = vos_seg_split(t, akey, &seg, pos, &right);
			seg = right;
		}
		if (rc == 0 && seg.start + seg.df.len > end)
			rc = vos_seg_split(t, akey, &seg, end, &right);
		if (rc == 0)
			rc = seg_carry(t, &seg, p);
		if (rc != 0)
			return rc;
		pos += seg.df.len;
		rc = vos_seg_put(t, akey, &seg);
	}
	return rc;
}
