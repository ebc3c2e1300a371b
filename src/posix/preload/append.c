/*
 * Writes that the kernel cannot pass to dfuse as the program has meant them. It divides a large
 * append into several requests, and does not tell of RWF_APPEND and RWF_NOAPPEND.
 *
 * The library opens the file itself for such a write, as a client of its own. The mount's caches
 * then follow as they do for the write of another node.
 */
#include <stdio.h>

#include "posix/preload/preload.h"

struct append {
	const struct transfer *t;
	struct mount *mount;
	const struct libdfs_changes *permit;
	dfs_obj_t *obj;
	uint64_t ino;
	off_t off; /* AT_END until the write has chosen one */
	size_t bytes;
	int err;
};

static bool
is_one_request(const struct transfer *t)
{
	const uintptr_t page_bytes = (uintptr_t)getpagesize();
	size_t bytes = 0, page_nr = 0;

	for (const struct iovec *v = t->iov; v < t->iov + t->iov_nr; v++) {
		if (v->iov_len > IL_APPEND_BYTES)
			return false;
		bytes += v->iov_len;
		if (v->iov_len > 0)
			page_nr +=
			    ((uintptr_t)v->iov_base % page_bytes + v->iov_len - 1) / page_bytes + 1;
	}
	return bytes <= IL_APPEND_BYTES && page_nr <= IL_APPEND_PAGES;
}

/* Ask dfuse for a turn among the file's appends. This append must not come between the requests of
 * one that the kernel has divided. */
static void
turn_take(const struct append *a, struct il_write *w)
{
	char name[sizeof(IL_XATTR_TURN) + 16];

	snprintf(name, sizeof(name), IL_XATTR_TURN "%d", (int)(w - a->mount->shared->writes));
	w->turn = libdfs.dc_random() | 1;
	REAL(fremovexattr)(a->t->fd, name);
}

static int
write_run(void *arg)
{
	struct append *a = arg;
	struct il_write *w = record_claim(a->mount);

	if (w == NULL)
		return 0;
	if (a->off == AT_END)
		turn_take(a, w);
	a->err = recorded_write(a->permit, w, a->ino, a->obj, a->t, &a->off, &a->bytes);
	record_release(w, a->t->fd);
	return 0;
}

/* Open the file as a client of its own, and write. After a failure, a->err keeps the mount from
 * repeating the append, because it may have been stored. */
static void
append_guarded(void *arg)
{
	struct append *a = arg;
	const struct mount *m = a->mount;
	dfs_t *dfs = mount_dfs(a->mount, (struct spot){.fd = a->t->fd});
	struct il_object object;
	dfs_obj_t *named = NULL;
	uint64_t session;

	if (dfs == NULL)
		return;
	/* dfuse refuses the next request after a fence, so this is no later holder's session. A
	 * successor may have moved the locks to another one before it answers. */
	do {
		session = m->state->lock_session;
		if (ioctl(a->t->fd, IL_IOC_DESCRIBE, &object) != 0)
			return;
	} while (session != 0 && m->state->lock_session != 0 && session != m->state->lock_session);
	a->ino = object.ino;
	a->permit = write_permit(m);
	/* Only the owner's handles can join the mount's session. */
	if (a->permit != NULL && (session == 0 || m->info.cont[0] == '\0'))
		named = object_open(dfs, &object);
	if (named == NULL)
		return;
	if (libdfs.dfs_reopen(named, DFS_REOPEN_KNOWN, &a->obj) == 0) {
		session_run(m, session, write_run, a);
		if (a->err == 0)
			a->err = libdfs.dfs_obj_flush(a->obj);
		else if (a->err != PASS && guard_give_up())
			a->err = EINTR;
		libdfs.dfs_release(a->obj);
	}
	libdfs.dfs_release(named);
	libdfs.dfs_closings_send(dfs, &(bool){false});
}

static int
append_run(struct append *a, dev_t dev)
{
	const struct transfer *t = a->t;
	const int saved_errno = errno;
	struct statx stx;

	a->mount = mount_find(dev, (struct spot){.fd = t->fd});
	if (a->mount == NULL || a->off > LONG_MAX - (off_t)a->bytes ||
	    !guard_run(append_guarded, a) || a->err == PASS)
		return PASS;
	/* With cache times, nothing else tells the kernel. */
	REAL(statx)(t->fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE | STATX_MTIME, &stx);
	if (a->err == 0 && t->off == AT_POSITION)
		REAL(lseek)(t->fd, a->off + (off_t)a->bytes, SEEK_SET);
	if (a->err == 0)
		count_io(true, a->bytes);
	errno = saved_errno;
	return a->err;
}

bool
append_io(const struct transfer *t, ssize_t *ret)
{
	const int place = t->flags & (RWF_APPEND | RWF_NOAPPEND);
	struct append a = {.t = t, .off = AT_END, .err = PASS};
	struct statx stx;
	ssize_t len;
	int flags, err;

	if ((place == 0 && t->iov_nr == 1 && is_one_request(t)) || guard_current != NULL ||
	    !flags_ignorable(t->flags & ~place) || place == (RWF_APPEND | RWF_NOAPPEND) ||
	    !fd_may_be_mounted(t->fd))
		return false;
	flags = REAL(fcntl)(t->fd, F_GETFL);
	if (flags < 0 || (flags & O_ACCMODE) == O_RDONLY ||
	    ((flags & O_APPEND) == 0 && place != RWF_APPEND))
		return false;
	if (copy_if_unpinned(t, ret))
		return true;
	if (((flags & O_APPEND) != 0 && place != RWF_NOAPPEND && is_one_request(t)) ||
	    !identify(t->fd, "", &stx) || !S_ISREG(stx.stx_mode) || !mount_possible(dev_of(&stx)))
		return false;
	len = vector_check(t->iov, t->iov_nr, true);
	if (len <= 0)
		return false;
	a.bytes = len;
	if (place == RWF_NOAPPEND)
		a.off = t->off == AT_POSITION ? REAL(lseek)(t->fd, 0, SEEK_CUR) : t->off;
	err = append_run(&a, dev_of(&stx));
	if (err == PASS && place == RWF_NOAPPEND && mount_met(dev_of(&stx)))
		err = EOPNOTSUPP; /* the mount would append */
	if (err != PASS)
		*ret = err == 0 ? (ssize_t)a.bytes : result_of(err);
	return err != PASS;
}
