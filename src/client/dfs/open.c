/* Opening by name, and creating files, directories and symbolic links. */
#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

/* Fill the entry of something new. */
static int
entry_prepare(dfs_t *dfs, const dfs_obj_t *parent, mode_t mode, daos_oclass_id_t cid,
	      daos_size_t chunk, const char *value, const struct dfs_owner *owner,
	      struct dfs_entry *e)
{
	daos_oclass_id_t own;
	int rc;

	memset(e, 0, sizeof(*e));
	e->mode = mode;
	e->uid = owner != NULL ? owner->uid : geteuid();
	e->gid = owner != NULL ? owner->gid : getegid();
	now(&e->mtime);
	e->ctime = e->mtime;
	if (S_ISLNK(mode)) {
		if (value == NULL || value[0] == '\0')
			return EINVAL;
		e->value_len = strlen(value);
		if (e->value_len >= PATH_MAX)
			return ENAMETOOLONG;
		e->mode |= 0777;
		/* nothing is stored under it: it tells one link from another */
		return oid_new(dfs, false, OC_UNKNOWN, &e->oid);
	}
	own = class_for_new(dfs, parent, cid, S_ISDIR(mode));
	rc = cid != OC_UNKNOWN && own == cid ? class_allowed(dfs, cid) : 0;
	if (rc != 0)
		return rc;
	if (S_ISDIR(mode)) {
		/* defaults for what will be created in it are its parent's, whatever its own class
		 */
		e->oclass = parent->oclass;
		e->chunk_size = parent->chunk_size;
		return oid_new(dfs, true, own, &e->oid);
	}
	e->oclass = own;
	e->chunk_size = chunk_for_new(dfs, parent, chunk);
	return oid_new(dfs, false, e->oclass, &e->oid);
}

static int
open_existing(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	      dfs_obj_t **obj)
{
	struct dfs_entry e;
	char *value = NULL;
	int rc;

	rc = entry_fetch(parent->oh, name, &e);
	if (rc != 0)
		return rc;
	if ((e.mode & S_IFMT) != (mode & S_IFMT)) {
		if (S_ISDIR(e.mode))
			return EISDIR;
		return S_ISDIR(mode) ? ENOTDIR : EINVAL;
	}
	if (S_ISLNK(e.mode))
		rc = entry_value(parent->oh, name, &e, &value);
	if (rc == 0)
		rc = obj_open_entry(dfs, &parent->oid, parent->node, name, &e, flags, value, obj);
	if (rc == 0 && S_ISREG(e.mode) && (flags & O_TRUNC) != 0) {
		rc = dfs_punch(dfs, *obj, 0, DFS_MAX_FSIZE);
		if (rc != 0)
			dfs_release(*obj);
	}
	return rc;
}

struct insertion {
	const dfs_obj_t *parent;
	const char *name, *value;
	const struct dfs_entry *e;
};

static int
insert_fn(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct insertion *ins = arg;
	struct dfs_entry there;
	int rc = ENOENT;

	if (daos_handle_is_valid(th)) {
		rc = dir_there(dfs, th, ins->parent);
		if (rc != 0)
			return rc;
		rc = entry_fetch_in(ins->parent->oh, th, ins->name, &there);
	}
	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	return entry_insert(ins->parent->oh, th, ins->name, ins->e, ins->value);
}

/*
 * Servers know for a minute that a directory was removed, and refuse what is created in it. Who has
 * held one open for longer has to see that it is there, before and, if that took long, afterwards.
 */
enum { THERE_S = 30, REMEMBERED_S = 60 };

static bool
is_there(const dfs_t *dfs, const dfs_obj_t *dir, uint64_t seconds)
{
	uint64_t ns = atomic_load(&dir->there_ns);

	return same_oid(dir->oid, dfs->root_oid) ||
	       (ns != 0 && mono_ns() - ns < seconds * 1000000000ull);
}

/* Also a directory that was renamed through another mount, so that nobody knows where it is: with
 * something in it, it was not removed. */
static int
there_check(dfs_t *dfs, dfs_obj_t *dir)
{
	uint64_t begin = mono_ns();
	int rc = dir_there(dfs, DAOS_TX_NONE, dir);
	bool empty = false;

	if (rc == ENOENT)
		rc = dir_is_empty(dir->oh, DAOS_TX_NONE, &empty);
	if (rc == 0 && !empty)
		atomic_store(&dir->there_ns, begin);
	return rc == 0 && empty ? ENOENT : rc;
}

static int
insert_relaxed(dfs_t *dfs, struct insertion *ins, dfs_obj_t *parent)
{
	int rc = is_there(dfs, parent, THERE_S) ? 0 : there_check(dfs, parent);

	if (rc == 0)
		rc = insert_fn(dfs, DAOS_TX_NONE, ins);
	/* The directory was removed. It may have come back, by a rollback to a snapshot. */
	if (rc == ENOENT)
		return tx_run(dfs, insert_fn, ins);
	if (rc != 0 || is_there(dfs, parent, REMEMBERED_S))
		return rc;
	rc = dir_there(dfs, DAOS_TX_NONE, parent);
	if (rc == ENOENT)
		entry_remove(parent->oh, DAOS_TX_NONE, ins->name, ins->e);
	return rc;
}

/* The name appears. value: of a link, else NULL. EEXIST. */
static int
insert(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_entry *e,
       const char *value)
{
	struct insertion ins = {.parent = parent, .name = name, .value = value, .e = e};

	return dfs->balanced ? tx_run(dfs, insert_fn, &ins) : insert_relaxed(dfs, &ins, parent);
}

/*
 * Create name, or open what is there unless O_EXCL or a link is wanted. *ret_e is filled for what
 * was created: mode 0 otherwise. The object is opened before the name is made, so that what cannot
 * be opened (a class that this system does not have) gets no name.
 */
static int
create(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
       daos_oclass_id_t cid, daos_size_t chunk_size, const char *value,
       const struct dfs_owner *owner, struct dfs_entry *ret_e, dfs_obj_t **obj)
{
	struct dfs_entry e;
	dfs_obj_t *new_obj;
	char *copy = NULL;
	int rc;

	memset(ret_e, 0, sizeof(*ret_e));
	for (;;) {
		rc = entry_prepare(dfs, parent, mode, cid, chunk_size, value, owner, &e);
		if (rc == 0 && S_ISLNK(mode) && (copy = strdup(value)) == NULL)
			rc = ENOMEM;
		if (rc == 0)
			rc = obj_open_entry(dfs, &parent->oid, parent->node, name, &e, flags, copy,
					    &new_obj);
		if (rc != 0)
			return rc;
		rc = insert(dfs, parent, name, &e, S_ISLNK(mode) ? value : NULL);
		if (rc == 0) {
			*ret_e = e;
			*obj = new_obj;
			atomic_store(&new_obj->there_ns, mono_ns());
			return 0;
		}
		dfs_release(new_obj);
		if (rc != EEXIST || (flags & O_EXCL) != 0 || S_ISLNK(mode))
			return rc;
		rc = open_existing(dfs, parent, name, mode, flags, obj);
		if (rc != ENOENT)
			return rc;
		/* removed meanwhile: then it is ours to create */
	}
}

static int
create_check(dfs_t *dfs, dfs_obj_t **parent, const char *name, mode_t mode, int flags)
{
	int rc;

	rc = name_check(name, NULL);
	if (rc == 0)
		rc = open_flags_check(dfs, flags);
	if (rc != 0)
		return rc;
	if (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode))
		return (mode & S_IFMT) == 0 ? EINVAL : ENOTSUP;
	*parent = dir_or_root(dfs, *parent);
	return S_ISDIR((*parent)->mode) ? 0 : ENOTDIR;
}

int
dfs_open(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	 daos_oclass_id_t cid, daos_size_t chunk_size, const char *value, dfs_obj_t **obj)
{
	struct dfs_entry e;
	int rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	rc = create_check(dfs, &parent, name, mode, flags);
	if (rc != 0)
		return rc;
	if ((flags & O_CREAT) == 0)
		return open_existing(dfs, parent, name, mode, flags, obj);
	return create(dfs, parent, name, mode, flags, cid, chunk_size, value, NULL, &e, obj);
}

int
dfs_create_as(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	      const char *value, const struct dfs_owner *owner, dfs_obj_t **obj, struct stat *stbuf)
{
	struct dfs_entry e;
	int rc;

	rc = create_check(dfs, &parent, name, mode, flags | O_CREAT);
	if (rc == 0)
		rc = create(dfs, parent, name, mode, flags, 0, 0, value, owner, &e, obj);
	if (rc != 0)
		return rc;
	if (e.mode != 0) { /* new: there is nothing to ask */
		entry_to_stat(dfs, &e, NULL, stbuf);
		return 0;
	}
	rc = dfs_ostat(dfs, *obj, stbuf);
	if (rc != 0)
		dfs_release(*obj);
	return rc;
}

int
dfs_create_prepare(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode,
		   const struct dfs_owner *owner, struct dfs_entry *ret_e, dfs_obj_t **obj,
		   struct stat *stbuf)
{
	int rc = S_ISREG(mode) ? name_prepare(dfs, &parent, name) : EINVAL;

	if (rc == 0)
		rc = entry_prepare(dfs, parent, mode, 0, 0, NULL, owner, ret_e);
	if (rc == 0)
		rc =
		    obj_open_entry(dfs, &parent->oid, parent->node, name, ret_e, O_RDWR, NULL, obj);
	if (rc == 0)
		entry_to_stat(dfs, ret_e, NULL, stbuf);
	return rc;
}

int
dfs_create_commit(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_entry *e)
{
	return insert(dfs, dir_or_root(dfs, parent), name, e, NULL);
}

int
dfs_mkdir(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, daos_oclass_id_t cid)
{
	struct dfs_entry e;
	daos_handle_t oh;
	int rc;

	rc = name_prepare(dfs, &parent, name);
	if (rc == 0)
		rc = entry_prepare(dfs, parent, S_IFDIR | (mode & 07777), cid, 0, NULL, NULL, &e);
	/* what cannot be opened gets no name */
	if (rc == 0)
		rc = dir_open_oid(dfs, e.oid, O_RDWR, &oh);
	if (rc != 0)
		return rc;
	daos_obj_close(oh, NULL);
	return insert(dfs, parent, name, &e, NULL);
}
