/* The checker's list of all objects. It is in memory, at 24 bytes for each. */
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/check/checker.h"
#include "client/dfs/core/snapshots.h"

/* By this name a run finds the snapshot that a killed one has left. */
#define SNAPSHOT_NAME "daos-filesystem-check"

enum { OID_PAGE = 1024 };

int
object_cmp(const void *a, const void *b)
{
	const daos_obj_id_t *x = a, *y = b; /* the first member */

	if (x->hi != y->hi)
		return x->hi < y->hi ? -1 : 1;
	return x->lo < y->lo ? -1 : x->lo > y->lo;
}

struct object *
object_find(const struct walk *w, daos_obj_id_t oid)
{
	if (w->object_nr == 0)
		return NULL;
	return bsearch(&oid, w->objects, w->object_nr, sizeof(*w->objects), object_cmp);
}

static int
objects_read(struct walk *w, daos_handle_t oit)
{
	daos_anchor_t anchor = {0};
	daos_obj_id_t oids[OID_PAGE];
	size_t room = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OID_PAGE;
		int rc = daos_oit_list(oit, oids, &nr, &anchor, NULL);

		if (rc != 0)
			return daos_der2errno(rc);
		if (w->object_nr + nr > room) {
			struct object *more;

			room += room / 2 + OID_PAGE;
			more = reallocarray(w->objects, room, sizeof(*more));
			if (more == NULL)
				return ENOMEM;
			w->objects = more;
		}
		for (uint32_t i = 0; i < nr; i++)
			w->objects[w->object_nr++] = (struct object){.oid = oids[i]};
		step_tell(w, "listing", w->object_nr, 0);
	}
	return 0;
}

/* Mark each extension and its header as named, because they count as a part of their base. The base
 * may be empty, and so not be listed. */
static int
extensions_fold(struct walk *w)
{
	for (size_t i = 0; i < w->object_nr; i++) {
		const daos_obj_id_t oid = w->objects[i].oid,
				    base = dir_with_groups(dir_of_header(oid), 1);
		struct object *header = object_find(w, dir_header_oid(base));
		daos_obj_id_t extension;
		int rc;

		if (!usage_is_directory(base) || dir_group_nr(oid) == 1 || header == NULL)
			continue;
		rc = dir_extension_read(w->dfs, base, &extension);
		if (rc != 0 && rc != EIO)
			return rc;
		w->objects[i].named = rc == EIO || same_oid(extension, dir_of_header(oid));
		header->extension_group_nr = dir_group_nr(extension);
	}
	return 0;
}

daos_obj_id_t
extension_of(const struct walk *w, daos_obj_id_t dir)
{
	const struct object *header = object_find(w, dir_header_oid(dir));

	return header != NULL && header->extension_group_nr != 0
		   ? dir_with_groups(dir, header->extension_group_nr)
		   : (daos_obj_id_t){0};
}

static int
empty_bases_add(struct walk *w)
{
	size_t nr = w->object_nr;

	for (size_t i = 0; i < w->object_nr; i++) {
		const daos_obj_id_t base = dir_of_header(w->objects[i].oid);
		struct object *more;

		if (w->objects[i].extension_group_nr == 0 || object_find(w, base) != NULL)
			continue;
		more = reallocarray(w->objects, nr + 1, sizeof(*more));
		if (more == NULL)
			return ENOMEM;
		w->objects = more;
		more[nr++] = (struct object){.oid = base};
	}
	if (nr > w->object_nr)
		qsort(w->objects, w->object_nr = nr, sizeof(*w->objects), object_cmp);
	return 0;
}

int
objects_release(struct walk *w)
{
	const daos_epoch_range_t range = {w->epoch, w->epoch};

	w->epoch = 0;
	return range.epr_lo != 0 ? daos_der2errno(daos_cont_destroy_snap(w->coh, range, NULL)) : 0;
}

static int
snapshot_renew(struct walk *w)
{
	int rc = snapshot_find(w->coh, SNAPSHOT_NAME, &w->epoch);

	if (rc == 0)
		rc = objects_release(w);
	if (rc != 0 && rc != ENOENT)
		return rc;
	return daos_der2errno(daos_cont_create_snap_opt(
	    w->coh, &w->epoch, SNAPSHOT_NAME, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL));
}

int
objects_list(struct walk *w)
{
	daos_handle_t oit;
	int rc = snapshot_renew(w);

	w->object_nr = 0;
	if (rc == 0)
		rc = daos_der2errno(daos_oit_open(w->coh, w->epoch, &oit, NULL));
	if (rc != 0)
		return rc;
	rc = objects_read(w, oit);
	daos_oit_close(oit, NULL);
	if (w->object_nr > 0)
		qsort(w->objects, w->object_nr, sizeof(*w->objects), object_cmp);
	if (rc == 0) /* the listing may have waited for ranks */
		rc = losses_renew(w);
	if (rc == 0)
		rc = extensions_fold(w);
	return rc == 0 ? empty_bases_add(w) : rc;
}

void
object_mark(const struct walk *w, daos_obj_id_t oid)
{
	struct object *obj = object_find(w, oid);

	if (obj != NULL)
		obj->named = true;
}

void
inode_mark(const struct walk *w, const struct dfs_entry *e)
{
	object_mark(w, e->oid);
	object_mark(w, side_oid(w->dfs->super_oid, e->oid));
	object_mark(w, entry_array(e));
	object_mark(w, side_oid(w->dfs->super_oid, entry_array(e)));
}
