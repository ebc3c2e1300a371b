/*
 * Removing the access times of files that are gone, while nobody else has the container open. The
 * caller lists the blocks of records, names each file that exists, and then removes the rest.
 */
#ifndef CLIENT_DFS_ATIME_PRUNE_H
#define CLIENT_DFS_ATIME_PRUNE_H

#include "client/dfs/dfs_types.h"

/* Initialize it with zeros. The caller frees `blocks`. */
struct atime_prune {
	struct pruned_block *blocks;
	size_t nr, room;
};

/* List the stored blocks. Those that cannot be listed stay as they are. */
void atime_prune_begin(struct atime_prune *p, dfs_t *dfs);
/* Keep the record of a file that exists. */
void atime_prune_keep(struct atime_prune *p, daos_obj_id_t file);
/* Remove all other records. Returns an errno value. */
int atime_prune_run(const struct atime_prune *p, dfs_t *dfs);

#endif
