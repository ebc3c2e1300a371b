/*
 * Lowering the size that the kernel has of a file that another node has truncated.
 *
 * Only an answer with attributes does that, and the kernel does not say whether it has taken one.
 * dfuse therefore calls stat() on the caller's descriptor, until the kernel's cached size is right.
 */
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "posix/fuse/pages/pages.h"

/* The kernel ignores answers while a program of this node extends the file. */
enum { ATTEMPT_NR = 16 };

struct probe {
	pid_t tid;
	int fd; /* -1: not found */
	uint64_t ino, size;
};

static bool
cached_size_get(const struct dfuse *d, struct probe *p, int fd, bool refresh)
{
	struct statx st;
	char path[48];
	uint64_t ino;

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", p->tid, fd);
	if (!caller_descriptor(p->tid, fd, &ino, &(off_t){0}) || ino != p->ino ||
	    (refresh && statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_SIZE, &st) != 0) ||
	    statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_SIZE, &st) != 0)
		return false;
	p->size = st.stx_size;
	return st.stx_ino == ino && makedev(st.stx_dev_major, st.stx_dev_minor) == d->device;
}

static void
probe_begin(const struct dfuse *d, void *data)
{
	struct probe *p = data;
	const struct dirent *e;
	char path[32];
	DIR *dir;

	snprintf(path, sizeof(path), "/proc/%d/fd", p->tid);
	dir = opendir(path);
	if (dir == NULL)
		return;
	while (p->fd < 0 && (e = readdir(dir)) != NULL) {
		int fd = (int)strtol(e->d_name, NULL, 10);

		if (cached_size_get(d, p, fd, false))
			p->fd = fd;
	}
	closedir(dir);
}

static void
probe_refresh(const struct dfuse *d, void *data)
{
	struct probe *p = data;

	if (!cached_size_get(d, p, p->fd, true))
		p->fd = -1;
}

/* The answer to a write may bring the old size back. */
static bool
has_followed(struct node *n, const struct probe *p, uint64_t probed_ns)
{
	struct kernel_size *s = &n->size;
	bool followed;

	dfuse_lock(n->vol->d);
	followed = p->size <= s->newest;
	if (followed && s->shrunk_ns < probed_ns && !is_being_written_locked(n->opened)) {
		s->most = s->newest;
		s->unchecked = false;
	}
	s->too_large = !followed;
	dfuse_unlock(n->vol->d);
	return followed;
}

void
size_lower(struct node *n, const struct file_state *state)
{
	struct dfuse *d = n->vol->d;
	struct probe p = {.tid = caller_id(d, request_tid()), .fd = -1, .ino = node_ino(n)};
	bool goes_on;

	dfuse_lock(d);
	size_found_locked(n, state->size, state->asked_ns);
	goes_on = (n->size.unchecked || n->size.most == SIZE_UNKNOWN) && p.tid != 0;
	dfuse_unlock(d);
	for (int i = 0; goes_on && i <= ATTEMPT_NR; i++) {
		uint64_t probed_ns = dfuse_now_ns();

		goes_on =
		    call_in_thread(d, i == 0 ? probe_begin : probe_refresh, &p, sizeof(p)) == 0 &&
		    p.fd >= 0 && !has_followed(n, &p, probed_ns);
	}
}
