/* The dfuse of earlier releases relies on the name of a directory for DFS_DIR_NAME_MS. */
#include "client/dfs/inode/older_pools/older_pools.h"

static _Atomic uint64_t *
vacated_of(dfs_t *dfs, const struct dfs_inode *dir, const char *name)
{
	return &dfs->vacated_ns[name_slot(dir, name)];
}

void
name_vacated(dfs_t *dfs, const struct dfs_inode *dir, const char *name)
{
	atomic_store(vacated_of(dfs, dir, name), mono_ns());
}

void
dfs_name_vacated(dfs_obj_t *dir, const char *name)
{
	name_vacated(dir->dfs, dir->inode, name);
}

void
name_vacated_wait(dfs_t *dfs, const struct dfs_inode *dir, const char *name)
{
	uint64_t vacated_ns = atomic_load(vacated_of(dfs, dir, name));
	uint64_t age_ns = vacated_ns == 0 ? UINT64_MAX : mono_ns() - vacated_ns;

	if (age_ns < DFS_DIR_NAME_MS * MS_NS && !dfs_delegates(dfs))
		dc_sleep(DFS_DIR_NAME_MS * MS_NS - age_ns);
}
