/*
 * Migrating files to another object class or chunk size, for `daos filesystem migrate` (README.md).
 * Results are errno values.
 */
#ifndef CLIENT_DFS_MIGRATE_H
#define CLIENT_DFS_MIGRATE_H

#include "client/dfs/find/find.h"

/* The outcome for one file. After any error the file is unchanged. */
struct dfs_migrated {
	const char *path;
	/*
	 * EALREADY: it has that layout. EBUSY: it is open, or was changed meanwhile. ETXTBSY: a
	 * program has had the handle of its array. EAGAIN: the servers cannot tell who has it open.
	 * EPERM: it is immutable or append-only.
	 */
	int rc;
	daos_oclass_id_t oclass;
	daos_size_t chunk_bytes;
	/* The size of its data, and the space that it took and takes with replicas or parity. */
	uint64_t bytes, old_raw_bytes, raw_bytes;
	bool unprotected; /* a directory on its path tolerates fewer failures than oclass */
};

struct dfs_migration {
	/* 0: each file's own, with as many groups as the pool now allows. */
	daos_oclass_id_t oclass;
	daos_size_t chunk_bytes; /* 0: each file's own, if that fits */
	void (*done)(struct dfs_migration *m, const struct dfs_migrated *file);
	/* Called often. False ends the migration with ECANCELED. */
	bool (*progress)(struct dfs_migration *m);
	uint64_t copied_bytes;
	struct migrator *state;
};

#pragma GCC visibility push(default)
/* Prepare a migration. The mount must have no open file. EINVAL: the container does not allow the
 * class. */
int dfs_migration_begin(dfs_t *dfs, struct dfs_migration *m);
/* Migrate a regular file, now or later. m->done() gets its outcome. An error here concerns all
 * files, so the caller should end. */
int dfs_migration_add(struct dfs_migration *m, const struct dfs_found *file);
/* Finish all files, and free their old data. ESTALE: a rollback or an eviction has interfered.
 * ENOSPC: the migration has stopped, so as not to fill the pool. */
int dfs_migration_end(struct dfs_migration *m);
#pragma GCC visibility pop

#endif
