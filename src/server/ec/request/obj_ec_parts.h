/*
 * What each member keeps of an update of coded data.
 */
#ifndef SERVER_OBJECT_OBJ_EC_PARTS_H
#define SERVER_OBJECT_OBJ_EC_PARTS_H

#include "cluster/map/ec_layout.h"
#include "server/object/obj_internal.h"

enum {
	OBJ_EC_MEMBER_MAX = 32,
	OBJ_EC_PIECE_MAX = 64, /* pieces of memory of one part; more are put together */
};

struct obj_ec_part {
	daos_iod_t *iods; /* iod_recxs is set when all are there */
	uint32_t iod_nr, iod_max;
	daos_recx_t *recxs;
	uint32_t recx_nr, recx_max;
	struct iovec *iov; /* the data, in the memory that was cut */
	uint32_t iov_nr, iov_max;
	uint64_t bytes;
	uint8_t *flat; /* iov in one piece, when it had too many */
	uint8_t *sums; /* checksums, in the order of the extents */
	uint32_t sums_nr, sums_max;
	uint32_t *iod_sums;            /* bytes of them per iod; NULL: there are none */
	struct vos_iod_sums *vos_sums; /* of obj_ec_part_sums() */
	bool hold;                     /* as obj_ec_hold() says */
};

struct obj_ec_parts {
	/* filled in before */
	struct ec_layout ec;
	uint32_t sum_len;   /* bytes of a checksum; 0: there are none */
	uint32_t sum_chunk; /* bytes under one */
	bool as_replicas;   /* members with parity get whole stripes as they are, too */

	/* Of each iod: a single value may have been cut before, so that all data members keep
	 * something of it. NULL: nobody knows. */
	const bool *was_cut;

	/* Of an update of one extent: the ends for which parity members get deltas. NULL: none. */
	const struct obj_deltas *deltas;

	uint32_t single;          /* data member with the single values */
	uint32_t among;           /* members that it concerns; those with parity always are */
	struct obj_ec_part *part; /* of each member */
};

/* Cut it. data: of all iods; parity: of the whole stripes, or NULL: everything is kept as it is.
 * sums: when sum_len is set. Ends with obj_ec_parts_fini() in any case. */
int obj_ec_parts_make(struct obj_ec_parts *all, const struct obj_rw *m, uint8_t *data,
		      uint8_t *parity, const struct obj_sums_in *sums);
void obj_ec_parts_fini(struct obj_ec_parts *all);
/* The checksums of a part as its update takes them; NULL: there are none. They stay the part's. */
int obj_ec_part_sums(struct obj_ec_part *p, const struct vos_iod_sums **ret_sums);
/* The data of a part into the buffers of its update. */
int obj_ec_part_fill(const struct obj_ec_part *p, struct vos_update *up);

/* What a member must not forget when it keeps such a part: OBJ_RW_HOLD*, or 0. */
static inline uint32_t
obj_ec_hold(const struct obj_ec_parts *all, uint32_t member)
{
	if (!all->part[member].hold)
		return 0;
	return ec_is_parity(&all->ec, member) ? OBJ_RW_HOLD_HOLES : OBJ_RW_HOLD;
}

#endif
