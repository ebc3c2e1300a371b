/*
 * What it costs to give up the storage of some targets, and the record of that cost. Like state.h,
 * all of this is pure. server/rebuild/README.md, "When data is lost", has the invariants.
 */
#ifndef MGMT_STATE_COST_H
#define MGMT_STATE_COST_H

#include "server/mgmt/state/state_rebuild.h"

struct loss_question {
	const struct target_set *set; /* whose storage is given up */
	/* Targets that may have lost theirs too, as far as the caller can tell. NULL: none. */
	bool (*in_doubt)(const void *arg, const struct st_target *t);
	const void *arg;
};

/* What a container can lose. These are flags, and a higher one is worse. */
enum loss_cost {
	COST_AT_RISK = 1,     /* more than the others say, unless the targets in doubt return */
	COST_RECENT = 2,      /* recent writes: some groups go on with an older copy */
	COST_UNPROTECTED = 4, /* its data without redundancy */
	COST_GONE = 8,        /* redundant data of which too few copies or cells are left */
};

/* The epochs between which COST_RECENT loses writes. */
struct loss_span {
	uint64_t from, to;
};

/*
 * Judge what a loss costs, as an enum loss_cost; nothing else does. ret_costs, unless NULL, gets it
 * for each container by state_protection_idx(). It widens *span, which may be NULL and is all zero
 * at first.
 */
uint32_t state_loss_cost(const struct state *st, const struct st_pool *pool,
			 const struct loss_question *q, uint32_t *ret_costs,
			 struct loss_span *span);
/* Would the loss of the set make a container UNCLEAN? */
bool state_loss_affects(const struct state *st, const struct st_pool *pool,
			const struct target_set *set);
/* The same for one container, which need not be in its pool yet. */
bool state_loss_affects_cont(const struct state *st, const struct st_cont *cont,
			     const struct target_set *set);

/* Record the loss of the set in the containers that it hits, and keep the pool waiting for the
 * older copies. Returns whether there are any. */
bool state_loss_record(const struct state *st, struct st_pool *pool, const struct target_set *set);
/* Record the loss for a set whose storage is from this epoch, and which an administrator has
 * accepted. It becomes an older copy itself. */
void state_loss_record_reverted(const struct state *st, struct st_pool *pool,
				const struct loss_question *q, uint64_t epoch);
/* Accept a container's losses, because an administrator has set its status to HEALTHY. */
void state_loss_accept(struct state *st, struct st_cont *cont);

/* --- state_loss.c --- */

/*
 * Mark the targets of the set as DOWN and lacking everything. They keep what has no redundancy.
 * spared_to: not 0 if they also keep what the others may not have; their storage is from that
 * epoch.
 */
void state_targets_outdated(struct state *st, struct st_pool *pool, const struct loss_question *q,
			    uint64_t spared_to);
/* For target_set.only. No storage of a target that was given up counts, not even a backup, because
 * it may have writes that the pool has gone on without. */
bool state_copy_counts(const void *arg, const struct st_target *t);
/* Do its classes tolerate the failure of the targets that pass the test? */
bool state_cont_tolerates(const struct state *st, const struct st_cont *cont,
			  bool (*test)(const void *arg, const struct st_target *t),
			  const void *arg);
void state_cont_status_set(struct st_cont *cont, uint32_t status);
/* May the container have redundant shards on PARTIAL targets? */
bool state_cont_is_partial(const struct st_cont *cont);

#endif
