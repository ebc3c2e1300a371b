/* Taking a snapshot of a container. snapshots.c explains the steps. */
#ifndef MGMT_LEADER_SNAPSHOTS_H
#define MGMT_LEADER_SNAPSHOTS_H

#include "server/mgmt/leader/leader.h"

/* One that is being taken. */
struct snap_op {
	struct list link; /* mgmt->snap_ops */
	uuid_t pool;
	uuid_t cont;
	char *taker; /* NULL: a schedule */
	uint64_t id;
	uint64_t until_ns; /* not recorded later than this */
	bool attempting;   /* an attempt is under way, or being recorded */
	uint32_t *ranks;
	bool *absent;
	uint32_t rank_nr;
};

int snap_op_init(struct mgmt *mgmt, struct snap_op *op, const struct st_cont *cont);
int co_fn snap_op_take(struct mgmt *mgmt, struct snap_op *op, uint64_t *ret_epoch);
void co_fn snap_op_release(struct mgmt *mgmt, struct snap_op *op);
void snap_op_end(struct mgmt *mgmt, struct snap_op *op);
void snap_op_fini(struct snap_op *op);
/* Is it certain that the snapshot has not been recorded, and will not be? */
bool snap_is_refusal(int rc);
/* Tell the engines at once; those that miss it hear of it with a heartbeat. */
void co_fn ms_snaps_tell(struct mgmt *mgmt, const uuid_t pool_uuid, const uuid_t cont_uuid);

/* --- these give -DER_NONEXIST if the container is gone ---------------------------------------- */

/* Get the epoch of the newest change on the ranks that serve, or 0. Access times after `since` do
 * not count. */
int co_fn ms_snap_newest_change(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont,
				uint64_t since, uint64_t *ret_epoch);
/* Take a snapshot that record() commits. */
typedef int co_fn (*ms_snap_record_fn)(struct mgmt *mgmt, uint64_t epoch, void *arg);
int co_fn ms_snap_take(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont,
		       ms_snap_record_fn record, void *arg);

#endif
