/*
 * The checker's walk over the tree. It examines each file, and marks the objects to which a name
 * leads.
 */
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include <daos/common.h>

#include "base/code_probe.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/check/checker.h"

enum { READ_BYTES = 8 << 20 };

/* An I/O error is a finding. Any other error ends the walk. */
static int
note_damage(struct walk *w, int rc, const char *kind, const char *path)
{
	if (rc != EIO)
		return rc;
	walk_print(w, "damaged %s: %s", kind, path[0] != '\0' ? path : "/");
	w->n.damaged_nr++;
	return 0;
}

static int
verify(const struct walk *w, daos_obj_id_t oid)
{
	int rc;

	if (!is_asked(w, DFS_CHECK_VERIFY) || w->only_dirs)
		return 0;
	rc = daos_obj_verify(w->coh, oid, w->epoch);
	if (rc == 0 && !daos_obj_id_is_nil(extension_of(w, oid)))
		rc = daos_obj_verify(w->coh, extension_of(w, oid), w->epoch);
	return rc == -DER_MISMATCH || rc == -DER_CSUM ? EIO : daos_der2errno(rc);
}

static int
data_read(dfs_t *dfs, dfs_obj_t *file, daos_size_t size)
{
	d_iov_t iov = {.iov_buf_len = MIN(size, READ_BYTES), .iov_len = MIN(size, READ_BYTES)};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;
	int rc = (iov.iov_buf = malloc(iov.iov_len)) == NULL ? ENOMEM : 0;

	for (daos_off_t off = 0; rc == 0 && off < size; off += READ_BYTES) {
		if (off > 0)
			rc = dfs_seek(dfs, file, off, SEEK_DATA, &off);
		if (rc == 0)
			rc = dfs_read(dfs, file, &sgl, off, &got, NULL);
	}
	free(iov.iov_buf);
	return rc == ENXIO ? 0 : rc;
}

/* Read a file as a program would, but for its holes. */
static int
file_probe(dfs_t *dfs, dfs_obj_t *dir, const char *name)
{
	dfs_obj_t *file;
	struct stat st;
	int rc = dfs_lookup_rel(dfs, dir, name, O_NOATIME | O_NOFOLLOW, &file, NULL, &st);

	if (rc != 0)
		return rc;
	if (S_ISREG(st.st_mode) && st.st_size > 0)
		rc = data_read(dfs, file, st.st_size);
	dfs_release(file);
	return rc;
}

/* --- files --- */

/* Check that a file has all its data. Returns EIO if it is damaged. Its size alone does not show a
 * lost group, and a read also fails in a lost group that had only a hole. */
static int
file_examine(struct walk *w, const struct dfs_found *f, const struct dfs_entry *e,
	     enum array_state *ret_state)
{
	const bool at_risk = is_pending(w, RESET_DATA) && entry_is_measured(e);
	struct measure m;
	int rc = entry_measure(w->dfs, e, &m);
	const uint64_t size = m.size + e->body_len;

	w->n.bytes += size;
	w->n.bytes_max = MAX(w->n.bytes_max, size);
	if (at_risk && (rc == EIO || size > chunk_for_new(w->dfs, NULL, e->chunk_size)))
		rc = array_state_of(w->dfs, e, ret_state);
	if (rc == 0 && *ret_state == ARRAY_DAMAGED)
		return EIO;
	if (rc != 0 || size == 0 || *ret_state != ARRAY_WHOLE || !is_asked(w, DFS_CHECK_READ))
		return rc;
	rc = file_probe(w->dfs, f->parent, f->name);
	if (rc == EIO && at_risk && array_chunks_read(w->dfs, entry_array(e)) == 0 &&
	    damage_confirm(w) == 0)
		return 0;
	if (rc != 0 || !older_members_differ(w, entry_array(e), e))
		return rc;
	CODE_PROBE("members-differ-after-loss", true);
	return EIO;
}

/* Read the inode of a hard link, and restore it if a repair is asked for. Returns EIO if it is
 * lost. */
static int
link_follow(struct walk *w, const struct dfs_found *f, struct dfs_entry *ret_e)
{
	int rc = link_inode_read(w->dfs, f->oid, ret_e);

	if (rc == ENOENT && is_asked(w, DFS_CHECK_RELINK | DFS_CHECK_UNLINK) &&
	    (rc = link_inode_restore(w, f->oid, ret_e)) == 0)
		walk_print(w, "File %s has lost its owner, mode and attributes", f->path);
	if (rc != 0)
		*ret_e = *f->entry;
	return rc == ENOENT ? EIO : rc;
}

int
name_remove(dfs_obj_t *dir, const char *name, const struct dfs_entry *e)
{
	int rc = entry_remove(slot_in(dir->inode, name), DAOS_TX_NONE, e);

	if (rc == 0)
		dir_stamp(dir->dfs, dir->inode);
	return rc;
}

/* Remove the name of a damaged file. The report is printed first, so that a kill leaves no name
 * removed in silence. */
static int
file_unlink(struct walk *w, const struct dfs_found *f, const struct dfs_entry *e)
{
	int rc = damage_confirm(w);

	if (rc != 0)
		return rc;
	walk_print(w, "unlinking damaged file: %s", f->path);
	w->n.unlinked_nr++;
	return name_remove(f->parent, f->name, e);
}

static int
file_visit(struct walk *w, const struct dfs_found *f)
{
	const bool unlinks =
	    is_asked(w, DFS_CHECK_UNLINK) || (w->was_hidden && is_pending(w, RESET_DATA));
	const bool is_link = (f->entry->flags & E_LINK) != 0;
	enum array_state state = ARRAY_WHOLE;
	struct dfs_entry e = *f->entry;
	const int inode_rc = is_link ? link_follow(w, f, &e) : 0;
	int rc = inode_rc != 0 ? inode_rc : older_entry_check(w, f, &e);

	if (rc == 0 && !S_ISLNK(e.mode))
		rc = file_examine(w, f, &e, &state);
	++*(S_ISLNK(e.mode) ? &w->n.link_nr : &w->n.file_nr);
	if (rc == EIO && unlinks) /* older_entry_check() may have stored a new entry */
		return file_unlink(w, f, is_link ? f->entry : &e);
	inode_mark(w, &e);
	w->n.damaged_link_nr += inode_rc == EIO;
	if (S_ISREG(e.mode))
		chunk_sizes_add(&w->chunk_sizes, e.chunk_size);
	if (rc == 0 && state != ARRAY_WHOLE) {
		if (strncmp(f->path, UNCERTAIN_END "/", strlen(UNCERTAIN_END "/")) == 0)
			return 0;
		if (unlinks)
			return uncertain_move(w, f, state);
		rc = EIO;
	}
	if (rc == 0 && !S_ISLNK(e.mode))
		rc = verify(w, entry_array(&e));
	if (rc == 0 && is_asked(w, DFS_CHECK_REMOVE))
		rc = first_array_free(w, &e);
	return note_damage(w, rc, "file", f->path);
}

/* --- directories --- */

static enum dfs_walk_next
dir_visit(struct walk *w, const struct dfs_found *f)
{
	struct object *dir = object_find(w, f->oid);

	object_mark(w, side_oid(w->dfs->super_oid, f->oid));
	object_mark(w, dir_header_oid(f->oid));
	if (f->entry != NULL)
		chunk_sizes_add(&w->chunk_sizes, f->entry->chunk_size);
	if (!w->only_dirs)
		link_report(w, f);
	/* One directory of a detached cycle must stay without a name. */
	if (!same_oid(f->oid, w->top))
		object_mark(w, f->oid);
	if (dir != NULL && dir->walked)
		return DFS_WALK_PRUNE;
	if (dir != NULL)
		dir->walked = true;
	return DFS_WALK_ON;
}

static enum dfs_walk_next
visit(struct dfs_walk *tree, struct dfs_found *f)
{
	struct walk *w = (struct walk *)tree;

	if (w->rc == 0 && f->entry != NULL && w->objects != NULL && !w->only_dirs)
		w->rc = name_note(w, f->entry);
	if (w->rc != 0)
		return DFS_WALK_STOP;
	step_tell(w, "checking", w->n.file_nr + w->n.link_nr + w->n.dir_nr, 0);
	atime_prune_keep(&w->atimes, f->oid);
	if (f->entry != NULL)
		++*f->sum;
	if (f->entry == NULL || S_ISDIR(f->st.st_mode))
		return dir_visit(w, f);
	if (w->only_dirs)
		inode_mark(w, f->entry);
	else
		w->rc = file_visit(w, f);
	return w->rc == 0 ? DFS_WALK_ON : DFS_WALK_STOP;
}

static void
dir_leave(struct dfs_walk *tree, const struct dfs_found *dir)
{
	struct walk *w = (struct walk *)tree;

	w->n.dir_nr++;
	w->n.depth_max = MAX(w->n.depth_max, dir->depth);
	w->n.entries_max = MAX(w->n.entries_max, dir->own_sum);
	if (w->rc == 0 && !dir->failed)
		w->rc = note_damage(w, verify(w, dir->oid), "directory", dir->path);
}

static void
dir_fail(struct dfs_walk *tree, const char *path, int rc)
{
	struct walk *w = (struct walk *)tree;

	w->n.damaged_dir_nr += rc == EIO;
	if (rc == EIO && w->only_dirs) {
		walk_print(w, "repairing damaged directory: %s", path[0] != '\0' ? path : "/");
		w->was_hidden |= path[0] == '\0' && is_asked(w, DFS_CHECK_RELINK);
	} else if (w->rc == 0) {
		w->rc = note_damage(w, rc, "directory", path);
	}
}

int
walk_from(struct walk *w, daos_obj_id_t top, const char *path)
{
	struct dfs_inode *inode;
	dfs_obj_t *obj;
	int rc = inode_get(w->dfs, top, S_IFDIR, &inode);

	w->top = top;
	w->tree =
	    (struct dfs_walk){.raw = true, .visit = visit, .leave = dir_leave, .fail = dir_fail};
	if (rc == 0)
		rc = obj_new(w->dfs, inode, O_RDONLY, &obj);
	if (rc != 0) {
		dir_fail(&w->tree, path, rc);
		return w->rc;
	}
	rc = dfs_walk(w->dfs, obj, path, &w->tree);
	dfs_release(obj);
	return rc != 0 ? rc : w->rc;
}

/* --- one name --- */

/* Return EIO if a group of the directory is lost. The query for its size asks every group. */
static int
dir_probe(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_entry e = {.oid = oid, .mode = S_IFDIR};
	struct measure m;
	int rc = entry_measure(dfs, &e, &m);

	if (rc == 0)
		rc = dir_extension_read(dfs, oid, &e.oid);
	return rc == 0 && !daos_obj_id_is_nil(e.oid) ? entry_measure(dfs, &e, &m) : rc;
}

int
dfs_unlink_damaged(dfs_t *dfs, dfs_obj_t *parent, const char *name)
{
	struct dfs_entry e;
	int rc = name_prepare(dfs, &parent, name);

	if (rc == 0)
		rc = may_remove(dfs, parent->inode, name);
	if (rc == 0)
		rc = entry_read(slot_in(parent->inode, name), DAOS_TX_NONE, NULL, &e);
	if (rc != 0)
		return rc;
	rc = S_ISDIR(e.mode) ? dir_probe(dfs, e.oid) : file_probe(dfs, parent, name);
	if (rc != EIO)
		return rc != 0 ? rc : EEXIST;
	return name_remove(parent, name, &e);
}
