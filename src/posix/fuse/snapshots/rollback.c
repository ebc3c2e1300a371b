/*
 * Dropping the kernel's pages of open files after a rollback of their container.
 *
 * The kernel drops pages by itself only when it is told another size or mtime, and never asks for a
 * mapped file. A rollback leaves its time in the superblock and then waits for DFS_USE_RENEW_MS, in
 * which every mount with open files reads that time. The next open deals with a closed file.
 */
#include "posix/fuse/snapshots/internal.h"

enum { CHECK_MS = DFS_USE_RENEW_MS - 2500 }; /* the tick comes once a second, and may be late */

static void
pages_drop(struct handle *h, void *vol)
{
	if (h->node->vol != vol)
		return;
	dfs_obj_doubt(h->obj); /* or a removed file would fill the pages again */
	node_outdated_locked(h->node);
	notify_pages(h->node, NULL);
}

void
rollbacks_poll(struct dfuse *d)
{
	uint64_t now_ns = dfuse_now_ns(), time_ns;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		if (vol->opens.handle_nr == 0 || vol->dfs->epoch != 0 ||
		    now_ns - vol->rollback_read_ns < CHECK_MS * MS_NS)
			continue;
		vol->rollback_read_ns = now_ns;
		if (dfs_rollback_time(vol->dfs, &time_ns) == 0 && time_ns != vol->rollback_ns) {
			handles_visit(d, pages_drop, vol);
			vol->rollback_ns = time_ns;
		}
	}
}
