/*
 * The access times of files. They are records in separate objects, and not in the inodes
 * (README.md). Results are errno values.
 */
#ifndef CLIENT_DFS_ATIME_ATIME_H
#define CLIENT_DFS_ATIME_ATIME_H

#include "client/dfs/dfs_types.h"

#define ATIMES_ALWAYS 1 /* as dfs.atimes_since_ns: since the container was made */

#pragma GCC visibility push(default)

/* Record an access: an open with these flags, or the read of a link. The calls of <daos_fs.h> do so
 * themselves, except after dfs_serve() or dfs_help(). */
void dfs_accessed(dfs_obj_t *obj, int flags);
/* Remove the access time of a file that has lost its last name by a request that did not read its
 * entry. */
void dfs_atime_remove(dfs_obj_t *obj);
/* Are there access times to store? If so, the caller of dfs_serve() must call dfs_atimes_tend()
 * from time to time until that returns false. It stores the records that are due. */
bool dfs_atimes_want_tending(dfs_t *dfs);
bool dfs_atimes_tend(dfs_t *dfs);
/* Store all changed records now, because the process ends without unmounting. */
void dfs_atimes_store(dfs_t *dfs);
/* Get the wall-clock time since which every access is recorded, or UINT64_MAX if none is. */
int dfs_atimes_since(dfs_t *dfs, uint64_t *ret_ns);
/* dfs_stat() with the access time that is stored at this moment. */
int dfs_stat_exact(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *ret_st);

#pragma GCC visibility pop

/* Record an open with these flags, if it counts as an access. */
void atime_note(dfs_t *dfs, const struct dfs_entry *e, int flags);
void atime_remove(dfs_t *dfs, daos_obj_id_t oid);
/* Set the access time in the inode e, which makes the file's earlier records invalid. */
void atime_set(const dfs_t *dfs, struct dfs_entry *e, struct timespec time);
/* Return the file's access time as far as the mount knows it. It makes no request. */
struct timespec atime_known(const dfs_t *dfs, const struct dfs_entry *e);
/* Read the file's record if that is needed for atime_known() to be right to within a day. */
void atime_refresh(dfs_t *dfs, const struct dfs_entry *e);
/* Returns how long atime_known() may be shown without atime_refresh(). */
uint64_t atime_lasts_ms(const dfs_t *dfs, const struct dfs_entry *e);
/* Get the access time. It reads the record unless the mount has done so after since_ns
 * (monotonic). */
int atime_read(dfs_t *dfs, const struct dfs_entry *e, uint64_t since_ns, struct timespec *ret_time);
/* Store and free the access times at unmount. */
void atimes_end(dfs_t *dfs);

#endif
