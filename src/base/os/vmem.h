/*
 * Mapped memory, on a machine with any page size. The kernel rounds the length of madvise() up
 * to whole pages, so a caller that assumes 4 KiB destroys the neighbours of its range. These
 * functions take any range and never touch a byte outside it.
 *
 * For tests, DAOS_TEST_PAGE_SIZE=65536 makes them behave as on a machine with such pages.
 */
#ifndef VMEM_H
#define VMEM_H

#include <stddef.h>
#include <sys/uio.h>

enum { VMEM_HUGE_PAGE = 2 << 20 }; /* also a multiple of every page size */

size_t vmem_page_bytes(void);

/* Reserves zeroed memory in small pages. NULL: there is no address space. */
void *vmem_map(size_t bytes);
/* The same, at a multiple of VMEM_HUGE_PAGE. */
void *vmem_map_aligned(size_t bytes);
/* Map a whole file shared, at a multiple of VMEM_HUGE_PAGE. NULL: it failed. */
void *vmem_map_file(int fd, size_t bytes);
/* Accepts NULL. */
void vmem_unmap(void *mem, size_t bytes);

/* Asks for huge or for small pages, where whole pages lie in the range. */
void vmem_prefer_huge(void *mem, size_t bytes, bool huge);
/* Replaces the pages of one aligned VMEM_HUGE_PAGE by a huge one. False: the system cannot. */
bool vmem_make_huge(void *mem);
/* Zeroes the range, and gives the whole pages in it back to the system. */
void vmem_clear(void *mem, size_t bytes);
/* Clears several ranges with one call to the kernel, and overwrites the array. False: the kernel
 * cannot, and the caller must clear each range. */
bool vmem_clear_ranges(struct iovec *ranges, size_t nr);

#endif
