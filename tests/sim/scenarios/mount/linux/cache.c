/* The page cache: locks, writebacks, and dropping pages. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "inode.h"

struct inode inode = {.last_version = 1};

void
bit_lock(bool *is_locked)
{
	task_await_false(is_locked);
	*is_locked = true;
}

void
bit_unlock(bool *is_locked)
{
	*is_locked = false;
	tasks_wake();
}

uint32_t
pages_of(uint64_t bytes)
{
	return MIN(howmany(bytes, PAGE_BYTES), FILE_PAGE_NR);
}

bool
is_in_cache(const struct page *p)
{
	return inode.pages[p->idx] == p;
}

struct page *
page_create_locked(uint32_t idx)
{
	struct page *p = inode.pages[idx] = calloc(1, sizeof(*p));

	CHECK(p != NULL);
	p->idx = idx;
	p->is_locked = true;
	return p;
}

/* find_lock_page(), or with creates find_or_create_page(). */
struct page *
page_lock(uint32_t idx, bool creates)
{
	struct page *p;

	CHECK(idx < FILE_PAGE_NR);
	while ((p = inode.pages[idx]) != NULL) {
		bit_lock(&p->is_locked);
		if (is_in_cache(p))
			return p;
		bit_unlock(&p->is_locked);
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

void
range_write_back(uint32_t first, uint32_t end, bool waits)
{
	for (uint32_t idx = first; idx < end; idx++) {
		struct page *p = inode.pages[idx] != NULL && inode.pages[idx]->is_dirty
				     ? page_lock(idx, false)
				     : NULL;

		if (p != NULL && p->is_dirty)
			page_write(p);
		if (p != NULL)
			bit_unlock(&p->is_locked);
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
void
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
		bit_unlock(&p->is_locked);
		preempt(AT_PAGE_DROP);
	}
}

/* truncate_pagecache_range() */
void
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
		bit_unlock(&p->is_locked);
	}
}

void
pages_truncate(uint64_t size)
{
	pages_clear(size, (uint64_t)FILE_PAGE_NR * PAGE_BYTES);
}
