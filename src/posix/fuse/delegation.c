/* dfuse as the host of a mount's delegations of directories (client/dfs/delegation/README.md). */
#include <stdlib.h>

#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/names/path_walk.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"

static int
host_start(void *host, void (*fn)(void *arg), void *arg)
{
	return job_start_lasting(fn, arg);
}

static bool
host_ending(void *host)
{
	return serve_ending(((struct volume *)host)->d);
}

static void
host_sleep(void *host, uint64_t ns)
{
	if (!host_ending(host))
		job_wait(&ns, ns);
}

static bool
host_is_hard(void *host)
{
	return ((struct volume *)host)->d->conf.hard;
}

static void
host_recall(void *host, const daos_obj_id_t *oids, uint32_t nr)
{
	if (!host_ending(host))
		mappings_recalls_await(((struct volume *)host)->d);
	kernel_cache_recall(host, oids, nr);
}

static bool
host_opens_to_read(void *host)
{
	const struct volume *vol = host;

	return vol->cache.coherent && path_walk_opens_to_read(vol->d);
}

void
delegs_begin(struct volume *vol)
{
	static const struct dfs_host ops = {.start = host_start,
					    .sleep = host_sleep,
					    .ending = host_ending,
					    .recall = host_recall,
					    .watch_ended = mapping_watch_ended,
					    .pages_changed = pages_changed,
					    .opens_to_read = host_opens_to_read,
					    .waits_without_limit = host_is_hard};

	if (vol->dfs == NULL || vol->d->conf.disable_caching ||
	    dfs_rights_begin(vol->dfs, &ops, vol, vol->cache.delays_all) == 0 ||
	    !vol->cache.write_behind || vol->dfs->amode == O_RDONLY)
		return;
	vol->cache.write_behind = vol->cache.delays_all = false;
	user_tell(vol->d, "write-behind is off, because the mount gets no delegations");
}
