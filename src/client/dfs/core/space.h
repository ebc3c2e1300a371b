/*
 * Free space, and the projects for which quotas count it (server/quota/README.md). A project is a
 * directory tree, or the files of one user in a shared container. dfuse, the interception libraries
 * and `daos` use these calls. Results are errno values.
 */
#ifndef CLIENT_DFS_CORE_SPACE_H
#define CLIENT_DFS_CORE_SPACE_H

#include <daos.h>
#include <daos_fs.h>

struct dfs_entry;

#pragma GCC visibility push(default)

/* What df shows. The figures are those of the pool or of a quota, whichever leaves less. Sizes
 * include replicas and parity until dfs_space_scale() converts them. */
struct dfs_space {
	uint64_t bytes, free_bytes;
	uint64_t available_bytes; /* if all targets were as full as the fullest */
	uint64_t files, free_files;
	bool by_quota; /* available_bytes is what a quota leaves */
};
/* Get the space that is available to an object with this id. It asks every engine of the pool. With
 * dfs NULL, the result is that of the pool alone. */
int dfs_space_get(daos_handle_t poh, dfs_t *dfs, daos_obj_id_t oid, struct dfs_space *ret_space);
/* Convert the sizes to the bytes of large files that fit. The class is that of e if it is a file,
 * that of new files in e if it is a directory, and with NULL the container's. It makes no
 * request. */
void dfs_space_scale(dfs_t *dfs, const struct dfs_entry *e, struct dfs_space *space);

/* Return the project directory that an object of this id lies in, or 0. The project of a user also
 * gives 0, so names may be moved into and out of it. */
uint32_t dfs_project_of(const dfs_t *dfs, daos_obj_id_t oid);
/* Get the project for what this user creates in a directory. */
int dfs_project_for(dfs_t *dfs, daos_obj_id_t dir, uid_t uid, uint32_t *ret_project);
struct dfs_charged {
	uid_t uid; /* the user whose quota it counts for */
	mode_t mode;
	const char *target; /* of a symbolic link */
	dev_t device;
	daos_oclass_id_t oclass; /* these two may be 0 */
	daos_size_t chunk_size;
};
/* Create a name exclusively, and charge it to what->uid. The caller owns the new file, and is going
 * to give it to that user. */
int dfs_create_charged(dfs_t *dfs, dfs_obj_t *parent, const char *name,
		       const struct dfs_charged *what, dfs_obj_t **ret_obj);
/* Replace an empty directory by one with the same attributes that belongs to a project. ENOTEMPTY;
 * EEXIST: it is in a project already. */
int dfs_project_begin(dfs_t *dfs, dfs_obj_t *parent, const char *name, uint32_t project);

#pragma GCC visibility pop

#endif
