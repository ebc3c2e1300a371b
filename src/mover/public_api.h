/*
 * Helpers that the mover and its child process (remote/README.md) both use. They call only the
 * public API, because the child may run on the libraries of the original DAOS.
 */
#ifndef MOVER_PUBLIC_API_H
#define MOVER_PUBLIC_API_H

#include <errno.h>
#include <stdlib.h>

#include <daos.h>
#include <daos_fs.h>

struct attr_owner {
	daos_handle_t h;
	bool is_pool;
};

/* Get an attribute of a struct attr_owner, or with name NULL the list of names. A zero byte
 * follows it. Free ret->iov_buf in every case. Returns 0 or -DER_*. */
static inline int
attr_fetch(const void *owner, const char *name, d_iov_t *ret)
{
	enum { SPARE_BYTES = 4096 };
	const struct attr_owner *o = owner;
	size_t *size = &ret->iov_len;
	void *buf;
	int rc;

	*ret = (d_iov_t){0};
	do {
		ret->iov_buf_len = ret->iov_len += SPARE_BYTES;
		free(ret->iov_buf);
		ret->iov_buf = buf = calloc(1, ret->iov_len + 1);
		if (buf == NULL)
			return -DER_NOMEM;
		if (name == NULL)
			rc = o->is_pool ? daos_pool_list_attr(o->h, buf, size, NULL)
					: daos_cont_list_attr(o->h, buf, size, NULL);
		else
			rc = o->is_pool ? daos_pool_get_attr(o->h, 1, &name, &buf, size, NULL)
					: daos_cont_get_attr(o->h, 1, &name, &buf, size, NULL);
	} while (rc == 0 && ret->iov_len > ret->iov_buf_len);
	return rc;
}

static inline int
snapshot_destroy(daos_handle_t coh, daos_epoch_t epoch)
{
	return daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL);
}

/* Mount a container, or with an epoch its snapshot, in the mode that it demands. */
static inline int
container_mount(daos_handle_t poh, daos_handle_t coh, int flags, daos_epoch_t epoch, dfs_t **ret)
{
	const int rc = epoch == 0 ? dfs_mount(poh, coh, flags, ret)
				  : dfs_mount_snap(poh, coh, flags, epoch, NULL, ret);

	return rc == EPERM && (flags & DFS_BALANCED) == 0
		   ? container_mount(poh, coh, flags | DFS_BALANCED, epoch, ret)
		   : rc;
}

/* Check that obj has this file type, where 0 is any. Otherwise release it, and return an error. */
static inline int
type_require(dfs_obj_t *obj, mode_t type)
{
	mode_t mode = 0;

	dfs_get_mode(obj, &mode);
	if (type == 0 || (mode & S_IFMT) == type)
		return 0;
	dfs_release(obj);
	return type == S_IFDIR ? ENOTDIR : EINVAL;
}

#endif
