/* The open and the read are one call, so the data that came with the entry is current. */
#include "client/dfs/data/batch.h"

#include <errno.h>

#include "client/dfs/share/opens.h"
#include "client/dfs/share/orphan.h"

static int
opened_read(dfs_obj_t *obj, d_iov_t *buf, daos_size_t *ret_size)
{
	if ((inode_entry(obj->inode).flags & (E_SMALL | E_DELAYED)) == E_SMALL &&
	    dfs_read_known(obj, buf->iov_buf, buf->iov_len, 0, UINT64_MAX, ret_size))
		return 0;
	return dfs_read(obj->dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = buf}, 0, ret_size,
			NULL);
}

int
dfs_batch_read(dfs_t *dfs, dfs_obj_t *dir, const char *name, d_iov_t *buf, daos_size_t *ret_size)
{
	dfs_obj_t *obj;
	int rc = dfs_lookup_rel(dfs, dir, name, O_RDONLY, &obj, NULL, NULL);

	if (rc != 0)
		return rc;
	if (S_ISREG(obj->mode)) {
		rc = opened_read(obj, buf, ret_size);
		open_end_later(dfs, obj->inode);
	} else {
		rc = S_ISDIR(obj->mode) ? EISDIR : EINVAL;
	}
	dfs_release(obj);
	return rc;
}

void
dfs_batch_end(dfs_t *dfs)
{
	bool orphans;

	dfs_closings_send(dfs, &orphans);
	if (orphans)
		orphans_retry(dfs);
}
