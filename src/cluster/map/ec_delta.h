/*
 * Deltas: the parity of a write that covers only a part of a stripe, with zeros for all other
 * records. The code is linear, so a parity member can add a delta to its parity if the write fills
 * a hole. server/ec/request/README.md has the protocol.
 */
#ifndef CLUSTER_EC_DELTA_H
#define CLUSTER_EC_DELTA_H

#include "cluster/map/ec_layout.h"

enum {
	EC_DELTA_MAX = 2,                  /* an extent has a partial stripe at each end */
	EC_DELTA_CELL_BYTES_MAX = 1 << 20, /* larger cells get no deltas */
};

/* Get the parts of an extent that cover a stripe only partly, in ascending order, and return their
 * number. */
static inline uint32_t
ec_delta_pieces(const struct ec_layout *l, const daos_recx_t *recx, daos_recx_t ret[EC_DELTA_MAX])
{
	const uint64_t size = ec_stripe_rec(l), end = recx->rx_idx + recx->rx_nr;
	const uint64_t first_end = recx->rx_idx - recx->rx_idx % size + size;
	uint32_t nr = 0;

	if (end <= first_end) {
		ret[0] = *recx;
		return recx->rx_nr > 0 && recx->rx_nr < size;
	}
	if (recx->rx_idx % size != 0)
		ret[nr++] = (daos_recx_t){recx->rx_idx, first_end - recx->rx_idx};
	if (end % size != 0)
		ret[nr++] = (daos_recx_t){end - end % size, end % size};
	return nr;
}

/* Return the records of the parity cell that a piece changes, counted from the cell's start. */
static inline daos_recx_t
ec_delta_range(const struct ec_layout *l, const daos_recx_t *piece)
{
	const uint64_t off = piece->rx_idx % l->cell_rec;

	return off + piece->rx_nr <= l->cell_rec ? (daos_recx_t){off, piece->rx_nr}
						 : (daos_recx_t){0, l->cell_rec};
}

/* May an update with these iods have deltas? */
static inline bool
ec_delta_suits(const struct ec_layout *l, const daos_iod_t *iods, uint32_t iod_nr)
{
	return iod_nr == 1 && iods->iod_type == DAOS_IOD_ARRAY && iods->iod_nr == 1 &&
	       iods->iod_size > 0 && iods->iod_size <= EC_DELTA_CELL_BYTES_MAX / l->cell_rec;
}

#endif
