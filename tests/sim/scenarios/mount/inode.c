/* The file of the scripted kernel. A comment names the function of Linux that each one follows. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "internal.h"

enum { AHEAD_PAGE_NR = 4, OPEN_NO_FLUSH = 1 << 5, PART_BYTES = 1 << 20, NO_APPEND = 0x20 };

/* A task may still use a page that has left the cache, so none is freed. */
struct page {
	uint32_t idx;
	bool is_locked, is_current, is_mapped, is_dirty;
	char data[PAGE_BYTES];
};

static struct {
	bool is_locked;
	bool is_size_unstable;   /* FUSE_I_SIZE_UNSTABLE */
	bool holds_writes_back;  /* FUSE_NOWRITE */
	bool lacks_capabilities; /* S_NOSEC */
	uint64_t size, mtime_ns;
	uint64_t version, last_version; /* attr_version of the inode, and of the connection */
	uint64_t valid_ns;
	int write_error;
	struct page *pages[FILE_PAGE_NR];
	bool is_writing[FILE_PAGE_NR];
	const struct file *mapper;
} inode = {.last_version = 1};

static void
lock(bool *is_locked)
{
	task_await_false(is_locked);
	*is_locked = true;
}

static void
unlock(bool *is_locked)
{
	*is_locked = false;
	tasks_wake();
}

static uint32_t
pages_of(uint64_t bytes)
{
	return MIN(howmany(bytes, PAGE_BYTES), FILE_PAGE_NR);
}

static bool
is_in_cache(const struct page *p)
{
	return inode.pages[p->idx] == p;
}

static struct page *
page_create_locked(uint32_t idx)
{
	struct page *p = inode.pages[idx] = calloc(1, sizeof(*p));

	CHECK(p != NULL);
	p->idx = idx;
	p->is_locked = true;
	return p;
}

/* find_lock_page(), or with creates find_or_create_page(). */
static struct page *
page_lock(uint32_t idx, bool creates)
{
	struct page *p;

	CHECK(idx < FILE_PAGE_NR);
	while ((p = inode.pages[idx]) != NULL) {
		lock(&p->is_locked);
		if (is_in_cache(p))
			return p;
		unlock(&p->is_locked);
	}
	return creates ? page_create_locked(idx) : NULL;
}

bool
page_is_cached(uint32_t idx)
{
	return inode.pages[idx] != NULL && inode.pages[idx]->is_current;
}

bool
page_is_being_written(uint32_t idx)
{
	return inode.is_writing[idx];
}

uint64_t
kernel_size(void)
{
	return inode.size;
}

/* --- writebacks --- */

static void
writeback_end(struct request *r)
{
	inode.write_error = r->error ?: inode.write_error;
	*(bool *)r->arg = false;
}

/* fuse_writepage(). The caller has the page's lock. */
static void
page_write(struct page *p)
{
	const uint64_t off = (uint64_t)p->idx * PAGE_BYTES;
	struct fuse_write_in in = {
	    .fh = inode.mapper->fh, .offset = off, .write_flags = FUSE_WRITE_CACHE};

	task_await_false(&inode.is_writing[p->idx]);
	task_await_false(&inode.holds_writes_back);
	p->is_dirty = false;
	if (off >= inode.size)
		return;
	in.size = MIN(PAGE_BYTES, inode.size - off);
	inode.is_writing[p->idx] = true;
	request_send(FUSE_WRITE, kernel.node_id, &in, sizeof(in), p->data, in.size, writeback_end,
		     &inode.is_writing[p->idx]);
}

static void
range_write_back(uint32_t first, uint32_t end, bool waits)
{
	for (uint32_t idx = first; idx < end; idx++) {
		struct page *p = inode.pages[idx] != NULL && inode.pages[idx]->is_dirty
				     ? page_lock(idx, false)
				     : NULL;

		if (p != NULL && p->is_dirty)
			page_write(p);
		if (p != NULL)
			unlock(&p->is_locked);
	}
	for (uint32_t idx = first; waits && idx < end; idx++)
		task_await_false(&inode.is_writing[idx]);
}

void
inode_write_back(bool waits)
{
	range_write_back(0, FILE_PAGE_NR, waits);
}

/* --- dropping pages --- */

/* Before Linux 6.16 a writeback has a copy, and only the page's later users wait for it. */
static void
writeback_await(const struct page *p)
{
	if (kernel.conf.release == LINUX_NEWEST)
		task_await_false(&inode.is_writing[p->idx]);
}

/* invalidate_inode_pages2_range() */
static void
pages_invalidate_range(uint32_t first, uint32_t end)
{
	for (uint32_t idx = first; idx < end; idx++) {
		struct page *p = page_lock(idx, false);

		if (p == NULL)
			continue;
		writeback_await(p);
		p->is_mapped = false;
		if (p->is_dirty) {
			page_write(p);
			task_await_false(&inode.is_writing[idx]);
		}
		inode.pages[idx] = NULL;
		unlock(&p->is_locked);
		preempt(AT_PAGE_DROP);
	}
}

/* truncate_pagecache_range() */
static void
pages_clear(uint64_t off, uint64_t end)
{
	for (uint32_t idx = off / PAGE_BYTES; idx < pages_of(end); idx++) {
		const uint64_t start = (uint64_t)idx * PAGE_BYTES;
		const uint64_t from = MAX(off, start) - start, to = MIN(end - start, PAGE_BYTES);
		struct page *p = page_lock(idx, false);

		if (p == NULL)
			continue;
		writeback_await(p);
		if (to - from == PAGE_BYTES)
			inode.pages[idx] = NULL;
		else
			memset(p->data + from, 0, to - from);
		unlock(&p->is_locked);
	}
}

static void
pages_truncate(uint64_t size)
{
	pages_clear(size, (uint64_t)FILE_PAGE_NR * PAGE_BYTES);
}

/* --- attributes --- */

/* fuse_write_update_attr() */
static void
size_extend(uint64_t size)
{
	inode.version = ++inode.last_version;
	inode.size = MAX(inode.size, size);
	inode.valid_ns = 0;
}

/* fuse_change_attributes_common() */
static void
attrs_store(const struct fuse_attr *attr, uint64_t valid_s, uint32_t valid_ns)
{
	inode.version = ++inode.last_version;
	inode.valid_ns = dfuse_now_ns() + valid_s * SECOND_NS + valid_ns;
	inode.mtime_ns = attr->mtime * SECOND_NS + attr->mtimensec;
	inode.size = attr->size;
	inode.lacks_capabilities = false;
}

/* fuse_change_attributes(). version is that of the connection before the request. */
static void
attrs_change(const struct fuse_attr *attr, uint64_t valid_s, uint32_t valid_ns, uint64_t version)
{
	const uint64_t old_size = inode.size, old_mtime_ns = inode.mtime_ns;

	if (inode.version > version || inode.is_size_unstable)
		return;
	attrs_store(attr, valid_s, valid_ns);
	if (old_size == inode.size && old_mtime_ns == inode.mtime_ns)
		return;
	preempt(AT_NEW_SIZE);
	if (old_size != attr->size)
		pages_truncate(attr->size);
	pages_invalidate_range(0, FILE_PAGE_NR);
}

int
inode_lookup(const char *name)
{
	const uint64_t version = inode.last_version;
	struct fuse_entry_out out;
	const ssize_t rc = request_call(FUSE_LOOKUP, FUSE_ROOT_ID, name, strlen(name) + 1, NULL, 0,
					&out, sizeof(out));

	if (rc < 0)
		return (int)rc;
	kernel.node_id = out.nodeid;
	kernel.ino = out.attr.ino;
	attrs_change(&out.attr, out.attr_valid, out.attr_valid_nsec, version);
	return 0;
}

/* fuse_do_getattr() */
int
inode_getattr(const struct file *f, uint64_t *ret_size)
{
	const struct fuse_getattr_in in = {.getattr_flags = f != NULL ? FUSE_GETATTR_FH : 0,
					   .fh = f != NULL ? f->fh : 0};
	const uint64_t version = inode.last_version;
	struct fuse_attr_out out;
	const ssize_t rc =
	    request_call(FUSE_GETATTR, kernel.node_id, &in, sizeof(in), NULL, 0, &out, sizeof(out));

	if (rc < 0)
		return (int)rc;
	attrs_change(&out.attr, out.attr_valid, out.attr_valid_nsec, version);
	*ret_size = out.attr.size;
	return 0;
}

/* fuse_update_get_attr() */
static int
attrs_update(const struct file *f, uint64_t *ret_size)
{
	*ret_size = inode.size;
	return dfuse_now_ns() < inode.valid_ns ? 0 : inode_getattr(f, ret_size);
}

/* file_remove_privs() */
static void
capabilities_ask(void)
{
	static const char name[] = "security.capability";

	request_call(FUSE_GETXATTR, kernel.node_id, &(struct fuse_getxattr_in){},
		     sizeof(struct fuse_getxattr_in), name, sizeof(name), NULL, 0);
}

/* --- notifications --- */

/* fuse_reverse_inval_inode() */
void
inode_invalidate(int64_t off, int64_t len)
{
	size_extend(0);
	if (off >= 0)
		pages_invalidate_range(MIN(off / PAGE_BYTES, FILE_PAGE_NR),
				       len > 0 ? pages_of((uint64_t)off + len) : FILE_PAGE_NR);
}

/* fuse_notify_store() */
void
inode_store_nothing(uint64_t off)
{
	if (off + 1 > inode.size)
		size_extend(off + 1);
	if (off / PAGE_BYTES < FILE_PAGE_NR)
		unlock(&page_lock(off / PAGE_BYTES, true)->is_locked);
}

/* --- loads --- */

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
		unlock(&p->is_locked);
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
static int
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
			lock(&p->is_locked);
			if (!p->is_current && is_in_cache(p))
				rc = page_read(f, p);
			else
				unlock(&p->is_locked);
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

static bool
bypasses_cache(const struct file *f)
{
	return file_is_direct(f) || (f->flags & O_DIRECT) != 0;
}

/* From Linux 6.6 on, fuse_direct_io() first writes the dirty pages of its range. */
static void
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

/* --- writes --- */

static int size_change(const struct file *f, uint64_t size);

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
			unlock(&p->is_locked);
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
		unlock(&p->is_locked);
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
	if (done == 0 && (f->flags & O_DIRECT) != 0 && off + len > inode.size)
		size_change(f, inode.size); /* fuse_do_truncate() */
	return done > 0 ? (ssize_t)done : rc;
}

static ssize_t
write_call(long number, struct file *f, const void *buf, size_t len, off_t off)
{
	ssize_t rc;

	syscall_enter(number, f, len, off);
	task_self()->args[1] = (uintptr_t)buf;
	task_self()->args[5] = number == SYS_pwritev2 ? NO_APPEND : 0;
	lock(&inode.is_locked);
	if (!file_is_direct(f) && !inode.lacks_capabilities) {
		capabilities_ask();
		inode.lacks_capabilities = true;
	}
	if ((f->flags & O_APPEND) != 0 && number != SYS_pwritev2)
		off = (off_t)inode.size;
	rc = (bypasses_cache(f) ? direct_write : cached_write)(f, buf, len, off);
	unlock(&inode.is_locked);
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

/* --- mappings --- */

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
		lock(&p->is_locked);
		if (stores)
			task_await_false(&inode.is_writing[idx]);
		if (is_in_cache(p) && p->is_current && idx < pages_of(inode.size)) {
			p->is_mapped = true;
			p->is_dirty |= stores;
		}
		unlock(&p->is_locked);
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

static int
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
	lock(&inode.is_locked);
	inode_write_back(true);
	rc = write_error_take()
		 ?: request_call(FUSE_FSYNC, kernel.node_id, &in, sizeof(in), NULL, 0, NULL, 0);
	unlock(&inode.is_locked);
	return (int)syscall_leave(rc);
}

/* --- other calls --- */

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
			lock(&inode.is_locked);
			unlock(&inode.is_locked);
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

	lock(&inode.is_locked);
	request_call(FUSE_REMOVEXATTR, kernel.node_id, name, sizeof(name), NULL, 0, NULL, 0);
	unlock(&inode.is_locked);
}

/* fuse_file_llseek() */
off_t
sys_lseek(struct file *f, off_t off, int whence)
{
	const struct fuse_lseek_in in = {.fh = f->fh, .offset = off, .whence = whence};
	struct fuse_lseek_out out = {};
	ssize_t rc;

	syscall_enter(SYS_lseek, f, whence, 0);
	lock(&inode.is_locked);
	if (whence == SEEK_END) {
		rc = attrs_update(f, &(uint64_t){0});
		out.offset = inode.size + off;
	} else {
		rc = request_call(FUSE_LSEEK, kernel.node_id, &in, sizeof(in), NULL, 0, &out,
				  sizeof(out));
	}
	unlock(&inode.is_locked);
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
static int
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
	unlock(&inode.holds_writes_back);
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
	lock(&inode.is_locked);
	rc = size_change(f, size);
	unlock(&inode.is_locked);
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
	lock(&inode.is_locked);
	rc = request_call(FUSE_LINK, FUSE_ROOT_ID, &in, sizeof(in), name, strlen(name) + 1, &out,
			  sizeof(out));
	if (rc >= 0)
		attrs_change(&out.attr, out.attr_valid, out.attr_valid_nsec, UINT64_MAX);
	unlock(&inode.is_locked);
	return (int)syscall_leave(MIN(rc, 0));
}

int
sys_lookup(const char *name)
{
	syscall_enter(SYS_openat, NULL, 0, 0);
	return (int)syscall_leave(inode_lookup(name));
}
