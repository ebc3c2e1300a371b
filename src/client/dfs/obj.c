/*
 * Open objects: made from an entry, duplicated, asked what they are, passed to other processes,
 * released.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

int
name_check(const char *name, size_t *ret_len)
{
	size_t len;

	if (name == NULL || name[0] == '\0' || strchr(name, '/') != NULL)
		return EINVAL;
	len = strlen(name);
	if (len > DFS_MAX_NAME)
		return ENAMETOOLONG;
	if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return EINVAL;
	if (ret_len != NULL)
		*ret_len = len;
	return 0;
}

struct dfs_obj *
dir_or_root(dfs_t *dfs, dfs_obj_t *parent)
{
	return parent != NULL ? parent : dfs->root;
}

int
open_errno(int rc)
{
	return rc == -DER_NOSYS ? ENOTSUP : daos_der2errno(rc);
}

static unsigned
open_mode(const dfs_t *dfs, int flags)
{
	return (flags & O_ACCMODE) == O_RDONLY || dfs->amode == O_RDONLY ? DAOS_OO_RO : DAOS_OO_RW;
}

int
dir_open_oid(dfs_t *dfs, daos_obj_id_t oid, int flags, daos_handle_t *ret_oh)
{
	return open_errno(daos_obj_open(dfs->coh, oid, open_mode(dfs, flags), ret_oh, NULL));
}

static void
obj_free(dfs_obj_t *obj)
{
	dfs_node_put(obj->up);
	dfs_node_put(obj->node);
	free(obj->value);
	free(obj);
}

int
obj_open_entry(dfs_t *dfs, const daos_obj_id_t *parent_oid, struct dfs_node *up, const char *name,
	       const struct dfs_entry *e, int flags, char *value, dfs_obj_t **ret_obj)
{
	dfs_obj_t *obj = calloc(1, sizeof(*obj));
	unsigned mode = open_mode(dfs, flags);
	int rc = 0;

	if (obj == NULL) {
		free(value);
		return ENOMEM;
	}
	obj->dfs = dfs;
	obj->mode = e->mode;
	obj->flags = flags;
	obj->oid = e->oid;
	obj->parent_oid = *parent_oid;
	obj->chunk_size = e->chunk_size;
	obj->oclass = e->oclass;
	obj->value = value;
	obj->up = dfs_node_get(up);
	snprintf(obj->name, sizeof(obj->name), "%s", name);
	if (S_ISDIR(e->mode)) {
		obj->node = dfs_node_new(up, e->oid, name);
		/* a directory opened for reading can still be created in, as with a kernel's
		 * descriptors */
		rc = obj->node == NULL ? ENOMEM : dir_open_oid(dfs, e->oid, dfs->amode, &obj->oh);
	} else if (S_ISREG(e->mode)) {
		if (obj->chunk_size == 0)
			obj->chunk_size = dfs->attr.da_chunk_size;
		rc = daos_array_open_with_attr(dfs->coh, e->oid, DAOS_TX_NONE, mode, 1,
					       obj->chunk_size, &obj->oh, NULL);
		rc = open_errno(rc);
	}
	if (rc != 0) {
		obj_free(obj);
		return rc;
	}
	*ret_obj = obj;
	return 0;
}

int
dfs_release(dfs_obj_t *obj)
{
	int rc = 0;

	if (obj == NULL)
		return EINVAL;
	if (S_ISDIR(obj->mode))
		rc = daos_obj_close(obj->oh, NULL);
	else if (S_ISREG(obj->mode))
		rc = daos_array_close(obj->oh, NULL);
	obj_free(obj);
	return daos_der2errno(rc);
}

uint64_t
mono_ns(void)
{
	return dc_clock_ns(false);
}

int
open_flags_check(dfs_t *dfs, int flags)
{
	if ((flags & O_APPEND) != 0)
		return ENOTSUP; /* nobody could tell where the end is */
	/* Programs say O_RDWR for whatever they look at: what is refused is the write. */
	if (dfs->amode == O_RDONLY && (flags & (O_TRUNC | O_CREAT)) != 0)
		return writable(dfs);
	return 0;
}

int
dfs_dup(dfs_t *dfs, dfs_obj_t *obj, int flags, dfs_obj_t **new_obj)
{
	struct dfs_entry e = {0};
	char *value = NULL;
	struct where w;
	int rc;

	if (dfs == NULL || obj == NULL || new_obj == NULL)
		return EINVAL;
	rc = open_flags_check(dfs, flags);
	if (rc != 0)
		return rc;
	e.mode = obj->mode;
	e.oid = obj->oid;
	e.chunk_size = obj->chunk_size;
	e.oclass = obj->oclass;
	if (obj->value != NULL && (value = strdup(obj->value)) == NULL)
		return ENOMEM;
	where_get(obj, &w);
	rc = obj_open_entry(dfs, &w.parent_oid, w.up, w.name, &e, flags, value, new_obj);
	dfs_node_put(w.up);
	if (rc == 0)
		atomic_init(&(*new_obj)->there_ns, atomic_load(&obj->there_ns));
	return rc;
}

void
defaults_take(dfs_obj_t *dir, const struct dfs_entry *e)
{
	atomic_store(&dir->oclass, e->oclass);
	atomic_store(&dir->chunk_size, e->chunk_size);
}

/* --- what an object is --- */

int
dfs_obj2id(dfs_obj_t *obj, daos_obj_id_t *oid)
{
	if (obj == NULL || oid == NULL)
		return EINVAL;
	*oid = obj->oid;
	return 0;
}

int
dfs_get_mode(dfs_obj_t *obj, mode_t *mode)
{
	if (obj == NULL || mode == NULL)
		return EINVAL;
	*mode = obj->mode;
	return 0;
}

int
dfs_get_file_oh(dfs_obj_t *obj, daos_handle_t *oh)
{
	if (obj == NULL || oh == NULL || !S_ISREG(obj->mode))
		return EINVAL;
	*oh = obj->oh;
	return 0;
}

int
dfs_get_chunk_size(dfs_obj_t *obj, daos_size_t *chunk_size)
{
	if (obj == NULL || chunk_size == NULL || !S_ISREG(obj->mode))
		return EINVAL;
	*chunk_size = obj->chunk_size;
	return 0;
}

int
dfs_get_symlink_value(dfs_obj_t *obj, char *buf, daos_size_t *size)
{
	daos_size_t len;

	if (obj == NULL || size == NULL || !S_ISLNK(obj->mode) || obj->value == NULL)
		return EINVAL;
	len = strlen(obj->value) + 1;
	if (buf != NULL && *size > 0) {
		daos_size_t n = *size < len ? *size : len;

		memcpy(buf, obj->value, n - 1);
		buf[n - 1] = '\0';
	}
	*size = len;
	return 0;
}

int
dfs_obj_get_info(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_info_t *info)
{
	struct dfs_entry e;
	struct place at;
	int rc;

	if (dfs == NULL || obj == NULL || info == NULL)
		return EINVAL;
	memset(info, 0, sizeof(*info));
	info->doi_oid = obj->oid;
	if (!S_ISLNK(obj->mode))
		info->doi_oclass_id = daos_obj_id2class(obj->oid);
	if (!S_ISDIR(obj->mode)) {
		info->doi_chunk_size = obj->chunk_size;
		return 0;
	}
	rc = place_get(dfs, obj, &at);
	if (rc != 0)
		return rc;
	rc = entry_fetch(at.dir, at.name, &e);
	place_put(dfs, &at);
	if (rc != 0)
		return rc;
	defaults_take(obj, &e);
	info->doi_dir_oclass_id = class_for_new(dfs, obj, OC_UNKNOWN, true);
	info->doi_file_oclass_id = class_for_new(dfs, obj, OC_UNKNOWN, false);
	info->doi_chunk_size = chunk_for_new(dfs, obj, 0);
	return 0;
}

/* --- passing objects to other processes --- */

enum { OBJ_GLOB_MAGIC = 0xdf560b1e };
struct obj_glob {
	uint32_t magic;
	uint32_t mode;
	int32_t flags;
	uint32_t oclass;
	uint64_t oid_lo, oid_hi, parent_lo, parent_hi;
	uint64_t chunk_size;
	uint64_t root_lo, root_hi; /* of the same container? */
	char name[DFS_MAX_NAME + 1];
};

int
dfs_obj_local2global(dfs_t *dfs, dfs_obj_t *obj, d_iov_t *glob)
{
	struct obj_glob g = {.magic = OBJ_GLOB_MAGIC};
	struct where w;

	if (dfs == NULL || obj == NULL || glob == NULL || S_ISLNK(obj->mode))
		return EINVAL;
	if (glob->iov_buf == NULL || glob->iov_buf_len < sizeof(g)) {
		bool asked = glob->iov_buf == NULL;

		glob->iov_buf_len = sizeof(g);
		return asked ? 0 : ENOBUFS;
	}
	g.mode = obj->mode;
	g.flags = obj->flags;
	g.oclass = obj->oclass;
	g.oid_lo = obj->oid.lo;
	g.oid_hi = obj->oid.hi;
	where_get(obj, &w);
	dfs_node_put(w.up);
	g.parent_lo = w.parent_oid.lo;
	g.parent_hi = w.parent_oid.hi;
	g.chunk_size = obj->chunk_size;
	g.root_lo = dfs->root_oid.lo;
	g.root_hi = dfs->root_oid.hi;
	snprintf(g.name, sizeof(g.name), "%s", w.name);
	memcpy(glob->iov_buf, &g, sizeof(g));
	glob->iov_len = sizeof(g);
	return 0;
}

int
dfs_obj_global2local(dfs_t *dfs, int flags, d_iov_t glob, dfs_obj_t **obj)
{
	struct dfs_node *up = NULL, *own = NULL;
	struct dfs_entry e = {0};
	daos_obj_id_t parent;
	struct obj_glob g;
	int rc;

	if (dfs == NULL || obj == NULL || glob.iov_buf == NULL || glob.iov_len < sizeof(g))
		return EINVAL;
	memcpy(&g, glob.iov_buf, sizeof(g));
	if (g.magic != OBJ_GLOB_MAGIC || g.root_lo != dfs->root_oid.lo ||
	    g.root_hi != dfs->root_oid.hi || memchr(g.name, '\0', sizeof(g.name)) == NULL)
		return EINVAL;
	if (!S_ISREG(g.mode) && !S_ISDIR(g.mode))
		return EINVAL;
	e.mode = g.mode;
	e.oid = (daos_obj_id_t){.lo = g.oid_lo, .hi = g.oid_hi};
	e.chunk_size = g.chunk_size;
	e.oclass = g.oclass;
	parent = (daos_obj_id_t){.lo = g.parent_lo, .hi = g.parent_hi};
	rc = open_flags_check(dfs, flags);
	if (rc != 0)
		return rc;
	/* in the root the way is known; below it, only the directory */
	if (same_oid(parent, dfs->root_oid))
		up = dfs->root->node;
	else if (!daos_obj_id_is_nil(parent))
		up = own = dfs_node_new(NULL, parent, "");
	rc = obj_open_entry(dfs, &parent, up, g.name, &e, flags != 0 ? flags : g.flags, NULL, obj);
	dfs_node_put(own);
	return rc;
}

/* --- for the mount: entries known from listings, objects that were renamed --- */

int
dfs_open_entry(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_entry *e,
	       int flags, dfs_obj_t **obj)
{
	char *value = NULL;
	int rc = 0;

	if (S_ISLNK(e->mode))
		rc = entry_value(parent->oh, name, e, &value);
	return rc == 0 ? obj_open_entry(dfs, &parent->oid, parent->node, name, e, flags, value, obj)
		       : rc;
}

int
dfs_entry_get(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct dfs_entry *ret_e)
{
	int rc = name_check(name, NULL);

	return rc == 0 ? entry_fetch(dir_or_root(dfs, parent)->oh, name, ret_e) : rc;
}
