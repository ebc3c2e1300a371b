/* Maps and clears memory in a way that is safe with any page size (vmem.h). */
#include "base/os/vmem.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/os/compat.h"

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 /* Linux 6.1 */
#endif
#ifndef SYS_process_madvise
#define SYS_process_madvise 440 /* takes MADV_DONTNEED from Linux 6.13 on */
#endif

size_t
vmem_page_bytes(void)
{
	static atomic_size_t known;
	size_t bytes = atomic_load_explicit(&known, memory_order_relaxed);

	if (bytes == 0) {
		const char *setting = getenv("DAOS_TEST_PAGE_SIZE");
		size_t wanted = setting != NULL ? strtoul(setting, NULL, 0) : 0;

		bytes = (size_t)sysconf(_SC_PAGESIZE);
		if (wanted > bytes && VMEM_HUGE_PAGE % wanted == 0)
			bytes = wanted;
		atomic_store_explicit(&known, bytes, memory_order_relaxed);
	}
	return bytes;
}

static size_t
whole_pages(size_t bytes)
{
	return (bytes + vmem_page_bytes() - 1) & ~(vmem_page_bytes() - 1);
}

static int
advise(uint8_t *mem, size_t bytes, int advice)
{
	assert((uintptr_t)mem % vmem_page_bytes() == 0 && bytes % vmem_page_bytes() == 0);
	return madvise(mem, bytes, advice);
}

/* Returns the length of the whole pages in a range, and how many bytes come before them. */
static size_t
pages_within(const void *mem, size_t bytes, size_t *ret_skip)
{
	*ret_skip = -(uintptr_t)mem % vmem_page_bytes();
	return bytes > *ret_skip ? (bytes - *ret_skip) & ~(vmem_page_bytes() - 1) : 0;
}

static void *
map_at_multiple(size_t bytes, size_t unit)
{
	size_t spare = unit - (size_t)sysconf(_SC_PAGESIZE), skip;
	uint8_t *p;

	bytes = whole_pages(bytes);
	p = mmap(NULL, bytes + spare, PROT_READ | PROT_WRITE,
		 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (p == MAP_FAILED)
		return NULL;
	skip = -(uintptr_t)p % unit;
	if (skip != 0)
		munmap(p, skip);
	if (skip != spare)
		munmap(p + skip + bytes, spare - skip);
	/* Whole huge pages would bring in, and keep, 512 times what is used. */
	advise(p + skip, bytes, MADV_NOHUGEPAGE);
	return p + skip;
}

void *
vmem_map(size_t bytes)
{
	return map_at_multiple(bytes, vmem_page_bytes());
}

void *
vmem_map_aligned(size_t bytes)
{
	return map_at_multiple(bytes, VMEM_HUGE_PAGE);
}

void *
vmem_map_file(int fd, size_t bytes)
{
	void *mem = vmem_map_aligned(bytes);

	if (mem == NULL)
		return NULL;
	if (mmap(mem, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) == MAP_FAILED) {
		vmem_unmap(mem, bytes);
		return NULL;
	}
	/* Users' data belongs in no core file, and a child must not keep the file open. */
	advise(mem, whole_pages(bytes), MADV_DONTDUMP);
	advise(mem, whole_pages(bytes), MADV_DONTFORK);
	return mem;
}

void
vmem_unmap(void *mem, size_t bytes)
{
	if (mem != NULL)
		munmap(mem, whole_pages(bytes));
}

void
vmem_prefer_huge(void *mem, size_t bytes, bool huge)
{
	size_t skip, len = pages_within(mem, bytes, &skip);

	if (len != 0)
		advise((uint8_t *)mem + skip, len, huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
}

bool
vmem_make_huge(void *mem)
{
	return advise(mem, VMEM_HUGE_PAGE, MADV_COLLAPSE) == 0;
}

void
vmem_clear(void *mem, size_t bytes)
{
	uint8_t *p = mem;
	size_t skip, len = pages_within(mem, bytes, &skip);

	/* The kernel refuses for memory that is locked. */
	if (len == 0 || advise(p + skip, len, MADV_DONTNEED) != 0) {
		memset(p, 0, bytes);
		return;
	}
	memset(p, 0, skip);
	memset(p + skip + len, 0, bytes - skip - len);
}

bool
vmem_clear_ranges(struct iovec *ranges, size_t nr)
{
	int self = (int)syscall(SYS_pidfd_open, getpid(), 0);
	size_t whole_nr = 0, total = 0;
	bool done;

	if (self < 0)
		return false;
	for (size_t i = 0; i < nr; i++) {
		uint8_t *p = ranges[i].iov_base;
		size_t skip, bytes = ranges[i].iov_len, len = pages_within(p, bytes, &skip);

		memset(p, 0, len == 0 ? bytes : skip);
		if (len == 0)
			continue;
		memset(p + skip + len, 0, bytes - skip - len);
		ranges[whole_nr++] = (struct iovec){p + skip, len};
		total += len;
	}
	done =
	    syscall(SYS_process_madvise, self, ranges, whole_nr, MADV_DONTNEED, 0) == (long)total;
	close(self);
	return done;
}
