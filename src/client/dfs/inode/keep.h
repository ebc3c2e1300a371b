/*
 * Renewing the open delegations of all files of a mount at once. They keep other clients from
 * freeing the files (proto/opens_defs.h).
 */
#ifndef CLIENT_DFS_INODE_KEEP_H
#define CLIENT_DFS_INODE_KEEP_H

#include "client/dfs/dfs_ext.h"

#pragma GCC visibility push(default)

/*
 * Renew the open delegations that are due, after dfs_serve(). One job has to call this every
 * second. It waits for no target that is away. Returns the monotonic time of the oldest renewal
 * among the open files, or UINT64_MAX if there are none.
 */
uint64_t dfs_opens_renew(dfs_t *dfs);

#pragma GCC visibility pop

#endif
