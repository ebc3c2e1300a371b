/*
 * A file that loses its last name usually becomes an orphan, which is freed later. That is not
 * needed if its array is short (one chunk of at most 1 MiB) and nobody has it open. The transaction
 * that removes the name then also punches the array, and the servers free that when they commit.
 */
#ifndef CLIENT_DFS_INODE_SHORT_H
#define CLIENT_DFS_INODE_SHORT_H

#include "client/dfs/inode/inode.h"
#include "client/lib/short_punch.h"

/* Return the size that the mount last saw of an array, or DC_SIZE_UNKNOWN. */
daos_size_t size_last_seen(dfs_t *dfs, daos_obj_id_t oid);
/* Add a punch of the array of e, which is losing its last name at s, to the transaction if
 * possible. Returns whether it did. */
bool short_array_punch(dfs_t *dfs, daos_handle_t th, const struct name_change *nc, struct slot s,
		       const struct dfs_entry *e);

#endif
