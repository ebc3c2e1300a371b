/*
 * A directory's budget: the bytes that its small files may take in their entries. The targets say
 * when it is exceeded, and new files then begin in their arrays.
 *
 * A rename moves a small file's data with its entry. When a mount renames a file into a directory
 * that is over its budget, it therefore applies that budget to the source directory for a while.
 * The next files of a job that writes in one directory and renames into another then begin in their
 * arrays too.
 */
#include "client/dfs/widen/widen.h"

enum { EXTENDED_REPLIES = 256 }; /* how many replies an extended budget lasts, on average */

/* The mount's slot for a directory that is over its budget. It outlasts the inode. It holds the
 * directory's tag, without the lowest bit if dir_budget_extend() has passed that state on from
 * another directory. */
static _Atomic uint32_t *
budget_slot(const struct dfs_inode *dir)
{
	return &dir->dfs->over_budget[(file_tag(dir->oid) >> 1) % DFS_BUDGET_SLOTS];
}

bool
dir_is_over_budget(const struct dfs_inode *dir)
{
	return dir != NULL && (*budget_slot(dir) | 1) == file_tag(dir->oid);
}

void
dir_budget_extend(const struct dfs_inode *from, const struct dfs_inode *to)
{
	if (dir_is_over_budget(to) && !dir_is_over_budget(from))
		*budget_slot(from) = file_tag(from->oid) & ~1u;
}

void
dir_advice_take(struct dfs_inode *dir, daos_handle_t oh)
{
	const uint8_t advice = dc_dir_advice(oh);

	if ((advice & DIR_OVER_BUDGET) != 0)
		*budget_slot(dir) = file_tag(dir->oid);
	else if (advice != 0 && dir_is_over_budget(dir) &&
		 ((*budget_slot(dir) & 1) != 0 || dc_random() % EXTENDED_REPLIES == 0))
		*budget_slot(dir) = 0;
	if ((advice & DIR_WIDEN) != 0)
		dir->should_widen = true;
}
