/*
 * Cleaning up after a process that has died in the middle of a direct write, for dfuse
 * (posix/preload/README.md, "Writers that die").
 */
#ifndef CLIENT_DFS_DATA_ABANDON_H
#define CLIENT_DFS_DATA_ABANDON_H

#include <daos_array.h>
#include <daos_fs.h>

#include "client/lib/writes.h"

/* dc_array_abandon() for an open file. Returns an errno value. */
__attribute__((visibility("default"))) int dfs_write_abandon(dfs_obj_t *obj,
							     const struct dc_dead_write *writes,
							     uint32_t nr, struct dc_cut *cut);

#endif
