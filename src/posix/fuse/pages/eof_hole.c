/*
 * The bytes between the kernel's size of a file and a write through the cache beyond it.
 *
 * Recent kernels clear them in the cache before they send any request (fuse_perform_write), though
 * another node may have written them. A writer that has read the size before a raise can do that
 * long after the raise. It holds the lock of the inode all that time, so dfuse waits for this lock
 * and drops the pages again before it lets a program read them.
 */
#include <sys/param.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "posix/fuse/pages/pages.h"

struct reader {
	pid_t tid;
	uint64_t ino;
	bool locks;
};

void
eof_hole_note_locked(struct node *n, uint64_t off, uint64_t end)
{
	struct opened *o = n->opened;

	if (o->cached_writer_nr == 0)
		return;
	o->eof_hole_off = o->eof_hole_off < o->eof_hole_end ? MIN(o->eof_hole_off, off) : off;
	o->eof_hole_end = MAX(o->eof_hole_end, end);
}

bool
has_eof_hole_locked(const struct node *n)
{
	return n->opened->eof_hole_off < MIN(n->opened->eof_hole_end, n->size.least);
}

/* Returns -1 for any other call. A seek holds the lock of the inode itself. */
static int
descriptor_of_read(pid_t tid)
{
	unsigned long args[SYSCALL_ARG_NR];

	switch (caller_syscall_await(tid, args)) {
	case SYS_read:
	case SYS_readv:
	case SYS_pread64:
	case SYS_preadv:
	case SYS_preadv2:
		return (int)args[0];
	default:
		return -1;
	}
}

/* The kernel takes the lock before it finds that no file can have this attribute. */
static void
inode_lock_await(const struct dfuse *d, void *data)
{
	const struct reader *r = data;
	int fd = r->locks ? descriptor_find(d, r->tid, r->ino) : descriptor_of_read(r->tid);
	char path[48];
	uint64_t ino;

	if (fd < 0 || !caller_descriptor(r->tid, fd, &ino, &(off_t){0}) || ino != r->ino)
		return;
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", r->tid, fd);
	(void)removexattr(path, "system.dfuse");
}

int
eof_hole_drop(struct node *n, bool for_lock)
{
	struct dfuse *d = n->vol->d;
	struct reader r = {
	    .tid = caller_id(d, request_tid()), .ino = node_ino(n), .locks = for_lock};
	struct opened *o = n->opened;
	uint64_t off, end, shrunk_ns;
	bool has_cleared;
	int rc;

	node_lock(n);
	off = o->eof_hole_off;
	end = MIN(o->eof_hole_end, n->size.least);
	shrunk_ns = n->size.shrunk_ns;
	has_cleared = o->cached_writer_nr == 0 || has_page_io_locked(o, PAGE_IO_CACHED);
	node_unlock(n);
	if (off >= end)
		return 0;
	/* The holder of the lock may be waiting for absent servers. */
	if (!has_cleared && r.tid != 0)
		call_with_inode_lock(d, inode_lock_await, &r, sizeof(r),
				     dfuse_now_ns() + SECOND_NS);
	rc = pages_evict(n, (off_t)off, (off_t)(end - off));
	node_lock(n);
	if (rc == 0 && shrunk_ns == n->size.shrunk_ns)
		o->eof_hole_off = MAX(o->eof_hole_off, end);
	node_unlock(n);
	return rc;
}
