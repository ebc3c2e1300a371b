/*
 * A directory earns credit with each large new file, spends some on each guess, and loses all with
 * a small file. At most CREDIT_MAX guesses in a row are therefore wrong.
 */
#include "client/dfs/core/series.h"

enum {
	CREDIT_EARNED = 2,
	CREDIT_MIN = 8 * CREDIT_EARNED,
	CREDIT_MAX = 48,
	/* Others cache a file only after its write delegation, which matters for larger ones. */
	LINGER_MAX_BYTES = 256 << 10,
};

bool
series_take(struct dfs_inode *dir)
{
	uint8_t credit = dir->series_credit;

	while (credit >= CREDIT_MIN)
		if (atomic_compare_exchange_weak(&dir->series_credit, &credit, credit - 1))
			return true;
	return false;
}

void
series_written(struct dfs_inode *inode, const daos_array_iod_t *iod)
{
	struct dfs_open *o = inode->open;

	for (daos_size_t i = 0; i < iod->arr_nr; i++)
		if (iod->arr_rgs[i].rg_idx + iod->arr_rgs[i].rg_len > o->written_end)
			o->written_end = iod->arr_rgs[i].rg_idx + iod->arr_rgs[i].rg_len;
}

bool
series_closed_locked(struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	struct dfs_inode *dir = inode->dir;

	if (!atomic_exchange(&o->created, false) || dir == NULL)
		return false;
	if (o->written_end <= DFS_SMALL_MAX)
		dir->series_credit = 0;
	else if (dir->series_credit < CREDIT_MAX)
		dir->series_credit += CREDIT_EARNED;
	return dir->series_credit >= CREDIT_MIN && o->written_end <= LINGER_MAX_BYTES;
}
