/*
 * Dropping the kernel's pages of open files after a rollback of their container.
 *
 * The kernel drops pages by itself only when it is told another size or mtime, and never asks for a
 * mapped file. A rollback leaves its time in the superblock and then waits for DFS_USE_RENEW_MS, in
 * which every mount with open files reads that time. The next open deals with a closed file.
 */
#include <stdlib.h>

#include "posix/fuse/snapshots/internal.h"

enum { CHECK_MS = DFS_USE_RENEW_MS - 2500 }; /* the tick comes once a second, and may be late */

/* A volume with open files whose turn it is, with a reference. */
static struct volume *
volume_due(struct dfuse *d, uint64_t now_ns)
{
	struct volume *found = NULL;
	struct list *pos;

	dfuse_lock(d);
	list_for_each (pos, &d->handles) {
		struct volume *vol = list_entry(pos, struct handle, link)->node->vol;

		if (vol->dfs->epoch == 0 && now_ns - vol->rollback_read_ns >= CHECK_MS * MS_NS) {
			found = vol;
			vol->rollback_read_ns = now_ns;
			vol->refs++;
			break;
		}
	}
	dfuse_unlock(d);
	return found;
}

/* Returns false without memory. */
static bool
pages_drop(struct volume *vol)
{
	struct dfuse *d = vol->d;
	struct node **nodes;
	struct list *pos;
	size_t nr = 1;

	dfuse_lock(d);
	list_for_each (pos, &d->handles)
		nr++;
	nodes = calloc(nr, sizeof(struct node *));
	nr = 0;
	list_for_each (pos, &d->handles) {
		struct handle *h = list_entry(pos, struct handle, link);

		if (nodes != NULL && h->node->vol == vol) {
			dfs_obj_doubt(h->obj); /* or a removed file would fill the pages again */
			h->node->refs++;
			nodes[nr++] = h->node;
		}
	}
	dfuse_unlock(d);
	for (size_t i = 0; i < nr; i++) {
		node_outdated(nodes[i]);
		notify_pages(nodes[i], NULL);
		node_forget(nodes[i], 1);
	}
	if (nodes == NULL)
		return false;
	free(nodes);
	return true;
}

void
rollbacks_tend(struct dfuse *d)
{
	uint64_t now_ns = dfuse_now_ns(), time_ns;
	struct volume *vol;

	while ((vol = volume_due(d, now_ns)) != NULL) {
		if (dfs_rollback_time(vol->dfs, &time_ns) == 0 && time_ns != vol->rollback_ns &&
		    pages_drop(vol))
			vol->rollback_ns = time_ns;
		volume_put(vol);
	}
}
