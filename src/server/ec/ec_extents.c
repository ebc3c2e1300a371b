/*
 * Builds, searches, loads and sends the extent lists of incomplete stripes. Such a list says which
 * records existed when the stripe's parity was computed, so that a reconstruction can tell a hole
 * from zeros. EC aggregation builds the lists; degraded reads, scrubs and rebuilds use them.
 *
 * A list is stored as tombstones, because those need only the index: size queries read no data, and
 * nothing needs a checksum or a repair. The tombstones lie at EC_EXTENTS_IDX, where no write of a
 * user can replace them.
 *
 * In a message, a list is its length, and then each extent's offset in the stripe and its length,
 * all as varints.
 */
#include "server/ec/ec_extents.h"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/invariant.h"
#include "base/mem.h"

static uint64_t
end_of(const daos_recx_t *recx)
{
	return recx->rx_idx + recx->rx_nr;
}

static daos_recx_t
between(uint64_t lo, uint64_t hi)
{
	return (daos_recx_t){.rx_idx = lo, .rx_nr = hi - lo};
}

void
ec_extents_fini(struct ec_extents *e)
{
	free(e->v);
	*e = (struct ec_extents){0};
}

int
ec_extents_add(struct ec_extents *e, const struct ec_layout *l, daos_recx_t recx)
{
	uint64_t reach = MIN(recx.rx_idx % l->cell_rec + recx.rx_nr, l->cell_rec);

	INVARIANT(recx.rx_nr > 0 && (e->nr == 0 || end_of(&e->v[e->nr - 1]) <= recx.rx_idx));
	INVARIANT(ec_stripe_of(l, end_of(&recx) - 1) ==
		  ec_stripe_of(l, e->nr > 0 ? e->v[0].rx_idx : recx.rx_idx));
	if (e->nr > 0 && end_of(&e->v[e->nr - 1]) == recx.rx_idx) {
		e->v[e->nr - 1].rx_nr += recx.rx_nr;
	} else {
		int rc = mem_grow(&e->v, NULL, &e->cap, e->nr + 1ull, sizeof(*e->v));

		if (rc != 0)
			return rc;
		e->v[e->nr++] = recx;
	}
	e->rec_nr += recx.rx_nr;
	e->parity.rx_idx = ec_parity_recx(l, ec_stripe_of(l, recx.rx_idx)).rx_idx;
	e->parity.rx_nr = MAX(e->parity.rx_nr, reach);
	return 0;
}

/* Return the first stored extent that ends above a record, or NULL. */
static const daos_recx_t *
first_above(const struct ec_extents *e, uint64_t idx)
{
	uint32_t pos;

	if (idx >= EC_PARITY_BIT)
		return idx < end_of(&e->parity) ? &e->parity : NULL;
	pos = BISECT(i, 0, e->nr, end_of(&e->v[i]) <= idx);
	return pos < e->nr ? &e->v[pos] : NULL;
}

bool
ec_extents_next(const struct ec_extents *e, daos_recx_t *left, daos_recx_t *ret_recx)
{
	const daos_recx_t *found = e == NULL || e->nr == 0 ? left : first_above(e, left->rx_idx);
	uint64_t end = end_of(left);

	if (left->rx_nr == 0 || found == NULL || found->rx_idx >= end)
		return false;
	*ret_recx = between(MAX(found->rx_idx, left->rx_idx), MIN(end_of(found), end));
	*left = between(end_of(ret_recx), end);
	return true;
}

bool
ec_extents_next_hole(const struct ec_extents *e, daos_recx_t *left, daos_recx_t *ret_recx)
{
	while (left->rx_nr > 0) {
		uint64_t pos = left->rx_idx, end = end_of(left);
		daos_recx_t stored = {.rx_idx = end};

		(void)ec_extents_next(e, left, &stored);
		if (stored.rx_idx > pos) {
			*ret_recx = between(pos, stored.rx_idx);
			*left = between(stored.rx_idx, end);
			return true;
		}
	}
	return false;
}

uint64_t
ec_extents_count(const struct ec_extents *e, daos_recx_t recx)
{
	daos_recx_t stored;
	uint64_t nr = 0;

	while (ec_extents_next(e, &recx, &stored))
		nr += stored.rx_nr;
	return nr;
}

int co_fn
ec_extents_load(struct vos_cont *vos, const struct vos_range *array, const struct ec_layout *l,
		uint64_t stripe, uint64_t epoch, struct ec_extents *ret_e)
{
	/* The caller has seen the parity, and its list is never stored later, so prepared
	 * transactions do not matter. */
	static const struct vos_order ignore_prepared = {.flags =
							     VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};
	struct vos_range range = *array;
	struct vos_part *tombstones = NULL;
	uint32_t nr = 0;
	int rc;

	*ret_e = (struct ec_extents){0};
	if (stripe >= ec_stripe_of(l, EC_EXTENTS_REC_MAX))
		return 0;
	range.recx = ec_stripe_recx(l, stripe);
	range.recx.rx_idx += EC_EXTENTS_IDX;
	rc = vos_all_at(vos, &range, epoch, &ignore_prepared, &tombstones, &nr);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		tombstones[i].recx.rx_idx -= EC_EXTENTS_IDX;
		rc = ec_extents_add(ret_e, l, tombstones[i].recx);
	}
	free(tombstones);
	/* Tombstones over the whole stripe are no list. They come from a punch of the key at the
	 * epoch of a full-stripe write. */
	if (rc != 0 || ret_e->rec_nr == ec_stripe_rec(l))
		ec_extents_fini(ret_e);
	return rc;
}

void
ec_extents_encode(struct codec_wr *w, const struct ec_layout *l, const struct ec_extents *e)
{
	codec_wr_varint(w, e->nr);
	for (uint32_t i = 0; i < e->nr; i++) {
		codec_wr_varint(w, e->v[i].rx_idx % ec_stripe_rec(l));
		codec_wr_varint(w, e->v[i].rx_nr);
	}
}

int
ec_extents_decode(struct codec_rd *rd, const struct ec_layout *l, uint64_t stripe,
		  struct ec_extents *ret_e)
{
	uint64_t nr = codec_rd_varint_max(rd, EC_EXTENTS_MAX), size = ec_stripe_rec(l), pos = 0;
	int rc = rd->err != 0 ? -DER_PROTO : 0;

	*ret_e = (struct ec_extents){0};
	for (uint64_t i = 0; rc == 0 && i < nr; i++) {
		uint64_t off = codec_rd_varint_max(rd, size);
		uint64_t len = codec_rd_varint_max(rd, size);

		if (rd->err != 0 || off < pos || len == 0 || off + len > size ||
		    stripe >= ec_stripe_of(l, EC_EXTENTS_REC_MAX))
			rc = -DER_PROTO;
		else
			rc = ec_extents_add(ret_e, l, (daos_recx_t){stripe * size + off, len});
		pos = off + len;
	}
	if (rc != 0)
		ec_extents_fini(ret_e);
	return rc;
}
