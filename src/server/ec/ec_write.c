/*
 * Stores all parity that members compute themselves, whether for streams of deltas, for EC
 * aggregation or for rebuilds.
 *
 * New parity is one update on each parity member. It has the parity, a hole over the stripe's
 * replicas, a hole over the rest of the parity cell, and the extent list of an incomplete stripe.
 * ec_fold_list() lists those extents, and ec_write() makes the update of them. The caller ends it:
 * through server/dtx if all parity members must agree, or else at once.
 *
 * A member that has missed existing parity stores its own cell of it, with that parity's epoch and
 * origin. That takes an update for each extent, because it may have some of them already. The hole
 * over the replicas is not among them: the source sends it as a version of its own.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include <sys/param.h>

#include "base/invariant.h"
#include "base/iov.h"
#include "server/dtx/dtx.h"
#include "server/ec/ec_patch.h"
#include "store/vos/vos_reserve.h"

/* Return where an extent list stores this extent. */
static daos_recx_t
listed(daos_recx_t recx)
{
	return (daos_recx_t){EC_EXTENTS_IDX + recx.rx_idx, recx.rx_nr};
}

int
ec_fold_list(const struct ec_layout *l, const struct ec_extents *records, struct ec_fold *f)
{
	daos_recx_t cell = ec_parity_recx(l, f->stripe), *next;

	INVARIANT(records->nr > 0 && records->nr <= EC_EXTENTS_MAX);
	next = f->recxs = mem_calloc(3 + records->nr, sizeof(*f->recxs));
	if (next == NULL)
		return -DER_NOMEM;
	*next++ = records->parity;
	*next++ = ec_stripe_recx(l, f->stripe);
	next += ec_extents_next_hole(records, &cell, next);
	for (uint32_t i = 0; records->rec_nr < ec_stripe_rec(l) && i < records->nr; i++)
		*next++ = listed(records->v[i]);
	f->data_nr = 1;
	f->punch_nr = (uint32_t)(next - f->recxs) - 1;
	return 0;
}

/* The extent list is pinned, and so is all that an unfold punches. The hole over a fold's replicas
 * is not, because a resync would take it for a user's punch. */
void
ec_fold_io(const daos_key_t *akey, uint32_t rec_size, daos_recx_t *recxs, uint32_t data_nr,
	   uint32_t nr, daos_iod_t iods[EC_FOLD_IODS], struct vos_io *io)
{
	bool unfolds = nr > data_nr && recxs[data_nr].rx_idx >= EC_PARITY_BIT;
	uint32_t pinned = data_nr;

	while (!unfolds && pinned < nr && recxs[pinned].rx_idx < EC_EXTENTS_IDX)
		pinned++;
	iods[0] = (daos_iod_t){.iod_size = rec_size, .iod_nr = data_nr};
	iods[1] = (daos_iod_t){.iod_flags = VOS_IOD_HOLDS_NOTHING, .iod_nr = pinned - data_nr};
	iods[2] = (daos_iod_t){.iod_nr = nr - pinned};
	io->hold = pinned < nr ? VOS_HOLD_PUNCHED : 0;
	io->iods = iods;
	io->iod_nr = 0;
	for (uint32_t i = 0; i < EC_FOLD_IODS; i++) {
		iods[i].iod_name = *akey;
		iods[i].iod_type = DAOS_IOD_ARRAY;
		iods[i].iod_recxs = recxs;
		recxs += iods[i].iod_nr;
		if (iods[i].iod_nr > 0)
			iods[io->iod_nr++] = iods[i];
	}
}

int co_fn
ec_delta_base(struct vos_cont *vos, const struct vos_range *parity, uint32_t rec_size,
	      const struct ec_delta *delta, uint64_t delta_bytes, uint8_t *buf)
{
	const struct ec_key key = {.dkey = parity->dkey, .akey = parity->akey};
	const uint64_t len = parity->recx.rx_nr * rec_size;
	int rc;

	if (parity->recx.rx_idx < EC_PARITY_BIT || delta->off_bytes > len ||
	    delta_bytes > len - delta->off_bytes)
		return -DER_INVAL;
	if (ec_loses_for_good(vos))
		return -DER_NONEXIST;
	rc = ec_local_read(vos, &parity->oid, &key, &parity->recx, delta->base, rec_size, buf, NULL,
			   NULL);
	return rc == 0 || rc == -DER_NOMEM ? rc : -DER_NONEXIST;
}

/* Returns true if the write meets invariants 1 and 3 of README.md: the parity is as long as the
 * longest cell of its list, or whole without one, and comes with the hole over its stripe. */
static bool
is_whole_parity(const struct ec_layout *l, const struct ec_fold *f)
{
	const daos_recx_t stripe = ec_stripe_recx(l, f->stripe), *hole = &f->recxs[1];
	uint64_t reach = 0;

	for (const daos_recx_t *r = hole; r < hole + f->punch_nr; r++)
		if (r->rx_idx >= EC_EXTENTS_IDX)
			reach = MAX(reach, (r->rx_idx - EC_EXTENTS_IDX) % l->cell_rec + r->rx_nr);
	return f->data_nr == 1 && f->recxs->rx_idx == ec_parity_recx(l, f->stripe).rx_idx &&
	       f->recxs->rx_nr == (reach != 0 ? MIN(reach, l->cell_rec) : l->cell_rec) &&
	       f->punch_nr > 0 && hole->rx_idx == stripe.rx_idx && hole->rx_nr == stripe.rx_nr;
}

static int co_fn
update_begin(struct ec_write *w, struct vos_update **ret_up)
{
	if (w->begin != NULL)
		return w->begin(w->arg, w->g->vos, &w->io, ret_up);
	if (w->origin == EC_ORIGIN_LOCAL)
		return vos_copy_begin(w->g->vos, &w->io, ret_up);
	return vos_update_begin(w->g->vos, &w->io, ret_up);
}

/* Store the sum of the old parity and the delta. */
static int co_fn
delta_write(struct ec_write *w, const struct ec_fold *f, struct vos_update **ret_up)
{
	const struct vos_range parity = {w->io.oid, w->key.dkey, w->key.akey, f->recxs[0]};
	const uint64_t len = parity.recx.rx_nr * f->rec_size;
	struct iovec delta = {(void *)w->data, f->data_bytes};
	CLEANUP(freep)
	uint8_t *sum = mem_alloc(len + (w->pull != NULL ? f->data_bytes : 0));
	const struct iovec *iov;
	uint32_t nr;
	bool patches;
	int rc = 0;

	if (sum == NULL)
		return -DER_NOMEM;
	if (w->pull != NULL) {
		delta.iov_base = sum + len;
		rc = w->pull(w->arg, &delta, 1);
	}
	if (rc == 0)
		rc = ec_delta_base(w->g->vos, &parity, f->rec_size, &f->delta, delta.iov_len, sum);
	if (rc != 0)
		return rc;
	patches = ec_patch_plan(w, f, sum, delta.iov_base);
	if (patches)
		ec_patch_io(w, f);
	ec_add(delta.iov_len, delta.iov_base, sum + f->delta.off_bytes);
	rc = update_begin(w, ret_up);
	if (rc != 0)
		return rc;
	if (patches) {
		ec_patch_fill(w, f, sum, *ret_up);
		w->g->stats->patched_nr++;
	} else {
		iov = vos_update_iov(*ret_up, 0, &nr);
		iov_from_buf(iov, (int)nr, 0, sum, len);
	}
	return 0;
}

int co_fn
ec_write(struct ec_write *w, const struct ec_fold *f, struct vos_update **ret_up)
{
	const struct iovec *iov;
	uint32_t nr;
	int rc;

	INVARIANT(ec_is_parity(&w->g->l, w->g->me));
	INVARIANT(f->data_nr == 0 || f->recxs->rx_idx < EC_PARITY_BIT ||
		  is_whole_parity(&w->g->l, f));
	w->io.dkey = w->key.dkey;
	w->io.op_nr = ec_origin_op(w->origin);
	ec_fold_io(w->key.akey, f->rec_size, f->recxs, f->data_nr, f->data_nr + f->punch_nr,
		   w->iods, &w->io);
	if (f->data_nr > 0 && f->delta.base != 0)
		return delta_write(w, f, ret_up);
	rc = update_begin(w, ret_up);
	if (rc != 0 || f->data_nr == 0)
		return rc;
	iov = vos_update_iov(*ret_up, 0, &nr);
	if (w->pull != NULL)
		rc = w->pull(w->arg, iov, nr);
	else
		iov_from_buf(iov, (int)nr, 0, w->data, f->data_bytes);
	if (rc != 0)
		vos_update_cancel(steal_ptr(*ret_up));
	return rc;
}

/* --- cells of existing parity --- */

int co_fn
ec_write_extent(struct vos_cont *vos, struct vos_io io, daos_recx_t recx, uint64_t rec_size,
		const uint8_t *data)
{
	daos_iod_t iod = io.iods[0];

	iod.iod_size = rec_size;
	iod.iod_nr = 1;
	iod.iod_recxs = &recx;
	io.iods = &iod;
	return dtx_copy_write(vos, &io, data);
}

int co_fn
ec_write_holes(const struct ec_group *g, struct vos_io io, daos_recx_t cell,
	       const struct ec_extents *records)
{
	daos_recx_t recx;
	int rc = 0;

	io.op_nr = ec_origin_op(EC_ORIGIN_AGGREGATION);
	io.hold = 0;
	io.lost = false;
	while (rc == 0 && ec_extents_next_hole(records, &cell, &recx))
		rc = ec_write_extent(g->vos, io, recx, 0, NULL);
	io.hold = VOS_HOLD_PUNCHED;
	for (uint32_t i = 0; rc == 0 && ec_is_parity(&g->l, g->me) && i < records->nr; i++)
		rc = ec_write_extent(g->vos, io, listed(records->v[i]), 0, NULL);
	return rc;
}

int co_fn
ec_write_sent(struct vos_cont *vos, const struct ec_msg *m, uint16_t op_nr, const uint8_t *data)
{
	static const struct vos_order ignore_prepared = {
	    .flags = VOS_ORDER_IGNORE | VOS_ORDER_REPLAY | VOS_ORDER_ANEW};
	const daos_iod_t iod = {.iod_name = m->akey, .iod_type = DAOS_IOD_ARRAY};
	const struct vos_io io = {.oid = {.id = m->oid, .shard = m->shard},
				  .epoch = m->epoch,
				  .op_nr = op_nr,
				  .dkey = &m->dkey,
				  .iods = &iod,
				  .iod_nr = 1,
				  .lost = data == NULL,
				  .order = &ignore_prepared};

	return ec_write_extent(vos, io, m->recx, m->rec_size, data);
}
