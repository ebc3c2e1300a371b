/*
 * A buffer of writes to one file: a list of ranges, and their data. Write-behind and buffered
 * mounts both use it.
 */
#ifndef CLIENT_DFS_STREAM_EXTENTS_H
#define CLIENT_DFS_STREAM_EXTENTS_H

#include "client/dfs/dfs_types.h"

/* dfs_readx() and dfs_writex(), past all buffers and windows. */
typedef int (*file_read_fn)(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *got);
typedef int (*file_write_fn)(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl);

/* No two ranges overlap. It begins as zeros. */
struct extents {
	char *data;        /* the ranges, one after the other */
	size_t bytes, cap; /* of data */
	off_t low, high;   /* around all ranges */
	uint32_t nr, range_cap;
	daos_range_t *ranges;
};

/* Does the buffer have any byte of the range? */
bool extents_meet(const struct extents *x, off_t off, size_t size);
/* Does the last range end there? */
bool extents_end_at(const struct extents *x, off_t off);
/* Overwrite buffered data in place. Returns false unless one range has all of the write already. */
bool extents_overwrite(struct extents *x, const char *data, size_t size, off_t off);
/* Give data room for cap bytes. False: there is no memory. */
bool extents_resize(struct extents *x, size_t cap);
/* Add a write that overlaps no range and fits into the buffer. data may already be at its place
 * there. It can fail with ENOMEM. */
int extents_add(struct extents *x, const char *data, size_t size, off_t off);
/* Write the ranges to the file, all at once. */
int extents_write(const struct extents *x, dfs_obj_t *obj, file_write_fn io);
/* Forget the ranges, and keep the memory. */
void extents_clear(struct extents *x);
void extents_fini(struct extents *x);

#endif
