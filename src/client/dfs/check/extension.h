/*
 * Repairs of widened directories, while nobody else has the container open. Such a directory has
 * two objects, its base and its extension, and a layout with a generation (../widen/README.md).
 * Results are errno values.
 */
#ifndef CLIENT_DFS_CHECK_EXTENSION_H
#define CLIENT_DFS_CHECK_EXTENSION_H

#include "client/dfs/dfs_types.h"

/* --- extension.c --- */

/* If the directory has widened, store its generation in the groups of the extension that lack it.
 */
int dir_extension_repair(dfs_t *dfs, daos_obj_id_t dir);
/* Return 0 if the object is an extension, and ENOENT if it is a directory. */
int dir_extension_test(dfs_t *dfs, daos_obj_id_t oid);
/* If the object is an extension whose base has lost everything, give that base a layout. */
int dir_base_repair(dfs_t *dfs, daos_obj_id_t extension);

#endif
