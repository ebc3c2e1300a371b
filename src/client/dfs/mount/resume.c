/* Continuing the mount of another process: see resume.h. */
#include "client/dfs/mount/resume.h"

#include <string.h>

#include "client/dfs/names/names.h"

bool
dfs_build_matches(const char *release, uint64_t sizes)
{
	return strcmp(release, RELEASE_NAME) == 0 && sizes == DFS_STRUCT_SIZES;
}

void
dfs_resume(dfs_t *dfs, uint64_t id, uint32_t predecessor_nr)
{
	dfs->id = id;
	dfs->predecessor_nr = predecessor_nr;
	dfs->predecessors_open = dfs_delegates(dfs);
}

void
dfs_hand_over(dfs_t *dfs)
{
	dfs->hands_over = true;
}

daos_obj_id_t
dfs_obj_place(const dfs_obj_t *obj, char name[DFS_MAX_NAME + 1])
{
	const struct dfs_inode *inode = obj->inode;
	daos_obj_id_t dir = {0};

	name[0] = '\0';
	inode_lock(inode);
	if (inode->dir != NULL && inode->name != NULL) {
		dir = inode->dir->oid;
		memcpy(name, inode->name, strlen(inode->name) + 1);
	}
	inode_unlock(inode);
	return dir;
}

/* Serial number 0 makes inode_note() prefer anything else that the mount knows. */
int
dfs_obj_at(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, daos_obj_id_t dir, const char *name,
	   dfs_obj_t **ret_obj)
{
	struct sighting seen = {.at = AT_SIDE, .own = true};
	struct dfs_inode *inode;
	int rc = 0;

	if (!daos_obj_id_is_nil(dir)) {
		seen = (struct sighting){.at = AT_NAME, .name = name, .own = true};
		rc = inode_get(dfs, dir, S_IFDIR, &seen.dir);
	}
	if (rc != 0)
		return rc;
	rc = inode_get(dfs, oid, mode, &inode);
	if (rc == 0 && inode_entry(inode).nlink == 0)
		inode_note(dfs, inode, &(struct dfs_entry){.oid = oid, .mode = mode, .nlink = 1},
			   NULL, &seen);
	inode_put(dfs, seen.dir);
	return rc == 0 ? obj_new(dfs, inode, dfs->amode | O_PATH, ret_obj) : rc;
}

/* EIO is ignored, because a file whose size cannot be had may still be readable in part. */
int
dfs_obj_load(dfs_obj_t *obj)
{
	struct dfs_entry e;
	int rc = inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, NULL, &e, NULL);

	if (rc != 0)
		return rc == ENOTSUP ? ENOENT : rc;
	rc = inode_measure(obj->dfs, obj->inode);
	return rc == EIO ? 0 : rc;
}

struct dfs_open_grants
dfs_obj_grants(const dfs_obj_t *obj)
{
	struct dfs_open_grants grants;

	inode_lock(obj->inode);
	grants = (struct dfs_open_grants){obj->inode->open->at_entry, obj->inode->open->at_home};
	inode_unlock(obj->inode);
	return grants;
}

int
dfs_obj_resume(dfs_obj_t *obj, const struct dfs_open_grants *grants, dfs_obj_t **ret_obj)
{
	int rc = obj_new(obj->dfs, inode_ref(obj->inode), obj->dfs->amode, ret_obj);
	struct dfs_open *o;

	if (rc == 0 && (rc = obj_enter(*ret_obj, true, NULL, NULL)) != 0)
		dfs_release(*ret_obj);
	if (rc != 0)
		return rc;
	inode_lock(obj->inode);
	o = obj->inode->open;
	o->kept = true;
	if (obj->dfs->predecessors_open && !atomic_exchange(&o->resumed, true))
		obj->dfs->resumed_nr++;
	o->at_entry = grants->at_entry;
	o->at_home = grants->at_home;
	o->at_home_asked = o->at_home.grant != 0;
	inode_unlock(obj->inode);
	return 0;
}
