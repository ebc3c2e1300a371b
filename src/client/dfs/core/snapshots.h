/*
 * Listing the snapshots of a container and finding them by name, for libdfs and for dfuse. Results
 * are errno values.
 */
#ifndef CLIENT_DFS_CORE_SNAPSHOTS_H
#define CLIENT_DFS_CORE_SNAPSHOTS_H

#include "client/dfs/dfs_types.h"

/* The separator in CONTAINER@SNAPSHOT. No label has this character. */
#define DFS_SNAPSHOT_MARK '@'

struct dfs_snapshot {
	daos_epoch_t epoch;
	char name[DAOS_SNAPSHOT_MAX_LEN]; /* "": it has none */
};

/* Find the epoch of the snapshot with this name, or else of the one whose epoch is written as
 * 0xHEX. ENOENT. */
int snapshot_find(daos_handle_t coh, const char *name, daos_epoch_t *ret_epoch);

#pragma GCC visibility push(default)

/* List the container's snapshots, oldest first. The caller frees *ret_snaps. */
int dfs_snapshots_list(daos_handle_t coh, struct dfs_snapshot **ret_snaps, uint32_t *ret_nr);
/* Get the time in ns of the last rollback of the container, or 0. */
int dfs_rollback_time(dfs_t *dfs, uint64_t *ret_ns);

#pragma GCC visibility pop

#endif
