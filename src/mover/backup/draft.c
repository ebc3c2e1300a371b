/*
 * The draft, which is the manifest of an unfinished run (backup.h has the terms). It begins as that
 * of the base without all that has changed, and gains a record for each entry that is sent. What
 * has no record is still to be sent, even if its size and time match.
 */
#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "mover/backup/backup.h"

int
manifest_reopen(const struct backup *b, uint64_t id, struct manifest **m)
{
	manifest_close(*m);
	*m = NULL;
	return id != 0 ? manifest_open(&b->dst_top, id, m) : 0;
}

int
patterns_adopt(struct backup *b, const struct notes *notes)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < notes->nr; i++)
		if (notes->v[i].kind == NOTE_PATTERN)
			rc = excludes_add(&b->copy.excludes, notes->v[i].text);
	return rc;
}

bool
patterns_differ(const struct backup *b, struct manifest *m)
{
	const struct notes *notes = m != NULL ? manifest_notes(m) : &(struct notes){0};
	const struct excludes *x = &b->copy.excludes;
	uint32_t nr = 0;

	for (uint32_t i = 0; i < notes->nr; i++)
		if (notes->v[i].kind == NOTE_PATTERN &&
		    (nr == x->nr || strcmp(notes->v[i].text, x->v[nr++].text) != 0))
			return true;
	return nr != x->nr;
}

/* --- records that no longer hold --- */

static uint64_t
change_nr(const struct backup *b)
{
	return b->diff.nr + b->omitted_nr;
}

/* Remove the records of the entries that have changed. A directory that stays in its place keeps
 * its record, which leads to those of its entries. */
static int
changes_remove(const struct backup *b, struct manifest *m)
{
	struct batch batch = {0};
	int rc;

	for (uint64_t i = 0; i < change_nr(b); i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (c->old_path != NULL && !(S_ISDIR(c->type) && c->kind == DFS_STAYED))
			batch_remove(&batch, dir_id_of(c->old_dir), path_name(c->old_path));
	}
	rc = manifest_add(m, &batch);
	batch_fini(&batch);
	return rc;
}

/* A directory of the manifest, under its new path. */
struct pruning {
	const struct backup *b;
	struct manifest *m;
	struct batch *batch;
	const char *path;
	uint32_t depth;
};

static int
record_prune(void *arg, const struct record *r)
{
	struct pruning p = *(struct pruning *)arg;
	char *path;
	int rc = 0;

	if (asprintf(&path, "%s%s%s", p.path, p.path[0] != '\0' ? "/" : "", r->name) < 0)
		return ENOMEM;
	p.path = path;
	if (copy_omits_path(&p.b->copy, path, S_ISDIR(r->type)) != OMIT_NOT)
		batch_remove(p.batch, r->dir, r->name);
	if (S_ISDIR(r->type) && ++p.depth <= FS_DEPTH_MAX)
		rc = manifest_each(p.m, r->sum, record_prune, &p);
	free(path);
	return rc;
}

/* Remove the records of the entries that are now left out. New patterns, or a new path of a
 * directory, can leave out entries that have not changed. */
static int
omitted_remove(const struct backup *b, struct manifest *m)
{
	struct batch batch = {0};
	int rc = 0;

	for (uint64_t i = 0; rc == 0 && i < change_nr(b); i++) {
		const struct dfs_change *c = &b->diff.changes[i];
		struct pruning p = {.b = b, .m = m, .batch = &batch, .path = c->path};

		if (c->path[0] == '\0' ? patterns_differ(b, m)
				       : S_ISDIR(c->type) && c->kind == DFS_RENAMED)
			rc = manifest_each(m, dir_id_of(c->oid), record_prune, &p);
	}
	if (rc == 0)
		rc = manifest_add(m, &batch);
	batch_fini(&batch);
	return rc;
}

/* --- notes --- */

/* Carry a note of the last run over, with its path adjusted for the renames above its entry. The
 * note of an entry that has changed is dropped, because the run makes a new one if it is still
 * needed. */
static int
note_carry(const struct backup *b, const struct note *n, struct notes *to)
{
	const char *new_head = "";
	size_t head_len = 0;
	char *path;
	int rc = 0;

	for (uint64_t i = 0; i < change_nr(b); i++) {
		const struct dfs_change *c = &b->diff.changes[i];
		const size_t len = c->old_path != NULL ? strlen(c->old_path) : 0;

		if (c->old_path == NULL || strncmp(c->old_path, n->text, len) != 0)
			continue;
		if (n->text[len] == '\0')
			return 0;
		if (n->text[len] == '/' && len > head_len) {
			head_len = len;
			new_head = c->path;
		}
	}
	if (asprintf(&path, "%s%s", new_head, n->text + head_len) < 0)
		return ENOMEM;
	if (copy_omits_path(&b->copy, path, n->kind == NOTE_LINK) != OMIT_EXCLUDED)
		rc = notes_add(to, n->kind, path);
	free(path);
	return rc;
}

/* Note the properties and attributes of the source container, for a restore that creates a
 * container. Not every user may read the properties. */
static int
settings_note(const struct backup *b, struct notes *notes)
{
	json_auto_t *all = NULL, *settings = NULL;
	int rc = settings_get(b->src.t.coh, true, &all);
	const char *name;
	json_t *value;
	char *text;

	if (rc == -DER_NO_PERM)
		rc = settings_get(b->src.t.coh, false, &all);
	if (rc != 0)
		return rc == -DER_NO_PERM ? 0 : daos_der2errno(rc);
	settings = settings_numbers_only(all);
	json_object_set_new(settings, "container_attributes", json_object());
	json_object_foreach (json_object_get(all, "attributes"), name, value)
		if (strncmp(name, LOCK_PREFIX, strlen(LOCK_PREFIX)) != 0)
			json_object_set(json_object_get(settings, "container_attributes"), name,
					value);
	side_defaults_add(&b->src, settings);
	text = json_dumps(settings, JSON_COMPACT);
	rc = text == NULL ? ENOMEM : notes_add(notes, NOTE_SETTINGS, text);
	free(text);
	return rc;
}

static int
notes_renew(const struct backup *b, struct notes *old)
{
	struct notes notes = {0};
	int rc = settings_note(b, &notes);

	for (uint32_t i = 0; rc == 0 && i < b->copy.excludes.nr; i++)
		rc = notes_add(&notes, NOTE_PATTERN, b->copy.excludes.v[i].text);
	for (uint32_t i = 0; rc == 0 && i < old->nr; i++)
		if (old->v[i].kind > NOTE_PATTERN)
			rc = note_carry(b, &old->v[i], &notes);
	for (uint64_t i = b->diff.nr; rc == 0 && i < change_nr(b); i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (c->kind != DFS_REMOVED &&
		    copy_omits_path(&b->copy, c->path, S_ISDIR(c->type)) == OMIT_RESERVED)
			rc = notes_add(&notes, NOTE_RESERVED, c->path);
	}
	notes_fini(old);
	*old = notes;
	return rc;
}

/* --- the draft --- */

int
draft_begin(struct backup *b)
{
	struct manifest *m;
	int rc = manifest_open(&b->dst_top, b->state.manifest, &m);

	if (rc == 0)
		rc = changes_remove(b, m);
	if (rc == 0 && walks_all(&b->state))
		rc = omitted_remove(b, m);
	if (rc == 0)
		rc = covered_records_keep(b, m);
	if (rc == 0)
		rc = notes_renew(b, manifest_notes(m));
	if (rc == 0)
		rc = manifest_save(m, &b->state.draft);
	manifest_close(m);
	return rc;
}

int
draft_extend(struct backup *b, struct backup_state *s)
{
	struct manifest *m = NULL;
	struct batch batch;
	struct notes notes;
	int rc;

	pthread_mutex_lock(&b->copy.report_lock);
	batch = b->copy.records;
	notes = b->copy.left_out;
	b->copy.records = (struct batch){0};
	b->copy.left_out = (struct notes){0};
	pthread_mutex_unlock(&b->copy.report_lock);
	rc = fs_sync_all(&b->dst_top);
	if (rc == 0)
		rc = manifest_open(&b->dst_top, s->draft, &m);
	if (rc == 0)
		rc = manifest_add(m, &batch);
	for (uint32_t i = 0; rc == 0 && i < notes.nr; i++)
		rc = notes_add(manifest_notes(m), notes.v[i].kind, notes.v[i].text);
	if (rc == 0)
		rc = manifest_save(m, &s->draft);
	manifest_close(m);
	batch_fini(&batch);
	notes_fini(&notes);
	return rc;
}
