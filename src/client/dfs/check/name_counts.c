/*
 * Checking the number of names of each inode. After a loss, a directory may have continued with an
 * outdated replica, and then has names that were since renamed or removed. Removing such a name
 * would free the data of the remaining ones.
 */
#include <stdlib.h>

#include "client/dfs/check/checker.h"

#define SERIAL_OF_LINK UINT64_MAX /* a file never goes back from hard links to a plain entry */

struct name_note {
	daos_obj_id_t oid; /* the first member */
	uint64_t serial;
	bool is_kept; /* in the first note of an inode: the walk has met its newest name */
};

static uint64_t
serial_of(const struct dfs_entry *e)
{
	return (e->flags & E_LINK) != 0 ? SERIAL_OF_LINK : e->serial;
}

int
name_note(struct walk *w, const struct dfs_entry *e)
{
	if (w->name_nr == w->name_room) {
		const size_t room = w->name_room + w->name_room / 2 + 64;
		struct name_note *more = reallocarray(w->names, room, sizeof(*more));

		if (more == NULL)
			return ENOMEM;
		w->names = more;
		w->name_room = room;
	}
	w->names[w->name_nr++] = (struct name_note){.oid = e->oid, .serial = serial_of(e)};
	return 0;
}

/* By id, and the newest first. */
static int
note_cmp(const void *a, const void *b)
{
	const struct name_note *x = a, *y = b;

	return object_cmp(a, b) ?: x->serial > y->serial ? -1 : x->serial < y->serial;
}

/* Sort the notes, and keep only those of inodes with hard links or several names. */
static void
notes_reduce(struct walk *w)
{
	struct name_note *v = w->names;
	size_t nr = 0;

	if (w->name_nr > 0)
		qsort(v, w->name_nr, sizeof(*v), note_cmp);
	for (size_t i = 0; i < w->name_nr; i++)
		if (v[i].serial == SERIAL_OF_LINK ||
		    (nr > 0 && same_oid(v[i].oid, v[nr - 1].oid)) ||
		    (i + 1 < w->name_nr && same_oid(v[i].oid, v[i + 1].oid)))
			v[nr++] = v[i];
	w->name_nr = nr;
}

/* --- the walks --- */

enum dfs_walk_next
names_walk_next(struct walk *w, const struct dfs_found *f)
{
	struct object *dir =
	    f->entry == NULL || S_ISDIR(f->st.st_mode) ? object_find(w, f->oid) : NULL;

	step_tell(w, "counting names", w->name_nr, 0);
	if (w->rc != 0)
		return DFS_WALK_STOP;
	if (dir != NULL && dir->walked)
		return DFS_WALK_PRUNE;
	if (dir != NULL)
		dir->walked = true;
	return DFS_WALK_ON;
}

static enum dfs_walk_next
note_visit(struct dfs_walk *tree, struct dfs_found *f)
{
	struct walk *w = (struct walk *)tree;

	if (w->rc == 0 && f->entry != NULL)
		w->rc = name_note(w, f->entry);
	return names_walk_next(w, f);
}

/* Return the first, and so the newest, note of a plain entry's inode. Returns NULL for a hard link,
 * and for an inode with only one name. */
static struct name_note *
newest_find(const struct walk *w, const struct dfs_entry *e)
{
	struct name_note *newest =
	    bsearch(&e->oid, w->names, w->name_nr, sizeof(*newest), object_cmp);

	if (newest == NULL || (e->flags & E_LINK) != 0)
		return NULL;
	while (newest > w->names && same_oid(newest[-1].oid, e->oid))
		newest--;
	return newest;
}

static bool
is_former(struct name_note *newest, const struct dfs_entry *e)
{
	if (newest->is_kept || serial_of(e) < newest->serial)
		return true;
	newest->is_kept = true;
	return false;
}

static enum dfs_walk_next
former_visit(struct dfs_walk *tree, struct dfs_found *f)
{
	struct walk *w = (struct walk *)tree;
	const bool removes = is_asked(w, DFS_CHECK_RELINK);
	struct name_note *newest = w->rc == 0 && f->entry != NULL ? newest_find(w, f->entry) : NULL;

	if (newest == NULL || !is_former(newest, f->entry))
		return names_walk_next(w, f);
	if (newest->serial == SERIAL_OF_LINK) {
		w->rc = link_name_restore(w, f);
		return names_walk_next(w, f);
	}
	walk_print(w, "%sformer name of a %s that has another: %s", removes ? "unlinking " : "",
		   S_ISDIR(f->st.st_mode) ? "directory" : "file", f->path);
	if (removes) {
		w->rc = name_remove(f->parent, f->name, f->entry);
		w->n.former_nr++;
	} else {
		w->n.damaged_nr++;
	}
	return names_walk_next(w, f);
}

/* Damaged directories are no error here, because the first walk has reported them. */
static void
dir_fail(struct dfs_walk *tree, const char *path, int rc)
{
	struct walk *w = (struct walk *)tree;

	if (w->rc == 0 && (rc != EIO || w->n.damaged_dir_nr == 0))
		w->rc = rc;
}

int
names_walk(struct walk *w, enum dfs_walk_next (*visit)(struct dfs_walk *, struct dfs_found *))
{
	int rc;

	for (size_t i = 0; i < w->object_nr; i++)
		w->objects[i].walked = false;
	w->tree = (struct dfs_walk){.raw = true, .visit = visit, .fail = dir_fail};
	rc = dfs_walk(w->dfs, w->dfs->root, "", &w->tree);
	return rc != 0 ? rc : w->rc;
}

int
name_counts_check(struct walk *w)
{
	bool has_former = false;
	int rc;

	notes_reduce(w);
	if (w->name_nr == 0)
		return 0;
	w->name_nr = 0; /* the run has moved and removed names since it noted them */
	rc = names_walk(w, note_visit);
	notes_reduce(w);
	for (size_t first = 0, end = 0; rc == 0 && first < w->name_nr; first = end) {
		uint32_t link_nr = 0;

		for (; end < w->name_nr && same_oid(w->names[end].oid, w->names[first].oid); end++)
			link_nr += w->names[end].serial == SERIAL_OF_LINK;
		has_former |= link_nr < end - first;
		if (link_nr > 0)
			rc = link_count_check(w, w->names[first].oid, link_nr);
	}
	return rc == 0 && has_former ? names_walk(w, former_visit) : rc;
}
