/*
 * Erasure-coded arrays on the members of a redundancy group: reading what a lost member kept,
 * folding replicas into parity, comparing parity with data. README.md has the protocol.
 *
 * Everything here works on one group as a parity member sees it: its own VOS shard, and the other
 * members through struct ec_ops. Who calls keeps changes of the dkey away while it folds.
 */
#ifndef SERVER_EC_H
#define SERVER_EC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/coding/ec.h"
#include "cluster/map/ec_layout.h"
#include "proto/object/ec_proto.h"
#include "runtime/co.h"
#include "server/ec/ec_origin.h"
#include "store/vos/vos.h"

struct ec_key {
	const daos_key_t *dkey;
	const daos_key_t *akey;
};

struct ec_extents;
struct ec_ops {
	/*
	 * Records of an array as member m's shard has them at epoch, all of them, of rec_size bytes
	 * each, into buf: ec_local_read() there. -DER_NONEXIST: not all are there as asked for. Any
	 * other error: the member cannot be asked now.
	 */
	int co_fn (*read)(void *arg, uint32_t member, const struct ec_key *key,
			  const daos_recx_t *recx, uint64_t epoch, uint32_t rec_size, uint8_t *buf);
	/* Have member m hold a cell as it is at epoch: ec_local_hold() there. */
	int co_fn (*hold)(void *arg, uint32_t member, const struct ec_key *key,
			  const daos_recx_t *cell, uint64_t epoch);
	/* Are these the records that a member had at epoch, some of which are damaged there? 0; any
	 * other: that is not certain. NULL: nobody can be asked. */
	int co_fn (*agree)(void *arg, uint32_t member, const struct ec_key *key,
			   const daos_recx_t *recx, uint64_t epoch, uint32_t rec_size,
			   const uint8_t *buf);
	/* ec_extents_load() on a parity member. */
	int co_fn (*extents)(void *arg, uint32_t member, const struct ec_key *key, uint64_t stripe,
			     uint64_t epoch, struct ec_extents *ret_e);
	/* Intents are in the way of a look at the own shard: as dtx_settle(). */
	int co_fn (*settle)(void *arg, const struct vos_conflict *conflict,
			    struct vos_dtx_id *ignore, uint32_t *ret_ignore_nr);
};

struct ec_stats {
	uint64_t rebuilt_nr;             /* cells (parts of them) computed from others */
	uint64_t lost_nr;                /* stripes of which too much was lost */
	uint64_t folded_nr, unfolded_nr; /* stripes */
	uint64_t delta_nr;               /* of the folded ones: by adding a delta to their parity */
	uint64_t patched_nr;             /* deltas that this member has stored as patches */
	uint64_t checked_nr, bad_nr;     /* stripes of which parity was compared */
	uint64_t checked_bytes;          /* read for that */
};

/* Which incomplete stripes a fold encodes, of those that take less space with parity. */
enum ec_short {
	EC_SHORT_PUNCHED, /* the dkey is being written: those whose parity has lost records */
	EC_SHORT_RESTING, /* also those that have changed enough */
	EC_SHORT_ALL,     /* all that have changed */
};

/* One group of one object. */
struct ec_group {
	struct ec_layout l;
	const struct ec_code *code;
	uint32_t me; /* member, a parity one */
	/* of ec_read: at an epoch that stays as it was read: nothing undecided at or below it is
	 * passed by (-DER_AGAIN), nothing may come there any more */
	bool fixed;
	/* Of a stream: a fence decides the prepared transactions that matter, and the prepare that
	 * follows makes what was seen durable. A listing ends after EC_EXTENTS_MAX parts. */
	bool fenced;
	/* Of a copy: a listing ignores prepared transactions, and the versions up to `after`. */
	bool copying;
	uint64_t after;
	/* of ec_read: the epoch is no snapshot's, so the others keep cells for the newest parity
	 * only */
	bool fleeting;
	/* The group went on with older copies, so parity up to this epoch may lack cells for good.
	 */
	uint64_t older_to;
	/* of ec_read, masks of members that it is not to ask: those that are back and fetch what
	 * they missed, so that nothing is lost with them; those that may be there after all */
	uint32_t behind, silent;
	enum ec_short encodes;
	bool adds_deltas;     /* a fold may update the old parity by the change */
	bool patches_parity;  /* and write only the blocks of the parity that change */
	bool overwrites_wait; /* a few small ones wait until their dkey rests */
	struct vos_pool *pool;
	struct vos_cont *vos;
	struct vos_oid oid; /* of the own shard */
	const struct ec_ops *ops;
	void *arg;
	struct ec_stats *stats;
};

/* --- any member: ec_local.c --- */

/* See ec_ops.read. From EC_PARITY_BIT on: only records written at that very epoch. ops NULL: past
 * everything undecided. */
int co_fn ec_local_read(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
			const daos_recx_t *recx, uint64_t epoch, uint32_t rec_size, uint8_t *buf,
			const struct ec_ops *ops, void *arg);
/* The part here of a single value that was cut, of so many bytes, written at that very epoch.
 * -DER_NONEXIST: it is not there (any more). ops: as above. */
int co_fn ec_local_part(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
			uint64_t epoch, uint32_t whole, uint32_t len, uint8_t *buf,
			const struct ec_ops *ops, void *arg);
/* A data member: there will be parity of the cell as it is at epoch, if nothing there is undecided
 * or newer (-DER_AGAIN). That it is held is no harm if there is none in the end. */
int co_fn ec_local_hold(struct vos_cont *vos, const struct vos_oid *oid, const struct ec_key *key,
			const daos_recx_t *cell, uint64_t epoch, const struct ec_ops *ops,
			void *arg);
/* Have all writes up to the epoch decided. With VOS_ORDER_READ, refuse further ones. */
int co_fn ec_local_settle(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch,
			  uint32_t flags, const struct ec_ops *ops, void *arg);
/* A data member: the stripe has parity at epoch, durably on all parity members; needed[]: epochs of
 * older parity that reads at kept epochs use. ops may be NULL. */
int co_fn ec_local_release(struct vos_cont *vos, const struct vos_oid *oid,
			   const struct ec_key *key, const daos_recx_t *cell, uint64_t epoch,
			   const uint64_t *needed, uint32_t needed_nr, const struct ec_ops *ops,
			   void *arg);

/* The epochs between two snapshots. `until` is UINT64_MAX after the last one. */
struct ec_interval {
	uint64_t after, until;
};
struct ec_interval ec_interval_of(const struct vos_cont *vos, uint64_t epoch);

/* --- reading: ec_read.c --- */

/* What is found in a range: runs in order, without gaps. */
struct ec_run {
	daos_recx_t recx;
	uint8_t *data; /* NULL: a hole */
};
struct ec_data {
	uint64_t rec_size; /* 0: holes only */
	struct ec_run *run;
	uint32_t nr, cap;
	uint8_t **own; /* memory of the runs */
	uint32_t own_nr, own_cap;
};
void ec_data_fini(struct ec_data *d);

/*
 * Records as they were at epoch, computed where no replica of them is here. lost: members that are
 * not to be asked. Appends to d. -DER_DATA_LOSS: more is lost than the class bears (logged with
 * object and stripe); -DER_FETCH_AGAIN: not for good, a member that catches up will have it.
 * -DER_TX_RESTART: the epoch cannot be read any more. -DER_OVERFLOW: too many records; the bytes
 * of those that are accepted can be added up. -DER_AGAIN.
 */
int co_fn ec_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recxs,
		  uint32_t recx_nr, uint64_t epoch, uint32_t lost, struct ec_data *d);

/*
 * Records that this member has, as the others know them: for when they are damaged here. Parity is
 * computed from data; epoch: of its version. Replicas are elsewhere too; epoch: to read them at
 * (merging gives each member's versions epochs of their own). What is read of the newest version is
 * right if that is still the newest one here afterwards, with nothing undecided about it: then
 * nobody had let go of anything. Errors as of ec_read.
 */
int co_fn ec_own_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
		      uint64_t epoch, uint32_t rec_size, uint8_t *buf);
/* On a member with data: damaged records of one cell that it holds for parity of this epoch,
 * computed from the others. The caller must see that this parity was in force meanwhile. */
int co_fn ec_held_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
		       uint64_t parity, uint32_t rec_size, uint8_t *buf);

/* --- folding: ec_plan.c, ec_fold.c --- */

enum ec_step {
	EC_STEP_NONE,    /* nothing to do */
	EC_STEP_WAIT,    /* not complete, and has no parity: stays as it is */
	EC_STEP_GROWING, /* the same, and it never was complete, so no member has pinned anything */
	EC_STEP_BUSY,    /* not complete, or hardly changed: folded once its dkey rests */
	EC_STEP_NO_ROOM, /* the same, once there is room or no snapshot keeps its replicas */
	EC_STEP_FOLD,    /* parity at the epoch, replicas go */
	EC_STEP_UNFOLD,  /* no parity any more, replicas of all there is */
};

/* What is to be written on every parity member at the epoch: data at recxs[0 .. data_nr), the
 * punch_nr behind punched; see ec_fold_io(). */
struct ec_fold {
	enum ec_step step;
	uint64_t stripe, epoch;
	uint32_t rec_size;
	daos_recx_t *recxs;
	uint32_t data_nr, punch_nr;
	uint8_t *data;       /* UNFOLD: the same for all; FOLD: the parity of each parity member */
	uint64_t data_bytes; /* for one member */
	struct ec_delta delta; /* if it has a base, data has deltas: see ec_delta_base() */
	/* in the end no member has less space than before: it may take what is kept for that */
	bool gives_back;
};
/*
 * Work a stripe out at epoch, which is above every change of it that was ever decided, with none
 * under way; when there will be parity, the data members hold their cells for it. -DER_AGAIN: a
 * member is away, or something is undecided. ret_f is to be finished also when there is nothing to
 * do.
 */
int co_fn ec_fold_make(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
		       uint64_t epoch, struct ec_fold *ret_f);
/* What it would be now, without any reading of data. ret_bytes, unless NULL: of its replicas. */
int co_fn ec_fold_peek(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
		       enum ec_step *ret_step, uint64_t *ret_bytes);
/* Have these data members pin their cells as of the epoch, durably. -DER_AGAIN. */
int co_fn ec_cells_hold(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
			uint32_t members, uint64_t epoch);
/* The bytes for parity member i (0 ... p - 1), data_bytes of them. */
const uint8_t *ec_fold_data(const struct ec_fold *f, uint32_t i);
void ec_fold_fini(struct ec_fold *f);
/* Stripes of the array from *stripe on that have something beside parity: the next one.
 * -DER_NONEXIST: none. */
int co_fn ec_fold_next(const struct ec_group *g, const struct ec_key *key, uint64_t *stripe);
/* Epoch of the stripe's newest parity. -DER_NONEXIST: it has none. */
int co_fn ec_parity_epoch(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
			  uint64_t *ret_epoch);
/* Parity that reads at the kept epochs use, of a stripe with parity at epoch: for ec_local_release.
 * ret_needed: to be freed. */
int co_fn ec_needed(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
		    uint64_t epoch, uint64_t **ret_needed, uint32_t *ret_nr);

/* --- writing: ec_write.c --- */

/* List the extents that are written and punched with the parity of these records. f has its stripe.
 */
int ec_fold_list(const struct ec_layout *l, const struct ec_extents *records, struct ec_fold *f);
/* Set the iods and pins of the update that writes these nr extents of a fold. */
enum { EC_FOLD_IODS = 3 };
void ec_fold_io(const daos_key_t *akey, uint32_t rec_size, daos_recx_t *recxs, uint32_t data_nr,
		uint32_t nr, daos_iod_t iods[EC_FOLD_IODS], struct vos_io *io);

/* Each piece of a parity cell costs a degraded read one request to the drive. A patch in the middle
 * of a piece makes three of it. */
enum { EC_PATCHES_MAX = 4, EC_PIECES_MAX = 2 * EC_PATCHES_MAX + 1 };

/* How one parity member stores a fold. It must outlast the update. */
struct ec_write {
	const struct ec_group *g;
	struct ec_key key;
	enum ec_origin origin;
	struct vos_io io;    /* the caller sets its shard, epoch, order and gives_back */
	const uint8_t *data; /* this member's bytes of the fold, unless pull() brings them */
	int co_fn (*pull)(void *arg, const struct iovec *iov, uint32_t nr);
	/* Not NULL: it replaces vos_update_begin(), to apply quotas. */
	int co_fn (*begin)(void *arg, struct vos_cont *vos, const struct vos_io *io,
			   struct vos_update **ret_up);
	void *arg;
	daos_iod_t iods[EC_FOLD_IODS + 1];
	daos_recx_t patches[EC_PATCHES_MAX]; /* see ec_patch.h */
	uint32_t patch_nr;
};
/* Begin the update and fill it. -DER_NONEXIST: as from ec_delta_base(). */
int co_fn ec_write(struct ec_write *w, const struct ec_fold *f, struct vos_update **ret_up);
/* Read this member's older parity, to which a delta of so many bytes is to be added.
 * -DER_NONEXIST: it cannot be read and verified, so the stripe must be encoded anew. */
int co_fn ec_delta_base(struct vos_cont *vos, const struct vos_range *parity, uint32_t rec_size,
			const struct ec_delta *delta, uint64_t delta_bytes, uint8_t *buf);
/* Store an extent of a version that this member has missed. io has all but the records; a rec_size
 * of 0 makes a hole. */
int co_fn ec_write_extent(struct vos_cont *vos, struct vos_io io, daos_recx_t recx,
			  uint64_t rec_size, const uint8_t *data);
/* Store the holes of this member's cell of such parity, which hide what it keeps there for
 * snapshots. A parity member also gets the extent list, which must precede the parity. */
int co_fn ec_write_holes(const struct ec_group *g, struct vos_io io, daos_recx_t cell,
			 const struct ec_extents *records);
/* Store the cell that another member's message names. Without data it is flagged as lost. */
int co_fn ec_write_sent(struct vos_cont *vos, const struct ec_msg *m, uint16_t op_nr,
			const uint8_t *data);

/* --- comparing: ec_scrub.c --- */

/* Compare the own parity of the next stripe from *stripe on with the data; *stripe follows.
 * -DER_NONEXIST: there is none. -DER_CSUM: it differs (logged). -DER_AGAIN: a member cannot be
 * asked, or it changes all the time. */
int co_fn ec_scrub_next(const struct ec_group *g, const struct ec_key *key, uint64_t *stripe);

#endif
