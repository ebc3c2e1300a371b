/*
 * Series of large files. Moving a new file from its entry to its array costs an update of the
 * entry. When the last files that a mount made, in one directory or anywhere, all outgrew their
 * entries, the next one therefore starts in its array. A wrong guess costs only speed, and ends the
 * series.
 */
#ifndef CLIENT_DFS_CORE_SERIES_H
#define CLIENT_DFS_CORE_SERIES_H

#include "client/dfs/core/core.h"

/* Should a new file in this directory start in its array? */
bool series_take(struct dfs_inode *dir);
/* Return the flags with which such a file begins. If the last one had at most a cell, it gets
 * E_ARRAY_TIME, because the servers never encode a file of that size. */
uint32_t series_flags(const dfs_t *dfs, const struct dfs_entry *e);
/* Record how far a change reaches into a file's array, which file_settle() relies on too. These
 * functions need file_enter() first. */
void series_reached(struct dfs_inode *inode, uint64_t end);
void series_written(struct dfs_inode *inode, const daos_array_iod_t *iod);
/* Record that the file's last user leaves. Returns true if its write delegation may end with those
 * of the next files. */
bool series_closed_locked(struct dfs_inode *inode);

/* Has this mount written beyond the first cell of a file with E_ARRAY_TIME? Its close then stores
 * the time. An end of one byte more only says that a library has written somewhere. */
bool series_is_outgrown(const dfs_t *dfs, uint64_t written_end);

#endif
