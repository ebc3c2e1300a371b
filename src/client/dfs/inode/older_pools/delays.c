/* Write-behind without recalls. */
#include "client/dfs/inode/older_pools/older_pools.h"

int
older_delay_ask(dfs_t *dfs, struct dfs_inode *inode, bool *ret_busy)
{
	return file_register(dfs, inode, true, ret_busy);
}

bool
older_delay_is_wanted(dfs_obj_t *obj)
{
	bool others = false;

	return dfs_obj_renew(obj, &others) != 0 || others;
}
