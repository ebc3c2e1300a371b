/*
 * Letting other processes of the node work under a mount's delegations (README.md). Such a process
 * is a helper. It announces each change of a name in shared memory, and the mount follows that: it
 * applies the change to its cache.
 */
#ifndef CLIENT_DFS_HELPER_HELPER_H
#define CLIENT_DFS_HELPER_HELPER_H

#include "client/dfs/core/helper_memory.h"

/* A name that a helper has removed or renamed. */
struct dfs_gone_name {
	struct dfs_gone_name *next;
	uint64_t gone_ns; /* monotonic: when the mount learned that */
	daos_obj_id_t dir;
	char name[];
};

/* A helper's call that changes one or two names. */
struct dfs_helper_call {
	struct dfs_shared *shared;
	uint32_t nr;
	dfs_obj_t *dirs[2];
	const char *names[2];
	bool of_files; /* as in struct shared_change */
	bool insists;  /* go on even if the target says that a file is open */
	/* May the call move or remove this entry? May be NULL. */
	bool (*permits)(void *arg, const struct dfs_entry *e);
	/* Make the change, and return an errno value. It is called after the announcement. */
	int (*run)(void *arg);
	void *arg;
};

#pragma GCC visibility push(default)

/* --- for the mount --- */

/* Begin to count open files in `shared`, which must be all zeros. Call before the mount has any
 * open file. ENOTSUP: the mount delays changes of names, and so can have no helpers. */
int dfs_helpers_begin(dfs_t *dfs, struct dfs_shared *shared);
/* Begin to publish the cache. Call before a helper gets the memory. */
void dfs_helpers_admit(dfs_t *dfs);
/* Apply what the helpers have posted. Call at the beginning of every call. It never waits. */
void dfs_helpers_follow(dfs_t *dfs);
/* Call dfs_helpers_follow(), and tell whether a helper may have changed this name or directory
 * since since_ns. */
bool dfs_helpers_changed(dfs_t *dfs, struct shared_key key, uint64_t since_ns);
/* End the calls of helpers that have died, and return whether others are under way. The caller
 * frees the list of the names that have gone since the last call. */
bool dfs_helpers_tend(dfs_t *dfs, struct dfs_gone_name **ret_gone);
/* Publish the entry of a directory, and get a proof by which a helper can check that it is
 * unchanged. Returns false unless a delegation covers it under this name. parent is NULL for the
 * root. */
bool dfs_dir_prove(dfs_obj_t *dir, dfs_obj_t *parent, const char *name,
		   struct shared_proof *ret_proof);

/* --- for a helper --- */

/* Change entries without recalling the mount's delegations. EBUSY: nothing has changed, and only
 * the mount can make this call. ETXTBSY: nothing has changed, because the target says that a file
 * is open; mostly the mount has yet to report that it has closed it. ENOBUFS: the mount has to
 * follow the earlier calls first. */
int dfs_helper_run(const struct dfs_helper_call *call);

#pragma GCC visibility pop

#endif
