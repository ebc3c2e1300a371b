/* Sizes and times. Results are errno values. */
#ifndef CLIENT_DFS_ATTR_ATTR_H
#define CLIENT_DFS_ATTR_ATTR_H

#include "client/dfs/inode/inode.h"

/* --- stat.c --- */

int entry_measure(dfs_t *dfs, const struct dfs_entry *e, struct measure *ret_m);
/* Fill a struct stat from an entry. m is NULL if nothing was measured. */
void entry_to_stat(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
		   struct stat *ret_st);
/* Ask the objects behind the inode, and remember the answer. */
int inode_measure(dfs_t *dfs, struct dfs_inode *inode);
/* The same for a directory. */
int dir_measure(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e);
/* Read the inode and measure it, in one round where that is possible. */
int inode_refresh(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body);
void inode_stat(dfs_t *dfs, struct dfs_inode *inode, struct stat *ret_st);

/* --- file_times.c --- */

int file_unsettle(dfs_t *dfs, struct dfs_inode *inode);
int file_settle(dfs_t *dfs, struct dfs_inode *inode);

#endif
