/*
 * Checking permissions for a given user instead of the calling thread. A service that acts for many
 * users needs that.
 */
#ifndef CLIENT_DFS_ATTR_IDENTITY_H
#define CLIENT_DFS_ATTR_IDENTITY_H

#include <daos.h>
#include <daos_fs.h>

struct dfs_identity {
	uid_t uid;
	gid_t gid;
	const gid_t *groups;
	uint32_t group_nr;
	bool overrides; /* it has CAP_DAC_OVERRIDE; uid 0 also has the thread's capabilities */
};

/* dfs_check_permissions() for the user `who`, or with NULL for the calling thread. *who must
 * outlive the mount. The servers still apply the rights of the container's handle. */
__attribute__((visibility("default"))) void dfs_act_as(dfs_t *dfs, const struct dfs_identity *who);

#endif
