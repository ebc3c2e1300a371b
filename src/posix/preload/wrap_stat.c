/* The wrappers of the calls that ask for attributes. */
#include <string.h>
#include <sys/sysmacros.h>

#include "posix/preload/standalone.h"

static struct timespec
time_of(struct statx_timestamp stamp)
{
	return (struct timespec){.tv_sec = stamp.tv_sec, .tv_nsec = stamp.tv_nsec};
}

static bool
stat_any(struct call *c, struct statx *stx, int *ret)
{
	if (c->path == NULL && (c->flags & AT_EMPTY_PATH) == 0)
		return false;
	if ((c->flags & AT_EMPTY_PATH) != 0 && lazy_stat(c->fd, c->path, stx, ret))
		return true;
	c->work = work_stat;
	c->out = stx;
	if (!standalone_call(c))
		return c->path != NULL && names_stat(c->fd, c->path, c->flags, stx, ret);
	*ret = (int)c->result;
	return true;
}

/* Call statx() in the kernel, and repeat it if the size may be old. The kernel reports its last
 * known size if it need not ask dfuse, and direct writes have not changed that. */
static int
kernel_statx(int dir_fd, const char *path, int flags, unsigned int mask, struct statx *buf)
{
	const int ret = REAL(statx)(dir_fd, path, flags, mask, buf);

	if (ret != 0 || ((mask & STATX_SIZE) != 0 && (flags & AT_STATX_DONT_SYNC) == 0) ||
	    !has_written() || !S_ISREG(buf->stx_mode) || !mount_met(dev_of(buf)))
		return ret;
	return REAL(statx)(dir_fd, path, flags & ~AT_STATX_DONT_SYNC, mask | STATX_SIZE, buf);
}

static int
wrap_statx(int dir_fd, const char *path, int flags, unsigned int mask, struct statx *buf)
{
	const unsigned int known = STATX_BASIC_STATS | STATX_BTIME | STATX_MNT_ID;
	CALL c = {.fd = dir_fd, .path = path, .flags = flags};
	struct statx stx;
	int ret;

	if ((mask & ~known) != 0)
		lazy_end_at(dir_fd, path);
	if (((mask & ~known) != 0 && !standalone_configured()) || !stat_any(&c, &stx, &ret))
		return kernel_statx(dir_fd, c.path, flags, mask, buf);
	if (ret == 0 && !memory_writable(buf, sizeof(*buf)))
		return result_of(EFAULT);
	if (ret == 0)
		*buf = stx;
	return ret;
}
WRAP(statx, wrap_statx);

static int
wrap_fstatat(int dir_fd, const char *path, struct stat *buf, int flags)
{
	CALL c = {.fd = dir_fd, .path = path, .flags = flags};
	struct statx stx;
	int ret;

	if (!stat_any(&c, &stx, &ret))
		return REAL(fstatat)(dir_fd, c.path, buf, flags);
	if (ret != 0 || !memory_writable(buf, sizeof(*buf)))
		return ret != 0 ? ret : result_of(EFAULT);
	*buf = (struct stat){.st_dev = dev_of(&stx),
			     .st_ino = stx.stx_ino,
			     .st_mode = stx.stx_mode,
			     .st_nlink = stx.stx_nlink,
			     .st_uid = stx.stx_uid,
			     .st_gid = stx.stx_gid,
			     .st_rdev = makedev(stx.stx_rdev_major, stx.stx_rdev_minor),
			     .st_size = (off_t)stx.stx_size,
			     .st_blksize = stx.stx_blksize,
			     .st_blocks = (blkcnt_t)stx.stx_blocks,
			     .st_atim = time_of(stx.stx_atime),
			     .st_mtim = time_of(stx.stx_mtime),
			     .st_ctim = time_of(stx.stx_ctime)};
	return 0;
}
WRAP(fstatat, wrap_fstatat);
WRAP(fstatat64, wrap_fstatat);

static int
wrap_stat(const char *path, struct stat *buf)
{
	return wrap_fstatat(AT_FDCWD, path, buf, 0);
}
WRAP(stat, wrap_stat);
WRAP(stat64, wrap_stat);

static int
wrap_lstat(const char *path, struct stat *buf)
{
	return wrap_fstatat(AT_FDCWD, path, buf, AT_SYMLINK_NOFOLLOW);
}
WRAP(lstat, wrap_lstat);
WRAP(lstat64, wrap_lstat);

static int
wrap_fstat(int fd, struct stat *buf)
{
	return fd < 0 ? result_of(EBADF) : wrap_fstatat(fd, "", buf, AT_EMPTY_PATH);
}
WRAP(fstat, wrap_fstat);
WRAP(fstat64, wrap_fstat);

/* Programs that were built against glibc before 2.33 call these. */
static int
wrap_fxstatat(int version, int dir_fd, const char *path, struct stat *buf, int flags)
{
	return wrap_fstatat(dir_fd, path, buf, flags);
}
WRAP(__fxstatat, wrap_fxstatat);
WRAP(__fxstatat64, wrap_fxstatat);

static int
wrap_xstat(int version, const char *path, struct stat *buf)
{
	return wrap_stat(path, buf);
}
WRAP(__xstat, wrap_xstat);
WRAP(__xstat64, wrap_xstat);

static int
wrap_lxstat(int version, const char *path, struct stat *buf)
{
	return wrap_lstat(path, buf);
}
WRAP(__lxstat, wrap_lxstat);
WRAP(__lxstat64, wrap_lxstat);

static int
wrap_fxstat(int version, int fd, struct stat *buf)
{
	return wrap_fstat(fd, buf);
}
WRAP(__fxstat, wrap_fxstat);
WRAP(__fxstat64, wrap_fxstat);

/* --- the rest is the kernel's on a mount --- */

static int
wrap_faccessat(int dir_fd, const char *path, int mode, int flags)
{
	CALL c = {.fd = dir_fd, .path = path, .flags = flags, .work = work_access, .mode = mode};

	return path != NULL && standalone_call(&c) ? (int)c.result
						   : REAL(faccessat)(dir_fd, c.path, mode, flags);
}
WRAP(faccessat, wrap_faccessat);

static int
wrap_access(const char *path, int mode)
{
	return wrap_faccessat(AT_FDCWD, path, mode, 0);
}
WRAP(access, wrap_access);

static int
wrap_euidaccess(const char *path, int mode)
{
	return wrap_faccessat(AT_FDCWD, path, mode, AT_EACCESS);
}
WRAP(euidaccess, wrap_euidaccess);
WRAP(eaccess, wrap_euidaccess);

static int
statfs_any(struct call *c, struct statfs *buf, void *caller)
{
	if (standalone_call(c)) {
		if (c->result == 0)
			buf->f_type = fs_type_for(caller);
		return (int)c->result;
	}
	if ((c->path != NULL ? REAL(statfs)(c->path, buf) : REAL(fstatfs)(c->fd, buf)) != 0)
		return -1;
	fs_type_of_mount(c->fd, c->path, buf, caller);
	return 0;
}

static int
wrap_statfs(const char *path, struct statfs *buf)
{
	CALL c = {.fd = AT_FDCWD, .path = path, .work = work_statfs, .out = buf};

	return path == NULL ? result_of(EFAULT) : statfs_any(&c, buf, __builtin_return_address(0));
}
WRAP(statfs, wrap_statfs);
WRAP(statfs64, wrap_statfs);

static int
wrap_fstatfs(int fd, struct statfs *buf)
{
	struct call c = {.fd = fd, .work = work_statfs, .out = buf};

	return statfs_any(&c, buf, __builtin_return_address(0));
}
WRAP(fstatfs, wrap_fstatfs);
WRAP(fstatfs64, wrap_fstatfs);

/* From 2.39 on, glibc has f_type in the first spare field. It may be newer than this build. */
static int
statvfs_any(struct call *c, struct statvfs *buf, void *caller)
{
	const size_t type_at = offsetof(struct statvfs, f_namemax) + sizeof(buf->f_namemax);
	struct statfs *fs = c->out;
	unsigned int type;

	if (standalone_call(c)) {
		if (c->result != 0)
			return (int)c->result;
		*buf = (struct statvfs){.f_bsize = fs->f_bsize,
					.f_frsize = fs->f_frsize,
					.f_blocks = fs->f_blocks,
					.f_bfree = fs->f_bfree,
					.f_bavail = fs->f_bavail,
					.f_files = fs->f_files,
					.f_ffree = fs->f_ffree,
					.f_favail = fs->f_ffree,
					.f_flag = fs->f_flags,
					.f_namemax = fs->f_namelen};
		fs->f_type = fs_type_for(caller);
	} else {
		if ((c->path != NULL ? REAL(statvfs)(c->path, buf) : REAL(fstatvfs)(c->fd, buf)) !=
		    0)
			return -1;
		memcpy(&type, (char *)buf + type_at, sizeof(type));
		fs->f_type = type;
		fs_type_of_mount(c->fd, c->path, fs, caller);
	}
	type = fs->f_type;
	memcpy((char *)buf + type_at, &type, sizeof(type));
	return 0;
}

static int
wrap_statvfs(const char *path, struct statvfs *buf)
{
	struct statfs fs = {0};
	CALL c = {.fd = AT_FDCWD, .path = path, .work = work_statfs, .out = &fs};

	return path == NULL ? result_of(EFAULT) : statvfs_any(&c, buf, __builtin_return_address(0));
}
WRAP(statvfs, wrap_statvfs);
WRAP(statvfs64, wrap_statvfs);

static int
wrap_fstatvfs(int fd, struct statvfs *buf)
{
	struct statfs fs = {0};
	struct call c = {.fd = fd, .work = work_statfs, .out = &fs};

	return statvfs_any(&c, buf, __builtin_return_address(0));
}
WRAP(fstatvfs, wrap_fstatvfs);
WRAP(fstatvfs64, wrap_fstatvfs);
