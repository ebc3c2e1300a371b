/*
 * Keeping a migration from filling the pool. A file takes the space of two arrays while it is
 * copied, so a part of the free space stays reserved for the pool's other users.
 */
#ifndef CLIENT_DFS_MIGRATE_RESERVE_H
#define CLIENT_DFS_MIGRATE_RESERVE_H

#include "client/dfs/migrate/migrate.h"
#include "client/dfs/core/space.h"

/* Initialize it with zeros. Sizes include replicas and parity. */
struct reserve {
	struct dfs_space space; /* of the pool; zeros if it is unknown */
	bool has_snapshots;
	uint64_t measured_ns;
	uint64_t most_free_bytes; /* the highest of all measurements */
	/* The bytes of all copies that have begun and ended so far. The caller adds to both. */
	uint64_t begun_bytes, ended_bytes;
	uint64_t counted_bytes;      /* the bytes of copies that `space` certainly includes */
	uint64_t ended_before_bytes; /* ended_bytes at the last measurement */
};

/* Measure the pool if that is due. Set `alone` if no other file has had a second array for some
 * seconds. */
void reserve_measure(struct reserve *r, dfs_t *dfs, bool alone);
/* May the file be copied now? */
bool reserve_allows(const struct reserve *r, const struct dfs_migrated *file, bool alone);
/* Call if the file may not be copied although no other is. Is so little space left that the
 * migration should stop? */
bool reserve_is_reached(const struct reserve *r, const struct dfs_migrated *file);

#endif
