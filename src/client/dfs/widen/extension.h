/*
 * What libdfs tells the commands about a widened directory: one that has got a second object, its
 * extension, because it has many names (README.md).
 */
#ifndef CLIENT_DFS_WIDEN_EXTENSION_H
#define CLIENT_DFS_WIDEN_EXTENSION_H

#include <daos.h>
#include <daos_fs.h>

/* Get the class of a directory's extension, or OC_UNKNOWN if it has none. Returns an errno
 * value. */
__attribute__((visibility("default"))) int dfs_extension_class(dfs_obj_t *dir,
							       daos_oclass_id_t *ret_class);

/* Tell whether the container's class for directories is the default, which no user has named. */
__attribute__((visibility("default"))) bool dfs_dir_class_is_usual(dfs_t *dfs);
/* Tell whether the container has the hint dir:single, with which no directory widens. */
__attribute__((visibility("default"))) bool dfs_dirs_stay_narrow(const dfs_t *dfs);

#endif
