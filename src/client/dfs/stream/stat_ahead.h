/*
 * Stat-ahead for buffered mounts: fetching the attributes of several names before the program asks
 * for them (README.md).
 */
#ifndef CLIENT_DFS_STREAM_STAT_AHEAD_H
#define CLIENT_DFS_STREAM_STAT_AHEAD_H

#include <daos.h>
#include <daos_fs.h>

typedef int stat_fn(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct stat *ret_st);

/* Return the result of ask() for a valid name, which an earlier call may have fetched. */
int stat_ahead(stat_fn *ask, dfs_t *dfs, dfs_obj_t *dir, const char *name, struct stat *ret_st);
/* Drop the attributes that were fetched ahead. Call it at an open or a sync, and before a stat that
 * must be current. */
void stat_ahead_forget(void);

#endif
