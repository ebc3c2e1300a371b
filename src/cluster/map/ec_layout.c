/* Layout of erasure-coded arrays; see ec_layout.h. */
#include "cluster/map/ec_layout.h"

#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "proto/object/summary_defs.h"

int
ec_layout_init(struct ec_layout *l, const struct oclass_shape *shape, uint64_t cell_sz)
{
	if (shape->parity_nr == 0 || cell_sz > EC_CELL_REC_MAX)
		return -DER_INVAL;
	l->k = shape->data_nr;
	l->p = shape->parity_nr;
	l->cell_rec = cell_sz != 0 ? cell_sz : EC_CELL_REC_DEFAULT;
	return 0;
}

bool
ec_next_cell(const struct ec_layout *l, daos_recx_t *left, uint32_t *ret_member,
	     daos_recx_t *ret_recx)
{
	uint64_t nr = l->cell_rec - left->rx_idx % l->cell_rec;

	if (left->rx_nr == 0)
		return false;
	if (nr > left->rx_nr)
		nr = left->rx_nr;
	*ret_member = ec_member_of(l, left->rx_idx);
	*ret_recx = (daos_recx_t){.rx_idx = left->rx_idx, .rx_nr = nr};
	left->rx_idx += nr;
	left->rx_nr -= nr;
	return true;
}

uint64_t
ec_whole_stripes(const struct ec_layout *l, const daos_recx_t *recx, uint64_t *ret_first)
{
	uint64_t rec = ec_stripe_rec(l);
	uint64_t first = recx->rx_idx / rec + (recx->rx_idx % rec != 0);
	uint64_t end = (recx->rx_idx + recx->rx_nr) / rec;

	*ret_first = first;
	return end > first ? end - first : 0;
}

void
ec_split(const struct ec_layout *l, const daos_recx_t *recx, daos_recx_t *ret_head,
	 daos_recx_t *ret_whole, daos_recx_t *ret_tail)
{
	uint64_t first, nr = ec_whole_stripes(l, recx, &first);
	uint64_t end = recx->rx_idx + recx->rx_nr;
	uint64_t begin = first * ec_stripe_rec(l), whole = nr * ec_stripe_rec(l);

	*ret_head = *recx;
	*ret_whole = *ret_tail = (daos_recx_t){.rx_idx = end};
	if (nr == 0)
		return;
	ret_head->rx_nr = begin - recx->rx_idx;
	*ret_whole = (daos_recx_t){.rx_idx = begin, .rx_nr = whole};
	*ret_tail = (daos_recx_t){.rx_idx = begin + whole, .rx_nr = end - begin - whole};
}

/* Records below rec that a member keeps. */
static uint64_t
member_below(const struct ec_layout *l, uint64_t rec, uint32_t member)
{
	uint64_t in = rec % ec_stripe_rec(l), off = member * l->cell_rec;
	uint64_t part = in > off ? in - off : 0;

	return rec / ec_stripe_rec(l) * l->cell_rec + (part < l->cell_rec ? part : l->cell_rec);
}

uint64_t
ec_member_rec_nr(const struct ec_layout *l, const daos_recx_t *recx, uint32_t member)
{
	return member_below(l, recx->rx_idx + recx->rx_nr, member) -
	       member_below(l, recx->rx_idx, member);
}

bool
ec_iods_plain(const daos_iod_t *iods, uint32_t iod_nr)
{
	for (uint32_t i = 0; i < iod_nr; i++) {
		const daos_iod_t *iod = &iods[i];

		for (uint32_t j = 0; j < i; j++) {
			if (iod->iod_name.iov_len == iods[j].iod_name.iov_len &&
			    memcmp(iod->iod_name.iov_buf, iods[j].iod_name.iov_buf,
				   iod->iod_name.iov_len) == 0)
				return false;
		}
		for (uint32_t r = 1; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			const daos_recx_t *prev = &iod->iod_recxs[r - 1];

			if (iod->iod_recxs[r].rx_idx < prev->rx_idx + prev->rx_nr)
				return false;
		}
	}
	return true;
}

uint32_t
ec_single_member(daos_obj_id_t oid, const struct ec_layout *l, const void *dkey, size_t len)
{
	if (oid_is_summary(oid)) { /* the member that leads when no parity member does */
		const struct oclass_shape shape = {
		    .group_size = l->k + l->p, .data_nr = l->k, .parity_nr = l->p};

		return place_turn(&shape, place_leader(oid, &shape, NULL, 0), l->p);
	}
	return (uint32_t)(hash_bytes(dkey, len, hash_combine(oid.lo, oid.hi)) % l->k);
}

uint32_t
ec_concerned(daos_obj_id_t oid, const struct ec_layout *l, const void *dkey, size_t len,
	     const daos_iod_t *iods, uint32_t iod_nr)
{
	uint32_t mask = ((1u << l->p) - 1) << l->k;

	for (uint32_t i = 0; i < iod_nr; i++) {
		const daos_iod_t *iod = &iods[i];

		if (iod->iod_type != DAOS_IOD_ARRAY) {
			/* who removes it does not know who keeps a part */
			mask |= iod->iod_size == 0 ? (1u << l->k) - 1
						   : 1u << ec_single_member(oid, l, dkey, len);
			continue;
		}
		for (uint32_t r = 0; r < iod->iod_nr; r++)
			for (uint32_t m = 0; m < l->k; m++)
				if (ec_member_rec_nr(l, &iod->iod_recxs[r], m) > 0)
					mask |= 1u << m;
	}
	return mask;
}
