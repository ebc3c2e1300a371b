/*
 * For a dfuse that continues the mount of another process. Results are errno values.
 *
 * An open delegation keeps other clients from freeing an open file, and belongs to one process. The
 * new process gets its own for the files that it takes over. dfs_orphans_tend() then ends all those
 * of the earlier processes.
 */
#ifndef CLIENT_DFS_RESUME_H
#define CLIENT_DFS_RESUME_H

#include "base/release.h"
#include "client/dfs/dfs_types.h"

/* The open delegations of a file, which somebody has to close. */
struct dfs_open_grants {
	struct file_grant at_entry, at_home;
};

#pragma GCC visibility push(default)

/* Was the library built from the same release and structs as the caller? */
#define DFS_BUILD_MATCHES() dfs_build_matches(RELEASE_NAME, DFS_STRUCT_SIZES)
#define DFS_STRUCT_SIZES                                                                           \
	(sizeof(struct dfs) << 32 | sizeof(struct dfs_inode) << 16 | sizeof(struct dfs_open))
bool dfs_build_matches(const char *release, uint64_t sizes);

/* Take over the mount with this dfs->id, which at most predecessor_nr processes have had. Call it
 * first. */
void dfs_resume(dfs_t *dfs, uint64_t id, uint32_t predecessor_nr);
/* As dfs_global2local(), but it succeeds even if reading the root gives EIO. The caller must call
 * dfs_obj_load() for the root before it uses it. */
int dfs_inherit(daos_handle_t poh, daos_handle_t coh, d_iov_t glob, dfs_t **ret_dfs);
/* Keep the mount's files open on the servers when this process ends. */
void dfs_hand_over(dfs_t *dfs);

/* Return the directory and the name that obj last had; zero and "" if they are unknown. */
daos_obj_id_t dfs_obj_place(const dfs_obj_t *obj, char name[DFS_MAX_NAME + 1]);
/* Make an object that only names a file which once had that place. Its attributes are unknown until
 * dfs_obj_load(). */
int dfs_obj_at(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, daos_obj_id_t dir, const char *name,
	       dfs_obj_t **ret_obj);
/* Read the object's inode and size. ENOENT: the file is gone. */
int dfs_obj_load(dfs_obj_t *obj);
struct dfs_open_grants dfs_obj_grants(const dfs_obj_t *obj);
/* Open a file that the other process had open, even if it has no name. The caller should then call
 * dfs_obj_renew(). */
int dfs_obj_resume(dfs_obj_t *obj, const struct dfs_open_grants *grants, dfs_obj_t **ret_obj);

#pragma GCC visibility pop

#endif
