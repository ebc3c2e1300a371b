/* Taking a snapshot of a container. snapshots.c explains the steps. */
#ifndef MGMT_LEADER_SNAPSHOTS_H
#define MGMT_LEADER_SNAPSHOTS_H

#include "server/mgmt/leader/leader.h"

/* A snapshot that is being taken. */
struct snap_op {
	struct list link; /* mgmt->snap_ops */
	uuid_t pool;
	uuid_t cont;
	char *taker; /* NULL: a schedule */
	uint64_t id;
	uint64_t until_ns; /* the deadline for recording it */
	bool attempting;   /* an attempt is under way, or being recorded */
	uint32_t *ranks;   /* a copy of the pool's ranks */
	bool *absent;      /* for each rank: it has no lease, so it is left out */
	uint32_t rank_nr;
};

int snap_op_init(struct mgmt *mgmt, struct snap_op *op, const struct st_cont *cont);
/* Have the engines agree on an epoch for the snapshot, and keep its history. It tries until
 * op->until_ns. */
int co_fn snap_op_take(struct mgmt *mgmt, struct snap_op *op, uint64_t *ret_epoch);
/* Tell the engines that they need not keep that history. */
void co_fn snap_op_release(struct mgmt *mgmt, struct snap_op *op);
void snap_op_end(struct mgmt *mgmt, struct snap_op *op);
void snap_op_fini(struct snap_op *op);
/* Tell whether this result proves that the snapshot has not been recorded, and will not be. */
bool snap_is_refusal(int rc);
/* Send the container's list of snapshots to the engines now. Those that miss it get it with a
 * heartbeat. */
void co_fn ms_snaps_tell(struct mgmt *mgmt, const uuid_t pool_uuid, const uuid_t cont_uuid);

/* --- these give -DER_NONEXIST if the container is gone ---------------------------------------- */

/* Get the epoch of the newest change on the ranks that serve, or 0. Access times after `since` do
 * not count. */
int co_fn ms_snap_newest_change(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont,
				uint64_t since, uint64_t *ret_epoch);
/* ms_snap_take() takes a snapshot, and calls record() to commit the command that stores it. */
typedef int co_fn (*ms_snap_record_fn)(struct mgmt *mgmt, uint64_t epoch, void *arg);
int co_fn ms_snap_take(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont,
		       ms_snap_record_fn record, void *arg);

#endif
