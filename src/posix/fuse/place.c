/* Telling libduns which directory of which container a node is (client/duns/place.h). */
#include "client/duns/place.h"

#include <string.h>

#include "posix/fuse/node.h"

/* The names are those that the kernel was last given. It never looks up the directory of a bind
 * or a working directory again, so they may lead to another directory by now. */
static int
path_confirm(struct node *n, struct dfuse_place *place)
{
	dfs_obj_t *obj;
	int rc;

	if (!node_path(n, "", place->path))
		return ENODATA;
	*strrchr(place->path, '/') = '\0';
	if (place->path[0] == '\0')
		return 0;
	rc = dfs_lookup(n->vol->dfs, place->path, O_PATH | O_NOFOLLOW, &obj, NULL, NULL);
	if (rc != 0)
		return rc == ENOENT || rc == ENOTDIR || rc == EINVAL || rc == ELOOP ? ESTALE : rc;
	place->has_xattrs = obj_has_flag(obj, E_XATTRS);
	rc = same_oid(obj->oid, n->obj->oid) ? 0 : ESTALE;
	dfs_release(obj);
	return rc;
}

void
place_getxattr(fuse_req_t req, struct node *n, size_t size)
{
	struct dfuse_place *place = NULL;
	int rc = ENODATA;

	/* The volumes below a .snapshots have no name of a container. */
	if (S_ISDIR(n->mode) && n->vol->uns_attr[0] != '\0')
		rc = (place = calloc(1, sizeof(*place))) == NULL ? ENOMEM : path_confirm(n, place);
	if (rc == 0) {
		memcpy(place->container, n->vol->uns_attr, sizeof(place->container));
		bypass_reply(req, place,
			     offsetof(struct dfuse_place, path) + strlen(place->path) + 1, size);
	} else {
		fuse_reply_err(req, rc);
	}
	free(place);
}
