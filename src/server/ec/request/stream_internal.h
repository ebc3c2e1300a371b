/*
 * A parity member's side of an update with deltas (stream.h): checking that a stripe can take a
 * delta, and preparing its new parity.
 */
#ifndef SERVER_EC_STREAM_INTERNAL_H
#define SERVER_EC_STREAM_INTERNAL_H

#include "server/ec/ec_internal.h"
#include "server/ec/request/stream.h"

/* The array of an update, on one parity member. */
struct stream_array {
	struct ec_group g; /* the group, without its other members */
	struct ec_key key;
	uint64_t rec_size;
};

/* --- stream_plan.c --- */

/* The state of a stripe before and after a write. Here an empty list of extents means no
 * records. */
struct stream_plan {
	struct ec_plan found; /* the stripe before the write */
	/* The records that are stored as replicas. They are newer than the parity, and lie only in
	 * its holes. */
	struct ec_extents replicas;
	struct ec_extents after; /* the records that exist after the write */
	uint64_t newest;         /* the epoch of the stripe's last change, at least 1 */
	uint32_t changed; /* a mask of the data members whose cells have replicas or punches */
	bool overwrites;  /* the write is declined because some of its records exist */
};

/* Make the plan for writing `piece`, from the committed state of its stripe. STREAM_DECLINED: the
 * new parity cannot be computed by adding to the old one, or would take more space than replicas.
 * Call stream_plan_fini() even after a failure. */
int co_fn stream_plan_make(const struct stream_array *a, const daos_recx_t *piece,
			   struct stream_plan *p);
void stream_plan_fini(struct stream_plan *p);
/* Return a hash of what all parity members must agree on. */
uint64_t stream_plan_hash(const struct stream_plan *p);

/* --- stream_member.c --- */

/* What a parity member prepares. */
struct stream_keep {
	struct obj_svc *svc;
	struct cont_shard *cont;
	const struct obj_head *head; /* with the attempt's epoch */
	const struct obj_rw *m;      /* for the keys and the record size */
	uint32_t map_ver, parts;
	const struct obj_deltas *deltas;
	const uint8_t *bytes; /* this member's parts of the deltas, one after the other */
	struct vos_op *op;    /* the rest of the update; NULL if there is none */
	bool led;             /* this member is the leader */
};
int co_fn stream_parity_keep(const struct stream_keep *k, uint64_t *ret_clock);

int co_fn stream_array_init(struct stream_array *a, struct cont_shard *cont,
			    const struct ec_layout *l, const struct obj_rw *m);

/* Return the size of one parity member's part of a delta. */
static inline uint64_t
stream_part_bytes(const struct ec_layout *l, const struct obj_rw *m, const struct obj_delta *delta)
{
	return ec_delta_range(l, &delta->recx).rx_nr * m->iods->iod_size;
}

#endif
