/* The other calls on the file and its names. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "inode.h"

enum { OPEN_NO_FLUSH = 1 << 5 };

int
inode_open(struct file *f)
{
	const struct fuse_open_in in = {.flags = f->flags};
	struct fuse_open_out out;
	const ssize_t rc =
	    request_call(FUSE_OPEN, kernel.node_id, &in, sizeof(in), NULL, 0, &out, sizeof(out));

	if (rc < 0)
		return (int)rc;
	f->fh = out.fh;
	f->open_flags = out.open_flags;
	if ((f->flags & O_TRUNC) != 0) { /* fuse_truncate_update_attr() */
		inode.size = 0;
		size_extend(0);
		pages_truncate(0);
	} else if ((out.open_flags & FOPEN_KEEP_CACHE) == 0) {
		pages_invalidate_range(0, FILE_PAGE_NR);
	}
	return 0;
}

struct file *
sys_open(int flags)
{
	struct file *f = calloc(1, sizeof(*f));

	CHECK(f != NULL);
	syscall_enter(SYS_openat, NULL, 0, 0);
	f->flags = flags;
	CHECK(inode_open(f) == 0);
	while (kernel.files[f->fd] != NULL)
		CHECK(++f->fd < DESCRIPTOR_NR);
	kernel.files[f->fd] = f;
	syscall_leave(0);
	return f;
}

/* fuse_create_open() for a name that the kernel takes to be free. It gives fuse_iget() no version.
 */
int
sys_create(const char *name)
{
	const struct fuse_create_in in = {.flags = O_RDONLY | O_CREAT, .mode = S_IFREG | 0644};
	struct {
		struct fuse_entry_out entry;
		struct fuse_open_out open;
	} out;
	ssize_t rc;

	syscall_enter(SYS_openat, NULL, 0, 0);
	rc = request_call(FUSE_CREATE, FUSE_ROOT_ID, &in, sizeof(in), name, strlen(name) + 1, &out,
			  sizeof(out));
	if (rc >= 0)
		attrs_change(&out.entry.attr, out.entry.attr_valid, out.entry.attr_valid_nsec,
			     UINT64_MAX);
	if (rc >= 0 && (out.open.open_flags & FOPEN_KEEP_CACHE) == 0)
		pages_invalidate_range(0, FILE_PAGE_NR);
	return (int)syscall_leave(MIN(rc, 0));
}

static void
nothing_ends(struct request *r)
{
}

/* fuse_flush() and fuse_release() */
int
inode_close(struct file *f)
{
	const struct fuse_flush_in flush = {.fh = f->fh};
	const struct fuse_release_in release = {.fh = f->fh, .flags = f->flags};
	ssize_t rc = 0;

	if (kernel.conf.release == LINUX_5_14 || (f->open_flags & OPEN_NO_FLUSH) == 0) {
		inode_write_back(true);
		if (kernel.conf.release != LINUX_NEWEST) {
			bit_lock(&inode.is_locked);
			bit_unlock(&inode.is_locked);
		}
		rc = write_error_take()
			 ?: request_call(FUSE_FLUSH, kernel.node_id, &flush, sizeof(flush), NULL, 0,
					 NULL, 0);
	}
	request_send(FUSE_RELEASE, kernel.node_id, &release, sizeof(release), NULL, 0, nothing_ends,
		     NULL);
	return (int)rc;
}

int
sys_close(struct file *f)
{
	syscall_enter(SYS_close, f, 0, 0);
	kernel.files[f->fd] = NULL;
	return (int)syscall_leave(inode_close(f));
}

/* vfs_removexattr() */
void
inode_pass_lock(void)
{
	static const char name[] = "system.dfuse";

	bit_lock(&inode.is_locked);
	request_call(FUSE_REMOVEXATTR, kernel.node_id, name, sizeof(name), NULL, 0, NULL, 0);
	bit_unlock(&inode.is_locked);
}

/* fuse_file_llseek() */
off_t
sys_lseek(struct file *f, off_t off, int whence)
{
	const struct fuse_lseek_in in = {.fh = f->fh, .offset = off, .whence = whence};
	struct fuse_lseek_out out = {};
	ssize_t rc;

	syscall_enter(SYS_lseek, f, whence, 0);
	bit_lock(&inode.is_locked);
	if (whence == SEEK_END) {
		rc = attrs_update(f, &(uint64_t){0});
		out.offset = inode.size + off;
	} else {
		rc = request_call(FUSE_LSEEK, kernel.node_id, &in, sizeof(in), NULL, 0, &out,
				  sizeof(out));
	}
	bit_unlock(&inode.is_locked);
	return syscall_leave(rc < 0 ? rc : (off_t)out.offset);
}

off_t
sys_fstat_size(struct file *f)
{
	uint64_t size;

	syscall_enter(SYS_fstat, f, 0, 0);
	return syscall_leave(attrs_update(NULL, &size) ?: (off_t)size);
}

/* fuse_do_setattr(). The caller has the inode's lock. */
int
size_change(const struct file *f, uint64_t size)
{
	const struct fuse_setattr_in in = {
	    .valid = FATTR_SIZE | FATTR_FH | FATTR_LOCKOWNER, .fh = f->fh, .size = size};
	struct fuse_attr_out out;
	uint64_t old_size;
	ssize_t rc;

	inode.holds_writes_back = inode.is_size_unstable = true;
	preempt(AT_SIZE_LOCKED);
	for (uint32_t idx = 0; idx < FILE_PAGE_NR; idx++)
		task_await_false(&inode.is_writing[idx]);
	rc =
	    request_call(FUSE_SETATTR, kernel.node_id, &in, sizeof(in), NULL, 0, &out, sizeof(out));
	old_size = inode.size;
	if (rc >= 0)
		attrs_store(&out.attr, out.attr_valid, out.attr_valid_nsec);
	bit_unlock(&inode.holds_writes_back);
	if (rc >= 0 && old_size != out.attr.size) {
		preempt(AT_NEW_SIZE);
		pages_truncate(out.attr.size);
		pages_invalidate_range(0, FILE_PAGE_NR);
	}
	inode.is_size_unstable = false;
	return (int)MIN(rc, 0);
}

int
sys_ftruncate(struct file *f, off_t size)
{
	int rc;

	syscall_enter(SYS_ftruncate, f, 0, 0);
	capabilities_ask();
	bit_lock(&inode.is_locked);
	rc = size_change(f, size);
	bit_unlock(&inode.is_locked);
	return (int)syscall_leave(rc);
}

/* fuse_file_flock() */
static int
flock_send(uint64_t node_id, const struct file *f, int operation)
{
	const struct fuse_lk_in in = {.fh = f->fh,
				      .owner = f->fh,
				      .lk = {.end = INT64_MAX,
					     .type = operation == LOCK_UN ? F_UNLCK : F_WRLCK,
					     .pid = task_self()->tid},
				      .lk_flags = FUSE_LK_FLOCK};

	syscall_enter(SYS_flock, f, 0, 0);
	return (int)syscall_leave(
	    request_call(FUSE_SETLKW, node_id, &in, sizeof(in), NULL, 0, NULL, 0));
}

int
sys_flock(struct file *f, int operation)
{
	return flock_send(kernel.node_id, f, operation);
}

int
sys_flock_elsewhere(int operation)
{
	static struct file f = {.fd = DESCRIPTOR_NR};
	static struct fuse_entry_out entry;
	struct fuse_open_out out;

	if (entry.nodeid == 0) {
		CHECK(request_call(FUSE_LOOKUP, FUSE_ROOT_ID, "lock", sizeof("lock"), NULL, 0,
				   &entry, sizeof(entry)) > 0);
		CHECK(request_call(FUSE_OPEN, entry.nodeid, &(struct fuse_open_in){},
				   sizeof(struct fuse_open_in), NULL, 0, &out, sizeof(out)) > 0);
		f.fh = out.fh;
	}
	return flock_send(entry.nodeid, &f, operation);
}

int
sys_rename(const char *from, const char *to)
{
	const struct fuse_rename_in in = {.newdir = FUSE_ROOT_ID};
	char names[64];
	const int len = snprintf(names, sizeof(names), "%s%c%s", from, 0, to);

	syscall_enter(0, NULL, 0, 0);
	return (int)syscall_leave(
	    request_call(FUSE_RENAME, FUSE_ROOT_ID, &in, sizeof(in), names, len + 1, NULL, 0));
}

/* fuse_link(). It gives fuse_iget() no version. */
int
sys_link(const char *name)
{
	const struct fuse_link_in in = {.oldnodeid = kernel.node_id};
	struct fuse_entry_out out;
	ssize_t rc;

	syscall_enter(SYS_linkat, NULL, 0, 0);
	bit_lock(&inode.is_locked);
	rc = request_call(FUSE_LINK, FUSE_ROOT_ID, &in, sizeof(in), name, strlen(name) + 1, &out,
			  sizeof(out));
	if (rc >= 0)
		attrs_change(&out.attr, out.attr_valid, out.attr_valid_nsec, UINT64_MAX);
	bit_unlock(&inode.is_locked);
	return (int)syscall_leave(MIN(rc, 0));
}

int
sys_lookup(const char *name)
{
	syscall_enter(SYS_openat, NULL, 0, 0);
	return (int)syscall_leave(inode_lookup(name));
}
