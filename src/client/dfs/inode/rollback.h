/* Open files that a rollback of the container has removed. */
#ifndef CLIENT_DFS_INODE_ROLLBACK_H
#define CLIENT_DFS_INODE_ROLLBACK_H

#include "client/dfs/inode/inode.h"

/* Read the inode of a file with an array again. ESTALE: a rollback has removed the file. */
int file_confirm(dfs_t *dfs, struct dfs_inode *inode);

#endif
