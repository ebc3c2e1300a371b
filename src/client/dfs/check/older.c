/*
 * Repairs after a loss in which a directory has continued with an outdated replica (an older copy),
 * while the objects around it are newer. A file may since have outgrown its entry, or been migrated
 * or deleted, and a directory may have widened.
 */
#include <stdlib.h>

#include <daos/common.h>

#include "base/hlc.h"
#include "client/dfs/attr/attr.h"
#include "client/dfs/check/checker.h"
#include "client/dfs/inode/guard.h"

/* --- migrated and deleted files --- */

struct migrated {
	daos_obj_id_t file; /* the first member */
	daos_obj_id_t array;
};

static bool
may_have_owner(const struct walk *w, daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE &&
	       (oid.hi & OID_FMT_PLACEMENT_MARK) != 0 &&
	       object_find(w, side_oid(w->dfs->super_oid, oid)) != NULL;
}

int
migrations_list(struct walk *w)
{
	size_t nr = 0;
	int rc = 0;

	for (size_t i = 0; w->losses.loss_ver != 0 && i < w->object_nr; i++)
		nr += may_have_owner(w, w->objects[i].oid);
	free(w->migrated);
	w->migrated_nr = 0;
	w->migrated = calloc(nr + 1, sizeof(*w->migrated));
	if (w->migrated == NULL)
		return ENOMEM;
	for (size_t i = 0; rc == 0 && nr > 0 && i < w->object_nr; i++) {
		const daos_obj_id_t array = w->objects[i].oid;
		struct dfs_entry owner;
		struct place p;

		if (!may_have_owner(w, array))
			continue;
		rc = place_side_key(w->dfs, array, OWNER_DKEY, &p);
		if (rc == 0 && (rc = entry_fetch(p.slot, DAOS_TX_NONE, NULL, &owner)) == 0)
			w->migrated[w->migrated_nr++] = (struct migrated){owner.oid, array};
		place_put(w->dfs, &p);
		rc = rc == ENOENT || rc == EIO ? 0 : rc;
	}
	qsort(w->migrated, w->migrated_nr, sizeof(*w->migrated), object_cmp);
	return rc;
}

static bool
may_predate_loss(const struct walk *w, const struct dfs_entry *e)
{
	return w->losses.older_to != 0 &&
	       !time_after(e->ctime, time_of_ns(hlc_to_ns(w->losses.older_to)));
}

/* Report a file that was migrated before the loss. A migration writes all data again and keeps the
 * file's times, so only obj_hlc shows when that was. */
static void
migration_report(struct walk *w, const struct dfs_found *f, const struct dfs_entry *e)
{
	const time_t written = time_of_ns(hlc_to_ns(e->obj_hlc)).tv_sec;
	char text[TIME_TEXT];
	struct tm tm;

	if ((e->flags & E_MIGRATED) == 0 || !may_predate_loss(w, e) ||
	    e->obj_hlc > w->losses.older_to)
		return;
	strftime(text, sizeof(text), "%F %T UTC", gmtime_r(&written, &tm));
	walk_print(w, "migrated file whose data was written at %s: %s", text, f->path);
	w->n.migrated_nr++;
}

/* Report an empty file that may have been deleted. Nothing tells it from one that was truncated to
 * nothing, so the name stays. A repair stores the file's time, which would go back when aggregation
 * forgets the deletion. */
static void
deletion_report(struct walk *w, const struct dfs_found *f, const struct dfs_entry *e)
{
	struct dfs_inode *inode;
	struct measure m;

	if (!may_predate_loss(w, e) || entry_measure(w->dfs, e, &m) != 0 || m.size != 0)
		return;
	walk_print(w, "empty file that may have been deleted or replaced: %s", f->path);
	w->n.emptied_nr++;
	if (!is_asked(w, DFS_CHECK_UNLINK | DFS_CHECK_RELINK) ||
	    inode_lookup(w->dfs, f->parent->inode, f->name, NULL, &(struct dfs_entry){0}, &inode) !=
		0)
		return;
	file_times_store(w->dfs, inode);
	inode_put(w->dfs, inode);
}

/* Check that the entry's array still exists. If a migration has freed it, the file would read as
 * empty, and so counts as damaged. */
static int
array_check(struct walk *w, const struct dfs_found *f, const struct dfs_entry *e)
{
	const struct migrated *m =
	    bsearch(&e->oid, w->migrated, w->migrated_nr, sizeof(*m), object_cmp);
	char text[OID_TEXT];

	if (object_find(w, entry_array(e)) != NULL) {
		migration_report(w, f, e);
		return 0;
	}
	if (m == NULL) {
		deletion_report(w, f, e);
		return 0;
	}
	walk_print(w, "A migration has moved the data of %s to %s", f->path,
		   oid_text(m->array, text));
	return EIO;
}

int
first_array_free(struct walk *w, const struct dfs_entry *e)
{
	if (w->losses.loss_ver == 0 || same_oid(entry_array(e), e->oid) ||
	    object_find(w, e->oid) == NULL)
		return 0;
	return remains_punch(w, e->oid);
}

/* --- small files --- */

static int
array_adopt(struct walk *w, const struct dfs_found *f, struct dfs_entry *e)
{
	const struct dfs_entry old = *e;
	const bool is_link = (f->entry->flags & E_LINK) != 0;
	struct place side;
	int rc = place_side(w->dfs, e->oid, &side);

	entry_promote(e);
	entry_advance(e);
	if (rc == 0)
		rc = entry_store_over(is_link ? side.slot : slot_in(f->parent->inode, f->name),
				      DAOS_TX_NONE, &old, e, NULL);
	place_put(w->dfs, &side);
	return rc;
}

/* Check a small file that also has an array. The array's bytes would appear in the file's holes
 * once it grows. They replace the older contents of the entry, unless a part of them is missing. */
static int
small_check(struct walk *w, const struct dfs_found *f, struct dfs_entry *e)
{
	struct array_survey s;
	int rc;

	if (object_find(w, entry_array(e)) == NULL)
		return 0;
	rc = array_survey(w->dfs, entry_array(e), e->chunk_size, &s);
	if (rc != 0 || (s.state == ARRAY_WHOLE && s.nr == 0))
		return rc;
	walk_print(w, "file whose entry is older than its data: %s", f->path);
	if (!is_asked(w, DFS_CHECK_RELINK)) {
		w->n.damaged_nr++;
		return 0;
	}
	if (s.state != ARRAY_DAMAGED && (s.has_first || e->body_len == 0))
		return array_adopt(w, f, e);
	return damage_confirm(w) ?: remains_punch(w, entry_array(e));
}

int
older_entry_check(struct walk *w, const struct dfs_found *f, struct dfs_entry *e)
{
	if (w->losses.loss_ver == 0 || !S_ISREG(e->mode))
		return 0;
	return (e->flags & E_SMALL) != 0 ? small_check(w, f, e) : array_check(w, f, e);
}

/* Nobody keeps history for a former owner. If an erasure-coded group has gone on with its copy, the
 * members can therefore disagree on what was truncated since. */
bool
older_members_differ(const struct walk *w, daos_obj_id_t array, const struct dfs_entry *e)
{
	return (e != NULL ? may_predate_loss(w, e) && entry_is_measured(e)
			  : w->losses.older_to != 0) &&
	       class_is_ec(daos_obj_id2class(array)) &&
	       daos_obj_verify(w->coh, array, w->epoch) == -DER_MISMATCH;
}

/* --- extensions --- */

struct merge {
	struct walk *w;
	struct dfs_inode *extension, *base;
};

/* Move a name from the extension to the base. If the base has that name already, the file is named
 * after its id. */
static int
name_merge(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	const struct merge *m = arg;
	char name[DFS_MAX_NAME + 1], id[OID_TEXT];
	struct dfs_entry e;
	struct slot from;
	int rc;

	snprintf(name, sizeof(name), "%.*s", (int)dkey->iov_len, (const char *)dkey->iov_buf);
	from = slot_in(m->extension, name);
	rc = name_move(m->w->dfs, from, slot_in(m->base, name));
	if (rc == EEXIST && (rc = entry_read(from, DAOS_TX_NONE, NULL, &e)) == 0) {
		walk_print(m->w, "A second file named %s is now called %s", name,
			   oid_text(e.oid, id));
		rc = name_move(m->w->dfs, from, slot_in(m->base, id));
	}
	return rc == ENOENT ? 0 : rc;
}

/* If the extension became a directory of its own, it would get the new names of its base at the
 * next widening. */
int
extension_merge(struct walk *w, daos_obj_id_t extension)
{
	struct merge m = {.w = w};
	int rc = inode_get(w->dfs, extension, S_IFDIR, &m.extension);

	if (rc != 0)
		return rc;
	rc = inode_get(w->dfs, dir_with_groups(extension, 1), S_IFDIR, &m.base);
	if (rc == 0) {
		rc = dkeys_each(w->dfs, extension, name_merge, &m);
		inode_put(w->dfs, m.base);
	}
	inode_put(w->dfs, m.extension);
	w->n.former_nr++; /* the base may need a name now */
	if (rc == 0)
		rc = object_remove(w, extension, false);
	return rc == 0 ? object_remove(w, dir_header_oid(extension), false) : rc;
}
