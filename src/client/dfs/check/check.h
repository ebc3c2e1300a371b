/* What the checker offers to `daos filesystem` beyond the public interface. */
#ifndef DFS_CHECK_H
#define DFS_CHECK_H

#include <daos.h>
#include <daos_fs.h>

/* With DFS_CHECK_REMOVE: also remove the objects that programs store beside the file system. */
enum { DFS_CHECK_FOREIGN = 1 << 16 };
/* Read every file. Its size alone does not show a lost stripe or a corrupt value. */
enum { DFS_CHECK_READ = 1 << 17 };

#pragma GCC visibility push(default)
/* dfs_cont_check(). chunk_size, unless 0, is that of the relinked files that do not show theirs. */
int dfs_cont_check_with(daos_handle_t poh, const char *cont, uint64_t flags, const char *name,
			daos_size_t chunk_size);
/* Remove the entry of a file or directory that has lost a part. A mount cannot, because the kernel
 * asks for its size first. What is left of it becomes leaked objects. EEXIST: it is not damaged. */
int dfs_unlink_damaged(dfs_t *dfs, dfs_obj_t *parent, const char *name);
#pragma GCC visibility pop

#endif
