/*
 * The records of what a mount covers in the source.
 *
 * A mount point is left out like a pattern of --exclude, but the destination keeps its earlier
 * copy, and a restore needs the records of that. They no longer describe the source's directories,
 * so they are *frozen*: their directories get other ids. No run finds them then, and the first run
 * without the mount compares all that it covered.
 */
#include <errno.h>
#include <stdlib.h>

#include "cli/daos/mover/backup/backup.h"

enum { FROZEN_SIZE = 1 }; /* in the record of a directory whose id has been changed */

struct subtree {
	struct manifest *old;
	struct batch *batch;
	bool keeps, descends;
	uint64_t dir; /* the new id of the directory */
	uint32_t depth;
};

static uint64_t
frozen_id(uint64_t id)
{
	return hash_combine(id, FROZEN_SIZE);
}

/* Remove a record and those below it, and add their frozen forms if they are kept. */
static int
subtree_move(void *arg, const struct record *r)
{
	struct subtree t = *(struct subtree *)arg;
	struct record *moved = malloc(sizeof(*moved)); /* a deep tree would fill the stack */

	if (moved == NULL)
		return ENOMEM;
	*moved = *r;
	moved->type = 0;
	batch_add(t.batch, moved);
	moved->type = r->type;
	moved->dir = t.dir;
	if (S_ISDIR(r->type) && r->size != FROZEN_SIZE) {
		moved->size = FROZEN_SIZE;
		moved->sum = frozen_id(r->sum);
		t.descends = true;
	}
	if (t.keeps)
		batch_add(t.batch, moved);
	t.dir = moved->sum;
	free(moved);
	return S_ISDIR(r->type) && t.descends && ++t.depth <= FS_DEPTH_MAX
		   ? manifest_each(t.old, r->sum, subtree_move, &t)
		   : 0;
}

/* The copy follows the renames above it, except in a bucket and in a run without a base. */
static int
subtree_keep(const struct backup *b, const char *path, struct subtree t)
{
	const char *name = path_name(path);
	struct fs_node dir = {0};
	struct record r;
	int rc = fs_open_below(&b->new_top, path, (size_t)(name - path), &dir);

	if (rc != 0) /* the run reports what it cannot open */
		return rc == ETIMEDOUT ? rc : 0;
	t.keeps = true;
	t.dir = dir_id_of(dir.obj->oid);
	fs_close(&dir);
	if (b->dst.is_bucket || b->state.base == 0 ? record_at(t.old, path, strchr(path, 0), &r)
						   : manifest_find(t.old, t.dir, name, &r))
		rc = subtree_move(&t, &r);
	return rc;
}

bool
covered_before(struct manifest *m, const char *path)
{
	const struct notes *notes = manifest_notes(m);

	for (uint32_t i = 0; i < notes->nr; i++) {
		const char *point = note_mount_point(&notes->v[i]);

		if (point != NULL && strcmp(point, path) == 0)
			return true;
	}
	return false;
}

int
covered_records_keep(const struct backup *b, struct manifest *draft)
{
	const struct excludes *x = &b->copy.excludes;
	struct batch batch = {0};
	struct subtree t = {
	    .old = b->copy.manifest, .batch = &batch, .descends = walks_all(&b->state)};
	const struct notes *notes = t.old != NULL ? manifest_notes(t.old) : NULL;
	struct record r;
	int rc = 0;

	if (notes == NULL)
		return 0;
	for (uint32_t i = 0; rc == 0 && t.descends && i < notes->nr; i++) {
		const char *point = note_mount_point(&notes->v[i]);

		if (point != NULL && record_at(t.old, point, strchr(point, 0), &r))
			rc = subtree_move(&t, &r);
	}
	for (uint32_t i = 0; rc == 0 && i < x->nr; i++)
		if (x->v[i].is_mount)
			rc = subtree_keep(b, x->v[i].glob, t);
	/* If a directory above the mount has been renamed, the run can move entries out of it. */
	for (uint64_t i = 0; batch.nr > 0 && !b->dst.is_bucket && i < b->diff.nr; i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (c->kind != DFS_RENAMED)
			continue;
		r = (struct record){.dir = frozen_id(dir_id_of(c->old_dir))};
		snprintf(r.name, sizeof(r.name), "%s", path_name(c->old_path));
		batch_add(&batch, &r);
	}
	if (rc == 0)
		rc = manifest_error(t.old);
	if (rc == 0 || (rc == EUCLEAN && b->state.base == 0)) /* --full replaces a damaged one */
		rc = manifest_add(draft, &batch);
	batch_fini(&batch);
	return rc;
}
