/*
 * While a file is running as a program on one node, no other client may open it for writing.
 * Results are errno values.
 */
#ifndef CLIENT_DFS_INODE_EXECUTION_H
#define CLIENT_DFS_INODE_EXECUTION_H

#include "client/dfs/dfs_ext.h"

#pragma GCC visibility push(default)

/* Protect the file of an open object against writers until the object is released. The mount must
 * call dfs_opens_renew(). With `announce`, the protection holds when this returns. */
void dfs_obj_execute(dfs_obj_t *obj, bool announce);
/* Return ETXTBSY if another client is executing the file. Call before opening it for writing. */
int dfs_obj_may_write(dfs_obj_t *obj);
/* Get the names of the nodes that execute the file, separated by commas. A program that began in
 * the last second may be missing. EPERM: the caller does not own the file. */
int dfs_obj_executors(dfs_obj_t *obj, char ret_machines[DC_MACHINES_BYTES]);

#pragma GCC visibility pop

#endif
