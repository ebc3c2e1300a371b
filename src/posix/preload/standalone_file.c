/*
 * Open files in standalone mode, in which the library serves a container without a mount
 * (standalone.h): their descriptors, data and streams.
 */
#include <linux/capability.h>
#include <stdckdint.h>
#include <stddef.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/resource.h>
#include <sys/syscall.h>

#include "client/dfs/inode/set_id.h"
#include "posix/preload/standalone.h"

/* The last byte is the version of struct description. A child may run another release. */
#define DESCRIPTION_MAGIC 0xda05f11e0000000cULL
enum { SEALS = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE };

/* The contents of a descriptor's memory file, which ends with the path. */
struct description {
	uint64_t magic;
	int flags;
	struct il_object object;
	char path[PATH_MAX];
};

static int
reopen(int fd, int flags)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/thread-self/fd/%d", fd);
	return REAL(openat)(AT_FDCWD, path, flags | O_CLOEXEC);
}

/* Create a descriptor for an open file: a sealed memory file that holds the description. It has the
 * lowest free number, as after open(). The mode keeps the description readable for a process that
 * becomes another user. */
static int
descriptor_create(const struct description *d, int *ret_fd)
{
	const ssize_t len = (ssize_t)(offsetof(struct description, path) + strlen(d->path) + 1);
	int fd = memfd_create("pil4dfs", MFD_CLOEXEC | MFD_ALLOW_SEALING), own = -1, err = 0;

	if (fd < 0)
		return errno;
	if (REAL(write)(fd, d, len) == len && REAL(fchmod)(fd, 0644) == 0 &&
	    REAL(fcntl)(fd, F_ADD_SEALS, SEALS) == 0)
		own = reopen(fd, O_WRONLY | (d->flags & (O_APPEND | O_NONBLOCK)));
	if (own < 0 || REAL(dup3)(own, fd, d->flags & O_CLOEXEC) < 0)
		err = errno != 0 ? errno : EIO;
	if (own >= 0)
		REAL(close)(own);
	if (err != 0)
		REAL(close)(fd);
	*ret_fd = fd;
	return err;
}

static bool
description_read(int fd, struct description *d)
{
	int own = REAL(fcntl)(fd, F_GET_SEALS) == SEALS ? reopen(fd, O_RDONLY) : -1;
	bool found;

	if (own < 0)
		return false;
	found = REAL(read)(own, d, sizeof(*d)) > (ssize_t)offsetof(struct description, path) &&
		d->magic == DESCRIPTION_MAGIC;
	REAL(close)(own);
	d->path[sizeof(d->path) - 1] = '\0';
	return found;
}

/* Replace *obj by an object that counts as an open of the file. Without a dfuse, the process itself
 * has to keep its open files from being freed. */
static int
object_keep(dfs_obj_t **obj, enum dfs_reopen how)
{
	dfs_obj_t *kept;
	int err;

	if (!S_ISREG((*obj)->mode) || (*obj)->is_user)
		return 0;
	err = libdfs.dfs_reopen(*obj, how, &kept);
	if (err != 0)
		return err;
	libdfs.dfs_release(*obj);
	*obj = kept;
	return 0;
}

/* Get the file that a descriptor describes, or NULL if it is not one of ours. f->obj is NULL if the
 * container cannot be reached, or the file is gone. */
static struct file *
file_of(int fd, const struct statx *stx, enum dfs_reopen how)
{
	struct file *f = standalone_configured() ? fd_table_ref(fd) : NULL;
	struct description d;
	dfs_obj_t *obj = NULL;
	dfs_t *dfs;

	if (f != NULL && f->mount == NULL && f->dev == dev_of(stx) && f->ino == stx->stx_ino)
		return f;
	if (f != NULL)
		file_put(f);
	if (!standalone_configured() || !S_ISREG(stx->stx_mode) || !description_read(fd, &d))
		return NULL;
	f = file_new(stx);
	if (f == NULL)
		return NULL;
	f->flags = d.flags;
	f->object = d.object;
	f->path = strdup(d.path);
	if (f->path != NULL && standalone_connect(&dfs) == 0)
		obj = object_open(dfs, &f->object);
	if (obj != NULL && object_keep(&obj, how) != 0)
		libdfs.dfs_release(obj);
	else
		f->obj = obj;
	f->refs++;
	fd_table_set(fd, f);
	return f;
}

/* An inherited descriptor describes the file as it was at the open. */
struct file *
standalone_file(int fd, const struct statx *stx)
{
	return file_of(fd, stx, DFS_REOPEN_READ);
}

/* Return EPERM unless the thread owns the file or has CAP_FOWNER. With an invalid id, setfsuid()
 * only returns the present one. */
static int
owner_check(const struct dfs_entry *e)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3] = {0};

	if (e->uid == (uid_t)setfsuid((uid_t)-1))
		return 0;
	syscall(SYS_capget, &head, caps);
	return (caps[CAP_TO_INDEX(CAP_FOWNER)].effective & CAP_TO_MASK(CAP_FOWNER)) != 0 ? 0
											 : EPERM;
}

static int
open_existing(struct target *t, int flags)
{
	bool writes = (flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC) != 0;
	int err;

	if ((flags & (O_CREAT | O_EXCL)) == (O_CREAT | O_EXCL))
		return EEXIST;
	if ((flags & O_DIRECTORY) != 0 && !S_ISDIR(t->entry.mode))
		return ENOTDIR;
	if (is_special(t->entry.mode))
		return ENXIO;
	if (S_ISLNK(t->entry.mode))
		return (flags & O_PATH) != 0 ? ENOTSUP : ELOOP;
	if ((flags & O_PATH) != 0)
		return object_keep(&t->obj, DFS_REOPEN_KNOWN);
	if (S_ISDIR(t->entry.mode) && (writes || (flags & O_CREAT) != 0))
		return EISDIR;
	if (writes && t->dfs->amode == O_RDONLY)
		return EROFS;
	err = libdfs.dfs_permits(
	    t->obj, ((flags & O_ACCMODE) != O_WRONLY ? R_OK : 0) | (writes ? W_OK : 0), false);
	if (err == 0)
		err = entry_refusal(t->dfs, &t->entry, protection_against(flags));
	if (err == 0 && (flags & O_NOATIME) != 0)
		err = owner_check(&t->entry);
	if (err == 0)
		err = object_keep(&t->obj, DFS_REOPEN_KNOWN);
	if (err == 0 && writes)
		err = libdfs.dfs_obj_may_write(t->obj);
	if (err == 0 && (flags & O_TRUNC) != 0)
		err = changes_permit(NULL, false)
			  ->dfs_osetattr(t->dfs, t->obj, &(struct stat){0}, DFS_SET_ATTR_SIZE);
	if (err == 0)
		libdfs.dfs_accessed(t->obj, flags);
	return err;
}

/* Create and open a file. If another process creates the name first, its file is opened, unless it
 * has been removed again by then. */
static int
open_new(struct target *t, int flags, mode_t mode)
{
	int err;

	do {
		err = t->wants_dir ? EISDIR : target_create(t, S_IFREG | (mode & 07777), NULL);
		if (err != EEXIST || (flags & O_EXCL) != 0)
			return err;
		err = target_lookup(t);
	} while (err == ENOENT);
	return err == 0 ? open_existing(t, flags) : err;
}

static int
open_unnamed(struct target *t, int flags, mode_t mode)
{
	const struct dfs_new what = {.mode = S_IFREG | (mode & 07777),
				     .owner.umask = process_umask};
	dfs_obj_t *file;
	int err =
	    (flags & O_ACCMODE) == O_RDONLY || (flags & O_CREAT) != 0
		? EINVAL
		: changes_permit(NULL, false)->dfs_create_unnamed(t->dfs, t->obj, &what, &file);

	if (err == 0) {
		libdfs.dfs_release(t->obj);
		t->obj = file;
	}
	return err;
}

int
work_open(struct target *t, struct call *c)
{
	struct description d = {.magic = DESCRIPTION_MAGIC, .flags = (int)c->numbers[0]};
	d_iov_t global = {.iov_buf = d.object.global, .iov_buf_len = sizeof(d.object.global)};
	struct statx stx;
	struct file *f;
	int err, fd = -1;

	if ((d.flags & O_TMPFILE) == O_TMPFILE && (d.flags & O_PATH) == 0)
		err = t->obj != NULL ? open_unnamed(t, d.flags, c->mode) : EINVAL;
	else
		err = t->obj != NULL ? open_existing(t, d.flags) : open_new(t, d.flags, c->mode);
	if (err == 0)
		err = libdfs.dfs_obj_describe(t->dfs, t->obj, &global);
	memcpy(d.path, t->path, strlen(t->path));
	if (err == 0)
		err = descriptor_create(&d, &fd);
	if (err != 0)
		return err;
	/* t->obj has kept the file open so far. From here on the descriptor does. */
	f = identify(fd, "", &stx) ? file_of(fd, &stx, DFS_REOPEN_LOCAL) : NULL;
	if (f != NULL)
		file_put(f);
	count(COUNT_OPEN);
	c->result = fd;
	return 0;
}

int
work_flags(struct target *t, struct call *c)
{
	const int kept = O_ACCMODE | O_PATH | O_DIRECTORY | O_SYNC;

	c->result = (REAL(fcntl)(c->fd, F_GETFL) & ~kept) | (t->file->flags & kept);
	return 0;
}

/* --- data --- */

static int
io_check(const struct file *f, bool write)
{
	if (f->obj == NULL)
		return EIO;
	if ((f->flags & O_PATH) != 0 || (f->flags & O_ACCMODE) == (write ? O_RDONLY : O_WRONLY))
		return EBADF;
	return S_ISDIR(f->obj->mode) ? EISDIR : 0;
}

/* Clear the set-user-ID and set-group-ID bits, as a write must. libdfs keeps them if the writer is
 * privileged. */
static int
set_id_clear(const struct file *f)
{
	struct dfs_known known;

	libdfs.dfs_obj_known(f->obj, &known);
	if (known.e.nlink != 0 &&
	    !il_before((uint32_t)(known.sure_ns / MS_NS) + SET_ID_LEASE_MS, 2 * SET_ID_LEASE_MS) &&
	    libdfs.dfs_obj_check(f->obj) == 0)
		libdfs.dfs_obj_known(f->obj, &known);
	if ((known.e.mode & (S_ISUID | S_ISGID)) == 0)
		return 0;
	return changes_permit(NULL, false)
	    ->dfs_osetattr(f->obj->dfs, f->obj, &(struct stat){0}, DFS_SET_ATTR_KILL_SUID);
}

int
size_exceeded(void)
{
	raise(SIGXFSZ);
	return EFBIG;
}

/* Shorten a write at off to the limit on the size of files. */
static int
write_limit(const struct file *f, int fd, off_t off, size_t *bytes)
{
	const uint64_t limit = size_limit();
	daos_size_t begin = off;
	int err = 0;

	if (limit == RLIM_INFINITY)
		return 0;
	if (off == AT_END)
		err = libdfs.dfs_get_size(f->obj->dfs, f->obj, &begin);
	else if (off == AT_POSITION)
		begin = REAL(lseek)(fd, 0, SEEK_CUR);
	if (err != 0 || begin >= limit)
		return err != 0 ? err : size_exceeded();
	if (*bytes > limit - begin)
		*bytes = limit - begin;
	return 0;
}

static int
file_write(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t at, size_t *bytes)
{
	off_t off = (REAL(fcntl)(fd, F_GETFL) & O_APPEND) != 0 ? AT_END : at, len;
	int err = write_limit(f, fd, off, bytes);
	bool reserves = off == AT_POSITION;

	if (err == 0)
		err = set_id_clear(f);
	if (err != 0)
		return err;
	len = (off_t)*bytes;
	if (reserves && (off = REAL(lseek)(fd, len, SEEK_CUR) - len) < 0)
		return EINVAL;
	if (off > LONG_MAX - len)
		return EINVAL;
	err = vector_io(f->obj, iov, iov_nr, &off, changes_permit(NULL, false), bytes);
	if (err != 0 && reserves)
		REAL(lseek)(fd, -len, SEEK_CUR);
	else if (err == 0 && !reserves && at == AT_POSITION)
		REAL(lseek)(fd, off + (off_t)*bytes, SEEK_SET);
	return err == 0 ? set_id_clear(f) : err;
}

static int
file_read(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t at, size_t *bytes)
{
	const size_t len = *bytes;
	off_t off;
	int err;

	do {
		off = at == AT_POSITION ? REAL(lseek)(fd, 0, SEEK_CUR) : at;
		if (off < 0 || off > LONG_MAX - (off_t)len)
			return EINVAL;
		*bytes = len;
		err = vector_io(f->obj, iov, iov_nr, &off, NULL, bytes);
	} while (at == AT_POSITION && *bytes > 0 && !position_advance_alone(fd, off, *bytes));
	return err;
}

bool
standalone_io(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t at, bool write,
	      ssize_t *ret)
{
	ssize_t len = vector_check(iov, iov_nr, write);
	int err = io_check(f, write);
	size_t bytes = len;

	if (err == 0 && len < 0)
		err = EFAULT;
	if (err == 0 && len > 0)
		err = (write ? file_write : file_read)(f, fd, iov, iov_nr, at, &bytes);
	*ret = err == 0 ? (ssize_t)bytes : -err;
	return true;
}

static int
work_seek(struct target *t, struct call *c)
{
	off_t off = c->numbers[0];
	daos_size_t found = 0;
	int err = 0;

	if (c->numbers[1] != SEEK_END) {
		if (!S_ISREG(t->obj->mode))
			return ENXIO;
		err = libdfs.dfs_seek_blocks(t->dfs, t->obj, off, (int)c->numbers[1], &found);
		off = 0;
	} else if (S_ISREG(t->obj->mode)) {
		err = libdfs.dfs_get_size(t->dfs, t->obj, &found);
	}
	if (err != 0 || ckd_add(&off, off, (off_t)found))
		return err != 0 ? err : EINVAL;
	c->result = REAL(lseek)(c->fd, off, SEEK_SET);
	return c->result < 0 ? errno : 0;
}

bool
standalone_seek(int fd, off_t off, int whence, off_t *ret)
{
	struct call c = {.fd = fd, .work = work_seek, .numbers = {off, whence}};

	if ((whence != SEEK_END && whence != SEEK_DATA && whence != SEEK_HOLE) ||
	    !standalone_call(&c))
		return false;
	*ret = c.result;
	return true;
}

/* --- streams: the C library opens /dev/null, and the file's descriptor then replaces that one
 * --- */

static int
stream_flags(const char *mode)
{
	size_t len = strcspn(mode, ",");
	int flags = mode[0] == 'r' ? 0 : O_CREAT | (mode[0] == 'w' ? O_TRUNC : O_APPEND);

	if (memchr(mode, '+', len) != NULL)
		flags |= O_RDWR;
	else if (mode[0] != 'r')
		flags |= O_WRONLY;
	return flags | (memchr(mode, 'x', len) != NULL ? O_EXCL : 0) |
	       (memchr(mode, 'e', len) != NULL ? O_CLOEXEC : 0);
}

/* Open /dev/null as a stream with this mode. If `stream` is not NULL, that stream is reopened. */
static FILE *
null_stream(const char *mode, FILE *stream)
{
	char plain[64];
	size_t len = 0;

	/* Drop the letters x and m, because /dev/null exists and cannot be mapped. */
	for (bool options = true; *mode != '\0' && len < sizeof(plain) - 1; mode++) {
		options = options && *mode != ',';
		if (!options || (*mode != 'x' && *mode != 'm'))
			plain[len++] = *mode;
	}
	plain[len] = '\0';
	return stream == NULL ? REAL(fopen)("/dev/null", plain)
			      : REAL(freopen)("/dev/null", plain, stream);
}

static FILE *
wrap_fdopen(int fd, const char *mode)
{
	int saved_errno = errno;
	FILE *stream;

	if (!standalone_refuses(fd))
		return REAL(fdopen)(fd, mode);
	errno = saved_errno;
	stream = null_stream(mode, NULL);
	if (stream == NULL)
		return NULL;
	REAL(close)(stream->_fileno);
	stream->_fileno = fd;
	if (mode[0] == 'a') {
		REAL(fcntl)(fd, F_SETFL, REAL(fcntl)(fd, F_GETFL) | O_APPEND);
		if (strchr(mode, '+') == NULL)
			fseeko(stream, 0, SEEK_END);
	}
	return stream;
}
WRAP(fdopen, wrap_fdopen);

bool
standalone_stream(const char *path, const char *mode, FILE **stream)
{
	CALL c = {.fd = AT_FDCWD, .path = path, .work = work_open, .mode = 0666};
	int fd;

	lazy_end_at(AT_FDCWD, path);
	if (!standalone_configured() || path == NULL || mode[0] == '\0' ||
	    strchr("rwa", mode[0]) == NULL)
		return false;
	if (*stream != NULL)
		fflush(*stream);
	c.numbers[0] = stream_flags(mode);
	c.creates = mode[0] != 'r';
	if (!standalone_call(&c)) {
		if (c.rewritten != NULL)
			*stream = *stream == NULL ? REAL(fopen)(c.path, mode)
						  : REAL(freopen)(c.path, mode, *stream);
		return c.rewritten != NULL;
	}
	fd = (int)c.result;
	if (fd < 0) {
		*stream = NULL;
	} else if (*stream == NULL) {
		*stream = wrap_fdopen(fd, mode);
		if (*stream == NULL)
			close(fd);
	} else {
		*stream = null_stream(mode, *stream);
		if (*stream != NULL)
			dup3(fd, (*stream)->_fileno, (int)c.numbers[0] & O_CLOEXEC);
		close(fd);
	}
	return true;
}
