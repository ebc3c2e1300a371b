/* Reading many files at once. pydaos, which sees only public headers, repeats these declarations.
 */
#ifndef CLIENT_DFS_BATCH_H
#define CLIENT_DFS_BATCH_H

#include <daos_fs.h>

#pragma GCC visibility push(default)

/* Open a file, read from its beginning, and close it. A small file takes one request. The servers
 * may take the file for open until dfs_batch_end(). */
int dfs_batch_read(dfs_t *dfs, dfs_obj_t *dir, const char *name, d_iov_t *buf,
		   daos_size_t *ret_size);
/* Tell each target once of the files that were closed. */
void dfs_batch_end(dfs_t *dfs);

#pragma GCC visibility pop

#endif
