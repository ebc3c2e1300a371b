/* Getting the attributes of a file that a lookup has just found. */
#ifndef CLIENT_DFS_ATTR_FOUND_H
#define CLIENT_DFS_ATTR_FOUND_H

#include "client/dfs/dfs_types.h"

/* Get the attributes of obj. Unless the file is open, another client may free it before its size is
 * read. ESTALE: that may have happened, so look the name up again. */
__attribute__((visibility("default"))) int dfs_stat_found(dfs_obj_t *obj, struct stat *ret_st);
/* dfs_stat() of a name in a directory, which also gives the file's object id. */
__attribute__((visibility("default"))) int
dfs_stat_with_id(dfs_obj_t *dir, const char *name, struct stat *ret_st, daos_obj_id_t *ret_oid);

struct dfs_entry;

/* Fill a struct stat from an entry that has just been read, without making an inode. Returns false
 * if the entry lacks something, or the mount may know more. */
bool entry_stat_alone(dfs_t *dfs, const struct dfs_entry *e, struct stat *ret_st);

#endif
