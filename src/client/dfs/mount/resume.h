/*
 * For a dfuse that continues the mount of another process, under the same dfs->id. Results are
 * errno values. Only dfs_obj_load() makes requests.
 */
#ifndef CLIENT_DFS_RESUME_H
#define CLIENT_DFS_RESUME_H

#include "client/dfs/dfs_types.h"

/* The open delegations of a file, which somebody has to close. */
struct dfs_open_grants {
	struct file_grant at_entry, at_home;
};

#pragma GCC visibility push(default)

/* The directory and the name that obj last had; zero and "" if they are unknown. */
daos_obj_id_t dfs_obj_place(const dfs_obj_t *obj, char name[DFS_MAX_NAME + 1]);
/* An object that only names a file which once had that place. Its attributes are unknown until
 * dfs_obj_load(). */
int dfs_obj_at(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, daos_obj_id_t dir, const char *name,
	       dfs_obj_t **ret_obj);
/* ENOENT: the file is gone. */
int dfs_obj_load(dfs_obj_t *obj);
struct dfs_open_grants dfs_obj_grants(const dfs_obj_t *obj);
/* Open a file that the other process had open, even if it has no name. dfs_obj_renew() is due. */
int dfs_obj_resume(dfs_obj_t *obj, const struct dfs_open_grants *grants, dfs_obj_t **ret_obj);

#pragma GCC visibility pop

#endif
