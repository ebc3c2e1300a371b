/*
 * From layout 3 to layout 4.
 *
 * The new version number comes first, and keeps older clients out. Old entries stay valid as they
 * are, so the container is complete at every moment. The rest gives each directory time stamps
 * (times.c), parents first, because converting a directory writes to its parent's object.
 */
#include <errno.h>

#include <daos/common.h>

#include "client/dfs/core/superblock.h"
#include "client/dfs/names/names.h"

static int
stamped_fn(struct edit *ed, void *arg)
{
	const struct stat *st = arg;

	if ((ed->e.flags & E_STAMPED) != 0)
		return EDIT_NOTHING;
	ed->e.flags |= E_EXTENDED | E_STAMPED;
	ed->e.mtime = st->st_mtim;
	ed->e.ctime = st->st_ctim;
	ed->e.obj_hlc = ns_of_time(ed->now);
	return 0;
}

static int
convert(dfs_t *dfs, dfs_obj_t *obj, void *arg)
{
	struct dfs_upgrade *u = arg;
	struct stat st;
	int rc;

	if (!S_ISDIR(obj->mode))
		return 0;
	u->dir_nr++;
	if (u->progress != NULL)
		u->progress(u);
	if ((inode_entry(obj->inode).flags & E_STAMPED) != 0)
		return 0;
	rc = dfs_ostat(dfs, obj, &st);
	return rc == 0 ? inode_edit(dfs, obj->inode, 0, stamped_fn, &st) : rc;
}

int
dfs_cont_upgrade(daos_handle_t poh, daos_handle_t coh, struct dfs_upgrade *u)
{
	dfs_t *dfs;
	int rc = dfs_mount_as_made(poh, coh, O_RDWR, &dfs);

	if (rc != 0)
		return rc;
	u->old_layout = dfs->layout;
	u->layout = LAYOUT_VERSION;
	rc = orphans_sweep(dfs, true);
	if (rc == 0)
		rc = dfs_sb_upgrade(dfs);
	if (rc == 0)
		rc = convert(dfs, dfs->root, u);
	if (rc == 0)
		rc = tree_walk(dfs, dfs->root, convert, u);
	dfs_umount(dfs);
	return rc;
}
