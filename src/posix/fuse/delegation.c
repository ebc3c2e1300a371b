/* dfuse as the host of a mount's delegations of directories (client/dfs/delegation/README.md). */
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/kernel_cache.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/path_walk.h"

/* With less free space, a pool without grants gets no delayed changes, so that the call that fills
 * the pool gets the error. */
enum { ROOM_MIN_BYTES = 32 << 20, ROOM_MIN_SHARE = 64 };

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

static bool
host_has_room(void *host)
{
	struct dfs_space s;

	return volume_space(host, NULL, &s) != 0 ||
	       s.free_bytes >= MIN(MAX(s.bytes / ROOM_MIN_SHARE, ROOM_MIN_BYTES), s.bytes / 4);
}

static void
host_recall(void *host, const daos_obj_id_t *oids, uint32_t nr)
{
	if (!host_ending(host))
		mappings_maintain(((struct volume *)host)->d, true);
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
					    .opens_to_read = host_opens_to_read,
					    .waits_without_limit = host_is_hard,
					    .has_room = host_has_room};

	if (vol->dfs == NULL || vol->d->conf.disable_caching ||
	    dfs_rights_begin(vol->dfs, &ops, vol, vol->cache.delays_all) == 0 ||
	    !vol->cache.delays_all)
		return;
	vol->cache.delays_all = false;
	user_tell(vol->d, "write-behind 'all' needs `dmg pool upgrade` and `daos filesystem "
			  "upgrade`; only the writes to new files are delayed");
}
