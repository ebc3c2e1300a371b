/* Writes through the cache, and direct ones. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "inode.h"

enum { PART_BYTES = 1 << 20, NO_APPEND = 0x20 };

static ssize_t
write_send(const struct file *f, const char *data, size_t len, uint64_t off, uint32_t flags)
{
	const struct fuse_write_in in = {
	    .fh = f->fh, .offset = off, .size = len, .write_flags = flags, .flags = f->flags};
	struct fuse_write_out out;
	const ssize_t rc =
	    request_call(FUSE_WRITE, kernel.node_id, &in, sizeof(in), data, len, &out, sizeof(out));

	return rc < 0 ? rc : (ssize_t)out.size;
}

/* fuse_fill_write_pages() and fuse_send_write_pages(). A page that is not current ends a request,
 * and stays locked during it. */
static ssize_t
cached_write_part(const struct file *f, const char *data, size_t len, uint64_t off)
{
	struct page *touched[FILE_PAGE_NR], *p = NULL;
	uint32_t touched_nr = 0;
	size_t done = 0;
	ssize_t rc;

	while (done < len && (p == NULL || p->is_current)) {
		const size_t skip = (off + done) % PAGE_BYTES,
			     part = MIN(len - done, PAGE_BYTES - skip);

		p = touched[touched_nr++] = page_lock((off + done) / PAGE_BYTES, true);
		task_await_false(&inode.is_writing[p->idx]);
		memcpy(p->data + skip, data + done, part);
		done += part;
		p->is_current |= part == PAGE_BYTES;
		if (p->is_current)
			bit_unlock(&p->is_locked);
	}
	const bool keeps_lock = !p->is_current;
	char *sent = malloc(done);

	CHECK(sent != NULL);
	preempt(AT_WRITE_COPIED);
	for (size_t i = 0; i < done; i++) /* the request has the pages themselves */
		sent[i] = touched[(off + i) / PAGE_BYTES - off / PAGE_BYTES]
			      ->data[(off + i) % PAGE_BYTES];
	rc = write_send(f, sent, done, off, 0);
	free(sent);
	for (uint32_t i = 0; rc < 0 && i < touched_nr; i++)
		touched[i]->is_current = false;
	if (keeps_lock)
		bit_unlock(&p->is_locked);
	return rc;
}

/* fuse_perform_write() */
static ssize_t
cached_write(const struct file *f, const char *data, size_t len, uint64_t off)
{
	const uint64_t size = inode.size;
	ssize_t rc = 0, done = 0;

	inode.is_size_unstable = size < off + len;
	preempt(AT_WRITE_START);
	if (kernel.conf.release == LINUX_NEWEST && off > size)
		pages_clear(size, off);
	while (done < (ssize_t)len &&
	       (rc = cached_write_part(f, data + done, len - done, off + done)) > 0)
		done += rc;
	size_extend(done > 0 ? off + done : 0);
	inode.is_size_unstable = false;
	return done > 0 ? done : rc;
}

/* fuse_direct_write_iter() */
static ssize_t
direct_write(const struct file *f, const char *data, size_t len, uint64_t off)
{
	ssize_t rc = -EFAULT;
	size_t done = 0;

	direct_prepare(off, len);
	if (kernel.conf.release == LINUX_NEWEST)
		pages_invalidate_range(off / PAGE_BYTES, pages_of(off + len));
	while (data != NULL && done < len) {
		if (done > 0)
			preempt(AT_NEXT_PART);
		rc = write_send(f, data + done, MIN(len - done, PART_BYTES), off + done,
				FUSE_WRITE_LOCKOWNER);
		done += MAX(rc, 0);
		if (rc < PART_BYTES)
			break;
	}
	size_extend(done > 0 ? off + done : 0);
	if (done == 0 && (f->flags & O_DIRECT) != 0 && off + len > inode.size) {
		const uint64_t size = inode.size; /* fuse_do_truncate() */

		preempt(AT_SIZE_CHOSEN);
		size_change(f, size);
	}
	return done > 0 ? (ssize_t)done : rc;
}

static ssize_t
write_call(long number, struct file *f, const void *buf, size_t len, off_t off)
{
	ssize_t rc;

	syscall_enter(number, f, len, off);
	task_self()->args[1] = (uintptr_t)buf;
	task_self()->args[5] = number == SYS_pwritev2 ? NO_APPEND : 0;
	bit_lock(&inode.is_locked);
	if (!file_is_direct(f) && !inode.lacks_capabilities) {
		capabilities_ask();
		inode.lacks_capabilities = kernel.d->kills_suid; /* SB_NOSEC */
	}
	if ((f->flags & O_APPEND) != 0 && number != SYS_pwritev2)
		off = (off_t)inode.size;
	rc = (bypasses_cache(f) ? direct_write : cached_write)(f, buf, len, off);
	bit_unlock(&inode.is_locked);
	return syscall_leave(rc);
}

ssize_t
sys_pwrite(struct file *f, const void *buf, size_t len, off_t off)
{
	return write_call(SYS_pwrite64, f, buf, len, off);
}

ssize_t
sys_write(struct file *f, const void *buf, size_t len, off_t off)
{
	f->position = off;
	return write_call(SYS_write, f, buf, len, off);
}

ssize_t
sys_pwrite_no_append(struct file *f, const void *buf, size_t len, off_t off)
{
	return write_call(SYS_pwritev2, f, buf, len, off);
}
