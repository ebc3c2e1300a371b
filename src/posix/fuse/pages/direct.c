/* Which descriptors bypass the page cache. ../README.md gives the reasons. */
#include <fcntl.h>

#include "posix/fuse/pages/pages.h"
#include "posix/fuse/rights.h"

enum { TRUNCATED_S = 60 }; /* a node that has truncated a file is likely to do so again */

/* With must_be_mapped, a handle has to outlast a close, as that of a mapping does. */
static bool
has_good_pages(struct node *n, bool must_be_mapped)
{
	const struct list *pos;
	bool has = !must_be_mapped;

	node_lock(n);
	list_for_each (pos, &n->opened->handles)
		has = has || !list_entry(pos, const struct handle, link)->unclosed;
	has = has && n->paged && pages_are_good_locked(n);
	node_unlock(n);
	return has;
}

static bool
is_quiet(struct node *n, bool writes)
{
	uint32_t truncated_s = n->size.truncated_s;

	if (!writes && !others_may_write(n->vol))
		return true;
	if (truncated_s != 0 && dfuse_now_ns() / SECOND_NS < truncated_s + TRUNCATED_S)
		return !writes && has_good_pages(n, true);
	if (n->vol->dfs->epoch != 0 || dfs_is_delaying(n->obj))
		return !writes;
	/* The kernel drops all pages of a file when a direct descriptor is mapped. */
	return right_get(n, CACHED_DATA, RIGHT_OBTAIN).is_held ||
	       (!writes && has_good_pages(n, false));
}

/* fcntl() can still add O_APPEND. */
static bool
is_output(struct node *n, int flags)
{
	return (flags & (O_APPEND | O_TRUNC)) != 0 || n->vol->d->conf.parallel_writes ||
	       file_state_known(n, 0).size == 0;
}

bool
opens_direct(struct node *n, int flags)
{
	const bool writes = (flags & O_ACCMODE) != O_RDONLY;
	const struct dfuse *d = n->vol->d;

	/* Only a cached transfer does not pin its buffer. The cache would split an append. */
	if (d->conf.driver_buffers && (flags & O_APPEND) == 0)
		return false;
	/* A descriptor that cannot be read cannot be mapped either. */
	if (!n->vol->cache.pages || (flags & O_ACCMODE) == O_WRONLY)
		return true;
	/* O_DIRECT bypasses the cache anyway, and asks for the size before an asynchronous read. */
	if ((flags & O_DIRECT) != 0 || !d->direct_maps)
		return false;
	/* eof_hole.c has to reach the file through the mount. */
	if (writes && d->device == 0 && others_may_write(n->vol))
		return true;
	return (writes && is_output(n, flags)) || !is_quiet(n, writes);
}
