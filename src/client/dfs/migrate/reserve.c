/*
 * A migration leaves a tenth of the pool free. Only a copy that frees as much space afterwards may
 * use more, so that a nearly full pool can still be migrated to a cheaper class.
 */
#include "client/dfs/migrate/reserve.h"

#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/core/snapshots.h"
#include "client/dfs/names/names.h"

enum {
	RESERVE_PARTS = 10,
	FIGURES_AGE_MS = 1000, /* of dc_pool_space() */
};

void
reserve_measure(struct reserve *r, dfs_t *dfs, bool alone)
{
	const uint64_t counted_bytes = alone ? r->ended_bytes : r->ended_before_bytes;
	struct dfs_snapshot *snaps;
	uint32_t snap_nr;

	if (!alone && mono_ns() - r->measured_ns < FIGURES_AGE_MS * MS_NS)
		return;
	r->measured_ns = mono_ns();
	r->ended_before_bytes = r->ended_bytes;
	if (dfs_space_get(dfs->poh, NULL, dfs->root_oid, &r->space) == 0)
		r->counted_bytes = counted_bytes;
	r->most_free_bytes = max(r->most_free_bytes, r->space.free_bytes);
	if (dfs_snapshots_list(dfs->coh, &snaps, &snap_nr) == 0) {
		r->has_snapshots = snap_nr > 0;
		free(snaps);
	}
}

bool
reserve_allows(const struct reserve *r, const struct dfs_migrated *file, bool alone)
{
	const uint64_t reserve_bytes = r->space.bytes / RESERVE_PARTS;
	const uint64_t need_bytes = r->begun_bytes - r->counted_bytes + file->raw_bytes;

	if (r->space.bytes == 0 || file->raw_bytes == 0)
		return true;
	/* Snapshots keep the old arrays, so no target gets space back, and the fullest one
	 * counts. */
	if (r->has_snapshots)
		return need_bytes + reserve_bytes <= r->space.available_bytes;
	if (file->raw_bytes > file->old_raw_bytes &&
	    need_bytes - file->old_raw_bytes + reserve_bytes > r->space.free_bytes)
		return false;
	return alone ||
	       need_bytes + min(reserve_bytes, r->most_free_bytes / 2) <= r->space.free_bytes;
}

bool
reserve_is_reached(const struct reserve *r, const struct dfs_migrated *file)
{
	return !reserve_allows(r, file, true) &&
	       file->raw_bytes <= r->space.bytes / RESERVE_PARTS / 2;
}
