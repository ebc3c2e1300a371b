/*
 * What orphan.c, sweep.c and closing.c share. An orphan is a file that has lost its last name and
 * is not freed yet. A sweep finds the orphans of dead clients. A closing is the return of a file's
 * delegation, and waits in a queue so that one request carries many.
 */
#ifndef CLIENT_DFS_INODE_ORPHAN_H
#define CLIENT_DFS_INODE_ORPHAN_H

#include "base/thread_shard.h"
#include "base/htable.h"
#include "client/dfs/inode/inode.h"

enum { ORPHANS_AT_ONCE = 16 };

/* The orphans that a mount has to free. Its jobs may outlive the mount. */
struct orphans {
	/* Under DFS_LOCK_MOUNTS: */
	struct htable all;
	struct list waiting;   /* those that nobody is working on */
	bool added;            /* orphans_add() has run since the last dfs_closings_send() */
	struct orphan *queued; /* for the next batch */
	uint32_t queued_nr;
	bool batching;    /* a job is freeing the queued ones */
	uint64_t session; /* the session under which the last one was freed */

	/* The queued closings (closing.c), whose answers may name orphans. Each queue is under
	 * shard_lock() of its index. */
	struct closings {
		struct list list; /* oldest first */
		_Atomic uint32_t nr;
		char unused[CACHE_LINE];
	} closings[THREAD_SHARD_NR];
	_Atomic uint32_t refs;
	atomic_bool ending;
	atomic_bool closings_gather; /* a job will send the queued closings */
	_Atomic uint64_t retried_ns; /* monotonic */
	_Atomic uint64_t swept_ns;   /* monotonic; 0: the mount needs a sweep */
	uint64_t wanted_ns;          /* wall clock: a sweep has to begin after this; 0: none */
	uint64_t turn_ns;            /* monotonic: no mount may begin a sweep before this */
};

/*
 * Keep this mount from opening an orphan. The targets do not count a mount's own users. Call this
 * once the file is known to be an orphan. Returns false if it has users here. After true, every
 * open that this mount has begun will fail.
 */
bool opens_exclude(struct dfs_inode *inode);
/* Free an orphan that a sweep has found, now or later. With `force` it is freed even if it is
 * open. */
int orphan_found(dfs_t *dfs, const struct dfs_entry *e, bool force);
/* Remove the inode of an orphan, and leave its objects. */
int orphan_forget(dfs_t *dfs, daos_obj_id_t oid);
/* Free an orphan that no program can have open. EBUSY: a migration still keeps it for readers. */
int orphan_free(dfs_t *dfs, daos_obj_id_t oid);
int array_free(dfs_t *dfs, daos_obj_id_t array);
/* Remember an orphan, and free it after pause_ms unless another mount has done so. */
void orphans_add(struct orphans *t, daos_obj_id_t oid, uint32_t pause_ms);
void orphans_put(struct orphans *t);
/* grant_close_later(), but dfuse waits only a moment for further delegations. */
void grant_close_gathered(dfs_t *dfs, daos_obj_id_t oid, struct file_grant g);
void closings_free(struct orphans *t);
/* End the open delegations of the earlier dfuse processes of this mount, once no file needs them.
 * Returns true if it has to be called again later. */
bool predecessors_close(dfs_t *dfs);
/* Try again to free the orphans that are waiting. Returns whether some are left. */
bool orphans_retry(dfs_t *dfs);
/* Sweep a few of the objects that hold orphans. */
void orphans_sweep_some(dfs_t *dfs);

#endif
