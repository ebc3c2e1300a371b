/* The file of the scripted kernel. A comment in the sources names the function of Linux that each
 * one follows. */
#ifndef SIM_MOUNT_INODE_H
#define SIM_MOUNT_INODE_H

#include "../internal.h"

/* A task may still use a page that has left the cache, so none is freed. */
struct page {
	uint32_t idx;
	bool is_locked, is_current, is_mapped, is_dirty;
	char data[PAGE_BYTES];
};

extern struct inode {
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
} inode;

/* --- cache.c --- */

void bit_lock(bool *is_locked);
void bit_unlock(bool *is_locked);
uint32_t pages_of(uint64_t bytes);
bool is_in_cache(const struct page *p);
struct page *page_create_locked(uint32_t idx);
struct page *page_lock(uint32_t idx, bool creates);
void range_write_back(uint32_t first, uint32_t end, bool waits);
void pages_invalidate_range(uint32_t first, uint32_t end);
void pages_clear(uint64_t off, uint64_t end);
void pages_truncate(uint64_t size);

/* --- attrs.c --- */

void size_extend(uint64_t size);
void attrs_store(const struct fuse_attr *attr, uint64_t valid_s, uint32_t valid_ns);
void attrs_change(const struct fuse_attr *attr, uint64_t valid_s, uint32_t valid_ns,
		  uint64_t version);
int attrs_update(const struct file *f, uint64_t *ret_size);
void capabilities_ask(void);

/* --- reads.c --- */

int page_get(const struct file *f, uint32_t idx, struct page **ret_page);
bool bypasses_cache(const struct file *f);
void direct_prepare(uint64_t off, size_t len);

/* --- faults.c --- */

int write_error_take(void);

/* --- file.c --- */

int size_change(const struct file *f, uint64_t size);

#endif
