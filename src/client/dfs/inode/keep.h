/* For a mount that reports on its open files (proto/opens_defs.h). */
#ifndef CLIENT_DFS_INODE_KEEP_H
#define CLIENT_DFS_INODE_KEEP_H

#include "client/dfs/dfs_ext.h"

#pragma GCC visibility push(default)

/* Like dfs_obj_renew(), but for a job under dc_impatient(). Returns the monotonic time at which the
 * last successful renewal began, or the present if no target in service could keep the file. */
uint64_t dfs_obj_keep(dfs_obj_t *obj);

#pragma GCC visibility pop

#endif
