/* Release 4.0.0 exported these functions, so they stay although the product no longer calls them.
 */
#include <daos/common.h>

#include "base/hash.h"
#include "client/dfs/inode/inode.h"

/* The object by which the file's delegations are recalled. */
__attribute__((visibility("default"))) daos_obj_id_t dfs_obj_home(dfs_obj_t *obj);
/* Recall the read delegations that other mounts have of a file. ENOTSUP: it is in a snapshot. */
__attribute__((visibility("default"))) int dfs_obj_recall(dfs_obj_t *obj);
__attribute__((visibility("default"))) void dfs_obj_share(dfs_obj_t *obj);
__attribute__((visibility("default"))) void dfs_name_vacated(dfs_obj_t *dir, const char *name);

void
dfs_obj_share(dfs_obj_t *obj)
{
}

void
dfs_name_vacated(dfs_obj_t *dir, const char *name)
{
}

daos_obj_id_t
dfs_obj_home(dfs_obj_t *obj)
{
	return file_home(obj->dfs, obj->oid, NULL);
}

int
dfs_obj_recall(dfs_obj_t *obj)
{
	struct dc_deleg_call call;
	int rc;

	if (!dfs_delegates(obj->dfs))
		return ENOTSUP;
	call = home_call(obj->dfs, obj->oid, DELEG_RECALL);
	rc = dc_deleg_call(obj->dfs->coh, &call);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}
