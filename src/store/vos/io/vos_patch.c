/*
 * Splits an extent before a patch.
 *
 * An ordinary split inside a checksum's chunk leaves the whole chunk to both sides, because VOS
 * does not read the data. Here the caller has it, so each side gets a checksum of its own part.
 * Where that cannot be done, the patch makes an ordinary split.
 */
#include "store/vos/vos_patch.h"

#include <sys/param.h>

#include "store/vos/index/vos_carry.h"
#include "store/vos/usage/vos_charge.h"

/* Return where the changes begin and end, for i below twice their number. */
static uint64_t
border_of(const struct vos_patch *patch, uint32_t i)
{
	const daos_recx_t *recx = &patch->changed[i / 2];

	return recx->rx_idx + i % 2 * recx->rx_nr;
}

static int
pieces_check(const struct vos_tx *t, const struct vos_patch *patch, uint64_t akey)
{
	const uint64_t end = patch->extent.recx.rx_idx + patch->extent.recx.rx_nr;
	uint32_t piece_nr = 0;

	for (uint64_t pos = patch->extent.recx.rx_idx; pos < end;) {
		struct vos_seg seg;
		uint64_t next;
		int rc = vos_seg_from(t, akey, pos, &seg);

		if (rc != 0)
			return rc;
		next = MIN(seg.start + seg.df.len, end);
		piece_nr++;
		for (uint32_t i = 0; i < 2 * patch->changed_nr; i++)
			piece_nr += border_of(patch, i) > pos && border_of(patch, i) < next;
		if (piece_nr > patch->piece_max)
			return -DER_OVERFLOW;
		pos = next;
	}
	return 0;
}

/* Compute the checksum of the records [from, to), which lie in one chunk. */
static void
sum_make(struct vos_cont *cont, const struct vos_patch *patch, uint64_t from, uint64_t to,
	 uint8_t *ret_sum)
{
	const struct iovec iov = {
	    (void *)(patch->bytes + (from - patch->extent.recx.rx_idx) * patch->rec_size),
	    (to - from) * patch->rec_size};
	struct iov_iter it;

	iov_iter_init(&it, &iov, 1);
	vos_sums_make(cont, from, to - from, patch->rec_size, &it, ret_sum);
}

/* Split a segment whose newest version owns its blocks, and give the two sides these checksums. */
static int
seg_split_summed(struct vos_tx *t, uint64_t akey, struct vos_seg *seg, uint64_t at,
		 const struct vos_sums sums[2])
{
	struct vos_seg right;
	int rc = vos_sums_free(t, &seg->df.ver);

	/* Without checksums, neither side needs a block of the other. */
	vos_sums_here(&seg->df.ver, NULL, 0);
	if (rc == 0)
		rc = vos_seg_split(t, akey, seg, at, &right);
	if (rc == 0)
		rc = vos_sums_set(t, &seg->df.ver, &sums[0]);
	if (rc == 0)
		rc = vos_sums_set(t, &right.df.ver, &sums[1]);
	if (rc == 0)
		rc = vos_seg_put(t, akey, seg);
	return rc != 0 ? rc : vos_seg_put(t, akey, &right);
}

static int
seg_split_at(struct vos_tx *t, const struct vos_patch *patch, uint64_t akey, struct vos_seg *seg,
	     uint64_t at)
{
	const daos_recx_t all = patch->extent.recx;
	const struct vos_ver_df *ver = &seg->df.ver;
	const uint64_t len = t->cont->csum.len;
	const uint64_t chunk_rec = csum_chunk_recs(t->cont->csum_chunk, patch->rec_size);
	/* The segment's records in the chunk, and the number of its checksums before theirs. */
	const uint64_t from = MAX(at - at % chunk_rec, seg->start);
	const uint64_t to = MIN(csum_chunk_end(at, chunk_rec), seg->start + seg->df.len);
	const uint64_t before_nr = at / chunk_rec - seg->start / chunk_rec;
	CLEANUP(freep)
	uint8_t *sums = NULL;
	uint8_t whole[CSUM_LEN_MAX], *left, *right;
	struct vos_sums old;
	int rc;

	if (from == at || from < all.rx_idx || to > all.rx_idx + all.rx_nr ||
	    ver->kind != VOS_VER_NVME ||
	    (ver->ext_off + (at - seg->start) * patch->rec_size) % SPACE_BLOCK != 0)
		return 0;
	rc = vos_sums_get(t->heap, t->cont, ver, seg->start, seg->df.len, &old);
	if (rc != 0 || old.sum == NULL || old.pre != 0 || old.post != 0)
		return rc;
	/* New checksums must never vouch for other bytes than the old one did. */
	sum_make(t->cont, patch, from, to, whole);
	if (memcmp(whole, old.sum + before_nr * len, len) != 0)
		return -DER_NONEXIST;
	sums = mem_alloc((old.nr + 1) * len);
	if (sums == NULL)
		return -DER_NOMEM;
	left = sums + before_nr * len;
	right = left + len;
	memcpy(sums, old.sum, before_nr * len);
	memcpy(right, old.sum + before_nr * len, (old.nr - before_nr) * len);
	sum_make(t->cont, patch, from, at, left);
	sum_make(t->cont, patch, at, to, right);
	return seg_split_summed(t, akey, seg, at,
				(struct vos_sums[]){{.nr = before_nr + 1, .sum = sums},
						    {.nr = old.nr - before_nr, .sum = right}});
}

static int
extent_split(struct vos_tx *t, const struct vos_patch *patch)
{
	const uint64_t end = patch->extent.recx.rx_idx + patch->extent.recx.rx_nr;
	struct vos_krec key;
	uint64_t akey;
	int rc = vos_patch_base_check(t, &patch->extent, patch->base, patch->rec_size, &akey);

	if (rc == 0)
		rc = pieces_check(t, patch, akey);
	if (rc == 0)
		rc = vos_krec_get(t->heap, akey, VOS_KEY_AKEY, &key);
	if (rc != 0 || key.fold_top != 0) /* a compact record has no room for a second segment */
		return rc;
	for (uint32_t i = 0; rc == 0 && i < 2 * patch->changed_nr; i++) {
		const uint64_t at = border_of(patch, i);
		struct vos_seg seg;

		if (at == end)
			break;
		rc = vos_seg_from(t, akey, at, &seg);
		if (rc == 0)
			rc = seg_split_at(t, patch, akey, &seg, at);
	}
	return rc;
}

static int
split_tx(struct vos_tx *t, void *arg)
{
	const struct vos_patch *patch = arg;
	const struct vos_charge charge = vos_charge_begin(t, &patch->extent.oid);

	return vos_charge_end(t, &charge, extent_split(t, patch));
}

int co_fn
vos_patch_split(struct vos_cont *cont, const struct vos_patch *patch)
{
	struct vos_tx_args args = {.pool = cont->pool,
				   .cont = cont,
				   .ord.epoch =
				       UINT64_MAX, /* the base must be the newest version */
				   .trim = true,
				   .fn = split_tx,
				   .arg = (void *)patch};

	return vos_tx_call(&args);
}
