/*
 * Storing the versions that a resync or rebuild copies. The source sends them as a stream of
 * changes. catch_stream.c decodes it, catch_value.c stores plain values, and catch_parity.c handles
 * erasure-coded ones.
 */
#ifndef SERVER_CATCH_APPLY_H
#define SERVER_CATCH_APPLY_H

#include "server/rebuild/catch.h"

/* A position in a stream. */
struct catch_reader {
	struct codec_rd rd;
	daos_key_t dkey, akey;
	bool punched; /* this dkey has a punch, or one of its akeys so far has */
};

/* One change of a stream: a key with its punches, or a version of a value. */
struct catch_change {
	enum catch_rec rec;
	bool key, single; /* it is a key; it is a single value */
	bool head;        /* it has no data, and only asks whether the version is here */
	bool lost;        /* the source's copy is corrupt */
	bool computed;    /* it has no data, which is computed from the other members' cells */
	struct vos_epoch_op *punch; /* to be freed */
	uint32_t punch_nr;
	uint64_t epoch;
	uint16_t op_nr;
	daos_recx_t recx;
	uint64_t size, len;  /* the bytes of one record or value; the bytes of all records */
	uint64_t pins_to;    /* the epoch of CATCH_PINNING, or 0 */
	uint64_t modified;   /* the source's modification epoch, or 0 */
	const uint8_t *data; /* in the stream */
	size_t list_len;     /* not 0: data is the extent list of parity */
};

/* A run of changes that must be stored in order. */
struct catch_work {
	struct catch_into *into;
	struct catch_reader r;
	uint64_t surplus_bytes; /* as in struct catch_budget */
	bool skipped;           /* a value was skipped for lack of space */
	bool roomless;          /* there is no space for the version that the present head names */
};

/* --- catch_stream.c --- */

int catch_change_read(struct catch_reader *r, struct catch_change *c);
/* Take the next run of changes that must be stored in order. The stream must not be at its end. */
int catch_run_take(struct catch_reader *stream, bool copies, struct catch_reader *ret_run);

/* --- catch_value.c --- */

extern const struct vos_order catch_order;
/* Return 0 if this target has the version, and otherwise RESYNC_MISSING. */
int co_fn catch_value_find(const struct catch_work *a, const struct catch_change *c,
			   const struct vos_io *io);
int co_fn catch_value_write(const struct catch_work *a, const struct catch_change *c,
			    const struct vos_io *io);

/* --- catch_parity.c --- */

/* Return the flags of enum vos_hold with which the change is to be stored. */
uint8_t catch_hold_of(const struct catch_work *a, const struct catch_change *c);
uint64_t catch_stored_bytes(const struct catch_into *into, const struct catch_change *c);
/* Tell whether this member stores the change as a replica. If so, get the range of its stripe's
 * parity. */
bool catch_parity_of(const struct catch_work *a, const struct catch_change *c,
		     struct vos_range *ret_range);
/* If `range` is one of parity, store parity that is flagged as lost, at this epoch, in each stripe
 * that has no data here. */
int co_fn catch_parity_lose(struct vos_cont *vos, const struct ec_layout *l, struct vos_range range,
			    uint64_t epoch, uint64_t rec_size);
int co_fn catch_replica_write(const struct catch_work *a, const struct vos_range *parity,
			      struct vos_io *io, const struct catch_change *c);
int co_fn catch_cell_compute(struct catch_work *a, const struct catch_change *c, struct vos_io *io);
/* Compute this member's parity of the change's stripe. The results are those of dtx_svc.encode. */
int co_fn catch_stripe_encode(const struct catch_work *a, const struct catch_change *c,
			      const struct vos_range *parity, const struct vos_io *io);

#endif
