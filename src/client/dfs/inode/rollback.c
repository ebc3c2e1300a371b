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

	return inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL) == ENOENT ? ESTALE : 0;
}
