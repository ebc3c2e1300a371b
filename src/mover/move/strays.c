/*
 * The objects of a POSIX container to which no name leads. A program has stored them beside the
 * files, or they are the remains of removed files. The copy of a tree leaves them behind.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/compare.h"
#include "base/hash.h"
#include "base/ids/usage.h"
#include "base/mem.h"
#include "mover/move/move.h"

enum { STRAYS_SHOWN = 3 };

struct search {
	struct moving *moving;
	struct fs fs;
	struct progress progress;
	uint64_t *named; /* the keys of the tree's objects */
	size_t named_nr;
	uint32_t room;
	daos_obj_id_t page[OID_PAGE];
	uint64_t stray_nr;
	char shown[STRAYS_SHOWN * (OID_TEXT_LEN + 2)];
};

/* The key by which an object is sought. It leaves out the class, because the parts of a widened
 * directory differ in nothing else. */
static uint64_t
key_of(daos_obj_id_t oid)
{
	return hash_combine(hash_u64(oid.lo),
			    (uint64_t)daos_obj_id2type(oid) << 32 | (uint32_t)oid.hi);
}

static int
named_add(struct search *s, daos_obj_id_t oid)
{
	if (mem_grow(&s->named, NULL, &s->room, s->named_nr + 1, sizeof(*s->named)) != 0)
		return ENOMEM;
	s->named[s->named_nr++] = key_of(oid);
	return entries_tell(&s->progress, s->named_nr);
}

static int
entry_look(const struct fs_level *l, struct fs_entry *e)
{
	int rc = fs_stat(&l->dir, e->name, &e->st);

	if (rc == 0)
		rc = named_add(l->visitor->arg, fs_object_id(l->dir.fs, &e->st));
	return rc == 0 && S_ISDIR(e->st.st_mode) ? FS_LATER : rc;
}

/* Collect the objects that the tree names, and the two roots, which are the superblock and the top
 * directory. */
static int
named_collect(struct search *s)
{
	const struct daos_prop_co_roots *roots;
	const struct daos_prop_entry *prop =
	    daos_prop_entry_get(s->moving->props, DAOS_PROP_CO_ROOTS);
	const struct fs_visitor visitor = {.look = entry_look, .later = fs_walk_into, .arg = s};
	scoped_node top = {0};
	int rc = prop != NULL ? fs_open_path(&s->fs, "/", &top) : EPROTO;

	for (int i = 0; rc == 0 && i < 2; i++) {
		roots = prop->dpe_val_ptr;
		rc = named_add(s, roots->cr_oids[i]);
	}
	if (rc == 0)
		rc = fs_walk(&top, NULL, &visitor);
	if (rc == 0)
		qsort(s->named, s->named_nr, sizeof(*s->named), compare_u64);
	return remote_der(s->fs.remote, rc);
}

static int
object_judge(void *arg, uint32_t lane, uint64_t idx)
{
	struct search *s = arg;
	const daos_obj_id_t oid = s->page[idx];
	const uint64_t key = key_of(oid);
	char text[OID_TEXT_LEN];
	bool is_internal = false;
	int rc = 0;

	if (bsearch(&key, s->named, s->named_nr, sizeof(key), compare_u64) != NULL ||
	    (source_is_ours(s->fs.remote) && usage_is_stand_ins(oid)))
		return 0;
	if (source_is_ours(s->fs.remote))
		rc = source_object_is_internal(&s->fs, oid, &is_internal);
	if (rc == 0 && !is_internal && s->stray_nr++ < STRAYS_SHOWN) {
		const size_t len = strlen(s->shown);

		oid_text(oid, text);
		snprintf(s->shown + len, sizeof(s->shown) - len, "%s%s", len > 0 ? ", " : "", text);
	}
	return rc;
}

static int
objects_judge(struct search *s, daos_epoch_t epoch)
{
	const struct objects_source src = source_objects(&s->moving->src, epoch);
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OID_PAGE;

		rc = end_is_deferred() ? -DER_CANCELED : src.ops->list(&src, s->page, &nr, &anchor);
		if (rc == 0)
			rc = lanes_run(nr, FS_LANE_NR, object_judge, s);
	}
	return rc;
}

int
strays_find(struct moving *g, daos_epoch_t epoch)
{
	struct search s = {
	    .moving = g,
	    .progress = g->move->ui->progress_begin(g->move->ui, cont_name(g->cont), "entries")};
	int rc = source_mount(g, g->is_live ? 0 : epoch, &s.fs);

	if (rc == 0) {
		rc = named_collect(&s);
		if (rc == 0)
			rc = objects_judge(&s, epoch);
		remote_unmount(&s.fs);
	}
	progress_clear(&s.progress);
	free(s.named);
	if (rc != 0)
		return move_fail(g->move, g->cont, rc,
				 "cannot tell whether it has objects beside its files: %s; "
				 "--ignore-objects does not look for them",
				 d_errdesc(rc));
	if (s.stray_nr == 0)
		return 0;
	return move_fail(g->move, g->cont, -DER_NOTSUPPORTED,
			 "%" PRIu64
			 " of its objects (%s%s) belong to no file, and cannot be moved; "
			 "if no program keeps data in them, leave them out with --ignore-objects",
			 s.stray_nr, s.shown, s.stray_nr > STRAYS_SHOWN ? ", ..." : "");
}
