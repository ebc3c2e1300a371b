/* Open files that a rollback of the container has removed. */
#ifndef CLIENT_DFS_INODE_ROLLBACK_H
#define CLIENT_DFS_INODE_ROLLBACK_H

#include "client/dfs/inode/inode.h"

/* Check whether a rollback explains a missing file. Returns ESTALE if the container was rolled back
 * after the file last had a name, else 0. */
int file_rolled_back(dfs_t *dfs, struct dfs_inode *inode);
/* Read the inode of a file with an array again. ESTALE: a rollback has removed the file. */
int file_confirm(dfs_t *dfs, struct dfs_inode *inode);

#endif
