/* Noting accesses, and the job that stores them. It exists only while some are not stored. */
#include "posix/fuse/atime.h"

#include "client/dfs/atime/atime.h"
#include "posix/fuse/serve/serve.h"

enum { TICK_MS = 500 };

/* Unmounting stores the rest. */
static void
store(void *arg)
{
	struct volume *vol = arg;

	while (job_wait(&vol->dfs->atimes, TICK_MS * MS_NS) == 0 && !serve_ending(vol->d) &&
	       dfs_atimes_tend(vol->dfs))
		;
	if (vol->d->leaving == LEAVING_NOW)
		dfs_atimes_store(vol->dfs);
	volume_put(vol);
}

static void
store_soon(struct volume *vol)
{
	if (!dfs_atimes_want_tending(vol->dfs))
		return;
	vol->refs += job_start(store, vol) == 0;
}

void
access_note(struct volume *vol, dfs_obj_t *obj, int flags)
{
	if (vol->d->conf.no_atime)
		return;
	dfs_accessed(obj, flags);
	store_soon(vol);
}

/* With cache times, the node may have got another name long ago. */
void
access_unlinked(struct volume *vol, struct node *n, const struct dfs_entry *e)
{
	if (n != NULL && e->mode == 0 && others_may_write(vol))
		dfs_atime_remove(n->obj);
	store_soon(vol);
}
