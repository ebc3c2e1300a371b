/* The mover's back end (fs.h) for the file systems that the kernel has mounted. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/hash.h"
#include "mover/fs.h"

#ifndef STATX_ATTR_MOUNT_ROOT
#define STATX_ATTR_MOUNT_ROOT 0x2000
#endif
#ifndef FS_CASEFOLD_FL
#define FS_CASEFOLD_FL 0x40000000
#endif

enum { WRITE_BEHIND_MIN_BYTES = 1 << 20, FD_PATH_SIZE = 32, WHOLE_BYTES = 32 << 10 };

static int
result(long rc)
{
	return rc < 0 ? errno : 0;
}

static int
opened(int fd, struct fs_node *ret)
{
	if (fd >= 0)
		*ret = (struct fs_node){.fs = &fs_kernel, .fd = fd};
	return result(fd);
}

/* A path for the file of a descriptor. The descriptor of a special file is opened with O_PATH, and
 * so needs the calls that take a path. */
static const char *
descriptor_path(int fd, char path[FD_PATH_SIZE])
{
	snprintf(path, FD_PATH_SIZE, "/proc/self/fd/%d", fd);
	return path;
}

/* The flag that says whether a walk may have entered the mount at this path. Paths with the same
 * hash share a flag. */
static _Atomic bool *
entered_flag(const char *path, size_t len)
{
	static _Atomic bool flags[1 << 14];

	return &flags[hash_bytes(path, len, 0) % sizeof(flags)];
}

static void
entering_note(int dir)
{
	char link[FD_PATH_SIZE], path[PATH_MAX];
	struct statx st;
	ssize_t len;

	if (statx(dir, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
	    (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0 &&
	    (len = readlink(descriptor_path(dir, link), path, sizeof(path))) > 0)
		*entered_flag(path, len) = true;
}

/* A directory that may be searched but not read still serves as a parent. */
static int
dir_open(int at, const char *path, int flags, struct fs_node *ret)
{
	int fd = openat(at, path, flags | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 && errno == EACCES)
		fd = openat(at, path, flags | O_DIRECTORY | O_CLOEXEC | O_PATH);
	if (fd >= 0)
		entering_note(fd);
	return opened(fd, ret);
}

static int
kernel_open_path(const struct fs *fs, const char *path, struct fs_node *ret)
{
	return dir_open(AT_FDCWD, path, 0, ret);
}

static int
kernel_open(const struct fs_node *dir, const char *name, int flags, struct fs_node *ret)
{
	int rc;

	if (flags == O_DIRECTORY)
		return dir_open(dir->fd, name, O_NOFOLLOW, ret);
	/* O_NONBLOCK: the name may have become a FIFO. */
	rc = opened(openat(dir->fd, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC), ret);
	if (rc == 0)
		ret->is_special = flags == O_PATH;
	return rc;
}

static int
kernel_create(const struct fs_node *dir, const char *name, const struct fs_new *what,
	      struct fs_node *ret)
{
	const mode_t bits = what->mode & ALLPERMS;

	if (S_ISREG(what->mode))
		return opened(openat(dir->fd, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, bits),
			      ret);
	if (S_ISDIR(what->mode))
		return result(mkdirat(dir->fd, name, bits))
			   ?: dir_open(dir->fd, name, O_NOFOLLOW, ret);
	return result(S_ISLNK(what->mode) ? symlinkat(what->target, dir->fd, name)
					  : mknodat(dir->fd, name, what->mode, what->device));
}

static int
kernel_close(struct fs_node *node)
{
	if (node->listing != NULL)
		closedir(node->listing);
	return result(close(node->fd));
}

static int
kernel_list(struct fs_node *dir, struct fs_entry *entries, uint32_t *ret_nr)
{
	if (dir->listing == NULL) {
		int fd = openat(dir->fd, ".", O_DIRECTORY | O_CLOEXEC);

		if (fd < 0)
			return errno;
		dir->listing = fdopendir(fd);
		if (dir->listing == NULL) {
			close(fd);
			return ENOMEM;
		}
	}
	for (*ret_nr = 0; *ret_nr < FS_PAGE_NR;) {
		const struct dirent *d;

		errno = 0;
		d = readdir(dir->listing);
		if (d == NULL)
			return errno;
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0)
			snprintf(entries[(*ret_nr)++].name, NAME_MAX + 1, "%s", d->d_name);
	}
	return 0;
}

/* A network file system must not answer for an open file from its cache. */
static int
kernel_stat(const struct fs_node *node, const char *name, struct stat *ret)
{
	if (name == NULL)
		(void)statx(node->fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS,
			    &(struct statx){0});
	return result(name == NULL ? fstat(node->fd, ret)
				   : fstatat(node->fd, name, ret, AT_SYMLINK_NOFOLLOW));
}

/* The times come before the mode, which some file systems refuse. */
static int
kernel_set_attr(const struct fs_node *node, const char *name, const struct stat *st, int what)
{
	const struct timespec times[2] = {st->st_atim, st->st_mtim};
	const int fd = node->fd, here = AT_SYMLINK_NOFOLLOW;
	int rc = 0;

	if (what & FS_SIZE)
		rc = ftruncate(fd, st->st_size);
	if (rc == 0 && (what & FS_TIMES))
		rc = name == NULL ? futimens(fd, times) : utimensat(fd, name, times, here);
	if (rc == 0 && (what & FS_OWNER))
		rc = name == NULL ? fchown(fd, st->st_uid, st->st_gid)
				  : fchownat(fd, name, st->st_uid, st->st_gid, here);
	if (rc == 0 && (what & FS_MODE))
		rc = name == NULL ? fchmod(fd, st->st_mode & 07777)
				  : fchmodat(fd, name, st->st_mode & 07777, here);
	return result(rc);
}

static int
kernel_read_link(const struct fs_node *dir, const char *name, char target[PATH_MAX])
{
	ssize_t len = readlinkat(dir->fd, name, target, PATH_MAX - 1);

	if (len >= 0)
		target[len] = '\0';
	return result(len);
}

static int
kernel_link(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	    const char *new_name)
{
	return result(linkat(dir->fd, name, new_dir->fd, new_name, 0));
}

static int
kernel_rename(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	      const char *new_name)
{
	return result(renameat(dir->fd, name, new_dir->fd, new_name));
}

static int
kernel_unlink(const struct fs_node *dir, const char *name)
{
	return result(unlinkat(dir->fd, name, 0));
}

static int
kernel_rmdir(const struct fs_node *dir, const char *name)
{
	return result(unlinkat(dir->fd, name, AT_REMOVEDIR));
}

static int
kernel_read(const struct fs_node *file, struct fs_range r)
{
	for (uint64_t done = 0; done < r.len;) {
		ssize_t len =
		    pread(file->fd, (char *)r.buf + done, r.len - done, (off_t)(r.off + done));

		if (len <= 0)
			return len == 0 ? ENODATA : errno;
		done += (uint64_t)len;
	}
	return 0;
}

static int
kernel_write(const struct fs_node *file, struct fs_range r)
{
	for (uint64_t done = 0; done < r.len;) {
		ssize_t len =
		    pwrite(file->fd, (char *)r.buf + done, r.len - done, (off_t)(r.off + done));

		if (len <= 0)
			return len == 0 ? EIO : errno;
		done += (uint64_t)len;
	}
	/* The disk starts now, so that the next sync has little to wait for. */
	if (r.len >= WRITE_BEHIND_MIN_BYTES)
		sync_file_range(file->fd, (off_t)r.off, (off_t)r.len, SYNC_FILE_RANGE_WRITE);
	return 0;
}

static int
kernel_punch(const struct fs_node *file, struct fs_range r)
{
	const int how = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;

	return fallocate(file->fd, how, (off_t)r.off, (off_t)r.len) == 0 ? 0
									 : kernel_write(file, r);
}

static uint64_t
kernel_next_data(const struct fs_node *file, uint64_t off)
{
	off_t data = lseek(file->fd, (off_t)off, SEEK_DATA);

	if (data < 0 && errno == ENXIO)
		data = lseek(file->fd, 0, SEEK_END);
	return data > (off_t)off ? (uint64_t)data : off;
}

static int
kernel_sync(const struct fs_node *file)
{
	return result(fdatasync(file->fd));
}

/* Make the mount of a directory durable. syncfs() does not reach a FUSE daemon, so the directory is
 * synced too. dfuse then stores everything below it. */
static int
sync_mount(int dir)
{
	const int rc = result(fsync(dir));

	if (rc == EBADF) /* the directory cannot be read */
		sync();
	return rc == 0 || rc == EINVAL ? result(syncfs(dir)) : rc == EBADF ? 0 : rc;
}

/* Sync the mounts below `top` that a walk has entered. Only those can have been written to, and
 * another one might not answer. */
static int
sync_mounts_below(const char *top, size_t len)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	int rc = 0;

	while (rc == 0 && mounts != NULL && (m = getmntent(mounts)) != NULL) {
		int dir = -1;

		if (strncmp(m->mnt_dir, top, len) == 0 && m->mnt_dir[len] == '/' &&
		    *entered_flag(m->mnt_dir, strlen(m->mnt_dir)))
			dir = open(m->mnt_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (dir >= 0) {
			rc = sync_mount(dir);
			close(dir);
		}
	}
	if (mounts != NULL)
		endmntent(mounts);
	return rc;
}

static int
kernel_sync_all(const struct fs_node *node)
{
	char link[FD_PATH_SIZE], top[PATH_MAX];
	int rc = sync_mount(node->fd);
	ssize_t len;

	len = readlink(descriptor_path(node->fd, link), top, sizeof(top));
	return rc == 0 && len > 0 ? sync_mounts_below(top, len > 1 ? len : 0) : rc;
}

/* Holes stay holes. A network file system copies on its server. */
static int
kernel_clone(const struct fs_node *from, const struct fs_node *to)
{
	off_t in = 0;

	if (ioctl(to->fd, FICLONE, from->fd) == 0)
		return 0;
	while ((in = lseek(from->fd, in, SEEK_DATA)) >= 0) {
		const off_t end = lseek(from->fd, in, SEEK_HOLE);

		if (end < 0)
			return errno;
		for (off_t out = in; in < end;) {
			ssize_t len =
			    copy_file_range(from->fd, &in, to->fd, &out, (size_t)(end - in), 0);

			if (len <= 0)
				return len == 0 ? EIO : errno;
		}
	}
	return errno == ENXIO ? 0 : errno;
}

static int
kernel_get_xattr(const struct fs_node *node, const char *name, void *buf, size_t *size)
{
	char path[FD_PATH_SIZE];
	ssize_t len;

	if (node->is_special)
		len = name == NULL ? listxattr(descriptor_path(node->fd, path), buf, *size)
				   : getxattr(descriptor_path(node->fd, path), name, buf, *size);
	else
		len = name == NULL ? flistxattr(node->fd, buf, *size)
				   : fgetxattr(node->fd, name, buf, *size);
	if (len >= 0)
		*size = (size_t)len;
	/* With ENOENT there is no /proc. */
	return result(len) == ENOENT && node->is_special && name == NULL ? ENOTSUP : result(len);
}

/* The errno of setting an extended attribute. ext4 also says ENOSPC when the attributes of one file
 * exceed a block, so that becomes E2BIG unless the file system is nearly full. */
static int
xattr_result(const struct fs_node *node, int status)
{
	const int rc = result(status);
	struct statvfs fs;

	return rc == ENOSPC && fstatvfs(node->fd, &fs) == 0 && fs.f_bavail > fs.f_blocks / 100
		   ? E2BIG
		   : rc;
}

static int
kernel_set_xattr(const struct fs_node *node, const char *name, const void *buf, size_t size)
{
	char path[FD_PATH_SIZE];

	if (node->is_special)
		return result(buf == NULL
				  ? removexattr(descriptor_path(node->fd, path), name)
				  : setxattr(descriptor_path(node->fd, path), name, buf, size, 0));
	return xattr_result(node, buf == NULL ? fremovexattr(node->fd, name)
					      : fsetxattr(node->fd, name, buf, size, 0));
}

/* Can the owners and modes in this file system be trusted? Whoever runs a FUSE daemon, or may write
 * a container, can give a file any owner and mode. */
static bool
kernel_is_trusted(const struct fs_node *dir)
{
	struct statfs st;

	return fstatfs(dir->fd, &st) == 0 && st.f_type != FUSE_SUPER_MAGIC &&
	       st.f_type != DAOS_SUPER_MAGIC;
}

/* Find out whether a directory ignores case. It does if one of its names, with the case swapped,
 * exists but is not listed. Returns ENODATA if no name has a letter. */
static int
case_probe(const struct fs_node *dir, bool *ret_ignores)
{
	DIR *listing = fdopendir(openat(dir->fd, ".", O_DIRECTORY | O_CLOEXEC));
	char other[NAME_MAX + 1];
	const struct dirent *d;
	struct stat st;
	int rc = ENODATA;

	while (listing != NULL && (rc != 0 || *ret_ignores) && (d = readdir(listing)) != NULL) {
		if (rc == 0) {
			*ret_ignores = strcmp(d->d_name, other) != 0;
			continue;
		}
		for (size_t i = 0; i <= strlen(d->d_name); i++)
			other[i] =
			    (char)(isalpha((uint8_t)d->d_name[i]) ? d->d_name[i] ^ ('a' - 'A')
								  : d->d_name[i]);
		*ret_ignores = kernel_stat(dir, other, &st) == 0;
		if (strcmp(other, d->d_name) != 0 && kernel_stat(dir, d->d_name, &st) == 0)
			rc = 0;
	}
	if (listing != NULL)
		closedir(listing);
	return rc;
}

/* The answer for the last device is remembered. Apart from the directories that have a flag for it,
 * a file system answers alike everywhere. */
static bool
kernel_ignores_case(const struct fs_node *dir, bool may_write)
{
	static _Atomic uint64_t last; /* the device that was probed last, and the answer in bit 0 */
	const uint64_t known = last;
	struct fs_node file = {0};
	char name[TEMP_NAME_SIZE];
	bool ignores = false;
	struct stat st;
	int flags = 0, rc;

	if (fstat(dir->fd, &st) != 0 ||
	    (kernel_is_trusted(dir) && ioctl(dir->fd, FS_IOC_GETFLAGS, &flags) == 0 &&
	     (flags & FS_CASEFOLD_FL) != 0))
		return flags != 0;
	if (st.st_dev == known >> 1)
		return known & 1;
	snprintf(name, sizeof(name), TEMP_PREFIX "%016x", (unsigned)syscall(SYS_gettid));
	rc = case_probe(dir, &ignores);
	if (rc != 0 && may_write && fs_create(dir, name, S_IFREG | 0600, &file) == 0) {
		fs_close(&file);
		rc = case_probe(dir, &ignores);
		kernel_unlink(dir, name);
	}
	if (rc == 0)
		last = st.st_dev << 1 | ignores;
	return rc == 0 && ignores;
}

static const struct fs_ops kernel_ops = {
    .traits = {.kind = "POSIX",
	       .noun = "file system",
	       .renames = true,
	       .has_mounts = true,
	       .lane_nr = 1,
	       .whole_bytes = WHOLE_BYTES},
    .open_path = kernel_open_path,
    .open = kernel_open,
    .create = kernel_create,
    .store = fs_store_in_steps,
    .close = kernel_close,
    .list = kernel_list,
    .stat = kernel_stat,
    .set_attr = kernel_set_attr,
    .read_link = kernel_read_link,
    .link = kernel_link,
    .rename = kernel_rename,
    .unlink = kernel_unlink,
    .rmdir = kernel_rmdir,
    .read = kernel_read,
    .write = kernel_write,
    .punch = kernel_punch,
    .next_data = kernel_next_data,
    .sync = kernel_sync,
    .sync_all = kernel_sync_all,
    .clone = kernel_clone,
    .get_xattr = kernel_get_xattr,
    .set_xattr = kernel_set_xattr,
    .is_trusted = kernel_is_trusted,
    .ignores_case = kernel_ignores_case,
};

const struct fs fs_kernel = {.ops = &kernel_ops};
