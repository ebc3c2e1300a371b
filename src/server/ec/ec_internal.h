/* Between the files of server/ec. */
#ifndef SERVER_EC_INTERNAL_H
#define SERVER_EC_INTERNAL_H

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/cleanup.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/ec/ec.h"
#include "server/ec/ec_extents.h"

/* What a parity member knows of a range of records of one stripe at an epoch. */
struct ec_state {
	uint64_t parity;   /* epoch of the newest parity; 0 = none */
	uint64_t rec_size; /* of its records */
	uint64_t rec_nr;   /* that are stored of it */
	enum ec_origin origin;
	bool is_lost;              /* see ec_is_lost() */
	struct ec_extents extents; /* that it encodes, in the whole stripe */
	struct vos_part *part;     /* newer than that, replicas and holes */
	uint32_t nr;
};
void ec_state_fini(struct ec_state *st);
/* Can only newer parity replace lost parity? No repair can without checksums. */
bool ec_loses_for_good(struct vos_cont *vos);
/* Is this parity lost in that way? */
bool ec_is_lost(struct vos_cont *vos, const struct vos_part *parity);
/* strict: -DER_AGAIN if something undecided could change it; else that has not happened. */
int co_fn ec_state_get(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
		       uint64_t epoch, bool strict, struct ec_state *ret_st);
/* Is everything still as it was found? Whatever was decided about parity is entered before. */
int co_fn ec_state_holds(const struct ec_group *g, const struct ec_key *key,
			 const daos_recx_t *recx, uint64_t epoch, const struct ec_state *st,
			 bool *ret_holds);

/* May this member encode an incomplete stripe? That must not take the last space from users. */
bool ec_short_has_room(struct vos_pool *pool, bool frees_more);

/* Pin this data member's cell for parity of that epoch, which may be a snapshot's. -DER_AGAIN: a
 * write is undecided, or newer than an epoch without a snapshot. */
int co_fn ec_local_pin(const struct ec_group *g, const struct vos_range *cell, uint64_t epoch,
		       uint32_t flags);
/* List a range as of such an epoch, or with ret_parts NULL only check it. -DER_AGAIN: the range has
 * changed since, and no snapshot keeps it. */
int co_fn ec_local_parts(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch,
			 struct vos_part **ret_parts, uint32_t *ret_nr);
/* A member that got its cell from a later fold has nothing between that and the last snapshot.
 * -DER_NONEXIST: the epoch lies in that gap, so a read there finds the snapshot's records. */
int co_fn ec_local_vouch(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch);

/* A stripe as a parity member finds it (ec_plan.c). */
struct ec_plan {
	uint64_t stripe;
	struct ec_state st;
	struct ec_extents now; /* the records that exist; here an empty list means none */
	uint64_t replica_rec;
	uint64_t old_parity_rec;
	uint32_t rec_size;
	bool holes;   /* newer than the parity */
	bool punched; /* some of them hide records that it encodes */
	bool mixed;   /* the records differ in size */
};
/* Fill in a plan that has only its stripe. strict: as in ec_state_get(). */
int co_fn ec_plan_make(const struct ec_group *g, const struct ec_key *key, uint64_t epoch,
		       bool strict, struct ec_plan *p);
void ec_plan_fini(struct ec_plan *p);
/* Return what EC aggregation is to do with the stripe. */
enum ec_step ec_plan_step(const struct ec_group *g, const struct ec_plan *p);
/* Tell whether a member that copies this version is to encode the stripe instead of storing a
 * replica. The version is newer than the plan's parity. */
bool ec_plan_encodes_copy(const struct ec_group *g, const struct ec_plan *p,
			  const struct vos_io *io, bool is_full);
/* Will new parity leave more space than there is now? */
bool ec_plan_gives_back(const struct ec_group *g, const struct ec_plan *p);
/* Return the records between the newer parts i - 1 and i, for i from 0 to their number. */
daos_recx_t ec_plan_unchanged(const struct ec_group *g, const struct ec_plan *p, uint32_t i);
/* Tell whether a stripe with these records is better stored as parity than as replicas. */
bool ec_suits_parity(const struct ec_group *g, uint64_t stripe, const struct ec_extents *records,
		     uint32_t rec_size);
/* Compute a fold from the data members' cells alone, which are pinned and have these records. f has
 * its stripe, epoch and record size. -DER_DATA_LOSS: a cell is corrupt. -DER_AGAIN. */
int co_fn ec_fold_from_cells(const struct ec_group *g, const struct ec_key *key,
			     const struct ec_extents *records, struct ec_fold *f);

/* vos_since() with intents out of the way. */
int co_fn ec_since(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
		   uint64_t lo, uint64_t hi, uint32_t max_nr, bool strict,
		   struct vos_part **ret_parts, uint32_t *ret_nr);

/* Records [off, off + nr) of the cells of a stripe, computed or read as of parity epoch: of the
 * members in `want` into cells[] (memory of nr * rec_size bytes each). */
struct ec_gather {
	const struct ec_group *g;
	const struct ec_key *key;
	uint64_t stripe, off, nr;
	uint64_t parity;
	const struct ec_extents *extents; /* of that parity; other records come out as zeros */
	uint32_t rec_size;
	uint32_t lost;    /* members not to be asked; grows */
	uint32_t silent;  /* of these: are asked when it depends on them */
	uint32_t behind;  /* of these: nothing is lost with them, but they cannot be asked yet */
	uint32_t damaged; /* members that were damaged somewhere */
	/* What the own member has may be the cell that is wanted, or miss changes: it is taken if
	 * damage keeps it from being computed, and if it proves right. */
	bool own_perhaps;
	uint32_t missing; /* members that answered, but have not what they should have */
};
int co_fn ec_gather(struct ec_gather *x, uint32_t want, uint8_t *const *cells);

/* Members to be read at the same time. Each with its own memory; *ret_failed: those that failed. */
int co_fn ec_ask(struct ec_gather *x, uint32_t members, uint8_t *const *cells,
		 uint32_t *ret_failed);

#endif
