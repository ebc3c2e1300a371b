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
/* Return the flags with which such a file begins. An erasure-coded file normally stores its time at
 * close, because EC aggregation changes the epochs of its array. A file of at most one cell is
 * never aggregated, so its array tells its time. If the last file was that short, the new one gets
 * E_ARRAY_TIME, which spares it that update. */
uint32_t series_flags(const dfs_t *dfs, const struct dfs_entry *e);
/* Record the end of a change of the file's array in `written_end`. That tells at close whether the
 * file was large, and whether its time must be stored. The caller has called file_enter(). */
void series_reached(struct dfs_inode *inode, uint64_t end);
void series_written(struct dfs_inode *inode, const daos_array_iod_t *iod);
/* Record that the last user closes the file, which continues or ends the series. Returns true if
 * the mount may keep its write delegation for now, and release it with those of the next files. */
bool series_closed_locked(struct dfs_inode *inode);

/* Is this mount known to have written beyond the first cell of a file with E_ARRAY_TIME? Its close
 * then stores the time. An interception library does not report how far it has written, so
 * dfs_obj_written() records the cell size plus one. That value means "unknown", and gives false. */
bool series_is_outgrown(const dfs_t *dfs, uint64_t written_end);

#endif
