/*
 * The extent list of a stripe's parity: the records that existed when it was computed. The parity
 * encodes all other records as zeros. See README.md, "Incomplete stripes".
 */
#ifndef SERVER_EC_EXTENTS_H
#define SERVER_EC_EXTENTS_H

#include "base/codec.h"
#include "cluster/map/ec_layout.h"
#include "store/vos/vos_modified.h"

/* A parity member stores each extent as a pinned tombstone of the parity's epoch, at this record
 * plus the extent's own. Parity ends below it. */
#define EC_EXTENTS_IDX (7ull << 61)
/* Stripes from this record on have no room for a list. */
#define EC_EXTENTS_REC_MAX (1ull << 60)

enum {
	EC_EXTENTS_MAX = 1024,                          /* of a stored list */
	EC_EXTENTS_BYTES_MAX = 2 + EC_EXTENTS_MAX * 10, /* of an encoded one */
};

/* The operation number of parity that a member has encoded without the other parity members
 * (ec_encode.c). Its repairs have the following numbers. */
enum { EC_OP_ALONE = VOS_OP_ENCODING_APART };

static inline bool
ec_op_is_alone(uint32_t op)
{
	return op >= EC_OP_ALONE && op < VOS_OP_ENCODING_END;
}

/* A list without extents stands for a complete stripe, and so does NULL. */
struct ec_extents {
	daos_recx_t *v; /* ascending and not adjacent, all in one stripe */
	uint32_t nr, cap;
	uint64_t rec_nr;    /* of all extents */
	daos_recx_t parity; /* the stored part of the parity cell */
};

void ec_extents_fini(struct ec_extents *e);
/* Append an extent that is not empty. */
int ec_extents_add(struct ec_extents *e, const struct ec_layout *l, daos_recx_t recx);

/* Walk over the stored records of `left`, which lies in the stripe or in its parity cell. `left`
 * loses everything up to the end of the result. False: there are no more. */
bool ec_extents_next(const struct ec_extents *e, daos_recx_t *left, daos_recx_t *ret_recx);
/* The same for the records that are not stored. */
bool ec_extents_next_gap(const struct ec_extents *e, daos_recx_t *left, daos_recx_t *ret_recx);
/* Return how many of these records are stored. */
uint64_t ec_extents_count(const struct ec_extents *e, daos_recx_t recx);

/* On a parity member, read the list of a stripe's parity of that epoch. array->recx is ignored. VOS
 * drops a list with its parity, so the result counts only if the parity is in force afterwards. */
int co_fn ec_extents_load(struct vos_cont *vos, const struct vos_range *array,
			  const struct ec_layout *l, uint64_t stripe, uint64_t epoch,
			  struct ec_extents *ret_e);

void ec_extents_encode(struct codec_wr *w, const struct ec_layout *l, const struct ec_extents *e);
/* Decode a list of extents. -DER_PROTO: it is no list of that stripe. */
int ec_extents_decode(struct codec_rd *rd, const struct ec_layout *l, uint64_t stripe,
		      struct ec_extents *ret_e);

#endif
