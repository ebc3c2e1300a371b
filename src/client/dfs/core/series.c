/*
 * Guessing whether a new file will be large, so that it can start in its array (series.h).
 *
 * A directory earns credit with each large new file, spends some on each guess, and loses all with
 * a small file. At most CREDIT_MAX guesses in a row are therefore wrong. The mount has such a
 * credit too, for trees with few files in each directory.
 */
#include "client/dfs/core/series.h"

#include "client/cont/adopt.h"
#include "client/lib/placement.h"
#include "proto/feature.h"

enum {
	CREDIT_LOST = 1, /* the last file was small */
	CREDIT_EARNED = 2,
	CREDIT_MIN = 8 * CREDIT_EARNED,
	CREDIT_MAX = 48,
	/* Only a file up to this size keeps its write delegation after its close. Other clients
	 * cannot cache a file until that ends, which matters for larger ones. */
	LINGER_MAX_BYTES = 256 << 10,
};

static bool
credit_take(_Atomic uint8_t *of)
{
	uint8_t credit = *of;

	while (credit >= CREDIT_MIN)
		if (atomic_compare_exchange_weak(of, &credit, credit - 1))
			return true;
	return false;
}

/* Record a new file in the credit. Returns whether the credit allows a guess. */
static bool
credit_note(_Atomic uint8_t *of, bool large)
{
	/* A needless store would take the cache line from other threads. */
	if (!large && *of != CREDIT_LOST)
		*of = CREDIT_LOST;
	else if (large && *of < CREDIT_MAX)
		*of += CREDIT_EARNED;
	return *of >= CREDIT_MIN;
}

bool
series_take(struct dfs_inode *dir)
{
	return credit_take(&dir->series_credit) ||
	       (dir->series_credit != CREDIT_LOST && credit_take(&dir->dfs->series_credit));
}

uint32_t
series_flags(const dfs_t *dfs, const struct dfs_entry *e)
{
	return file_settles(e) && dfs->series_bytes <= dc_cont_placement(dfs->coh).cell_bytes
		   ? E_ARRAY_TIME
		   : 0;
}

bool
series_is_outgrown(const dfs_t *dfs, uint64_t written_end)
{
	return written_end > dc_cont_placement(dfs->coh).cell_bytes + 1;
}

void
series_reached(struct dfs_inode *inode, uint64_t end)
{
	uint64_t known = inode->open->written_end;

	while (known < end && !atomic_compare_exchange_weak(&inode->open->written_end, &known, end))
		;
}

void
series_written(struct dfs_inode *inode, const daos_array_iod_t *iod)
{
	for (daos_size_t i = 0; i < iod->arr_nr; i++)
		series_reached(inode, iod->arr_rgs[i].rg_idx + iod->arr_rgs[i].rg_len);
}

bool
series_closed_locked(struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	struct dfs_inode *dir = inode->dir;
	const bool large = o->written_end > DFS_SMALL_MAX;
	bool goes_on;

	if (!atomic_exchange(&o->created, false) || dir == NULL)
		return false;
	if (large)
		inode->dfs->series_bytes = o->written_end;
	goes_on = credit_note(&dir->series_credit, large);
	goes_on |= credit_note(&inode->dfs->series_credit, large);
	return goes_on && o->written_end <= LINGER_MAX_BYTES;
}
