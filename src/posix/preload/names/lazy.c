/*
 * D_IL_LAZY_OPEN: small files that the library opens through libdfs, as it does without a mount.
 *
 * The program gets a placeholder. The library serves reads, writes, seeks and fstat(). Before any
 * other call that it wraps, it opens the file on the mount and puts that descriptor in the place.
 *
 * The kernel must not answer a call that no wrapper sees. O_PATH makes most of them fail, but not
 * those for attributes. The placeholder is therefore of an inode that the kernel has marked as bad.
 */
#include <stdckdint.h>
#include <string.h>
#include <sys/resource.h>

#include "posix/preload/names/names.h"

enum { FD_NR = 1024 };
enum { KEPT_FLAGS = O_ACCMODE | O_CLOEXEC | O_NOATIME | O_NOCTTY };

struct lazy {
	struct name name;
	int flags;
	mode_t mode;
	dfs_obj_t *obj;
	off_t position;
	char path[];
};

/* The lazy files, by descriptor. Their locks are taken only inside guard_run(). */
static struct {
	_Alignas(64) pthread_mutex_t lock;
	struct lazy *_Atomic file;
} table[FD_NR];
static bool enabled;
/* The hidden descriptor of which all placeholders are copies. A new one takes two FUSE requests. */
static _Atomic int first_placeholder = -1;

void
lazy_init(void)
{
	const char *value = getenv("D_IL_LAZY_OPEN");

	if (value == NULL || value[0] == '\0' || strcmp(value, "0") == 0 ||
	    strcasecmp(value, "false") == 0)
		return;
	enabled = strcmp(value, "1") == 0 || strcasecmp(value, "true") == 0;
	if (!enabled)
		say("D_IL_LAZY_OPEN is '%.100s'; set it to 1 or 0", value);
}

static void
lazy_free(struct lazy *l)
{
	if (l->obj != NULL)
		libdfs.dfs_release(l->obj);
	free(l);
}

/* Free the lazy file of a descriptor, if it has one. The caller holds its lock. */
static void
forget(int fd)
{
	struct lazy *l = atomic_exchange(&table[fd].file, NULL);

	if (l != NULL)
		lazy_free(l);
}

/* --- placeholders --- */

static bool
is_placeholder(int fd)
{
	const int saved_errno = errno;
	struct statx stx;
	const bool is_bad =
	    REAL(statx)(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &stx) != 0 && errno == EIO;

	errno = saved_errno;
	return is_bad;
}

static void
first_placeholder_make(const struct name *n)
{
	char path[DIR_PATH_BYTES + sizeof(IL_PLACEHOLDER_NAME) + 1];
	int fd, hidden = -1;

	snprintf(path, sizeof(path), "%s/" IL_PLACEHOLDER_NAME, n->path[0] != '\0' ? n->path : ".");
	fd = REAL(openat)(n->spot.fd, path, O_PATH | O_CLOEXEC);
	if (fd < 0)
		return;
	REAL(statx)(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_TYPE, &(struct statx){});
	if (is_placeholder(fd))
		hidden = hidden_dup(fd);
	REAL(close)(fd);
	if (hidden >= 0 && !atomic_compare_exchange_strong(&first_placeholder, &(int){-1}, hidden))
		close(hidden);
}

/* Make a placeholder with the lowest free descriptor, or return -1. The copy is checked, because a
 * raw system call may have replaced first_placeholder. */
static int
placeholder_open(const struct name *n, int flags)
{
	int fd;

	if (first_placeholder < 0)
		first_placeholder_make(n);
	fd =
	    REAL(fcntl)(first_placeholder, (flags & O_CLOEXEC) != 0 ? F_DUPFD_CLOEXEC : F_DUPFD, 0);
	if (fd < 0 || is_placeholder(fd))
		return fd;
	REAL(close)(fd);
	return -1;
}

/* --- calls on a descriptor --- */

struct use {
	int fd;
	bool (*work)(struct lazy *l, struct use *u); /* returns whether it has served the call */
	const struct iovec *iov;
	int iov_nr, whence;
	off_t off;
	bool write, served;
	size_t bytes;
	struct statx *stx;
	int err;
};

/* Run u->work on the descriptor's lazy file, or forget that file if there is no work. It also
 * forgets it if the program has closed the placeholder in a way that no wrapper sees. */
static void
use_guarded(void *arg)
{
	struct use *u = arg;

	pthread_mutex_lock(&table[u->fd].lock);
	if (u->work == NULL || !is_placeholder(u->fd))
		forget(u->fd);
	u->served = u->work != NULL && table[u->fd].file != NULL && u->work(table[u->fd].file, u);
	pthread_mutex_unlock(&table[u->fd].lock);
}

static bool
is_lazy(int fd)
{
	return enabled && fd >= 0 && fd < FD_NR && table[fd].file != NULL;
}

static bool
use_run(struct use *u)
{
	return is_lazy(u->fd) && guard_run(use_guarded, u) && u->served;
}

/*
 * Open the file on the mount, and put that descriptor in the placeholder's place. Returns false if
 * the path no longer leads to the file, which then stays lazy.
 *
 * Closing the spare descriptor would end the process's locks on the file. But there are none,
 * because taking a lock ends all lazy descriptors first.
 */
static bool
give_to_kernel(struct lazy *l, struct use *u)
{
	int named = REAL(openat)(AT_FDCWD, l->path, O_PATH | O_NOFOLLOW | O_CLOEXEC), fd = -1;
	const int cloexec = (REAL(fcntl)(u->fd, F_GETFD) & FD_CLOEXEC) != 0 ? O_CLOEXEC : 0;
	struct statx stx;
	char path[64];
	bool given;

	if (named < 0)
		return false;
	snprintf(path, sizeof(path), "/proc/thread-self/fd/%d", named);
	if (identify(named, "", &stx) && stx.stx_ino == il_ino(l->obj->oid) &&
	    dev_of(&stx) == l->name.mount->dev)
		fd = REAL(openat)(AT_FDCWD, path, (l->flags & KEPT_FLAGS) | O_CLOEXEC);
	given = fd >= 0 && REAL(lseek)(fd, l->position, SEEK_SET) >= 0 &&
		REAL(dup3)(fd, u->fd, cloexec) >= 0;
	REAL(close)(named);
	if (fd >= 0)
		REAL(close)(fd);
	if (given) {
		fd_table_set(u->fd, FD_UNKNOWN);
		forget(u->fd);
	}
	return given;
}

void
lazy_end(int fd)
{
	use_run(&(struct use){.fd = fd, .work = give_to_kernel});
}

void
lazy_end_all(void)
{
	for (int fd = 0; enabled && fd < FD_NR; fd++)
		lazy_end(fd);
}

/* /proc/self/fd/N and /dev/fd/N name a descriptor. */
void
lazy_end_at(int dir_fd, const char *path)
{
	if (enabled && path != NULL && memory_readable(path, 1) && strstr(path, "/fd/") != NULL)
		lazy_end_all();
	lazy_end(dir_fd);
}

void
lazy_close(unsigned int first, unsigned int last)
{
	for (unsigned int fd = first; enabled && fd <= last && fd < FD_NR; fd++)
		use_run(&(struct use){.fd = (int)fd});
}

static void
closings_send(void *dfs)
{
	libdfs.dfs_closings_send(dfs, &(bool){false});
	libdfs.dc_thread_end(); /* an earlier request may still be under way */
}

void
lazy_exit(void)
{
	for (struct mount *m = mount_first(); enabled && m != NULL; m = m->next)
		if (m->dfs != NULL)
			guard_run(closings_send, m->dfs);
}

/* Must the mount serve this file? The library serves only plain small files. A file that is open on
 * the mount is excluded too, because the kernel may have changed its pages. */
static bool
needs_mount(const struct lazy *l)
{
	const struct mount *m = l->name.mount;
	const struct il_names *names = m->names;
	struct dfs_known known;

	libdfs.dfs_obj_known(l->obj, &known);
	return (known.e.flags & (E_SMALL | E_DELAYED)) != E_SMALL || known.linked ||
	       (known.e.mode & (S_ISUID | S_ISGID)) != 0 || m->state->holds_locks ||
	       !mount_alive(m) || names->generation != m->shared->generation ||
	       shared_is_open(&names->dfs, shared_key_of(l->obj->oid, ""));
}

static int
transfer(struct use *u, const struct libdfs_changes *permit)
{
	size_t bytes = u->bytes;
	int err = vector_io(table[u->fd].file->obj, u->iov, u->iov_nr, &u->off, permit, &bytes);

	if (err == 0)
		u->bytes = bytes;
	return err;
}

static int
write_run(struct change *c)
{
	return transfer(c->arg, c->permit);
}

static int
write_small(struct lazy *l, struct use *u)
{
	struct name n = l->name;
	int err = PASS;

	n.mount = NULL;
	if (u->off + u->bytes <= DFS_SMALL_MAX && size_limit() == RLIM_INFINITY &&
	    name_open(&n, X_OK) && n.mount == l->name.mount)
		err = change_make(&(struct change){.names = {&n}, .run = write_run, .arg = u});
	name_close(&n);
	return err;
}

/* Serve a read or write, or pass the file to the kernel and return false. If that is impossible,
 * the process goes on as a client of its own. No fence would stop its writes, though. */
static bool
io_work(struct lazy *l, struct use *u)
{
	const ssize_t len = vector_check(u->iov, u->iov_nr, u->write);
	const bool at_position = u->off == AT_POSITION;

	u->off = at_position ? l->position : u->off;
	u->bytes = len;
	if ((l->flags & O_ACCMODE) == (u->write ? O_RDONLY : O_WRONLY))
		u->err = EBADF;
	else if (len < 0 || u->off > LONG_MAX - len)
		u->err = len < 0 ? EFAULT : EINVAL;
	else if (len > 0)
		u->err = needs_mount(l) ? PASS : u->write ? write_small(l, u) : transfer(u, NULL);
	if (u->err == PASS && give_to_kernel(l, u))
		return false;
	if (u->err == PASS) {
		const struct libdfs_changes *permit =
		    u->write ? changes_permit(l->name.mount, false) : NULL;

		u->err = u->write && permit == NULL ? ESTALE : transfer(u, permit);
	}
	if (u->err == 0 && at_position)
		l->position += (off_t)u->bytes;
	if (u->err == 0)
		count_io(u->write, u->bytes);
	return true;
}

bool
lazy_io(int fd, const struct iovec *iov, int iov_nr, off_t off, bool write, ssize_t *ret)
{
	struct use u = {
	    .fd = fd, .work = io_work, .iov = iov, .iov_nr = iov_nr, .off = off, .write = write};

	if (!use_run(&u))
		return false;
	*ret = u.err == 0 ? (ssize_t)u.bytes : result_of(u.err);
	return true;
}

static bool
seek_work(struct lazy *l, struct use *u)
{
	daos_size_t base = u->whence == SEEK_CUR ? l->position : 0;

	if (u->whence == SEEK_END) {
		u->err = libdfs.dfs_get_size(l->obj->dfs, l->obj, &base);
	} else if (u->whence != SEEK_SET && u->whence != SEEK_CUR) {
		give_to_kernel(l, u);
		return false;
	}
	if (u->err == 0 && (ckd_add(&u->off, u->off, (off_t)base) || u->off < 0))
		u->err = EINVAL;
	if (u->err == 0)
		l->position = u->off;
	return true;
}

bool
lazy_seek(int fd, off_t off, int whence, off_t *ret)
{
	struct use u = {.fd = fd, .work = seek_work, .off = off, .whence = whence};

	if (!use_run(&u))
		return false;
	*ret = u.err == 0 ? u.off : result_of(u.err);
	return true;
}

static bool
stat_work(struct lazy *l, struct use *u)
{
	struct stat st;

	u->err = libdfs.dfs_ostat(l->obj->dfs, l->obj, &st);
	if (u->err == 0)
		statx_fill(&l->name, &st, l->obj->oid, u->stx);
	return true;
}

bool
lazy_stat(int fd, const char *path, struct statx *ret_stx, int *ret)
{
	struct use u = {.fd = fd, .work = stat_work, .stx = ret_stx};

	if (!is_lazy(fd) || (path != NULL && (!memory_readable(path, 1) || path[0] != '\0')) ||
	    !use_run(&u))
		return false;
	*ret = result_of(u.err);
	return true;
}

/* Serve fsync(). There is nothing to store, because every write was durable when it returned. */
static bool
sync_work(struct lazy *l, struct use *u)
{
	return !needs_mount(l) || !give_to_kernel(l, u);
}

bool
lazy_sync(int fd)
{
	return use_run(&(struct use){.fd = fd, .work = sync_work});
}

/* --- opening --- */

static int
create_run(struct change *c)
{
	const struct name *n = c->names[0];
	struct lazy *l = c->arg;
	struct dfs_new what = names_new(n, S_IFREG | l->mode);

	return c->permit->dfs_create_as(n->dfs, n->parent, n->last, &what, &l->obj,
					&(struct stat){0});
}

/* Open an existing file for reading. Returns PASS unless its mode alone allows that, because only
 * the kernel checks groups and ACLs. */
static int
existing_open(struct name *n, struct lazy *l)
{
	const mode_t others = S_IRGRP | S_IROTH;
	struct dfs_known known;
	int err = libdfs.dfs_lookup_rel(n->dfs, n->parent, n->last, O_RDONLY | O_NOFOLLOW, &l->obj,
					NULL, NULL);

	if (err != 0) {
		l->obj = NULL;
		return err;
	}
	libdfs.dfs_obj_known(l->obj, &known);
	if (!S_ISREG(known.e.mode) || needs_mount(l) ||
	    !dir_shows_ids(n->dir, known.e.uid, known.e.gid) ||
	    (known.e.uid == n->mount->info.uid
		 ? (known.e.mode & S_IRUSR) == 0
		 : (known.e.mode & others) != others || (known.e.flags & E_XATTRS) != 0 ||
		       (l->flags & O_NOATIME) != 0))
		return PASS;
	libdfs.dfs_accessed(l->obj, l->flags);
	return 0;
}

/* Reset the table in a child of fork(). The child must not use its parent's files, and a lock may
 * belong to a thread that it does not have. */
static void
forked(void)
{
	memset(table, 0, sizeof(table));
	first_placeholder = -1;
}

/* Register the handlers for fork(). That happens after libdfs has registered its own, so
 * lazy_end_all() runs before libdfs takes its locks. */
static void
fork_register(void)
{
	pthread_atfork(lazy_end_all, NULL, forked);
}

struct open_call {
	const char *path;
	int flags, fd;
	mode_t mode;
};

static struct lazy *
lazy_new(const struct name *n, const struct open_call *call)
{
	const size_t len = strlen(call->path) + 1;
	struct lazy *l = malloc(sizeof(*l) + len);

	if (l == NULL)
		return NULL;
	*l = (struct lazy){.name = *n, .flags = call->flags, .mode = call->mode};
	memcpy(l->path, call->path, len);
	l->name.dir = NULL;
	l->name.spot.path = l->name.path;
	l->name.last = l->path + (n->last - call->path);
	return l;
}

static int
open_work(struct name *n, void *arg)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct open_call *call = arg;
	const struct mount *m = n->mount;
	struct lazy *l = NULL;
	int err = PASS;

	if (m->info.coherent && !m->info.gathers && !m->state->holds_locks && name_connect(n))
		l = lazy_new(n, call);
	if (l == NULL)
		return PASS;
	pthread_once(&once, fork_register);
	call->fd = placeholder_open(n, l->flags);
	if (call->fd > STDERR_FILENO && call->fd < FD_NR)
		err = (l->flags & O_CREAT) != 0
			  ? change_make(&(struct change){.names = {n}, .run = create_run, .arg = l})
			  : existing_open(n, l);
	if (err != 0) {
		if (call->fd >= 0)
			REAL(close)(call->fd);
		lazy_free(l);
		return err;
	}
	fd_table_set(call->fd, FD_UNKNOWN);
	pthread_mutex_lock(&table[call->fd].lock);
	forget(call->fd);
	table[call->fd].file = l;
	pthread_mutex_unlock(&table[call->fd].lock);
	return 0;
}

/* A file is opened lazily only if the process can open it again later, by the same path. */
bool
lazy_open(int dir_fd, const char *path, int flags, mode_t mode, int *ret)
{
	const mode_t needed = S_IRUSR | S_IWUSR;
	struct open_call call = {.path = path, .flags = flags, .mode = mode};
	const bool creates = (flags & O_CREAT) != 0;
	struct name n;

	if (!enabled || dir_fd != AT_FDCWD || (flags & O_ACCMODE) == O_ACCMODE ||
	    (flags & ~(KEPT_FLAGS | O_NOFOLLOW | (creates ? O_CREAT | O_EXCL | O_TRUNC : 0))) != 0)
		return false;
	if (creates ? umasks_differ || mode > 0777 || (mode & ~process_umask & needed) != needed
		    : (flags & O_ACCMODE) != O_RDONLY)
		return false;
	if (!name_locate(dir_fd, path, &n) || !n.frequent ||
	    !name_run(&n, creates ? W_OK | X_OK : X_OK, open_work, &call, creates ? 0 : ENOENT,
		      ret))
		return false;
	if (*ret == 0) {
		*ret = call.fd;
		count(COUNT_OPEN);
	}
	return true;
}
