/*
 * Project directories, whose trees have quotas of their own. Everything in a project has the
 * project's number in its object id (base/ids/usage.h). That includes the directory, whose object
 * holds its small files, so a directory that becomes a project directory needs a new object.
 */
#include <errno.h>

#include <daos/common.h>

#include "client/dfs/attr/permit.h"
#include "client/dfs/names/names.h"
#include "client/dfs/core/space.h"
#include "client/quota/room.h"

uint32_t
dfs_project_of(const dfs_t *dfs, daos_obj_id_t oid)
{
	const uint32_t project = project_of(oid);

	return project >= USER_PROJECT_MIN && dc_cont_has_user_directories(dfs->coh) ? 0 : project;
}

bool
leaves_account(const dfs_t *dfs, const struct dfs_inode *from, const struct dfs_inode *to)
{
	return project_of(from->oid) != 0 && project_of(to->oid) == 0 &&
	       dc_cont_has_user_directories(dfs->coh);
}

int
dfs_project_for(dfs_t *dfs, daos_obj_id_t dir, uid_t uid, uint32_t *ret_project)
{
	*ret_project = project_of(dir);
	if (*ret_project != 0 || uid == 0 || !dc_cont_has_user_directories(dfs->coh))
		return 0;
	return daos_der2errno(dc_cont_user_project(dfs->coh, uid, ret_project));
}

struct beginning {
	struct dfs_inode *dir;
	const char *name;
	uint32_t project;
	struct dropped dropped;
};

static int
begin_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct beginning *b = arg;
	struct slot slot = slot_in(b->dir, b->name);
	struct entry_copy *copy = NULL;
	struct dfs_entry old, e;
	int rc = entry_read(slot, th, NULL, &old);

	if (rc != 0)
		return rc;
	if (!S_ISDIR(old.mode) || dfs_project_of(dfs, old.oid) != 0)
		return S_ISDIR(old.mode) ? EEXIST : ENOTDIR;
	e = old;
	e.flags &= ~(E_SIDE | E_RENAMED);
	e.ctime = ctime_next(&old);
	entry_advance(&e);
	rc = oid_new(dfs, b->project, true, daos_obj_id2class(old.oid), &e.oid);
	if (rc == 0)
		rc = entry_copy_read(slot, th, &old, NULL, &copy);
	if (rc == 0)
		rc = name_drop(dfs, th, NULL, slot, &old, &b->dropped);
	if (rc == 0)
		rc = entry_copy_write(copy, &e, slot, th);
	entry_copy_free(copy);
	return rc;
}

int
dfs_project_begin(dfs_t *dfs, dfs_obj_t *parent, const char *name, uint32_t project)
{
	struct beginning b = {.name = name, .project = project};
	int rc = project == 0 || project > PROJECT_MAX ? EINVAL : name_prepare(dfs, &parent, name);

	if (rc == 0)
		rc = may_remove(dfs, parent->inode, name);
	if (rc != 0)
		return rc;
	b.dir = parent->inode;
	rc = tx_run(dfs, begin_tx, &b);
	if (rc != 0)
		return rc;
	dropped_finish(dfs, &b.dropped);
	dir_stamp(dfs, b.dir);
	return 0;
}
