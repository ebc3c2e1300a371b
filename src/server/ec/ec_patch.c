/*
 * Stores a delta by writing only the blocks of the parity that it changes.
 *
 * The result is the same version as if the member had written the whole parity (store/vos/
 * vos_patch.h). Each parity member therefore decides for itself, and no other one can tell.
 */
#include "server/ec/ec_patch.h"

#include <sys/param.h>

#include "base/code_probe.h"
#include "base/iov.h"
#include "server/ec/ec_internal.h"
#include "store/vos/vos_patch.h"

enum { BLOCK_BITS = 12 }; /* a block of the bulk tier has 4 KiB */

static bool
is_zero(const uint8_t *bytes, uint64_t len)
{
	return bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0;
}

/* Returns false if there is no room for another range. */
static bool
range_add(struct ec_write *w, daos_recx_t recx)
{
	daos_recx_t *last = w->patch_nr > 0 ? &w->patches[w->patch_nr - 1] : NULL;

	if (last != NULL && last->rx_idx + last->rx_nr == recx.rx_idx)
		last->rx_nr += recx.rx_nr;
	else if (w->patch_nr < EC_PATCHES_MAX)
		w->patches[w->patch_nr++] = recx;
	else
		return false;
	return true;
}

/* List the blocks in which the delta is not zero. Returns false if they are too many. */
static bool
ranges_find(struct ec_write *w, const struct ec_fold *f, const uint8_t *delta)
{
	const daos_recx_t parity = f->recxs[0];
	/* The fewest records that fill whole blocks. */
	const uint64_t step_rec = 1u << (BLOCK_BITS - MIN(__builtin_ctz(f->rec_size), BLOCK_BITS));
	const uint64_t step = step_rec * f->rec_size;
	const uint64_t begin = f->delta.off_bytes, end = begin + f->data_bytes;
	uint64_t rec_nr = 0;

	w->patch_nr = 0;
	for (uint64_t off = begin - begin % step; off < end; off += step) {
		const uint64_t from = MAX(off, begin), first = off / f->rec_size;
		const daos_recx_t recx = {parity.rx_idx + first,
					  MIN(step_rec, parity.rx_nr - first)};

		if (is_zero(delta + (from - begin), MIN(off + step, end) - from))
			continue;
		if (!range_add(w, recx))
			return false;
		rec_nr += recx.rx_nr;
	}
	return 2 * rec_nr <= parity.rx_nr;
}

bool co_fn
ec_patch_plan(struct ec_write *w, const struct ec_fold *f, const uint8_t *old, const uint8_t *delta)
{
	int rc;

	/* The parity of a snapshot keeps its storage, and the first one after it gets its own. */
	if (!w->g->patches_parity || ec_interval_of(w->g->vos, f->delta.base).until != UINT64_MAX ||
	    !ranges_find(w, f, delta))
		return false;
	rc = vos_patch_split(w->g->vos,
			     &(struct vos_patch){
				 .extent = {w->io.oid, w->key.dkey, w->key.akey, f->recxs[0]},
				 .base = f->delta.base,
				 .rec_size = f->rec_size,
				 .bytes = old,
				 .changed = w->patches,
				 .changed_nr = w->patch_nr,
				 .piece_max = EC_PIECES_MAX,
			     });
	CODE_PROBE("parity-in-many-pieces", rc == -DER_OVERFLOW);
	return rc == 0;
}

void
ec_patch_io(struct ec_write *w, const struct ec_fold *f)
{
	memmove(&w->iods[1], &w->iods[0], w->io.iod_nr * sizeof(*w->iods));
	w->iods[1].iod_recxs = w->patches;
	w->iods[1].iod_nr = w->patch_nr;
	w->io.iod_nr++;
	w->io.base = f->delta.base;
}

void
ec_patch_fill(const struct ec_write *w, const struct ec_fold *f, const uint8_t *parity,
	      struct vos_update *up)
{
	uint32_t iov_nr;
	const struct iovec *iov = vos_update_iov(up, 1, &iov_nr);
	uint64_t done = 0;

	for (const daos_recx_t *r = w->patches; r < w->patches + w->patch_nr; r++) {
		iov_from_buf(iov, (int)iov_nr, done,
			     parity + (r->rx_idx - f->recxs->rx_idx) * f->rec_size,
			     r->rx_nr * f->rec_size);
		done += r->rx_nr * f->rec_size;
	}
}
