/* Opening a file for which dfuse already has an object from a lookup with O_PATH. */
#include <stdlib.h>

#include "client/dfs/inode/execution.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/names/names.h"
#include "client/dfs/inode/opens.h"

struct reopening {
	dfs_t *dfs;
	struct dfs_inode *inode;
	uint8_t *body;
};

/* One of two steps that run together: 0 renews the open delegation, and 1 gets the file's size. */
static int
delegated_part(void *arg, uint32_t i)
{
	struct reopening *r = arg;

	if (i == 1)
		return inode_measure(r->dfs, r->inode);
	r->inode->open->renew_ns = 0;
	return open_keep(r->dfs, r->inode, r->body);
}

static int
reopen_delegated(struct reopening *r, bool known)
{
	struct dfs_entry e = inode_entry(r->inode);
	int rc;

	if ((e.flags & E_SMALL) == 0) {
		rc = together(known ? 1 : 2, delegated_part, r);
		if (array_has_changed(r->inode, &e))
			return reopen_delegated(r, false);
		/* The size may be from before another mount has stored its delayed writes. */
		return rc == 0 && !known && inode_entry(r->inode).serial != e.serial
			   ? inode_measure(r->dfs, r->inode)
			   : rc;
	}
	if (!inode_is_covered(r->inode, GENERATION_OPENS) &&
	    (r->body = malloc(DFS_SMALL_MAX)) == NULL)
		return ENOMEM;
	rc = delegated_part(r, 0);
	free(r->body);
	return rc == 0 ? inode_measure(r->dfs, r->inode) : rc;
}

static int
reopen(dfs_obj_t *obj, bool known)
{
	struct reopening r = {.dfs = obj->dfs, .inode = obj->inode};
	struct dfs_entry e = inode_entry(r.inode);
	bool small = (e.flags & E_SMALL) != 0;
	int rc = 0;

	if (dfs_delegates(r.dfs)) {
		rc = reopen_delegated(&r, known);
	} else if (!known || (small && e.body_len > 0)) {
		r.body = small ? malloc(DFS_SMALL_MAX) : NULL;
		rc = small && r.body == NULL ? ENOMEM : inode_refresh(r.dfs, r.inode, r.body);
		free(r.body);
	}
	e = inode_entry(r.inode);
	if (rc == 0)
		rc = file_opened(r.dfs, r.inode);
	if (rc == 0 && (e.flags & E_DELAYED) != 0)
		rc = inode_measure(r.dfs, r.inode);
	return rc;
}

static int
execute_part(void *obj, uint32_t i)
{
	if (i == 0)
		return reopen(obj, false);
	dfs_obj_execute(obj, true);
	return 0;
}

static int
reopen_new(dfs_t *dfs, struct dfs_inode *inode)
{
	int rc = inode->open->kept ? 0 : open_announce(dfs, inode);

	if (rc == 0)
		inode->open->kept = true;
	return rc;
}

int
dfs_reopen(dfs_obj_t *obj, enum dfs_reopen how, dfs_obj_t **ret_obj)
{
	bool was_open = file_has_users(obj->dfs, obj->oid);
	int rc = obj_new(obj->dfs, inode_ref(obj->inode), obj->dfs->amode, ret_obj);

	if (rc != 0)
		return rc;
	rc = obj_enter(*ret_obj, true, NULL, NULL);
	if (rc == 0 && how == DFS_REOPEN_EXECUTE)
		rc = together(2, execute_part, *ret_obj);
	else if (rc == 0 && how != DFS_REOPEN_NEW && how != DFS_REOPEN_LOCAL)
		rc = reopen(*ret_obj, how == DFS_REOPEN_KNOWN);
	else if (rc == 0 && how == DFS_REOPEN_NEW)
		rc = reopen_new(obj->dfs, obj->inode);
	if (rc == ENOENT && was_open)
		rc = 0;
	/* A file whose size cannot be had may still be readable in part. */
	if (rc == EIO && (inode_entry(obj->inode).flags & E_SMALL) == 0)
		rc = 0;
	if (rc != 0)
		dfs_release(*ret_obj);
	return rc == ESTALE ? ENOENT : rc;
}
