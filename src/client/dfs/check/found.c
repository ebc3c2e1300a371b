/*
 * The names that the checker makes below /lost+found, for the objects that it relinks and for the
 * files that may have lost their end.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/check/checker.h"
#include "client/dfs/core/superblock.h"

#define MARK_AKEY "DFS_RELINKING"

struct dfs_entry
entry_guess(const struct walk *w, daos_obj_id_t oid)
{
	bool is_file = daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE;
	struct dfs_entry e = {
	    .mode = is_file ? S_IFREG | 0600 : S_IFDIR | 0700,
	    .oid = oid,
	    .chunk_size = is_file ? w->dfs->attr.da_chunk_size : 0,
	    .uid = geteuid(),
	    .gid = getegid(),
	    .nlink = 1,
	    .flags =
		E_EXTENDED | E_XATTRS | (daos_obj_id_is_nil(extension_of(w, oid)) ? 0 : E_STAMPED),
	};

	if (object_find(w, side_oid(w->dfs->super_oid, oid)) != NULL)
		e.flags |= E_SIDE;
	now(&e.mtime);
	e.atime = e.ctime = e.mtime;
	return e;
}

/* Replace *dir by its subdirectory, which is created if it is missing. NULL stands for the root,
 * and is the result after an error. */
static int
dir_enter(struct walk *w, dfs_obj_t **dir, const char *name, mode_t mode)
{
	dfs_obj_t *below = NULL;
	int rc = dfs_open(w->dfs, *dir, name, S_IFDIR, O_RDWR, 0, 0, NULL, &below);

	if (rc == ENOENT)
		rc = dfs_open(w->dfs, *dir, name, S_IFDIR | mode, O_RDWR | O_CREAT, 0, 0, NULL,
			      &below);
	if (rc != 0)
		walk_print(w, "Cannot use the directory %s for found files: %s", name,
			   strerror(rc));
	if (*dir != NULL)
		dfs_release(*dir);
	*dir = rc == 0 ? below : NULL;
	return rc;
}

static int
found_open(struct walk *w)
{
	const char *name = w->asked->dir_name != NULL ? w->asked->dir_name : w->begin_text;
	int rc = dir_enter(w, &w->found, basename(LOST_FOUND), 0755);

	if (rc == 0)
		rc = dir_enter(w, &w->found, name, 0755);
	if (rc == 0)
		walk_print(w, "Leaked OIDs will be inserted in " LOST_FOUND "/%s", name);
	return rc;
}

/* Open the directory of a path below UNCERTAIN_END. New directories there are private, as the
 * file's own may have been. */
static int
uncertain_open(struct walk *w, const char *path, dfs_obj_t **dir)
{
	char name[DFS_MAX_NAME + 1];
	int rc = dir_enter(w, dir, basename(LOST_FOUND), 0755);

	if (rc == 0)
		rc = dir_enter(w, dir, basename(UNCERTAIN_END), 0700);
	for (const char *end; rc == 0 && (end = strchr(path, '/')) != NULL; path = end + 1) {
		snprintf(name, sizeof(name), "%.*s", (int)(end - path), path);
		rc = dir_enter(w, dir, name, 0700);
	}
	return rc;
}

static void
uncertain_report(struct walk *w, const char *path, size_t dir_len, const char *name,
		 enum array_state state)
{
	walk_print(w, "file %s: " UNCERTAIN_END "/%.*s%s",
		   state == ARRAY_MAYBE_CUT ? "that may be cut short" : "with an uncertain end",
		   (int)dir_len, path, name);
	w->n.uncertain_nr++;
}

int
found_insert(struct walk *w, const struct dfs_entry *e, enum array_state state)
{
	dfs_obj_t *dir = NULL;
	char name[OID_TEXT];
	int rc = 0;

	oid_text(e->oid, name);
	if (state != ARRAY_WHOLE)
		rc = uncertain_open(w, name, &dir);
	else if (w->found != NULL || (rc = found_open(w)) == 0)
		dir = w->found;
	if (rc != 0)
		return rc;
	rc = entry_insert(slot_in(dir->inode, name), DAOS_TX_NONE, e, NULL);
	if (rc == 0)
		dir_grown(dir->inode);
	if (rc == 0 && state != ARRAY_WHOLE)
		uncertain_report(w, "", 0, name, state);
	if (dir != w->found)
		dfs_release(dir);
	return rc;
}

struct move {
	struct slot from, to;
};

/* Move an entry. dfs_move() would refuse to move it out of a project directory. */
static int
move_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct move *m = arg;
	struct entry_copy *copy = NULL;
	struct dfs_entry e;
	int rc = entry_read(m->to, th, NULL, &e);

	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	rc = entry_read(m->from, th, NULL, &e);
	if (rc == 0)
		rc = entry_copy_read(m->from, th, &e, NULL, &copy);
	if (rc == 0)
		rc = entry_remove(m->from, th, &e);
	if (rc == 0 && (e.flags & E_LINK) == 0 && (e.flags & (E_SIDE | E_RENAMED)) != 0) {
		entry_advance(&e);
		rc = trace_write(th, &e, m->from, m->to);
	}
	if (rc == 0)
		rc = entry_copy_write(copy, &e, m->to, th);
	entry_copy_free(copy);
	return rc;
}

int
name_move(dfs_t *dfs, struct slot from, struct slot to)
{
	return tx_run(dfs, move_tx, &(struct move){from, to});
}

int
uncertain_move(struct walk *w, const struct dfs_found *f, enum array_state state)
{
	const char *path = f->path + (f->path[0] == '/');
	struct move m = {.from = slot_in(f->parent->inode, f->name)};
	dfs_obj_t *dir = NULL;
	char id[OID_TEXT];
	int rc = damage_confirm(w);

	if (rc != 0 || (rc = uncertain_open(w, path, &dir)) != 0)
		return rc;
	m.to = slot_in(dir->inode, f->name);
	rc = tx_run(w->dfs, move_tx, &m);
	if (rc == EEXIST) { /* from an earlier loss */
		m.to.key = oid_text(f->oid, id);
		rc = tx_run(w->dfs, move_tx, &m);
	}
	if (rc == 0) {
		uncertain_report(w, path, f->name - path, m.to.key, state);
		dir_stamp(w->dfs, f->parent->inode);
	}
	dfs_release(dir);
	return rc;
}

/* --- a relink that has not ended --- */

static int
relink_mark_io(const struct walk *w, uint8_t *mark, bool writes)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){mark, 1, 1}};
	const daos_handle_t oh = w->dfs->super_oh;
	daos_key_t dkey;
	int rc;

	if (w->losses.loss_ver == 0)
		return 0;
	d_iov_set(&dkey, SB_DKEY, strlen(SB_DKEY));
	d_iov_set(&iod.iod_name, MARK_AKEY, strlen(MARK_AKEY));
	rc = writes ? daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL)
		    : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	return rc == -DER_DATA_LOSS ? 0 : daos_der2errno(rc); /* the superblock awaits its reset */
}

int
relink_mark(const struct walk *w, bool unfinished)
{
	return is_asked(w, DFS_CHECK_RELINK) ? relink_mark_io(w, &(uint8_t){unfinished}, true) : 0;
}

int
relink_has_ended(const struct walk *w)
{
	uint8_t unfinished = 0;

	return relink_mark_io(w, &unfinished, false) ?: unfinished != 0 ? EINPROGRESS : 0;
}
