/*
 * Below level 10, servers of release 9 leave a mount alone when its container is rolled back. The
 * mount then evicts itself. A rollback leaves its time in the superblock, and waits for
 * DFS_USE_RENEW_MS, in which every mount reads that time.
 */
#include "posix/fuse/snapshots/internal.h"

#include "client/cont/adopt.h"
#include "client/lib/cont_private.h"
#include "proto/feature.h"

enum { CHECK_MS = DFS_USE_RENEW_MS - 2500 }; /* the tick comes once a second, and may be late */

bool
rollback_poll(struct volume *vol)
{
	uint64_t time_ns;

	if (vol->dfs == NULL || vol->dfs->epoch != 0 || dc_cont_evicted(vol->coh) ||
	    dc_cont_has_feature(vol->coh, FEAT_LEVEL_10))
		return false;
	if (dfuse_now_ns() - vol->rollback_read_ns < CHECK_MS * MS_NS ||
	    dfs_rollback_time(vol->dfs, &time_ns) != 0)
		return true;
	if (vol->rollback_read_ns != 0 && time_ns != vol->rollback_ns) {
		(void)dc_cont_evict(vol->coh);
		user_tell(vol->d, "the container was rolled back; unmount it, and mount it again");
	}
	vol->rollback_ns = time_ns;
	vol->rollback_read_ns = dfuse_now_ns();
	return true;
}
