/* The attributes of what a lookup has just found. Unless a file is open, another client may free it
 * before its size is read. ESTALE: that may have happened, so look the name up again. */
#ifndef CLIENT_DFS_ATTR_FOUND_H
#define CLIENT_DFS_ATTR_FOUND_H

#include "client/dfs/dfs_types.h"

__attribute__((visibility("default"))) int dfs_stat_found(dfs_obj_t *obj, struct stat *ret_st);

struct dfs_entry;

ino_t entry_ino(const struct dfs_entry *e);
/* Fill a struct stat from an entry that has just been read, without making an inode. Returns false
 * if the entry lacks something, or the mount may know more. */
bool entry_stat_alone(dfs_t *dfs, const struct dfs_entry *e, struct stat *ret_st);

#endif
