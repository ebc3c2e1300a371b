/* The room that a migration leaves to the other users of the pool. */
#ifndef CLIENT_DFS_MIGRATE_RESERVE_H
#define CLIENT_DFS_MIGRATE_RESERVE_H

#include "client/dfs/migrate/migrate.h"
#include "client/dfs/core/space.h"

/* Zeros at first. Sizes are raw. */
struct reserve {
	struct dfs_space space; /* of the pool; zeros if it is unknown */
	bool has_snapshots;
	uint64_t measured_ns;
	uint64_t most_free_bytes; /* of all measurements */
	/* Of all copies so far. The caller adds to the first two. */
	uint64_t begun_bytes, ended_bytes;
	uint64_t counted_bytes;      /* that space includes for certain */
	uint64_t ended_before_bytes; /* ended_bytes at the last measurement */
};

/* Measure the pool if that is due. alone: no other file has had a second array for some seconds. */
void reserve_measure(struct reserve *r, dfs_t *dfs, bool alone);
/* May the file be copied now? */
bool reserve_allows(const struct reserve *r, const struct dfs_migrated *file, bool alone);
/* If it may not although it is alone: is so little room left that the migration should stop? */
bool reserve_is_reached(const struct reserve *r, const struct dfs_migrated *file);

#endif
