/* What the files share that store a source's stream of changes. */
#ifndef SERVER_CATCH_APPLY_H
#define SERVER_CATCH_APPLY_H

#include "server/rebuild/catch.h"

/* A place in a stream. */
struct catch_reader {
	struct codec_rd rd;
	daos_key_t dkey, akey;
	bool punched; /* this dkey, or one of its akeys so far */
};

/* A key with its punches, or a version of a value. */
struct catch_change {
	enum catch_rec rec;
	bool key, single;
	bool head;     /* it comes without its data, to ask whether the version is here */
	bool lost;     /* the source has it as corrupt */
	bool computed; /* it comes without its data, which the other members' cells give */
	struct vos_epoch_op *punch; /* to be freed */
	uint32_t punch_nr;
	uint64_t epoch;
	uint16_t op_nr;
	daos_recx_t recx;
	uint64_t size, len;  /* of a record or value; of all */
	uint64_t pins_to;    /* the epoch of CATCH_PINNING, or 0 */
	uint64_t modified;   /* the source's modification epoch, or 0 */
	const uint8_t *data; /* in the stream */
	size_t list_len;     /* not 0: data is the extent list of parity */
};

/* The changes that must be stored in order. */
struct catch_work {
	struct catch_into *into;
	struct catch_reader r;
	uint64_t surplus_bytes; /* as in struct catch_budget */
	bool skipped;           /* a value, for want of room */
	bool roomless;          /* the present head must not take room */
};

/* --- catch_stream.c --- */

int catch_change_read(struct catch_reader *r, struct catch_change *c);
/* Cut the next run off a stream that is not at its end. */
int catch_run_take(struct catch_reader *stream, bool copies, struct catch_reader *ret_run);

/* --- catch_value.c --- */

extern const struct vos_order catch_order;
/* Return 0 if the version is here, and else RESYNC_MISSING. */
int co_fn catch_value_find(const struct catch_work *a, const struct catch_change *c,
			   const struct vos_io *io);
int co_fn catch_value_write(const struct catch_work *a, const struct catch_change *c,
			    const struct vos_io *io);

/* --- catch_parity.c --- */

uint8_t catch_hold_of(const struct catch_work *a, const struct catch_change *c);
uint64_t catch_stored_bytes(const struct catch_into *into, const struct catch_change *c);
/* Is the change a replica on this member? Then get the range of its stripe's parity. */
bool catch_parity_of(const struct catch_work *a, const struct catch_change *c,
		     struct vos_range *ret_range);
/* Store lost parity at this epoch in each stripe that has no data here, if `range` is of parity. */
int co_fn catch_parity_lose(struct vos_cont *vos, const struct ec_layout *l, struct vos_range range,
			    uint64_t epoch, uint64_t rec_size);
int co_fn catch_replica_write(const struct catch_work *a, const struct vos_range *parity,
			      struct vos_io *io, const struct catch_change *c);
int co_fn catch_cell_compute(struct catch_work *a, const struct catch_change *c, struct vos_io *io);
/* Returns as dtx_svc.encode. */
int co_fn catch_stripe_encode(const struct catch_work *a, const struct catch_change *c,
			      const struct vos_range *parity, const struct vos_io *io);

#endif
