/*
 * Turns between the appends that a library makes itself (preload/append.c) and those of the kernel.
 *
 * The kernel sends a large append in several requests, under the lock of the inode. A library asks
 * for its turn by a call that takes that lock too, so no such append is under way then. The
 * kernel's next append waits until the library's record shows the end of the turn. No timer ends
 * it, because a suspended process would go on with its append.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "posix/fuse/handle.h"
#include "posix/fuse/serve/serve.h"

enum { PAUSE_MIN_NS = 100000, PAUSE_MAX_NS = 10000000 };

int
bypass_append_await(struct node *n)
{
	struct append_turn turn = {0};

	node_lock(n);
	if (n->opened != NULL)
		turn = n->opened->bypass.turn;
	node_unlock(n);
	for (uint64_t ns = PAUSE_MIN_NS;
	     turn.write != NULL && turn.write->turn == turn.id && il_is_held(&turn.write->running);
	     ns = MIN(ns + ns / 4, PAUSE_MAX_NS))
		if (job_wait(&turn, ns) != 0 || serve_ending(n->vol->d))
			return ECANCELED;
	return 0;
}

/* The request names no handle. A guest who may only read the file must not hold up its writers. */
static bool
may_write_locked(const struct node *n, const struct il_shared *segment, uid_t uid)
{
	const struct list *pos;

	list_for_each (pos, &n->opened->handles) {
		const struct handle *h = list_entry(pos, struct handle, link);

		if ((h->flags & O_ACCMODE) != O_RDONLY &&
		    (h->uid == uid || segment == n->vol->d->bypass.shared))
			return true;
	}
	return false;
}

bool
bypass_append_turn(fuse_req_t req, struct node *n, const char *name)
{
	const size_t prefix_len = strlen(IL_XATTR_TURN);
	struct il_shared *segment;
	const struct il_write *w;

	if (strncmp(name, IL_XATTR_TURN, prefix_len) != 0 ||
	    (segment = bypass_segment(req, NULL)) == NULL)
		return false;
	w = &segment->writes[strtoul(name + prefix_len, NULL, 10) % IL_WRITE_NR];
	if (bypass_append_await(n) == 0) {
		node_lock(n);
		if (n->opened != NULL && w->turn != 0 &&
		    may_write_locked(n, segment, fuse_req_ctx(req)->uid))
			n->opened->bypass.turn = (struct append_turn){.write = w, .id = w->turn};
		node_unlock(n);
	}
	fuse_reply_err(req, ENODATA);
	return true;
}
