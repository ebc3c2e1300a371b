/*
 * Open files that a rollback of the container has removed.
 *
 * A rollback frees files whether or not they have users. It leaves its time in the superblock,
 * which tells such a file from a small one that was unlinked. It then waits for DFS_USE_RENEW_MS,
 * within which every mount reads the inodes of its open files again
 * (client/object/whole/rollback.c).
 */
#include "client/dfs/inode/rollback.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/core/snapshots.h"

int
file_rolled_back(dfs_t *dfs, struct dfs_inode *inode)
{
	uint64_t time_ns, sure_ns;
	int rc = dfs_rollback_time(dfs, &time_ns);

	if (rc != 0 || time_ns == 0)
		return rc;
	inode_lock(inode);
	sure_ns = inode->sure_ns;
	inode_unlock(inode);
	/* dfuse decides for a library, which may have received the file after the rollback. */
	if (sure_ns == 0 || (dfs->helps && !file_has_users(dfs, inode->oid)))
		return ESTALE;
	return time_ns > dc_clock_ns(true) - (mono_ns() - sure_ns) ? ESTALE : 0;
}

void
dfs_obj_doubt(dfs_obj_t *obj)
{
	uint64_t now_ns = mono_ns();

	if (obj->is_open && atomic_load(&obj->inode->open->renew_ns) > now_ns)
		atomic_store(&obj->inode->open->renew_ns, now_ns);
}

/* The data may be within reach while the directory is not, so other errors do not count. */
int
file_confirm(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_entry e;

	if (inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL) != ENOENT)
		return 0;
	return dfs->delegates || file_rolled_back(dfs, inode) == ESTALE ? ESTALE : 0;
}
