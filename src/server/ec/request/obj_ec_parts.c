/*
 * An update of coded data, cut into what each member keeps (cluster/map/ec_layout.h):
 *
 *	data members	the records that they keep, at their own index
 *	parity members	of whole stripes that come with parity: the parity cell, and a hole over the
 *			stripe's own records, which drops what was kept there of it before; all
 *			other records (as_replicas: all), at their own index, as a copy
 *	with a delta	data members as for a whole stripe; parity members nothing here (stream.h)
 *	single values	parity members and one data member have the whole value; of a large one
 *			that comes with parity every data member has a part, the others the parity
 *	punched extents	data members that keep some of it: the extent; parity members: the extent,
 *			and the parity of the whole stripes in it
 *
 * So on a parity member what is visible at a record's own index is newer than the parity of its
 * stripe, and a stripe has parity only if all of it was there when that was made.
 *
 * Checksums are the client's: for each cell or part of one, and for parity cells, at the records
 * where they are stored (struct obj_sums). Each member gets those of its part. Copies of parts of
 * stripes, and parity of several stripes, are extents of several cells: where chunks would reach
 * across the borders of cells, they are cut there.
 */
#include "server/ec/request/obj_ec_parts.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/coding/csum.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/mem.h"
#include "store/vos/vos_pin.h"

static int
part_iod(struct obj_ec_part *p, const daos_iod_t *iod, uint64_t size)
{
	int rc = mem_grow(&p->iods, NULL, &p->iod_max, p->iod_nr + 1, sizeof(*p->iods));

	if (rc != 0)
		return rc;
	p->iods[p->iod_nr] = *iod;
	p->iods[p->iod_nr].iod_size = size;
	p->iods[p->iod_nr].iod_recxs = NULL;
	if (iod->iod_type == DAOS_IOD_ARRAY)
		p->iods[p->iod_nr].iod_nr = 0;
	p->iod_nr++;
	return 0;
}

/* An extent of the last iod. */
static int
part_recx(struct obj_ec_part *p, const daos_recx_t *recx)
{
	int rc = mem_grow(&p->recxs, NULL, &p->recx_max, p->recx_nr + 1, sizeof(*p->recxs));

	if (rc != 0)
		return rc;
	if (p->recx_nr == OBJ_RECX_MAX)
		return -DER_OVERFLOW;
	p->recxs[p->recx_nr++] = *recx;
	p->iods[p->iod_nr - 1].iod_nr++;
	return 0;
}

static int
part_data(struct obj_ec_part *p, uint8_t *at, uint64_t bytes)
{
	struct iovec *last = p->iov_nr > 0 ? &p->iov[p->iov_nr - 1] : NULL;
	int rc;

	p->bytes += bytes;
	if (last != NULL && (uint8_t *)last->iov_base + last->iov_len == at) {
		last->iov_len += bytes;
		return 0;
	}
	rc = mem_grow(&p->iov, NULL, &p->iov_max, p->iov_nr + 1, sizeof(*p->iov));
	if (rc != 0)
		return rc;
	p->iov[p->iov_nr++] = (struct iovec){.iov_base = at, .iov_len = bytes};
	return 0;
}

/* Where we are in what came. */
struct place {
	uint8_t *data;
	const uint8_t *sum; /* checksums, if all->sum_len is not 0 */
};

static uint64_t
chunk_recs(const struct obj_ec_parts *all, const daos_iod_t *iod)
{
	return csum_chunk_recs(all->sum_chunk, iod->iod_size);
}

static uint64_t
sums_bytes(const struct obj_ec_parts *all, const daos_iod_t *iod, const daos_recx_t *recx)
{
	return all->sum_len * csum_chunk_nr(recx->rx_idx, recx->rx_nr, chunk_recs(all, iod));
}

static int
part_sums(struct obj_ec_part *p, const uint8_t *sum, uint64_t bytes)
{
	int rc;

	if (bytes == 0)
		return 0;
	rc = mem_grow(&p->sums, NULL, &p->sums_max, (uint64_t)p->sums_nr + bytes, 1);
	if (rc != 0)
		return rc;
	memcpy(p->sums + p->sums_nr, sum, bytes);
	p->sums_nr += (uint32_t)bytes;
	return 0;
}

/* An extent with data and checksums, stepping over them. */
static int
part_extent(struct obj_ec_parts *all, struct obj_ec_part *p, const daos_iod_t *iod,
	    const daos_recx_t *recx, struct place *at)
{
	uint64_t bytes = recx->rx_nr * iod->iod_size, sum_bytes = sums_bytes(all, iod, recx);
	int rc = part_recx(p, recx);

	if (rc == 0)
		rc = part_data(p, at->data, bytes);
	if (rc == 0)
		rc = part_sums(p, at->sum, sum_bytes);
	at->data += bytes;
	if (sum_bytes > 0)
		at->sum += sum_bytes;
	return rc;
}

/* Step over a cell, or a part of one. */
static void
cell_skip(const struct obj_ec_parts *all, const daos_iod_t *iod, const daos_recx_t *cell,
	  struct place *at)
{
	at->data += cell->rx_nr * iod->iod_size;
	if (all->sum_len > 0)
		at->sum += sums_bytes(all, iod, cell);
}

static void
extent_skip(const struct obj_ec_parts *all, const daos_iod_t *iod, const daos_recx_t *recx,
	    struct place *at)
{
	daos_recx_t left = *recx, cell;
	uint32_t member;

	while (ec_next_cell(&all->ec, &left, &member, &cell))
		cell_skip(all, iod, &cell, at);
}

/* Do chunks that begin with a cell at or above record `base` end with one? */
static bool
cells_fit(const struct obj_ec_parts *all, const daos_iod_t *iod, uint64_t base)
{
	uint64_t recs = chunk_recs(all, iod);

	return all->sum_len == 0 || (all->ec.cell_rec % recs == 0 && base % recs == 0);
}

/* Steps over the parity. */
static int
cut_single(struct obj_ec_parts *all, const daos_iod_t *iod, struct place at, uint8_t **parity)
{
	const struct ec_layout *l = &all->ec;
	daos_iod_t part = *iod;
	int rc = 0;

	part.iod_flags |= vos_iod_part_of(iod->iod_size);
	for (uint32_t n = 0; rc == 0 && n < l->k + l->p; n++) {
		uint64_t bytes = ec_part_bytes(l, iod->iod_size, n);

		if (n == l->k)
			at.data = *parity;
		rc = part_iod(&all->part[n], &part, bytes);
		if (rc == 0)
			rc = part_data(&all->part[n], at.data, bytes);
		if (rc == 0)
			rc = part_sums(&all->part[n], at.sum, all->sum_len);
		at.data += bytes;
		if (all->sum_len > 0)
			at.sum += all->sum_len;
	}
	*parity = at.data;
	return rc;
}

/* A whole one, or none any more. others: those who keep nothing of it may have a part of an older
 * one, which goes. */
static int
split_single(struct obj_ec_parts *all, const daos_iod_t *iod, const struct place *at, bool others)
{
	const struct ec_layout *l = &all->ec;
	int rc = 0;

	for (uint32_t n = 0; rc == 0 && n < l->k + l->p; n++) {
		if (!ec_is_parity(l, n) && n != all->single) {
			if (others)
				rc = part_iod(&all->part[n], iod, 0);
			continue;
		}
		rc = part_iod(&all->part[n], iod, iod->iod_size);
		if (rc == 0 && iod->iod_size > 0)
			rc = part_data(&all->part[n], at->data, iod->iod_size);
		if (rc == 0 && iod->iod_size > 0)
			rc = part_sums(&all->part[n], at->sum, all->sum_len);
	}
	return rc;
}

/* On a data member, the stripes whose parity goes with the punch pin nothing (`whole`). The rest of
 * each extent does. */
static int
split_punch_cells(struct obj_ec_parts *all, const daos_iod_t *iod, uint32_t member, bool whole)
{
	const struct ec_layout *l = &all->ec;
	struct obj_ec_part *p = &all->part[member];
	daos_iod_t as = *iod;
	bool begun = false;
	int rc = 0;

	as.iod_flags = whole ? VOS_IOD_HOLDS_NOTHING : 0;
	for (const daos_recx_t *r = iod->iod_recxs; r < iod->iod_recxs + iod->iod_nr; r++) {
		uint64_t first, nr = all->as_replicas ? 0 : ec_whole_stripes(l, r, &first);
		const uint64_t lo = nr > 0 ? first * ec_stripe_rec(l) : r->rx_idx;
		const uint64_t hi = lo + nr * ec_stripe_rec(l);
		const daos_recx_t piece[] = {
		    {r->rx_idx, lo - r->rx_idx}, {lo, hi - lo}, {hi, r->rx_idx + r->rx_nr - hi}};

		for (uint32_t i = whole; rc == 0 && i < 3; i += 2) {
			if (piece[i].rx_nr == 0 || ec_member_rec_nr(l, &piece[i], member) == 0)
				continue;
			rc = begun ? 0 : part_iod(p, &as, 0);
			begun = true;
			p->hold |= !whole;
			if (rc == 0)
				rc = part_recx(p, &piece[i]);
		}
	}
	return rc;
}

static int
split_punch(struct obj_ec_parts *all, const daos_iod_t *iod)
{
	const struct ec_layout *l = &all->ec;
	int rc = 0;

	for (uint32_t n = 0; rc == 0 && n < l->k; n++) {
		rc = split_punch_cells(all, iod, n, true);
		if (rc == 0)
			rc = split_punch_cells(all, iod, n, false);
	}
	for (uint32_t n = l->k; rc == 0 && n < l->k + l->p; n++) {
		struct obj_ec_part *p = &all->part[n];

		for (uint32_t r = 0; rc == 0 && r < iod->iod_nr; r++) {
			const daos_recx_t *recx = &iod->iod_recxs[r];
			uint64_t first, nr = ec_whole_stripes(l, recx, &first);
			daos_recx_t parity = ec_parity_recx(l, first);

			if (r == 0)
				rc = part_iod(p, iod, 0);
			if (rc == 0)
				rc = part_recx(p, recx);
			parity.rx_nr *= nr;
			if (rc == 0 && nr > 0 && !all->as_replicas)
				rc = part_recx(p, &parity);
			p->hold = true;
		}
	}
	return rc;
}

/*
 * Extents, cell by cell, to those who keep the records: those of whole stripes that have parity, or
 * all others, which hold what they hide.
 */
static int
split_cells(struct obj_ec_parts *all, const daos_iod_t *iod, struct place at, bool parity,
	    bool whole)
{
	bool begun[OBJ_EC_MEMBER_MAX] = {false};
	daos_iod_t as = *iod;
	int rc = 0;

	as.iod_flags = whole ? VOS_IOD_HOLDS_NOTHING : 0;
	for (uint32_t r = 0; rc == 0 && r < iod->iod_nr; r++) {
		daos_recx_t left = iod->iod_recxs[r], cell;
		uint64_t first, nr = parity ? ec_whole_stripes(&all->ec, &left, &first) : 0;
		uint32_t member;

		while (rc == 0 && ec_next_cell(&all->ec, &left, &member, &cell)) {
			uint64_t stripe = ec_stripe_of(&all->ec, cell.rx_idx);
			struct obj_ec_part *p = &all->part[member];

			if ((nr > 0 && stripe >= first && stripe - first < nr) != whole) {
				cell_skip(all, iod, &cell, &at);
				continue;
			}
			if (!begun[member])
				rc = part_iod(p, &as, iod->iod_size);
			begun[member] = true;
			if (rc == 0)
				rc = part_extent(all, p, iod, &cell, &at);
			p->hold |= !whole;
		}
	}
	return rc;
}

/* Records as they are, to a parity member. Steps over them. */
static int
split_replica(struct obj_ec_parts *all, uint32_t n, const daos_iod_t *iod, const daos_recx_t *recx,
	      struct place *at)
{
	daos_recx_t left = *recx, cell;
	uint32_t member;
	int rc = 0;

	if (recx->rx_nr == 0)
		return 0;
	if (cells_fit(all, iod, 0))
		return part_extent(all, &all->part[n], iod, recx, at);
	while (rc == 0 && ec_next_cell(&all->ec, &left, &member, &cell))
		rc = part_extent(all, &all->part[n], iod, &cell, at);
	return rc;
}

/* The parity cells of one member, of some stripes. Steps over those of all members. */
static int
split_parity(struct obj_ec_parts *all, uint32_t n, const daos_iod_t *iod, uint64_t stripe,
	     uint64_t nr, struct place *at)
{
	bool fit = cells_fit(all, iod, EC_PARITY_BIT);
	struct obj_ec_part *p = &all->part[n];
	int rc = 0;

	for (uint64_t s = 0; rc == 0 && s < nr; s++) {
		daos_recx_t cell = ec_parity_recx(&all->ec, stripe + s);

		for (uint32_t i = 0; i < all->ec.p; i++) {
			if (rc == 0 && all->ec.k + i == n)
				rc = part_extent(all, p, iod, &cell, at);
			else
				cell_skip(all, iod, &cell, at);
		}
		if (rc == 0 && s > 0 && fit) { /* one extent with the one before */
			p->recx_nr--;
			p->recxs[p->recx_nr - 1].rx_nr += cell.rx_nr;
			p->iods[p->iod_nr - 1].iod_nr--;
		}
	}
	return rc;
}

/* What a parity member gets of an extent: copies of parts of stripes, parity of whole ones. */
static int
split_copy(struct obj_ec_parts *all, uint32_t n, const daos_iod_t *iod, const daos_recx_t *recx,
	   struct place at, struct place parity)
{
	daos_recx_t head, whole, tail;
	int rc;

	if (parity.data == NULL || all->as_replicas)
		return split_replica(all, n, iod, recx, &at);
	ec_split(&all->ec, recx, &head, &whole, &tail);
	rc = split_replica(all, n, iod, &head, &at);
	if (rc == 0 && whole.rx_nr > 0)
		rc = split_parity(all, n, iod, ec_stripe_of(&all->ec, whole.rx_idx),
				  whole.rx_nr / ec_stripe_rec(&all->ec), &parity);
	extent_skip(all, iod, &whole, &at);
	return rc != 0 ? rc : split_replica(all, n, iod, &tail, &at);
}

/* What a parity member forgets: the records of whole stripes, which it has parity of now. */
static int
split_drop(struct obj_ec_parts *all, uint32_t n, const daos_iod_t *iod)
{
	struct obj_ec_part *p = &all->part[n];
	bool begun = false;
	int rc = 0;

	for (uint32_t r = 0; rc == 0 && r < iod->iod_nr; r++) {
		daos_recx_t head, whole, tail;

		ec_split(&all->ec, &iod->iod_recxs[r], &head, &whole, &tail);
		if (whole.rx_nr == 0)
			continue;
		if (!begun)
			rc = part_iod(p, iod, 0);
		begun = true;
		if (rc == 0)
			rc = part_recx(p, &whole);
	}
	return rc;
}

/* Steps over the data, and over the parity (its data is NULL if it has none). */
static int
split_extents(struct obj_ec_parts *all, const daos_iod_t *iod, struct place *at,
	      struct place *parity_at)
{
	const struct ec_layout *l = &all->ec;
	struct place parity = *parity_at, begin = *at;
	int rc = 0;

	for (uint32_t n = l->k; rc == 0 && n < l->k + l->p; n++)
		rc = part_iod(&all->part[n], iod, iod->iod_size);
	for (uint32_t r = 0; rc == 0 && r < iod->iod_nr; r++) {
		const daos_recx_t *recx = &iod->iod_recxs[r];
		uint64_t first, stripes = ec_whole_stripes(l, recx, &first);

		for (uint32_t n = l->k; rc == 0 && n < l->k + l->p; n++)
			rc = split_copy(all, n, iod, recx, *at, parity);
		extent_skip(all, iod, recx, at);
		for (uint64_t s = 0; parity.data != NULL && s < stripes * l->p; s++) {
			daos_recx_t cell = ec_parity_recx(l, first + s / l->p);

			cell_skip(all, iod, &cell, &parity);
		}
	}
	for (uint32_t n = l->k;
	     rc == 0 && parity.data != NULL && !all->as_replicas && n < l->k + l->p; n++)
		rc = split_drop(all, n, iod);
	if (rc == 0 && parity.data != NULL)
		rc = split_cells(all, iod, begin, true, true);
	if (rc == 0)
		rc = split_cells(all, iod, begin, parity.data != NULL, false);
	*parity_at = parity;
	return rc;
}

/* Records that get parity from a delta, to their data members. Steps over them. A part of a cell is
 * pinned, because merging it with a later write would raise its epoch above the parity's. */
static int
split_streamed(struct obj_ec_parts *all, const daos_iod_t *iod, daos_recx_t left, struct place *at)
{
	daos_iod_t as = *iod;
	daos_recx_t cell;
	uint32_t member;
	int rc = 0;

	while (rc == 0 && ec_next_cell(&all->ec, &left, &member, &cell)) {
		as.iod_flags =
		    VOS_IOD_HOLDS_NOTHING | (cell.rx_nr < all->ec.cell_rec ? VOS_IOD_PINNED : 0);
		rc = part_iod(&all->part[member], &as, iod->iod_size);
		if (rc == 0)
			rc = part_extent(all, &all->part[member], iod, &cell, at);
	}
	return rc;
}

/* The same as split_extents(), for the one extent of an update with deltas. */
static int
split_stream(struct obj_ec_parts *all, const daos_iod_t *iod, struct place *at,
	     struct place *parity)
{
	const struct obj_delta *delta = all->deltas->v, *end = delta + all->deltas->nr;
	daos_recx_t between = iod->iod_recxs[0];
	daos_iod_t rest = *iod;
	int rc = 0;

	for (; rc == 0 && delta < end && delta->recx.rx_idx == between.rx_idx; delta++) {
		rc = split_streamed(all, iod, delta->recx, at);
		between.rx_idx += delta->recx.rx_nr;
		between.rx_nr -= delta->recx.rx_nr;
	}
	between.rx_nr -= delta < end ? delta->recx.rx_nr : 0;
	rest.iod_recxs = &between;
	rest.iod_nr = between.rx_nr > 0;
	if (rc == 0)
		rc = split_extents(all, &rest, at, parity);
	return rc == 0 && delta < end ? split_streamed(all, iod, delta->recx, at) : rc;
}

/* Steps over the data, and over the parity (NULL: it has none). */
static int
split_array(struct obj_ec_parts *all, const daos_iod_t *iod, struct place *at,
	    uint8_t **parity_data)
{
	struct place parity = *at;
	int rc;

	for (uint32_t r = 0; r < iod->iod_nr; r++) /* checksums of parity follow those of data */
		extent_skip(all, iod, &iod->iod_recxs[r], &parity);
	parity.data = *parity_data;
	rc = (all->deltas != NULL ? split_stream : split_extents)(all, iod, at, &parity);
	*parity_data = parity.data;
	return rc;
}

/* Bytes of the checksums of an iod of a part. */
static uint32_t
iod_sums(const struct obj_ec_parts *all, const daos_iod_t *iod)
{
	uint64_t bytes = 0;

	if (iod->iod_size == 0)
		return 0;
	if (iod->iod_type == DAOS_IOD_SINGLE)
		return all->sum_len;
	for (uint32_t i = 0; i < iod->iod_nr; i++)
		bytes += sums_bytes(all, iod, &iod->iod_recxs[i]);
	return (uint32_t)bytes;
}

/* The extents of a part's iods are where they will stay; so is its memory. */
static int
part_settle(const struct obj_ec_parts *all, struct obj_ec_part *p)
{
	daos_recx_t *recxs = p->recxs;

	if (all->sum_len > 0 && p->iod_nr > 0) {
		p->iod_sums = mem_calloc(p->iod_nr, sizeof(*p->iod_sums));
		if (p->iod_sums == NULL)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < p->iod_nr; i++) {
		if (p->iods[i].iod_type == DAOS_IOD_ARRAY) {
			p->iods[i].iod_recxs = recxs;
			recxs += p->iods[i].iod_nr;
		}
		if (p->iod_sums != NULL)
			p->iod_sums[i] = iod_sums(all, &p->iods[i]);
	}
	if (p->iov_nr <= OBJ_EC_PIECE_MAX)
		return 0;
	p->flat = mem_alloc(p->bytes);
	if (p->flat == NULL)
		return -DER_NOMEM;
	iov_to_buf(p->iov, (int)p->iov_nr, 0, p->flat, p->bytes);
	p->iov[0] = (struct iovec){.iov_base = p->flat, .iov_len = p->bytes};
	p->iov_nr = 1;
	return 0;
}

/* A parity member that gets the parity of a stripe also gets a hole over its replicas. */
static bool
has_holes_under_parity(const struct ec_layout *l, const struct obj_ec_part *p)
{
	unsigned __int128 parity_rec = 0, hole_rec = 0;

	for (const daos_iod_t *iod = p->iods; iod < p->iods + p->iod_nr; iod++) {
		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			const daos_recx_t *recx = &iod->iod_recxs[r];

			if (iod->iod_size != 0 && recx->rx_idx >= EC_PARITY_BIT)
				parity_rec += recx->rx_nr;
			else if (iod->iod_size == 0 && recx->rx_idx < EC_PARITY_BIT)
				hole_rec += recx->rx_nr;
		}
	}
	return hole_rec >= parity_rec * l->k;
}

int
obj_ec_parts_make(struct obj_ec_parts *all, const struct obj_rw *m, uint8_t *data, uint8_t *parity,
		  const struct obj_sums_in *sums)
{
	struct place at = {.data = data};
	int rc = 0;

	all->part = mem_calloc(all->ec.k + all->ec.p, sizeof(*all->part));
	if (all->part == NULL)
		return -DER_NOMEM;
	all->single = ec_single_member(m->head.oid, &all->ec, m->dkey.iov_buf, m->dkey.iov_len);
	for (uint32_t i = 0; rc == 0 && i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];

		at.sum = all->sum_len > 0 ? sums->iods[i].sum : NULL;
		if (iod->iod_type == DAOS_IOD_SINGLE) {
			bool others =
			    iod->iod_size == 0 || (all->was_cut != NULL && all->was_cut[i]);

			if (parity != NULL && ec_single_cut(&all->ec, iod->iod_size))
				rc = cut_single(all, iod, at, &parity);
			else
				rc = split_single(all, iod, &at, others);
			at.data += iod->iod_size;
		} else if (iod->iod_size == 0) {
			rc = split_punch(all, iod);
		} else {
			rc = split_array(all, iod, &at, &parity);
		}
	}
	for (uint32_t n = 0; rc == 0 && n < all->ec.k + all->ec.p; n++) {
		rc = part_settle(all, &all->part[n]);
		INVARIANT(rc != 0 || has_holes_under_parity(&all->ec, &all->part[n]));
		if (all->part[n].iod_nr > 0 || ec_is_parity(&all->ec, n))
			all->among |= 1u << n;
	}
	return rc;
}

void
obj_ec_parts_fini(struct obj_ec_parts *all)
{
	for (uint32_t n = 0; all->part != NULL && n < all->ec.k + all->ec.p; n++) {
		struct obj_ec_part *p = &all->part[n];

		free(p->iods);
		free(p->recxs);
		free(p->iov);
		free(p->flat);
		free(p->sums);
		free(p->iod_sums);
		free(p->vos_sums);
	}
	free(all->part);
}

int
obj_ec_part_sums(struct obj_ec_part *p, const struct vos_iod_sums **ret_sums)
{
	const uint8_t *sum = p->sums;

	*ret_sums = p->vos_sums;
	if (p->iod_sums == NULL || p->vos_sums != NULL)
		return 0;
	p->vos_sums = mem_calloc(p->iod_nr, sizeof(*p->vos_sums));
	if (p->vos_sums == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < p->iod_nr; i++) {
		if (p->iod_sums[i] == 0)
			continue;
		p->vos_sums[i] = (struct vos_iod_sums){.sum = sum, .bytes = p->iod_sums[i]};
		sum += p->iod_sums[i];
	}
	*ret_sums = p->vos_sums;
	return 0;
}

int
obj_ec_part_fill(const struct obj_ec_part *p, struct vos_update *up)
{
	const struct iovec *iov;
	struct iovec *tmp;
	uint32_t nr;
	int rc = update_iovs(up, p->iod_nr, &iov, &nr, &tmp);

	if (rc != 0)
		return rc;
	iov_copy(iov, (int)nr, 0, p->iov, (int)p->iov_nr, 0, p->bytes);
	free(tmp);
	return 0;
}
