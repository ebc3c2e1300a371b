/*
 * Copies the properties that a file or directory has only in a container: its object class, its
 * chunk size and its stored ctime (struct fs_layout). A class or chunk size of 0 leaves the choice
 * to the destination.
 */
#include <errno.h>

#include "mover/copy.h"
#include "client/dfs/attr/ctime.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/core/layout.h"
#include "client/object/class_fit.h"

int
container_has_xattr(const struct fs_node *node, const char *name, bool *ret_has)
{
	struct dfs_known known = {0};
	int rc = ENODATA;

	if (node->obj != NULL)
		dfs_obj_known(node->obj, &known);
	if ((known.e.flags & E_XATTRS) != 0)
		rc = fs_get_xattr(node, name, NULL, &(size_t){0});
	*ret_has = rc == 0;
	return rc == ENODATA ? 0 : rc;
}

int
layout_read(const struct copy *c, const struct fs_node *node, const struct stat *st,
	    struct fs_layout *ret)
{
	const bool keeps = copy_keeps_layout(c) && (copy_moves(c) || !fs_can(node->fs).is_far);

	return keeps ? FS_CALL(node->fs, layout, 0, node, st, ret) : 0;
}

/* Tell the user that a class does not fit, once for each class. */
static void
misfit_tell(struct copy *c, const struct copy_dir *dir, const char *name, daos_oclass_id_t oclass,
	    daos_oclass_id_t instead)
{
	char was[MAX_OBJ_CLASS_NAME_LEN] = "", text[256];
	char is[MAX_OBJ_CLASS_NAME_LEN + 32] = "the destination's default class";
	bool told;

	daos_oclass_id2name(oclass, was);
	pthread_mutex_lock(&c->report_lock);
	told = json_object_get(c->classes, was) != NULL;
	json_object_set_new(c->classes, was, json_true());
	pthread_mutex_unlock(&c->report_lock);
	if (told)
		return;
	if (instead != 0)
		daos_oclass_id2name(instead, is);
	snprintf(text, sizeof(text),
		 "object class %s does not fit the destination's pool or rd_fac, so all entries of "
		 "that class get %s",
		 was, is);
	copy_notice(c, dir, name, text);
}

/* Choose the object class of a copy. Keep the source's class if it fits the destination. Otherwise
 * try the class with the same redundancy and as many groups as the pool allows. If that does not
 * fit either, return 0 for the destination's default. */
static daos_oclass_id_t
class_choose(struct copy *c, const struct copy_dir *dir, const char *name, daos_oclass_id_t oclass)
{
	const daos_handle_t coh = c->dst_fs->dfs->coh;
	daos_oclass_id_t instead = oclass | MAX_NUM_GROUPS;

	if (oclass == 0 || dc_class_fits(coh, oclass))
		return oclass;
	if (!dc_class_fits(coh, instead))
		instead = 0;
	misfit_tell(c, dir, name, oclass, instead);
	return instead;
}

/* Clear the settings that only repeat the defaults of the source's container. The owner of a
 * backup's container may have chosen other defaults. */
static void
defaults_drop(const struct fs *src, bool is_dir, struct fs_layout *l)
{
	const dfs_attr_t defaults = src->dfs->attr;

	if (l->oclass == (is_dir ? defaults.da_dir_oclass_id : defaults.da_file_oclass_id) ||
	    (!is_dir && l->oclass == class_of_files(src->dfs)))
		l->oclass = 0;
	if (!is_dir && l->chunk_bytes == defaults.da_chunk_size)
		l->chunk_bytes = 0;
}

/* For `daos pool move`: clear the settings that were probably chosen automatically, so that the new
 * pool chooses its own. `usual` has the defaults of the source's container. An automatic class has
 * a number of groups that suits the old pool, but the public API does not tell whether a class was
 * automatic. A class is therefore kept only if its redundancy differs from the default. */
static void
usual_drop(struct fs_layout usual, bool is_dir, struct fs_layout *l)
{
	if (l->oclass >> OC_REDUN_SHIFT ==
	    (is_dir ? usual.oclass : usual.default_oclass) >> OC_REDUN_SHIFT)
		l->oclass = 0;
	if (!is_dir ||
	    l->default_oclass >> OC_REDUN_SHIFT == usual.default_oclass >> OC_REDUN_SHIFT)
		l->default_oclass = 0;
	if (l->chunk_bytes == usual.chunk_bytes)
		l->chunk_bytes = 0;
}

struct fs_layout
layout_fit(struct copy *c, const struct copy_dir *dir, const char *name, struct fs_layout l)
{
	if (!copy_keeps_layout(c) || c->dst_fs->dfs == NULL)
		return (struct fs_layout){0};
	if (copy_backs_up(c))
		defaults_drop(dir->src.fs, name[0] == '\0', &l);
	if (copy_moves(c))
		usual_drop(c->usual, name[0] == '\0', &l);
	l.oclass = class_choose(c, dir, name, l.oclass);
	l.default_oclass = class_choose(c, dir, name, l.default_oclass);
	return l;
}

bool
layout_differs(const struct fs_node *file, struct fs_layout l)
{
	struct dfs_known is;

	if (file->obj == NULL)
		return false;
	dfs_obj_known(file->obj, &is);
	return (l.oclass != 0 && l.oclass != is.e.oclass &&
		l.oclass != daos_obj_id2class(entry_array(&is.e))) ||
	       (l.chunk_bytes != 0 && l.chunk_bytes != is.e.chunk_size);
}

int
layout_set_defaults(const struct fs_node *dir, struct fs_layout l)
{
	struct dfs_known is;
	int rc = 0;

	dfs_obj_known(dir->obj, &is);
	if (is.e.oclass != l.default_oclass)
		rc = dfs_obj_set_oclass(dir->fs->dfs, dir->obj, 0, l.default_oclass);
	if (rc == 0 && is.e.chunk_size != l.chunk_bytes)
		rc = dfs_obj_set_chunk_size(dir->fs->dfs, dir->obj, 0, l.chunk_bytes);
	return rc;
}

int
layout_set_ctime(const struct fs_node *dir, const char *name, struct fs_layout l)
{
	scoped_node node = {0};
	int rc;

	if (l.ctime_ns == 0)
		return 0;
	rc = fs_open(dir, name, O_PATH, &node);
	if (rc == 0 && !fs_is_protected(&node, NULL))
		rc = dfs_ctime_set(dir->fs->dfs, node.obj, l.ctime_ns);
	return rc;
}
