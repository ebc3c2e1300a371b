/*
 * The mover's back end (fs.h) for a POSIX container, through libdfs. For a copy, libdfs checks
 * permissions and sets owners.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mover/fs.h"
#include "client/dfs/attr/ctime.h"
#include "client/dfs/attr/found.h"
#include "client/dfs/core/space.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/names/whole.h"
#include "client/quota/room.h"

enum { WHOLE_BYTES = 256 << 10 };

/* Make a node of obj if it has this type. Type 0 accepts any. */
static int
opened(const struct fs *fs, dfs_obj_t *obj, mode_t type, struct fs_node *ret)
{
	const int rc = type_require(obj, type);

	if (rc == 0)
		*ret = (struct fs_node){.fs = fs, .obj = obj};
	return rc;
}

static int
container_open_path(const struct fs *fs, const char *path, struct fs_node *ret)
{
	dfs_obj_t *obj;
	int rc = dfs_lookup(fs->dfs, path, fs->access | O_PATH, &obj, NULL, NULL);

	return rc != 0 ? rc : opened(fs, obj, S_IFDIR, ret);
}

/* libdfs checks the access that the flags ask for. */
static int
lookup(const struct fs_node *dir, const char *name, int flags, dfs_obj_t **ret)
{
	return dfs_lookup_rel(dir->fs->dfs, dir->obj, name, flags | O_NOFOLLOW, ret, NULL, NULL);
}

static int
container_open(const struct fs_node *dir, const char *name, int flags, struct fs_node *ret)
{
	dfs_obj_t *obj;
	const int how = flags == O_DIRECTORY ? dir->fs->access | O_PATH : flags;
	int rc = strcmp(name, ".") == 0 ? dfs_dup(dir->fs->dfs, dir->obj, how, &obj)
					: lookup(dir, name, how, &obj);

	return rc != 0 ? rc
		       : opened(dir->fs, obj,
				flags == O_PATH        ? 0
				: flags == O_DIRECTORY ? S_IFDIR
						       : S_IFREG,
				ret);
}

static int
container_create(const struct fs_node *dir, const char *name, const struct fs_new *n,
		 struct fs_node *ret)
{
	struct dfs_charged what = {n->uid,    n->mode,          n->target,
				   n->device, n->layout.oclass, n->layout.chunk_bytes};
	struct dfs_known parent;
	dfs_obj_t *obj;
	int rc;

	dfs_obj_known(dir->obj, &parent);
	/* Below level 11, a directory whose class is named does not widen. */
	if (S_ISDIR(n->mode) && parent.e.oclass == 0 &&
	    what.oclass == dir->fs->dfs->attr.da_dir_oclass_id)
		what.oclass = 0;
	rc = dfs_create_charged(dir->fs->dfs, dir->obj, name, &what, &obj);
	if (rc != 0)
		return rc;
	return S_ISREG(n->mode) || S_ISDIR(n->mode) ? opened(dir->fs, obj, 0, ret)
						    : dfs_release(obj);
}

/* Store a whole file. If its name is new, one request does that without a temporary name. */
static int
container_store(const struct fs_node *dir, struct fs_file *f)
{
	const struct dfs_whole_new file = {
	    .what.mode = f->st.st_mode,
	    .attrs = &f->st,
	    .attr_flags = dfs_flags_of(f->what),
	    .size = (daos_size_t)f->st.st_size,
	    .data = f->data,
	    .replaces = &(daos_obj_id_t){0},
	};
	const bool is_usual =
	    f->layout.oclass == 0 && f->layout.chunk_bytes == 0 && !f->is_durable &&
	    (f->st.st_uid == geteuid() || !dc_cont_has_user_directories(dir->fs->dfs->coh));
	const int rc = is_usual ? dfs_whole_put(dir->fs->dfs, dir->obj, f->name, &file) : ENOTSUP;

	return rc == 0 || rc == ETIMEDOUT ? rc : fs_store_in_steps(dir, f);
}

static void
stat_complete(const struct fs *fs, daos_obj_id_t oid, struct stat *st)
{
	fs_identify(fs, oid, st);
	st->st_blocks = 0; /* any file may have holes */
}

static int
container_close(struct fs_node *node)
{
	if (node->whole != NULL)
		dfs_whole_fini(node->whole);
	free(node->whole);
	free(node->ahead);
	node->ahead = NULL;
	node->whole = NULL;
	return node->obj != NULL ? dfs_release(node->obj) : 0;
}

/* Names that were listed but not yet returned. One request brings two pages, which makes up for the
 * lookup with which a copy recognizes a backup. */
struct names_ahead {
	uint32_t nr, next;
	struct dirent v[2 * FS_PAGE_NR];
};

static int
container_list(struct fs_node *dir, struct fs_entry *entries, uint32_t *ret_nr)
{
	struct names_ahead *a = dir->ahead != NULL ? dir->ahead : calloc(1, sizeof(*a));
	int rc = 0;

	*ret_nr = 0;
	if (a == NULL)
		return ENOMEM;
	while (rc == 0 && a->next == a->nr && !daos_anchor_is_eof(&dir->anchor)) {
		a->next = 0;
		a->nr = 2 * FS_PAGE_NR;
		rc = dfs_readdir(dir->fs->dfs, dir->obj, &dir->anchor, &a->nr, a->v);
	}
	while (rc == 0 && a->next < a->nr && *ret_nr < FS_PAGE_NR)
		snprintf(entries[(*ret_nr)++].name, NAME_MAX + 1, "%s", a->v[a->next++].d_name);
	dir->ahead = rc == 0 && (a->next < a->nr || !daos_anchor_is_eof(&dir->anchor)) ? a : NULL;
	if (dir->ahead == NULL)
		free(a);
	return rc;
}

static int
container_stat(const struct fs_node *node, const char *name, struct stat *ret)
{
	daos_obj_id_t oid = node->whole != NULL ? node->whole->oid : node->obj->oid;
	int rc = 0;

	if (node->whole != NULL)
		*ret = node->whole->st;
	else
		rc = name == NULL ? dfs_ostat(node->fs->dfs, node->obj, ret)
				  : dfs_stat_with_id(node->obj, name, ret, &oid);
	stat_complete(node->fs, oid, ret);
	return rc;
}

/* One request gives the attributes and the data of a small file. */
static int
container_look(const struct fs_node *dir, struct fs_entry *e, bool with_data, struct fs_node *ret)
{
	const struct dfs_whole_ask ask = {.data_max = with_data ? WHOLE_BYTES : 0};
	struct dfs_whole w;
	int rc = dfs_whole_get(dir->fs->dfs, dir->obj, e->name, &ask, &w);

	e->st = w.st;
	e->is_bare = rc == 0 && (w.e.flags & E_XATTRS) == 0;
	stat_complete(dir->fs, w.oid, &e->st);
	if (rc == 0 && !S_ISREG(w.st.st_mode))
		rc = container_stat(dir, e->name, &e->st);
	else if (e->is_bare && w.data != NULL && w.file == NULL &&
		 (ret->whole = malloc(sizeof(w))) != NULL) {
		*ret = (struct fs_node){.fs = dir->fs, .whole = memcpy(ret->whole, &w, sizeof(w))};
		return 0;
	}
	dfs_whole_fini(&w);
	return rc;
}

/* The class of a file comes from its entry, which has it as it was asked for. So a class that spans
 * all targets of any pool stays such a class. */
static int
container_layout(const struct fs_node *node, const struct stat *st, struct fs_layout *ret)
{
	const bool is_dir = S_ISDIR(st->st_mode);
	struct dfs_known known;
	int rc = ENODATA;

	if (node->whole != NULL)
		known.e = node->whole->e;
	else
		dfs_obj_known(node->obj, &known);
	if ((known.e.flags & E_XATTRS) != 0)
		rc = fs_get_xattr(node, DFS_S3_XATTR, NULL, &(size_t){0});
	*ret = (struct fs_layout){
	    .oclass =
		is_dir || known.e.oclass == 0 ? daos_obj_id2class(known.e.oid) : known.e.oclass,
	    .default_oclass = is_dir ? known.e.oclass : 0,
	    .chunk_bytes = known.e.chunk_size,
	    .ctime_ns = rc == 0 ? time_ns(is_dir ? known.e.ctime : st->st_ctim) : 0,
	};
	return rc == ENODATA ? 0 : rc;
}

static int
container_set_attr(const struct fs_node *node, const char *name, const struct stat *st, int what)
{
	dfs_obj_t *obj = node->obj;
	struct stat in_out = *st;
	int rc = name != NULL ? lookup(node, name, node->fs->access | O_PATH, &obj) : 0;

	if (rc != 0)
		return rc;
	rc = dfs_osetattr(node->fs->dfs, obj, &in_out, dfs_flags_of(what));
	if (name != NULL)
		dfs_release(obj);
	return rc;
}

static int
container_read_link(const struct fs_node *dir, const char *name, char target[PATH_MAX])
{
	daos_size_t size = PATH_MAX;
	dfs_obj_t *obj;
	int rc = lookup(dir, name, O_RDONLY, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_get_symlink_value(obj, target, &size);
	dfs_release(obj);
	return rc;
}

static int
container_link(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	       const char *new_name)
{
	dfs_obj_t *obj;
	int rc = lookup(dir, name, O_PATH, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_link(dir->fs->dfs, obj, new_dir->obj, new_name);
	dfs_release(obj);
	return rc;
}

static int
container_rename(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
		 const char *new_name)
{
	return dfs_move(dir->fs->dfs, dir->obj, name, new_dir->obj, new_name, NULL);
}

static int
container_unlink(const struct fs_node *dir, const char *name)
{
	return dfs_remove(dir->fs->dfs, dir->obj, name, false, NULL);
}

static int
container_read(const struct fs_node *file, struct fs_range r)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t len = 0;
	int rc;

	if (file->whole != NULL) {
		if (r.off + r.len > (uint64_t)file->whole->st.st_size)
			return ENODATA;
		memcpy(r.buf, file->whole->data + r.off, r.len);
		return 0;
	}
	d_iov_set(&iov, r.buf, r.len);
	rc = dfs_read(file->fs->dfs, file->obj, &sgl, r.off, &len, NULL);
	return rc == 0 && len < r.len ? ENODATA : rc;
}

static int
container_write(const struct fs_node *file, struct fs_range r)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, r.buf, r.len);
	return dfs_write(file->fs->dfs, file->obj, &sgl, r.off, NULL);
}

static int
container_punch(const struct fs_node *file, struct fs_range r)
{
	return dfs_zero(file->fs->dfs, file->obj, r.off, r.len, false);
}

static uint64_t
container_next_data(const struct fs_node *file, uint64_t off)
{
	daos_off_t data = off;
	int rc = dfs_seek(file->fs->dfs, file->obj, off, SEEK_DATA, &data);

	/* A file ends with data, so ENXIO means that it was truncated, and not that the rest is a
	 * hole. */
	return rc == 0 && data > off ? data : off;
}

static int
container_sync(const struct fs_node *file)
{
	return dfs_sync(file->fs->dfs);
}

static int
container_get_xattr(const struct fs_node *node, const char *name, void *buf, size_t *size)
{
	daos_size_t len = node->whole != NULL ? 0 : *size;
	int rc = name != NULL ? ENODATA : 0;

	if (node->whole == NULL)
		rc = name != NULL ? dfs_getxattr(node->fs->dfs, node->obj, name, buf, &len)
				  : dfs_listxattr(node->fs->dfs, node->obj, buf, &len);
	if (rc == 0 && *size != 0 && len > *size)
		return ERANGE;
	*size = len;
	return rc;
}

static int
container_set_xattr(const struct fs_node *node, const char *name, const void *buf, size_t size)
{
	if (strncmp(name, "system.", strlen("system.")) == 0 && strcmp(name, ACL_ACCESS) != 0 &&
	    strcmp(name, ACL_DEFAULT) != 0)
		return ENOTSUP; /* libdfs would store an ACL that nothing enforces */
	return buf == NULL ? dfs_removexattr(node->fs->dfs, node->obj, name)
			   : dfs_setxattr(node->fs->dfs, node->obj, name, buf, size, 0);
}

bool
fs_is_protected(const struct fs_node *node, const char *name)
{
	struct dfs_known known = {0};
	scoped_node named = {0};

	if (node->fs == NULL || node->obj == NULL)
		return false;
	if (name == NULL || fs_open(node, name, O_PATH, &named) == 0)
		dfs_obj_known(name == NULL ? node->obj : named.obj, &known);
	return entry_refusal(node->fs->dfs, &known.e, E_PROTECTED) != 0;
}

const struct fs_ops fs_container_ops = {
    .traits = {.kind = "DAOS",
	       .noun = "container",
	       .is_container = true,
	       .renames = true,
	       .has_exact_times = true,
	       .lane_nr = FS_LANE_NR,
	       .whole_bytes = WHOLE_BYTES},
    .open_path = container_open_path,
    .open = container_open,
    .create = container_create,
    .store = container_store,
    .look = container_look,
    .layout = container_layout,
    .close = container_close,
    .list = container_list,
    .stat = container_stat,
    .set_attr = container_set_attr,
    .read_link = container_read_link,
    .link = container_link,
    .rename = container_rename,
    .unlink = container_unlink,
    .rmdir = container_unlink,
    .read = container_read,
    .write = container_write,
    .punch = container_punch,
    .next_data = container_next_data,
    .sync = container_sync,
    .get_xattr = container_get_xattr,
    .set_xattr = container_set_xattr,
};
