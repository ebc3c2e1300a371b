/*
 * Dropping the kernel's pages of open files after a rollback of their container.
 *
 * The kernel drops pages by itself only when it is told another size or mtime, and never asks for a
 * mapped file. A rollback leaves its time in the superblock and then waits for DFS_USE_RENEW_MS, in
 * which every mount with open files reads that time. The next open deals with a closed file.
 */
#include "posix/fuse/snapshots/internal.h"

enum { CHECK_MS = DFS_USE_RENEW_MS - 2500 }; /* the tick comes once a second, and may be late */

struct turn {
	uint64_t now_ns;
	struct volume *vol; /* with a reference */
};

static void
turn_take(struct handle *h, void *arg)
{
	struct volume *vol = h->node->vol;
	struct turn *t = arg;

	if (t->vol == NULL && vol->dfs->epoch == 0 &&
	    t->now_ns - vol->rollback_read_ns >= CHECK_MS * MS_NS) {
		t->vol = vol;
		vol->rollback_read_ns = t->now_ns;
		vol->refs++;
	}
}

/* A volume with open files whose turn it is, with a reference. */
static struct volume *
volume_due(struct dfuse *d, uint64_t now_ns)
{
	struct turn t = {.now_ns = now_ns};

	handles_visit(d, turn_take, &t);
	return t.vol;
}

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
	struct volume *vol;

	while ((vol = volume_due(d, now_ns)) != NULL) {
		if (dfs_rollback_time(vol->dfs, &time_ns) == 0 && time_ns != vol->rollback_ns) {
			handles_visit(d, pages_drop, vol);
			vol->rollback_ns = time_ns;
		}
		volume_put(vol);
	}
}
