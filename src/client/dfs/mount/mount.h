/* Creating and mounting a container. Results are errno values. */
#ifndef CLIENT_DFS_MOUNT_MOUNT_H
#define CLIENT_DFS_MOUNT_MOUNT_H

#include "client/dfs/core/superblock.h"
#include "client/dfs/names/names.h"

/* --- cont.c --- */

/* The superblock of a new container; attr may be NULL. */
int dfs_sb_prepare(daos_handle_t coh, const dfs_attr_t *attr, struct sb *sb);

/* --- mount.c --- */

/* Mount a container for writing, in its own mode, and also if it has SB_UNDER_REPAIR or layout 3.
 * The caller must raise that layout before it stores an entry. */
int dfs_mount_for_repair(daos_handle_t poh, daos_handle_t coh, dfs_t **ret_dfs);
bool dfs_is_init(void);

#endif
