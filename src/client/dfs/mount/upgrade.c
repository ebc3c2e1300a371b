/*
 * Upgrading a container from layout 3 to layout 4 (../FORMAT.md).
 *
 * The new version number comes first, and keeps older clients out. Old entries stay valid as they
 * are, so the container is complete at every moment. The rest gives each directory time stamps
 * (../delegation/dir_times.c), parents first, because converting a directory writes to its parent's
 * object.
 */
#include <errno.h>

#include <daos/common.h>

#include "client/dfs/core/superblock.h"
#include "client/dfs/find/find.h"
#include "client/dfs/mount/mount.h"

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

struct upgrading {
	struct dfs_walk walk; /* the first member */
	struct dfs_upgrade *u;
	int rc;
};

static int
convert(dfs_obj_t *dir, struct dfs_upgrade *u)
{
	struct stat st;
	int rc;

	u->dir_nr++;
	if (u->progress != NULL)
		u->progress(u);
	if ((inode_entry(dir->inode).flags & E_STAMPED) != 0)
		return 0;
	rc = dfs_ostat(dir->dfs, dir, &st);
	return rc == 0 ? inode_edit(dir->dfs, dir->inode, 0, stamped_fn, &st) : rc;
}

static void
upgrade_fail(struct dfs_walk *walk, const char *path, int rc)
{
	struct upgrading *g = (struct upgrading *)walk;

	if (g->rc == 0)
		g->rc = rc;
}

static enum dfs_walk_next
upgrade_visit(struct dfs_walk *walk, struct dfs_found *f)
{
	struct upgrading *g = (struct upgrading *)walk;

	if (g->rc == 0 && S_ISDIR(f->st.st_mode)) {
		if (f->parent != NULL)
			inode_note(f->obj->dfs, f->obj->inode, f->entry, NULL,
				   &(struct sighting){
				       .at = AT_NAME, .dir = f->parent->inode, .name = f->name});
		g->rc = f->depth > DFS_WALK_DEPTH_MAX ? ELOOP : convert(f->obj, g->u);
	}
	return g->rc == 0 ? DFS_WALK_ON : DFS_WALK_STOP;
}

int
dfs_cont_upgrade(daos_handle_t poh, daos_handle_t coh, struct dfs_upgrade *u)
{
	struct upgrading g = {.walk = {.raw = true, .visit = upgrade_visit, .fail = upgrade_fail},
			      .u = u};
	dfs_t *dfs;
	int rc = dfs_mount_for_repair(poh, coh, &dfs);

	if (rc != 0)
		return rc;
	u->old_layout = dfs->layout;
	u->layout = LAYOUT_VERSION;
	rc = dfs->under_repair ? EUCLEAN : orphans_sweep(dfs, true);
	if (rc == 0)
		rc = dfs_sb_upgrade(dfs);
	if (rc == 0)
		rc = dfs_walk(dfs, dfs->root, "", &g.walk);
	dfs_umount(dfs);
	return rc != 0 ? rc : g.rc;
}
