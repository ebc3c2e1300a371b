/* Loads of pages, and the calls that read. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "inode.h"

enum { AHEAD_PAGE_NR = 4 };

struct load {
	uint64_t version;
	uint32_t nr;
	struct page *pages[AHEAD_PAGE_NR];
};

/* fuse_readpages_end() and fuse_short_read() */
static void
load_finish(const struct load *l, const char *data, ssize_t got)
{
	const uint64_t end = (uint64_t)l->pages[0]->idx * PAGE_BYTES + got;

	if (got >= 0 && got < l->nr * PAGE_BYTES && l->version >= inode.version &&
	    end < inode.size && !inode.is_size_unstable) {
		inode.version = ++inode.last_version;
		inode.size = end;
	}
	for (ssize_t i = 0; i < l->nr; i++) {
		struct page *p = l->pages[i];

		if (got >= 0)
			memset(p->data, 0, PAGE_BYTES);
		if (got > i * PAGE_BYTES)
			memcpy(p->data, data + i * PAGE_BYTES,
			       MIN(got - i * PAGE_BYTES, PAGE_BYTES));
		p->is_current = got >= 0;
		bit_unlock(&p->is_locked);
	}
}

static struct fuse_read_in
load_begin(const struct file *f, struct load *l)
{
	for (uint32_t i = 0; i < l->nr; i++)
		task_await_false(&inode.is_writing[l->pages[i]->idx]);
	l->version = inode.last_version;
	kernel.load_nr++;
	return (struct fuse_read_in){.fh = f->fh,
				     .offset = (uint64_t)l->pages[0]->idx * PAGE_BYTES,
				     .size = l->nr * PAGE_BYTES,
				     .flags = f->flags};
}

static void
ahead_end(struct request *r)
{
	load_finish(r->arg, r->out, r->error ?: (ssize_t)r->out_bytes);
	free(r->arg);
}

/* fuse_readahead() */
static void
read_ahead(const struct file *f, uint32_t idx)
{
	struct load *l = calloc(1, sizeof(*l));
	struct fuse_read_in in;

	CHECK(l != NULL);
	do
		l->pages[l->nr++] = page_create_locked(idx++);
	while (l->nr < AHEAD_PAGE_NR && idx < pages_of(inode.size) && inode.pages[idx] == NULL);
	in = load_begin(f, l);
	preempt(AT_REQUEST);
	request_send(FUSE_READ, kernel.node_id, &in, sizeof(in), NULL, 0, ahead_end, l);
}

/* fuse_read_folio(). It releases the page's lock. */
static int
page_read(const struct file *f, struct page *p)
{
	struct load l = {.nr = 1, .pages = {p}};
	const struct fuse_read_in in = load_begin(f, &l);
	char data[PAGE_BYTES];
	const ssize_t got =
	    request_call(FUSE_READ, kernel.node_id, &in, sizeof(in), NULL, 0, data, sizeof(data));

	load_finish(&l, data, got);
	return (int)MIN(got, 0);
}

/* filemap_get_pages(). *ret_page is NULL beyond the size. */
int
page_get(const struct file *f, uint32_t idx, struct page **ret_page)
{
	for (*ret_page = NULL; idx < pages_of(inode.size);) {
		struct page *p = inode.pages[idx];
		int rc = 0;

		if (p == NULL) {
			read_ahead(f, idx);
			continue;
		}
		if (!p->is_current) {
			bit_lock(&p->is_locked);
			if (!p->is_current && is_in_cache(p))
				rc = page_read(f, p);
			else
				bit_unlock(&p->is_locked);
		}
		if (rc != 0 || p->is_current) {
			*ret_page = p;
			return rc;
		}
	}
	return 0;
}

/* fuse_cache_read_iter() and filemap_read() */
static ssize_t
cached_read(const struct file *f, char *buf, size_t len, uint64_t off)
{
	int rc = attrs_update(f, &(uint64_t){0});
	size_t done = 0;

	while (rc == 0 && done < len && off + done < inode.size) {
		const uint64_t at = off + done;
		struct page *p;
		size_t part;

		rc = page_get(f, at / PAGE_BYTES, &p);
		if (rc != 0 || p == NULL || at >= inode.size)
			break;
		part = MIN(MIN(len - done, PAGE_BYTES - at % PAGE_BYTES), inode.size - at);
		memcpy(buf + done, p->data + at % PAGE_BYTES, part);
		done += part;
	}
	return done > 0 ? (ssize_t)done : rc;
}

bool
file_is_direct(const struct file *f)
{
	return (f->open_flags & FOPEN_DIRECT_IO) != 0;
}

bool
bypasses_cache(const struct file *f)
{
	return file_is_direct(f) || (f->flags & O_DIRECT) != 0;
}

/* From Linux 6.6 on, fuse_direct_io() first writes the dirty pages of its range. */
void
direct_prepare(uint64_t off, size_t len)
{
	if (kernel.conf.release == LINUX_NEWEST)
		range_write_back(off / PAGE_BYTES, pages_of(off + len), true);
}

ssize_t
sys_pread(struct file *f, void *buf, size_t len, off_t off)
{
	const struct fuse_read_in in = {.fh = f->fh,
					.offset = off,
					.size = len,
					.read_flags = FUSE_READ_LOCKOWNER,
					.flags = f->flags};

	syscall_enter(SYS_pread64, f, len, off);
	task_self()->args[1] = (uintptr_t)buf;
	if (!bypasses_cache(f))
		return syscall_leave(cached_read(f, buf, len, off));
	if (file_is_direct(f))
		direct_prepare(off, len);
	else
		range_write_back(off / PAGE_BYTES, pages_of(off + len), true);
	return syscall_leave(
	    request_call(FUSE_READ, kernel.node_id, &in, sizeof(in), NULL, 0, buf, len));
}

const char *
sys_splice(struct file *f, uint32_t idx)
{
	struct page *p;

	syscall_enter(SYS_splice, f, 0, 0);
	CHECK(page_get(f, idx, &p) == 0 && p != NULL);
	syscall_leave(0);
	return p->data;
}
