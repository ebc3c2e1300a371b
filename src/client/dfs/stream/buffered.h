/*
 * What the rest of libdfs needs to know of buffered mounts (README.md). The calls about a file or
 * a container concern all mounts of the process. They cost nothing while it buffers no file.
 */
#ifndef CLIENT_DFS_STREAM_BUFFERED_H
#define CLIENT_DFS_STREAM_BUFFERED_H

#include "client/dfs/stream/extents.h"

enum { BUFFERING_FLAGS = DFS_BUFFERED | DFS_UNBUFFERED };

/* Set dfs->buffered, by the flags of the mount call and the environment. EINVAL. */
int buffering_choose(dfs_t *dfs, int flags);

/* Count an object as open. just_read is set if its entry has just come from the servers. It can
 * fail with ENOMEM. */
int buffered_open(dfs_obj_t *obj, file_read_fn read, file_write_fn write, bool just_read);
/* Store the object's writes and end its buffering. The buffering ends even after an error. */
int buffered_release(dfs_obj_t *obj);

/* Serve a read or write from the buffers. Both return false if the caller has to do the call
 * itself. Without may_buffer that is always so, unless an earlier write has failed. */
bool buffered_read(dfs_obj_t *obj, const daos_array_iod_t *iod, d_sg_list_t *sgl,
		   daos_size_t *read_size, bool may_buffer, int *ret_rc);
bool buffered_write(dfs_obj_t *obj, const daos_array_iod_t *iod, d_sg_list_t *sgl, bool may_buffer,
		    int *ret_rc);
/* Drop the file's read-ahead. Call it after any change of the file. */
void buffered_changed(const struct dfs_inode *inode);
/* Drop what was fetched ahead if the program sees another size of the file than before. */
void buffered_size_seen(const struct dfs_inode *inode, daos_size_t size);

/* Store the buffered writes of a file. Returns the error with which any has ever failed. */
int buffered_flush(const dfs_obj_t *obj);
/* The same, and stop buffering the file for as long as it is open. */
int buffered_stop(const dfs_obj_t *obj);
/* Store the buffered writes of a container, before a call that finds files by their names. */
void buffered_flush_all(const dfs_t *dfs);
/* Store the mount's buffered writes before a removal. Writes for which there is no room yet stay
 * buffered. */
void buffered_flush_fitting(const dfs_t *dfs);
/* Store the buffered writes of a container. Returns the error of an open file that has this name,
 * or lies below it. */
int buffered_flush_name(const dfs_obj_t *dir, const char *name);
/* The same, and forget what was fetched ahead. Returns any error of the mount's writes. */
int buffered_sync(dfs_t *dfs, bool unmounting);

/* --- file.c --- */

/* Is this thread running exit handlers on top of an interrupted call, in a process that buffers?
 * The buffers have then been stored. The thread must leave objects and mounts as they are. */
bool exit_has_interrupted(void);

#endif
