/*
 * A write has to clear the set-user-id and set-group-id bits, but a write to an array does not read
 * the inode. A writer therefore trusts the mode that it has read for the length of a lease, and
 * checks it before and after each write. A client that sets one of the bits tells the file's home,
 * the group that keeps its delegations. The home makes new writers read the inode, so the client
 * waits only for the write delegations that others have already.
 */
#ifndef CLIENT_DFS_INODE_SET_ID_H
#define CLIENT_DFS_INODE_SET_ID_H

#include "client/dfs/dfs_ext.h"

/* Wait until no other writer can be unaware of a set-id bit that was just set. */
int set_id_await_expiry(dfs_t *dfs, struct dfs_inode *inode);

#endif
