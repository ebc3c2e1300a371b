/*
 * How much space a pool and the quotas leave to a container, and the projects for which quotas
 * count (server/quota/README.md). libdaos exports these calls for libdfs.
 */
#ifndef CLIENT_QUOTA_ROOM_H
#define CLIENT_QUOTA_ROOM_H

#include <stdint.h>
#include <sys/types.h>

#include <daos_types.h>
#include <daos_pool.h>

struct dc_room {
	/* For bytes and for files: the quota that leaves least. A limit of 0 means that there is
	 * none. */
	struct dc_quota {
		uint64_t limit, left;
	} bytes, files;
	uint64_t file_nr; /* in the project, or else in the container */
	bool has_file_nr;
};

/* As daos_pool_query(), but the figures are up to a second old, and the size leaves out the space
 * that is kept for rebuilds (space_rb). */
__attribute__((visibility("default"))) int dc_pool_space(daos_handle_t poh,
							 struct daos_pool_space *ret_space);
/* As daos_pool_query(). It also gives the bytes of each tier that are kept for a rebuild. */
__attribute__((visibility("default"))) int
dc_pool_query_reserves(daos_handle_t poh, d_rank_list_t **ranks, daos_pool_info_t *info,
		       daos_prop_t *prop, uint64_t ret_reserves[DAOS_MEDIA_MAX]);
/* Get the room that is left for a container, or for a project unless that is 0. The figures are up
 * to 2.5 s old. */
__attribute__((visibility("default"))) int dc_cont_room(daos_handle_t coh, uint32_t project,
							struct dc_room *ret_room);
/* Tell whether the container has the property user_directories, or has charged users under it. The
 * answer can be five minutes old. */
__attribute__((visibility("default"))) bool dc_cont_has_user_directories(daos_handle_t coh);
/* Get the project that counts for what this user creates. It is 0 for the container's owner, and
 * while the property is off. */
__attribute__((visibility("default"))) int dc_cont_user_project(daos_handle_t coh, uid_t uid,
								uint32_t *ret_project);

#pragma GCC visibility push(default)
/* Let the updates of this handle exceed quotas; excess is an enum quota_excess. */
void dc_cont_exceed(daos_handle_t coh, uint32_t excess);
/* Get the name under which the service knows a user. The caller frees it. */
int dc_user_name(uid_t uid, char **ret_name);
/* Call fn for each project that counts for a user, until it returns something but 0. path is ""
 * for the user's own project, and otherwise that of a project directory. */
typedef int dc_user_fn(uint32_t project, const char *user, const char *path, void *arg);
int dc_cont_users_each(daos_handle_t coh, dc_user_fn *fn, void *arg);
/* Make a project count for a user, if the service has no record of it. */
int dc_cont_user_add(daos_handle_t coh, uint32_t project, const char *user, const char *path);
#pragma GCC visibility pop

#endif
