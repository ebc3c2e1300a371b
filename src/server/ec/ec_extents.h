/*
 * The extent list of a stripe's parity: the records that existed when it was computed. The parity
 * encodes all other records as zeros. See README.md, "Incomplete stripes".
 */
#ifndef SERVER_EC_EXTENTS_H
#define SERVER_EC_EXTENTS_H

#include "base/codec.h"
#include "cluster/map/ec_layout.h"
#include "store/vos/vos.h"

/* The list is stored on the parity members, as one pinned tombstone for each extent, at the
 * parity's epoch. A tombstone's record index is the extent's plus this offset. All parity lies
 * below it. */
#define EC_EXTENTS_IDX (7ull << 61)
/* Stripes from this record on have no room for a list. */
#define EC_EXTENTS_REC_MAX (1ull << 60)

enum {
	EC_EXTENTS_MAX = 1024,                          /* extents of a stored list */
	EC_EXTENTS_BYTES_MAX = 2 + EC_EXTENTS_MAX * 10, /* bytes of a list in a message */
};

/* A list without extents stands for a complete stripe, and so does NULL. */
struct ec_extents {
	daos_recx_t *v; /* ascending and not adjacent, all in one stripe */
	uint32_t nr, cap;
	uint64_t rec_nr;    /* the number of records in all extents */
	daos_recx_t parity; /* the range of the parity cell that is stored */
};

void ec_extents_fini(struct ec_extents *e);
/* Append an extent that is not empty. */
int ec_extents_add(struct ec_extents *e, const struct ec_layout *l, daos_recx_t recx);

/* Return the next stored extent within `left`, which lies in the stripe or in its parity cell, and
 * advance `left` past it. Return false if there is none. */
bool ec_extents_next(const struct ec_extents *e, daos_recx_t *left, daos_recx_t *ret_recx);
/* Do the same for the holes between the stored extents. */
bool ec_extents_next_hole(const struct ec_extents *e, daos_recx_t *left, daos_recx_t *ret_recx);
/* Return how many of these records are stored. */
uint64_t ec_extents_count(const struct ec_extents *e, daos_recx_t recx);

/* On a parity member, read the list of a stripe's parity of that epoch. array->recx is ignored. VOS
 * drops a list together with its parity, so the caller must check afterwards that the parity still
 * exists. */
int co_fn ec_extents_load(struct vos_cont *vos, const struct vos_range *array,
			  const struct ec_layout *l, uint64_t stripe, uint64_t epoch,
			  struct ec_extents *ret_e);

void ec_extents_encode(struct codec_wr *w, const struct ec_layout *l, const struct ec_extents *e);
/* Decode a list of extents. -DER_PROTO: it is no list of that stripe. */
int ec_extents_decode(struct codec_rd *rd, const struct ec_layout *l, uint64_t stripe,
		      struct ec_extents *ret_e);

#endif
