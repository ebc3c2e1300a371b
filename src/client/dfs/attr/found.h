/* The attributes of what a lookup has just found. Unless a file is open, another client may free it
 * before its size is read. ESTALE: that may have happened, so look the name up again. */
#ifndef CLIENT_DFS_ATTR_FOUND_H
#define CLIENT_DFS_ATTR_FOUND_H

#include "client/dfs/dfs_types.h"

__attribute__((visibility("default"))) int dfs_stat_found(dfs_obj_t *obj, struct stat *ret_st);

#endif
