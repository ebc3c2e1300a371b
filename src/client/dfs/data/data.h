/*
 * Reading, writing and truncating the data of files. A small file has its data in its directory
 * entry, and a larger one in an array object. To promote a file is to move its data to its array.
 * Results are errno values.
 */
#ifndef CLIENT_DFS_DATA_DATA_H
#define CLIENT_DFS_DATA_DATA_H

#include "client/dfs/attr/attr.h"
#include "client/dfs/data/held.h"

/* --- small.c: files whose data is in their entry. --- */

/* These may return EDIT_ARRAY: the data is in the array, or has to move there. */

int small_read(dfs_t *dfs, struct dfs_inode *inode, daos_array_iod_t *iod, d_sg_list_t *sgl);
/* Write to a small file. EAGAIN: as for dfs_write_part(). */
int small_write(dfs_t *dfs, struct dfs_inode *inode, const daos_array_iod_t *iod,
		const d_sg_list_t *sgl, const struct dfs_parts *earlier);
/* Apply a write, or a new size, to the small file in ed, within a callback of inode_edit(). */
int small_put(struct edit *ed, const daos_array_iod_t *iod, const d_sg_list_t *sgl);
int small_resize(struct edit *ed, daos_size_t size);
/* Move the data to the array, unless it is there already. */
int small_promote(dfs_t *dfs, struct dfs_inode *inode);
/* Keep that move from showing as a modification. Call it if no change of the data has followed. */
void small_promotion_hide(dfs_t *dfs, struct dfs_inode *inode);
/* Change a small inode into one whose data is in its array. */
void entry_promote(struct dfs_entry *e);

/* --- read.c --- */

/* Make the file's array ready for a read, and return it. The caller has called file_enter(). */
int read_prepare(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh);
/* dfs_read() with one buffer. */
int read_buffer(dfs_t *dfs, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off,
		daos_size_t *read_size, daos_event_t *ev);
/* dfs_readx() without the read-ahead, which fetches its own data with this. */
int read_unbuffered(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *read_size);

/* --- write.c --- */

/* Check that the mount and the object allow a write. */
int write_check(dfs_t *dfs, dfs_obj_t *obj);
/* Move the file's data to its array, take the write delegation, and return the array. The caller
 * has called file_enter(). */
int write_prepare(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh);
/* Finish a change of the array whose result is rc. ESTALE: the file has moved to another array. */
int array_changed(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t oh, int rc);
/* The same for a write of these ranges. It also waits until other mounts have dropped their cached
 * pages of them. In a mount with delegations, dfuse does that instead, with dfs_obj_tell(). */
int array_written(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t oh,
		  const daos_array_iod_t *iod, int rc);
/* dfs_write() with one buffer. */
int write_buffer(dfs_t *dfs, dfs_obj_t *obj, const void *buf, daos_size_t size, daos_off_t off,
		 daos_event_t *ev);
/* dfs_writex() without the buffers of a buffered mount, which store their own data with this. */
int write_unbuffered(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl);

/* write_buffer() or read_buffer(), for tests. */
static inline int
io_buffer(dfs_t *dfs, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off,
	  daos_size_t *read_size, bool write, daos_event_t *ev)
{
	return write ? write_buffer(dfs, obj, buf, size, off, ev)
		     : read_buffer(dfs, obj, buf, size, off, read_size, ev);
}

/* --- size.c --- */

int file_truncate(dfs_t *dfs, struct dfs_inode *inode, daos_size_t size);

#endif
