/*
 * Where the records of an erasure-coded array are: pure arithmetic, the same for clients and
 * engines.
 *
 * The records of an array (one akey) are cut into cells of cell_rec records, k cells in a row are
 * a stripe. Cell c of a stripe is kept by member c of the redundancy group, at the records' own
 * index; members k .. k + p - 1 keep parity. The parity cell of a stripe is kept in the same akey,
 * as records at ec_parity_recx(): so users' records must lie below EC_PARITY_BIT.
 *
 * A single value is cut into k parts of the same size, the last one perhaps shorter, which the data
 * members keep, and parity members keep the parity of these, all as single values in the same akey.
 * A small one is copied instead: parity members and one data member have all of it.
 *
 * A cell has as many records as the container's ec_cell_sz says, whatever the size of a record (as
 * in DAOS, where the property counts bytes of byte arrays): so the place of a record does not
 * depend on a size that a reader may not know.
 */
#ifndef CLUSTER_EC_LAYOUT_H
#define CLUSTER_EC_LAYOUT_H

#include <stdint.h>
#include <daos_obj.h>

#include "cluster/map/map.h"

#define EC_PARITY_BIT (1ull << 63)

enum {
	EC_CELL_REC_DEFAULT = 131072,
	EC_CELL_REC_MAX = 1 << 30,
};

struct ec_layout {
	uint32_t k; /* data members */
	uint32_t p; /* parity members; 0: not erasure-coded */
	uint64_t cell_rec;
};

/* cell_sz: the property; 0: the default. -DER_INVAL: the class has no parity, or the cell is too
 * large. */
int ec_layout_init(struct ec_layout *l, const struct oclass_shape *shape, uint64_t cell_sz);

static inline uint64_t
ec_stripe_rec(const struct ec_layout *l)
{
	return l->k * l->cell_rec;
}

static inline uint64_t
ec_stripe_of(const struct ec_layout *l, uint64_t rec)
{
	return rec / ec_stripe_rec(l);
}

/* Is no record named twice for certain: extents ascend, no akey occurs twice? Only then an update
 * has parity for the whole stripes in it. */
bool ec_iods_plain(const daos_iod_t *iods, uint32_t iod_nr);

/* The data member that keeps a record. */
static inline uint32_t
ec_member_of(const struct ec_layout *l, uint64_t rec)
{
	return (uint32_t)(rec / l->cell_rec % l->k);
}

static inline bool
ec_is_parity(const struct ec_layout *l, uint32_t member)
{
	return member >= l->k;
}

/* All records of a stripe; those of one of its cells. */
static inline daos_recx_t
ec_stripe_recx(const struct ec_layout *l, uint64_t stripe)
{
	return (daos_recx_t){.rx_idx = stripe * ec_stripe_rec(l), .rx_nr = ec_stripe_rec(l)};
}

static inline daos_recx_t
ec_cell_recx(const struct ec_layout *l, uint64_t stripe, uint32_t member)
{
	return (daos_recx_t){.rx_idx = (stripe * l->k + member) * l->cell_rec,
			     .rx_nr = l->cell_rec};
}

/* The records at which parity members keep the parity cell of a stripe, and back. */
static inline daos_recx_t
ec_parity_recx(const struct ec_layout *l, uint64_t stripe)
{
	return (daos_recx_t){.rx_idx = EC_PARITY_BIT | stripe * l->cell_rec, .rx_nr = l->cell_rec};
}

static inline uint64_t
ec_parity_stripe(const struct ec_layout *l, uint64_t idx)
{
	return (idx & ~EC_PARITY_BIT) / l->cell_rec;
}

/* May a user's extent lie here? */
static inline bool
ec_recx_ok(const daos_recx_t *recx)
{
	return recx->rx_nr <= EC_PARITY_BIT && recx->rx_idx <= EC_PARITY_BIT - recx->rx_nr;
}

/*
 * Walk over the cells of an extent: `left` loses its first records up to the end of their cell,
 * which are returned in *ret_recx, the member that keeps them in *ret_member. False: nothing is
 * left.
 */
bool ec_next_cell(const struct ec_layout *l, daos_recx_t *left, uint32_t *ret_member,
		  daos_recx_t *ret_recx);

/* The whole stripes within an extent: how many (0: none), the first in *ret_first. */
uint64_t ec_whole_stripes(const struct ec_layout *l, const daos_recx_t *recx, uint64_t *ret_first);

/*
 * An extent as at most three parts: records before the first whole stripe, whole stripes, records
 * behind the last one. Without a whole stripe everything is in *ret_head. Parts that do not exist
 * have no records.
 */
void ec_split(const struct ec_layout *l, const daos_recx_t *recx, daos_recx_t *ret_head,
	      daos_recx_t *ret_whole, daos_recx_t *ret_tail);

/* Return how many records of an extent a data member keeps. */
uint64_t ec_member_rec_nr(const struct ec_layout *l, const daos_recx_t *recx, uint32_t member);

/* The data member that keeps a copy of the single values of a dkey, beside the parity members. It
 * and they know of every single value there was, of whatever form. */
uint32_t ec_single_member(daos_obj_id_t oid, const struct ec_layout *l, const void *dkey,
			  size_t len);

/*
 * Is a single value of so many bytes cut? Every member that takes part costs a durable write and
 * messages, whatever it keeps; so it must save more than a block of the device or two. The limits
 * are those of DAOS: 4 KiB, 8 KiB from 8 data members on, 12 KiB for 16.
 */
static inline bool
ec_single_cut(const struct ec_layout *l, uint64_t bytes)
{
	return bytes > (l->k / 8 + 1) * 4096ull;
}

/* Bytes of the parts of such a value but the last one, and of parity; of what one member keeps. */
static inline uint64_t
ec_part_max(const struct ec_layout *l, uint64_t bytes)
{
	return (bytes + l->k - 1) / l->k;
}

static inline uint64_t
ec_part_bytes(const struct ec_layout *l, uint64_t bytes, uint32_t member)
{
	uint64_t max = ec_part_max(l, bytes);

	return member + 1 == l->k ? bytes - member * max : max;
}

/* The members that keep something of an update without parity, as a mask: those with parity always
 * do. */
uint32_t ec_concerned(daos_obj_id_t oid, const struct ec_layout *l, const void *dkey, size_t len,
		      const daos_iod_t *iods, uint32_t iod_nr);

#endif
