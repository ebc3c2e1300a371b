/*
 * Computes what the containers of a pool would lose if the storage of some targets were given up,
 * and records that loss when it happens. See server/rebuild/README.md, "When data is lost".
 */
#ifndef MGMT_STATE_COST_H
#define MGMT_STATE_COST_H

#include "server/mgmt/state/pools/state_rebuild.h"

struct loss_question {
	const struct target_set *set; /* the targets whose storage is given up */
	/* Tell whether another target may have lost its storage too, for example because it is
	 * silent. May be NULL. */
	bool (*in_doubt)(const void *arg, const struct st_target *t);
	const void *arg;
	bool ahead; /* the loss comes later, so writes may go on until then */
};

/* What a container can lose. These are flags, and a higher one is worse. */
enum loss_cost {
	/* It would lose more than the other flags say, if the targets in doubt are lost too. */
	COST_AT_RISK = 1,
	/* recent writes, because some groups are rolled back to older copies */
	COST_RECENT = 2,
	COST_UNPROTECTED = 4, /* its data without redundancy */
	COST_GONE = 8,        /* redundant data of which too few copies or cells are left */
};

/* The epochs between which COST_RECENT loses writes. */
struct loss_span {
	uint64_t from, to;
};

/* Return what the loss would cost, as flags of enum loss_cost. Every decision to give up storage
 * relies on this function. ret_costs may be NULL, and gets the flags of each container at its
 * state_protection_idx(). *span may be NULL. It must be zero at first, and is widened by each
 * call. */
uint32_t state_loss_cost(const struct state *st, const struct st_pool *pool,
			 const struct loss_question *q, uint32_t *ret_costs,
			 struct loss_span *span);
/* Would the loss of the set make a container UNCLEAN? */
bool state_loss_affects(const struct state *st, const struct st_pool *pool,
			const struct target_set *set);
/* Tell the same for one container, which need not be in its pool yet. */
bool state_loss_affects_cont(const struct state *st, const struct st_cont *cont,
			     const struct target_set *set);

/* Record the loss of the set in the containers that it affects, and make the pool wait for the
 * older copies. Returns whether the pool needs any of those. */
bool state_loss_record(const struct state *st, struct st_pool *pool, const struct target_set *set);
/* Record that the set has reverted storage with the writes up to this epoch. With keeps_copies, an
 * administrator has accepted it, and it becomes an older copy of redundant data too. */
void state_loss_record_reverted(const struct state *st, struct st_pool *pool,
				const struct loss_question *q, uint64_t epoch, bool keeps_copies);
/* Accept a container's losses, because an administrator has set its status to HEALTHY. */
void state_loss_accept(struct state *st, struct st_cont *cont);

/* --- state_loss.c --- */

/* Mark the targets of the set as down and lacking everything, because their storage is outdated.
 * They keep their shards without redundancy, which have the writes up to the epoch. With
 * keeps_copies they also keep those of which they may have the last copy. An epoch of 0 records no
 * loss. */
void state_targets_outdated(struct state *st, struct st_pool *pool, const struct loss_question *q,
			    uint64_t epoch, bool keeps_copies);
/* Tell whether the target's storage may be used as a copy; for target_set.only. The storage of a
 * target that was given up may not, even from a backup, because it can have writes that the pool
 * has rolled back. */
bool state_copy_counts(const void *arg, const struct st_target *t);
/* Tell whether the targets that pass the test are in at most max(rd_fac, 1) fault domains. */
bool state_cont_tolerates(const struct state *st, const struct st_cont *cont,
			  bool (*test)(const void *arg, const struct st_target *t),
			  const void *arg);
void state_cont_status_set(struct st_cont *cont, uint32_t status);
/* May the container have redundant shards on PARTIAL targets? */
bool state_cont_is_partial(const struct st_cont *cont);

#endif
