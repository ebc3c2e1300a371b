/*
 * A cache of the directories on paths, for a program that always runs jobs, such as the S3 gateway.
 *
 * The cache is a second, read-only mount. It holds the delegation of each entry of a subdirectory
 * that it keeps needing, and no other. Only a change of such an entry recalls anything, also if it
 * comes from the program's own mount. Results are errno values.
 */
#ifndef CLIENT_DFS_MOUNT_PATH_CACHE_H
#define CLIENT_DFS_MOUNT_PATH_CACHE_H

#include "client/dfs/dfs_ext.h"

#pragma GCC visibility push(default)

/* Mount the cache on a handle that nothing else uses. dfs_umount() ends it. ENOTSUP: the pool or
 * the container is too old. */
int dfs_path_cache_mount(daos_handle_t poh, daos_handle_t coh, dfs_t **ret_cache);
/* As dfs_lookup_rel() with O_PATH and O_NOFOLLOW, on the mount of parent. Call it only in a job
 * whose context keeps running until the cache is unmounted. */
int dfs_path_cache_lookup(dfs_t *cache, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_obj,
			  mode_t *ret_mode);

#pragma GCC visibility pop

#endif
