/*
 * open() with O_CREAT on a mount. dfuse creates the file, since it has to hold it open anyway.
 *
 * The kernel holds the directory's lock during a create request. While others create files in the
 * directory too, the library therefore opens the name without O_CREAT, and has dfuse create the
 * file in the lookup (fuse/bypass/open.c).
 *
 * A create needs five FUSE requests: the lookup, the create, the flush, the release, and the
 * attributes of the directory, whose time each create changes. The flush stays, because only that
 * request ends the fcntl locks of a process, and stores its mapped pages and the file's time.
 *
 * A lone create therefore costs what it does on the mount, because its round trip cannot overlap
 * those requests. An ordinary lookup cannot begin it, since that looks the same when the kernel has
 * refused the create. Nor can dfuse answer before the servers do, since the kernel would show the
 * name to other processes before other nodes can find it.
 */
#include <string.h>

#include "posix/preload/names/names.h"

struct creation {
	struct name name;
	struct mount *mount; /* these two are only a guess, unless may_look_up is set */
	uint64_t dir_ino;
	int dir_fd, flags; /* the call's */
	const char *path;
	mode_t mode;
	bool may_look_up; /* the lookup may create the file */
	bool shared;
	_Atomic uint64_t *creators; /* the counter that includes this call, or NULL */
};

/* --- counting the processes that create files in a directory. The upper half of the word says
 * until when the count is valid, so that a killed process does not count for ever. --- */

/* Count this call. Returns whether others are creating files there too. */
static bool
creator_enter(struct creation *c)
{
	struct il_names *names = c->mount->names;
	uint64_t old, base;

	if (names == NULL)
		return false;
	c->creators = &names->creators[il_busy_idx(c->dir_ino) % IL_CREATOR_NR];
	old = *c->creators;
	do
		base = il_before(old >> 32, IL_CLAIM_S * 1000)
			   ? old
			   : (uint64_t)(il_now_ms() + IL_CLAIM_S * 1000) << 32;
	while (!atomic_compare_exchange_weak(c->creators, &old, base + 1));
	return (uint32_t)base > 0;
}

static void
creator_leave(const struct creation *c)
{
	uint64_t old = c->creators != NULL ? *c->creators : 0;

	while ((uint32_t)old > 0 && !atomic_compare_exchange_weak(c->creators, &old, old - 1))
		;
}

/* --- opening --- */

/* Decide whether the lookup may create the file. Its mode must allow reading and writing, because
 * without O_CREAT the kernel checks the new file's own permissions. */
static int
directory_check(struct name *n, void *arg)
{
	const mode_t needed = S_IRUSR | S_IWUSR;
	struct creation *c = arg;

	c->mount = n->mount;
	c->dir_ino = n->stx.stx_ino;
	c->may_look_up = (c->mode & ~process_umask & needed) == needed && (c->mode & 07000) == 0 &&
			 !umasks_differ && !n->mount->info.gathers &&
			 !n->mount->state->holds_locks && !il_kernel_keeps(n->dir->names, n->key);
	c->shared = dir_is_shared(n->dir) && n->dir->info.step_nr > 0;
	return 0;
}

/* Call open() after telling dfuse its purpose in a mailbox. *ret_ino gets the number of the file if
 * dfuse has created one. */
static int
open_told(const struct creation *c, enum il_purpose purpose, int flags, uint64_t *ret_ino)
{
	struct opening o = {.tid = (uint32_t)gettid(), .wanted = true, .nr = 1};
	struct il_mailbox *mailbox = o.mailboxes[0] = mailbox_claim(c->mount, o.tid, IL_IDLE);
	struct il_creation *told;
	int fd;

	if (mailbox == NULL)
		return result_of(EBUSY);
	told = &mailbox->creation;
	/* Each cache line that this writes moves to dfuse's core and back. */
	told->dir_ino = c->dir_ino;
	told->ino = told->err = 0;
	told->mode = c->mode;
	told->umask = process_umask;
	memcpy(told->name, c->name.last, strlen(c->name.last) + 1);
	atomic_store(&mailbox->purpose, purpose);
	fd = REAL(openat)(c->dir_fd, c->path, flags, c->mode);
	*ret_ino = told->ino;
	if (fd < 0 && told->err != 0)
		errno = told->err == ECANCELED ? EINTR : told->err;
	opening_end(&o, fd);
	return fd;
}

/* Create the file in the lookup of an open() without O_CREAT. If that open() fails, the file is
 * removed again. The kernel may refuse one whose ACL is inherited, for example. */
static int
create_in_lookup(const struct creation *c)
{
	uint64_t ino = 0;
	int fd = open_told(c, IL_CREATES, c->flags & ~(O_CREAT | O_EXCL | O_TRUNC), &ino);
	struct statx stx;

	if ((fd >= 0) == (ino != 0))
		return fd;
	if (fd >= 0) /* the path has led elsewhere */
		close(fd);
	else if (identify(c->dir_fd, c->path, &stx) && stx.stx_ino == ino)
		REAL(unlinkat)(c->dir_fd, c->path, 0);
	return result_of(EBUSY);
}

/* After false, the caller makes the program's own call. */
bool
names_create(int dir_fd, const char *path, int flags, mode_t mode, int *ret)
{
	struct creation c = {.dir_fd = dir_fd, .flags = flags, .path = path, .mode = mode};
	const int saved_errno = errno;
	struct name *n = &c.name;
	bool checked, crowded;
	uint64_t ino;

	if ((flags & (O_CREAT | O_DIRECTORY | O_PATH)) != O_CREAT || !name_locate(dir_fd, path, n))
		return false;
	c.mount = n->frequent ? name_guess_cached(n, &c.dir_ino) : NULL;
	checked =
	    n->frequent ? c.mount == NULL : n->mount->names == NULL && n->mount->info.attr_ms == 0;
	if (checked)
		name_run(n, W_OK | X_OK, directory_check, &c, 0, ret);
	if (n->mount != NULL) {
		c.mount = n->mount;
		c.dir_ino = n->stx.stx_ino;
	}
	if (c.mount == NULL)
		return false;
	crowded = creator_enter(&c);
	if (crowded && !checked)
		name_run(n, W_OK | X_OK, directory_check, &c, 0, ret);
	*ret = c.may_look_up && (crowded || c.shared)
		   ? create_in_lookup(&c)
		   : open_told(&c, IL_INSERTS, flags | O_EXCL, &ino);
	creator_leave(&c);
	/* After these errors the call has waited, and may have made the file, so it is not
	 * repeated. */
	if (*ret < 0 && (errno == EIO || errno == EINTR))
		return true;
	if (*ret < 0 && errno == EEXIST && (flags & O_EXCL) != 0)
		return true;
	errno = saved_errno;
	return *ret >= 0;
}
