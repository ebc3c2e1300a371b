/* What the checker offers to `daos filesystem` beyond the public interface. */
#ifndef DFS_CHECK_H
#define DFS_CHECK_H

#include <daos.h>
#include <daos_fs.h>

#pragma GCC visibility push(default)
/* Remove the entry of a file or directory that has lost a part. A mount cannot, because the kernel
 * asks for its size first. What is left of it becomes leaked objects. EEXIST: it is not damaged. */
int dfs_unlink_damaged(dfs_t *dfs, dfs_obj_t *parent, const char *name);
#pragma GCC visibility pop

#endif
