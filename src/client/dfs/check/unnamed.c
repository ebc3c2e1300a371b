/* What the checker does with the objects that no directory refers to. */
#include <endian.h>
#include <inttypes.h>

#include <daos/common.h>

#include "client/dfs/check/checker.h"
#include "client/dfs/check/extension.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/core/layout.h"

static bool
is_leaked(const struct walk *w, const struct object *obj)
{
	return !obj->named && !usage_is_stand_ins(obj->oid) &&
	       !same_oid(obj->oid, w->dfs->root_oid) && !same_oid(obj->oid, w->dfs->super_oid);
}

static void
removal_refuse(struct walk *w, const char *owner)
{
	if (is_asked(w, DFS_CHECK_REMOVE))
		walk_print(w, "Nothing is removed: the objects may belong to a damaged %s", owner);
	w->flags &= ~(uint64_t)DFS_CHECK_REMOVE;
}

static int
leak_judge(struct walk *w, struct object *obj)
{
	const daos_obj_id_t extension = extension_of(w, obj->oid);
	enum leak_kind kind = LEAK_FOREIGN;
	char text[OID_TEXT];
	int rc = program_ranges_have(w->program_ranges, obj->oid)
		     ? 0
		     : leak_kind_of(w->dfs, obj->oid, &kind);

	obj->kind = kind;
	if (rc == EIO)
		rc = is_asked(w, DFS_CHECK_REPAIRS) ? damage_confirm(w) : 0;
	if (rc != 0 || !is_pending(w, reset_scope_of(obj->oid)) ||
	    (kind != LEAK_FOREIGN &&
	     (kind != LEAK_DIRECTORY || !is_asked(w, DFS_CHECK_REMOVE) || w->only_dirs)))
		return rc;
	rc = dkeys_each(w->dfs, obj->oid, NULL, NULL);
	if (rc == 0 && !daos_obj_id_is_nil(extension))
		rc = dkeys_each(w->dfs, extension, NULL, NULL);
	if (rc != EIO)
		return rc == E2BIG ? 0 : rc;
	if (kind == LEAK_FOREIGN) {
		obj->stays_lost = true;
		walk_print(w, "Object %s of a program has lost a part, which keeps giving errors",
			   oid_text(obj->oid, text));
	} else {
		removal_refuse(w, "directory without a name; relink it first");
		w->n.damaged_nr++;
	}
	return 0;
}

int
leaks_judge(struct walk *w)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		step_tell(w, "examining", i, w->object_nr);
		if (is_leaked(w, &w->objects[i]))
			rc = leak_judge(w, &w->objects[i]);
	}
	return rc;
}

static void
leak_count(struct walk *w, daos_obj_id_t oid)
{
	char text[OID_TEXT];

	if (is_asked(w, DFS_CHECK_PRINT))
		fprintf(w->asked->out, "oid[%" PRIu64 "]: %s\n", w->n.leaked_nr,
			oid_text(oid, text));
	w->n.leaked_nr++;
}

/* --- files --- */

static int
data_examine(struct walk *w, daos_obj_id_t array, enum array_state *state)
{
	const bool reads = *state == ARRAY_WHOLE && is_asked(w, DFS_CHECK_READ);
	int rc = reads ? array_chunks_read(w->dfs, array) : 0;

	if (rc == EIO || (rc == 0 && reads && older_members_differ(w, array, NULL)))
		*state = ARRAY_DAMAGED;
	return *state != ARRAY_WHOLE ? damage_confirm(w) : rc;
}

static void
unsized_keep(struct walk *w, daos_obj_id_t oid, const struct array_survey *s)
{
	char text[OID_TEXT];

	walk_print(w,
		   "File %s is not %s: its chunk size is unknown, and at least %" PRIu64
		   " (the container's is %" PRIu64 ")",
		   oid_text(oid, text), is_asked(w, DFS_CHECK_REMOVE) ? "removed" : "relinked",
		   s->longest, w->chunk_sizes.v[0]);
	w->n.unsized_nr++;
	w->n.unsafe_nr += s->state != ARRAY_WHOLE;
}

/* --- relinking --- */

/* Walk the directories that have no name, and mark what they hold. Only the top of such a tree then
 * gets a new name. */
static int
mark_detached(struct walk *w)
{
	char text[OID_TEXT];
	int rc = 0;

	w->was_hidden = true;
	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		const struct object *obj = &w->objects[i];

		oid_text(obj->oid, text);
		if (is_leaked(w, obj) && obj->kind == LEAK_DIRECTORY)
			rc = walk_from(w, obj->oid, text);
	}
	return rc;
}

/* Give a name to the inode in a side object. A file that has had hard links keeps its whole inode
 * there. */
static int
side_relink(struct walk *w, daos_obj_id_t oid)
{
	enum array_state state = ARRAY_WHOLE;
	struct slot side = {.key = "i"};
	struct dfs_entry e;
	int rc = object_open(w->dfs, oid, &side.oh);

	if (rc != 0)
		return rc;
	rc = entry_read(side, DAOS_TX_NONE, NULL, &e);
	daos_obj_close(side.oh, NULL);
	if (rc != 0 || (e.flags & E_FORWARD) != 0)
		return rc == EIO ? damage_confirm(w) : rc == ENOENT ? 0 : rc;
	if (entry_is_measured(&e) && (rc = array_state_of(w->dfs, &e, &state)) == 0)
		rc = data_examine(w, entry_array(&e), &state);
	w->n.unsafe_nr += state == ARRAY_DAMAGED;
	if (rc != 0 || state == ARRAY_DAMAGED)
		return rc;
	inode_mark(w, &e);
	leak_count(w, e.oid);
	e = (struct dfs_entry){.oid = e.oid, .mode = e.mode & S_IFMT, .flags = E_EXTENDED | E_LINK};
	rc = found_insert(w, &e, state);
	return rc == 0 ? name_note(w, &e) : rc;
}

/* Give an array a name. If it belonged to a migrated file, it becomes a file of its own. */
static int
array_relink(struct walk *w, const struct dfs_entry *e, enum array_state state)
{
	struct dfs_entry owner;
	struct place p;
	int rc = place_side_key(w->dfs, e->oid, OWNER_DKEY, &p);

	if (rc == 0 && entry_fetch(p.slot, DAOS_TX_NONE, NULL, &owner) == 0)
		rc = entry_punch(p.slot, DAOS_TX_NONE, &owner);
	place_put(w->dfs, &p);
	if (rc == 0)
		rc = chunk_announce(w->dfs, e->chunk_size);
	return rc == 0 ? found_insert(w, e, state) : rc;
}

/* Give a file a name if its chunk size is known. With a wrong chunk size it would have wrong
 * contents. */
static int
file_relink(struct walk *w, daos_obj_id_t oid)
{
	const bool is_given = same_oid(w->asked->oid, oid);
	struct dfs_entry e = entry_guess(w, oid);
	struct array_survey s;
	char text[OID_TEXT];
	int rc = array_survey(w->dfs, oid, 0, &s);

	if (rc != 0 || (rc = data_examine(w, oid, &s.state)) != 0)
		return rc;
	if (s.state == ARRAY_DAMAGED) {
		walk_print(w, "File %s is not relinked: it has lost a part", oid_text(oid, text));
		w->n.unsafe_nr++;
		return 0;
	}
	e.chunk_size = chunk_size_shown(&s, &w->chunk_sizes);
	if (is_given || (e.chunk_size == 0 && daos_obj_id_is_nil(w->asked->oid)))
		e.chunk_size = w->asked->chunk_size;
	if (e.chunk_size >= s.longest && e.chunk_size != 0)
		return array_relink(w, &e, s.state);
	unsized_keep(w, oid, &s);
	return 0;
}

static int
leak_relink(struct walk *w, const struct object *obj)
{
	struct dfs_entry e = entry_guess(w, obj->oid);
	int rc;

	if (obj->kind != LEAK_DIRECTORY)
		return obj->kind == LEAK_FILE ? file_relink(w, obj->oid) : 0;
	rc = dir_extension_test(w->dfs, obj->oid);
	if (rc != ENOENT && rc != EIO)
		return rc ?: extension_merge(w, obj->oid);
	entry_advance(&e); /* it is newer than a name in a detached cycle */
	return found_insert(w, &e, ARRAY_WHOLE) ?: name_note(w, &e);
}

/* --- removing --- */

/* The punch has no condition, because the lost part of an object could not answer one. */
int
object_remove(struct walk *w, daos_obj_id_t oid, bool has_names)
{
	daos_handle_t oh;
	int rc = daos_der2errno(daos_obj_open(w->coh, oid, DAOS_OO_RW, &oh, NULL));

	if (rc != 0)
		return rc;
	if (has_names)
		rc = leak_names_remove(w->dfs, oid);
	if (rc == EIO)
		rc = damage_confirm(w);
	if (rc == 0)
		rc = daos_der2errno(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	daos_obj_close(oh, NULL);
	return rc;
}

/* The first chunk is punched first, so that the rest cannot pass for a short file after a kill.
 * Then every group is punched, because the record of the used groups may be lost. */
int
remains_punch(struct walk *w, daos_obj_id_t oid)
{
	uint64_t first = htole64(1);
	daos_handle_t oh;
	daos_key_t dkey;
	int rc = object_open(w->dfs, oid, &oh);

	if (rc != 0)
		return rc;
	d_iov_set(&dkey, &first, sizeof(first));
	rc = daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL);
	if (rc == 0 || daos_der2errno(rc) == EIO)
		rc = dc_obj_punch_everywhere(oh);
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

/* Remove a file without a name. After a loss, it stays if its chunk size is unknown, because a
 * relink may have asked the user for that. */
static int
file_remove(struct walk *w, daos_obj_id_t oid)
{
	struct array_survey s;
	bool unsized;
	int rc = array_survey(w->dfs, oid, 0, &s);

	if (rc != 0)
		return rc;
	unsized = w->losses.loss_ver != 0 && chunk_size_shown(&s, &w->chunk_sizes) == 0;
	if (unsized || s.state != ARRAY_WHOLE)
		rc = data_examine(w, oid, &s.state);
	if (rc == 0 && unsized && s.state != ARRAY_DAMAGED) {
		unsized_keep(w, oid, &s);
		return 0;
	}
	if (rc == 0 && s.state != ARRAY_WHOLE)
		rc = remains_punch(w, oid);
	return rc == 0 ? object_remove(w, oid, false) : rc;
}

static int
leak_remove(struct walk *w, const struct object *obj)
{
	const daos_obj_id_t extension = extension_of(w, obj->oid);
	const bool is_dir = obj->kind == LEAK_DIRECTORY;
	int rc = 0;

	if (obj->kind == LEAK_FILE)
		return file_remove(w, obj->oid);
	if (is_dir && !daos_obj_id_is_nil(extension) &&
	    (rc = object_remove(w, extension, true)) == 0)
		rc = object_remove(w, dir_header_oid(extension), false);
	return rc == 0 ? object_remove(w, obj->oid, is_dir) : rc;
}

/* --- all of them --- */

static int
leak_handle(struct walk *w, const struct object *obj)
{
	/* A check that only looks has not examined the object, or what it refers to. */
	w->n.unsafe_nr += !is_asked(w, DFS_CHECK_REMOVE | DFS_CHECK_RELINK) && obj->oid.lo != 0 &&
			  !oid_is_dir_header(obj->oid) && obj->kind != LEAK_FOREIGN &&
			  reset_scope_of(obj->oid) != RESET_SCOPE_NR;
	if (obj->kind == LEAK_FOREIGN && !is_asked(w, DFS_CHECK_FOREIGN)) {
		w->n.foreign_nr++;
		return 0;
	}
	if (obj->kind != LEAK_SIDE) /* that is no file */
		leak_count(w, obj->oid);
	if (is_asked(w, DFS_CHECK_REMOVE))
		return leak_remove(w, obj);
	return is_asked(w, DFS_CHECK_RELINK) ? leak_relink(w, obj) : 0;
}

int
leaks_handle(struct walk *w)
{
	const bool relinks = is_asked(w, DFS_CHECK_RELINK);
	const struct object *given = object_find(w, w->asked->oid);
	int rc = relinks ? mark_detached(w) : 0;

	if (rc == 0 && !daos_obj_id_is_nil(w->asked->oid) && (given == NULL || given->named))
		return ESRCH;
	if (w->n.damaged_dir_nr + w->n.damaged_link_nr > 0)
		removal_refuse(w, w->n.damaged_dir_nr > 0 ? "directory" : "file with hard links");
	if (rc == 0) /* the snapshot would keep what is removed */
		rc = objects_release(w);
	for (size_t i = 0; rc == 0 && relinks && i < w->object_nr; i++) {
		const struct object *obj = &w->objects[i];

		if (is_leaked(w, obj) && obj->kind == LEAK_SIDE && !oid_is_dir_header(obj->oid))
			rc = side_relink(w, obj->oid);
	}
	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		step_tell(w, relinks ? "relinking" : "finishing", i, w->object_nr);
		if (is_leaked(w, &w->objects[i]))
			rc = leak_handle(w, &w->objects[i]);
	}
	return rc;
}
