/*
 * The layouts of widened directories that a mount has in memory (layout.h). A directory's inode
 * holds its layout. The mount also keeps the last few, because a program that works by path
 * releases the inode after each call.
 */
#include "client/dfs/widen/layout.h"

#include <endian.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/widen/extension.h"

int
dir_object_open(dfs_t *dfs, daos_obj_id_t oid, uint32_t generation, daos_handle_t *ret_oh)
{
	int rc = daos_obj_open(dfs->coh, oid, dfs->amode == O_RDONLY ? DAOS_OO_RO : DAOS_OO_RW,
			       ret_oh, NULL);

	if (rc == 0)
		dc_dir_view_set(*ret_oh, (struct dir_view){.generation = generation});
	return rc;
}

static struct dir_layout *
layout_ref(struct dir_layout *layout)
{
	if (layout != NULL)
		layout->refs++;
	return layout;
}

struct dir_layout *
layout_get(const struct dfs_inode *dir)
{
	struct dir_layout *layout;

	if (!dir_is_widened(dir))
		return NULL;
	inode_lock(dir);
	layout = layout_ref(dir->layout);
	inode_unlock(dir);
	return layout;
}

void
layout_put(struct dir_layout *layout)
{
	if (layout == NULL || --layout->refs > 0)
		return;
	for (uint32_t i = 0; i < layout->objects.nr; i++)
		daos_obj_close(layout->objects.ohs[i], NULL);
	free(layout->record);
	free(layout);
}

/* --- the mount's last layouts --- */

static struct dir_layout **
recent_find_locked(dfs_t *dfs, daos_obj_id_t dir)
{
	for (uint32_t i = 0; i < DFS_LAYOUT_NR && i < dfs->layout_nr; i++)
		if (dfs->layouts[i] != NULL && same_oid(dfs->layouts[i]->objects.oids[0], dir))
			return &dfs->layouts[i];
	return NULL;
}

static void
layout_remember(struct dfs_inode *dir, struct dir_layout *layout)
{
	struct dir_layout **recent, *replaced, *dropped = NULL;
	dfs_t *dfs = dir->dfs;

	inode_path_lock(dir);
	replaced = atomic_exchange(&dir->layout, layout_ref(layout));
	recent = recent_find_locked(dfs, dir->oid);
	if (recent == NULL && layout != NULL && !dfs->unmounted)
		recent = &dfs->layouts[dfs->layout_nr++ % DFS_LAYOUT_NR];
	if (recent != NULL) {
		dropped = *recent;
		*recent = layout_ref(layout);
	}
	inode_path_unlock(dir);
	layout_put(replaced);
	layout_put(dropped);
}

void
layouts_forget(dfs_t *dfs)
{
	for (uint32_t i = 0; i < DFS_LAYOUT_NR; i++) {
		layout_put(dfs->layouts[i]);
		dfs->layouts[i] = NULL;
	}
}

int
dir_init(struct dfs_inode *dir)
{
	struct dir_layout **recent;
	int rc = open_errno(dir_object_open(dir->dfs, dir->oid, DIR_NARROW, &dir->oh));

	if (rc != 0 || dir->dfs->layout_nr == 0)
		return rc;
	dfs_lock(DFS_LOCK_TREE);
	recent = recent_find_locked(dir->dfs, dir->oid);
	dir->layout = recent != NULL ? layout_ref(*recent) : NULL;
	dfs_unlock(DFS_LOCK_TREE);
	return 0;
}

void
dir_fini(struct dfs_inode *dir)
{
	daos_obj_close(dir->oh, NULL);
	layout_put(dir->layout);
}

/* --- reading --- */

int
record_fetch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir, struct layout_df **ret_record)
{
	enum { USUAL_BYTES = 24 << 10 };
	struct value v = {.akey = DIR_LAYOUT_AKEY, .len = USUAL_BYTES};
	struct dir_key key;
	daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, 0);
	daos_handle_t oh;
	int rc;

	*ret_record = NULL;
	if (dir_group_nr(dir) != 1)
		return 0;
	rc = dir_object_open(dfs, dir_header_oid(dir), 0, &oh);
	if (rc != 0)
		return rc;
	rc = value_fetch(oh, th, &dkey, &v);
	daos_obj_close(oh, NULL);
	if (rc == 0 && v.len != 0 && !record_is_valid(v.buf, v.len)) {
		D_ERROR("directory %" PRIu64 ".%" PRIu64 ": its layout is corrupt\n", dir.hi,
			dir.lo);
		rc = -DER_IO;
	}
	if (rc == 0 && v.len != 0)
		*ret_record = v.buf;
	else
		free(v.buf);
	return rc;
}

int
dir_extension_read(dfs_t *dfs, daos_obj_id_t dir, daos_obj_id_t *ret_extension)
{
	struct layout_df *record;
	int rc = record_fetch(dfs, DAOS_TX_NONE, dir, &record);

	*ret_extension =
	    record != NULL ? dir_with_groups(dir, le16toh(record->group_nr)) : (daos_obj_id_t){0};
	free(record);
	return daos_der2errno(rc);
}

int
dfs_extension_class(dfs_obj_t *dir, daos_oclass_id_t *ret_class)
{
	daos_obj_id_t extension;
	int rc = dir_extension_read(dir->dfs, dir->oid, &extension);

	if (rc == 0)
		*ret_class =
		    daos_obj_id_is_nil(extension) ? OC_UNKNOWN : daos_obj_id2class(extension);
	return rc;
}

/* Make a layout from a record, and open its objects. It takes over the record, also after an
 * error. */
static int
layout_create(struct dfs_inode *dir, struct layout_df *record, struct dir_layout **ret_layout)
{
	struct dir_layout *layout = calloc(1, sizeof(*layout));
	struct dir_objects *o;
	int rc = 0;

	if (layout == NULL) {
		free(record);
		return -DER_NOMEM;
	}
	layout->refs = 1;
	layout->record = record;
	o = &layout->objects;
	o->generation = le32toh(record->generation);
	o->oids[0] = dir->oid;
	o->oids[1] = dir_with_groups(dir->oid, le16toh(record->group_nr));
	for (; rc == 0 && o->nr < countof(o->ohs); o->nr += rc == 0)
		rc = dir_object_open(dir->dfs, o->oids[o->nr], o->generation, &o->ohs[o->nr]);
	if (rc == 0)
		*ret_layout = layout;
	else
		layout_put(layout);
	return rc;
}

int
layout_read(struct dfs_inode *dir, daos_handle_t th, struct dir_layout **ret_layout)
{
	const bool was_widened = dir_is_widened(dir);
	struct layout_df *record;
	int rc = record_fetch(dir->dfs, th, dir->oid, &record);

	*ret_layout = NULL;
	if (record != NULL)
		rc = layout_create(dir, record, ret_layout);
	/* A read that a widening has overtaken must not make the mount forget the layout. */
	if (rc == 0 && daos_handle_is_inval(th) && (*ret_layout != NULL || was_widened))
		layout_remember(dir, *ret_layout);
	return rc;
}
