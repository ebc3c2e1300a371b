/* The budget of bytes that a directory's small files may take, as its targets advise. */
#include "client/dfs/widen/widen.h"

enum { EXTENDED_REPLIES = 256 }; /* how long an extended budget lasts, on average */

/* It outlasts the inode. It holds the directory's tag, without the lowest bit if the budget is that
 * of another. */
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
