/* A removed directory is stored nowhere. A mount that has it open keeps its attributes in memory.
 */
#ifndef CLIENT_DFS_REMOVED_H
#define CLIENT_DFS_REMOVED_H

#include "client/dfs/dfs_ext.h"

/* dfs_osetattr() for such a directory. ENOENT: obj is not a removed directory. */
__attribute__((visibility("default"))) int dfs_removed_setattr(dfs_obj_t *obj,
							       const struct stat *st, int flags);

#endif
