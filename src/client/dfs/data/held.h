/* Appending in parts, for dfuse. */
#ifndef CLIENT_DFS_DATA_HELD_H
#define CLIENT_DFS_DATA_HELD_H

#include <daos_fs.h>

#include "client/lib/append_hold.h"

/* dc_array_append_held() for a file, which need not be open. A small file moves to its array,
 * because the appenders of an entry take no lock. Returns an errno value. */
__attribute__((visibility("default"))) int
dfs_append_held(dfs_obj_t *obj, d_sg_list_t *sgl, struct dc_append_hold *hold, daos_off_t *ret_off);

#endif
