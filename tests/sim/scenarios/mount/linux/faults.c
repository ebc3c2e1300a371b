/* Shared mappings. */
#include <fcntl.h>
#include <sys/syscall.h>

#include "inode.h"

/* fuse_file_mmap() */
void
sys_mmap(struct file *f)
{
	syscall_enter(SYS_mmap, f, 0, 0);
	if (file_is_direct(f)) {
		CHECK(kernel.conf.release == LINUX_NEWEST);
		pages_invalidate_range(0, FILE_PAGE_NR);
	}
	if ((f->flags & O_ACCMODE) == O_RDWR)
		inode.mapper = f;
	syscall_leave(0);
}

/* filemap_fault(), and for a store fuse_page_mkwrite(). NULL: SIGBUS. */
static struct page *
fault(const struct file *f, uint32_t idx, bool stores)
{
	struct page *p;

	while ((p = inode.pages[idx]) == NULL || !p->is_mapped || (stores && !p->is_dirty)) {
		if (page_get(f, idx, &p) != 0 || p == NULL)
			return NULL;
		bit_lock(&p->is_locked);
		if (stores)
			task_await_false(&inode.is_writing[idx]);
		if (is_in_cache(p) && p->is_current && idx < pages_of(inode.size)) {
			p->is_mapped = true;
			p->is_dirty |= stores;
		}
		bit_unlock(&p->is_locked);
	}
	task_self()->ticks++;
	return p;
}

int
mapped_load(struct file *f, off_t off)
{
	const struct page *p = fault(f, off / PAGE_BYTES, false);

	return p != NULL ? (uint8_t)p->data[off % PAGE_BYTES] : -EFAULT;
}

int
mapped_store(struct file *f, off_t off, char byte)
{
	struct page *p = fault(f, off / PAGE_BYTES, true);

	if (p == NULL)
		return -EFAULT;
	p->data[off % PAGE_BYTES] = byte;
	return 0;
}

char *
mapped_pin(struct file *f, uint32_t idx)
{
	struct page *p = fault(f, idx, true);

	CHECK(p != NULL);
	kernel.pinned = p->data;
	kernel.pinned_idx = idx;
	return p->data;
}

int
write_error_take(void)
{
	const int rc = inode.write_error;

	inode.write_error = 0;
	return rc;
}

/* fuse_fsync() */
int
sys_msync(struct file *f)
{
	const struct fuse_fsync_in in = {.fh = f->fh, .fsync_flags = 1};
	ssize_t rc;

	syscall_enter(SYS_msync, NULL, 0, 0);
	bit_lock(&inode.is_locked);
	inode_write_back(true);
	rc = write_error_take()
		 ?: request_call(FUSE_FSYNC, kernel.node_id, &in, sizeof(in), NULL, 0, NULL, 0);
	bit_unlock(&inode.is_locked);
	return (int)syscall_leave(rc);
}
