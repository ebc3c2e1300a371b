/*
 * The records of what a mount covers in the source.
 *
 * A mount point is left out like a pattern of --exclude, but the destination keeps its earlier
 * copy, and a restore needs the records of that. They no longer describe the source's directories,
 * so they are *frozen*: their directories get other ids. No run finds them then, and the first run
 * without the mount compares all that it covered.
 *
 * The copy follows its directory to a new path. A run with a base renames it like any other.
 * Without renames or a base it is copied there first, and the run then removes the old one.
 */
#include <errno.h>
#include <stdlib.h>

#include "mover/backup/backup.h"

enum { FROZEN_SIZE = 1 }; /* in the record of a directory whose id has been changed */

struct subtree {
	struct manifest *old, *draft;
	struct batch *batch;
	bool keeps, descends;
	const struct fs_node *copied; /* the directory, if its files have new versions */
	uint64_t dir;                 /* the new id of the directory */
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
	scoped_node below = {0};
	int rc;

	if (moved == NULL)
		return ENOMEM;
	*moved = *r;
	moved->type = 0;
	batch_add(t.batch, moved);
	moved->type = r->type;
	moved->dir = t.dir;
	rc = t.copied != NULL ? fs_versions(t.copied->fs)->renew(t.copied, moved, &below) : 0;
	t.copied = below.fs != NULL ? &below : NULL;
	if (S_ISDIR(r->type) && r->size != FROZEN_SIZE) {
		moved->size = FROZEN_SIZE;
		moved->sum = frozen_id(r->sum);
		t.descends = true;
	}
	if (t.keeps)
		batch_add(t.batch, moved);
	t.dir = moved->sum;
	free(moved);
	if (rc == 0 && S_ISDIR(r->type) && t.descends && ++t.depth <= FS_DEPTH_MAX)
		rc = manifest_each(t.old, r->sum, subtree_move, &t);
	return rc;
}

/* The search for the path of a record, or for the record of a directory. */
struct search {
	struct manifest *m;
	struct record *wanted;
	uint64_t id; /* not 0: *wanted gets the directory that has or had this id */
	char *path;  /* of PATH_MAX bytes */
	size_t len;
};

static bool
keys_equal(const struct record *a, const struct record *b)
{
	return a->dir == b->dir && strcmp(a->name, b->name) == 0;
}

/* Search the records below r, and build the path on the way. Returns EEXIST when the record is
 * found and the path is complete. */
static int
path_search(void *arg, const struct record *r)
{
	struct search s = *(struct search *)arg;

	s.len +=
	    (size_t)snprintf(s.path + s.len, PATH_MAX - s.len, s.len > 0 ? "/%s" : "%s", r->name);
	if (s.len >= PATH_MAX)
		return 0;
	if (s.id != 0 ? S_ISDIR(r->type) && (r->sum == s.id || r->sum == frozen_id(s.id))
		      : keys_equal(r, s.wanted)) {
		*s.wanted = *r;
		return EEXIST;
	}
	return S_ISDIR(r->type) ? manifest_each(s.m, r->sum, path_search, &s) : 0;
}

static bool
search_run(struct search *s)
{
	struct record top;

	return manifest_find(s->m, 0, "", &top) &&
	       manifest_each(s->m, top.sum, path_search, s) == EEXIST;
}

/* Copy a file or a tree within the destination, and make the directories above it. Returns ENOLINK
 * if `from` is missing, for example because --force has removed it to make room. */
static int
kept_copy(struct backup *b, const char *from, const char *to)
{
	struct copy c = {.src_text = b->dst.text,
			 .src_fs = &b->dst.fs,
			 .dst_fs = &b->dst.fs,
			 .mode = COPY_IN_PLACE,
			 .lane_nr = fs_can(&b->dst.fs).lane_nr};
	struct copy_top top = {.dir.path = "", .only_dst_name = path_name(to)};
	struct fs_entry e = {0};
	int rc = fs_stat_below(&b->dst_top, from, &e.st);
	const bool is_dir = S_ISDIR(e.st.st_mode);
	const char *end = is_dir ? strchr(to, 0) : path_name(to);

	if (rc != 0)
		return is_absence(rc) ? ENOLINK : rc;
	snprintf(e.name, sizeof(e.name), "%s", path_name(from));
	top.only = is_dir ? NULL : &e;
	rc = copy_init(b->mover, &c) != 0 ? ENOMEM : 0;
	excludes_fini(&c.excludes);
	if (rc == 0)
		rc = fs_open_below(&b->dst_top, from, strlen(from) - (is_dir ? 0 : strlen(e.name)),
				   &top.dir.src);
	fs_permit(&b->dst_top, NULL, S_IRWXU);
	if (rc == 0)
		rc = fs_open_below(&b->dst_top, "", 0, &top.dir.dst);
	for (; rc == 0 && to < end; to += strcspn(to, "/") + 1) {
		struct fs_node parent = top.dir.dst;
		char name[NAME_MAX + 1];

		snprintf(name, sizeof(name), "%.*s", (int)strcspn(to, "/"), to);
		top.dir.dst = (struct fs_node){0};
		rc = dir_make(&c, &parent, name, &top.dir);
		fs_close(&parent);
	}
	if (rc == 0)
		rc = tree_copy(&c, &top);
	if (rc == 0 && c.failed_nr > 0)
		rc = c.stopped != 0 ? c.stopped : EIO;
	if (rc == 0 && is_dir)
		rc = dir_attrs_copy(&c, &top.dir, &e.st);
	if (rc == 0)
		rc = fs_sync_all(&b->dst_top);
	fs_close(&top.dir.src);
	fs_close(&top.dir.dst);
	copy_fini(&c);
	return rc;
}

/* Copy the earlier copy, which has the record *r, to its new path. The last backup must stay whole
 * meanwhile, so the path must be free. Returns ENOENT if there is no earlier copy. */
static int
kept_follow(struct backup *b, const char *path, struct record *r, bool *ret_copied)
{
	struct manifest *m = b->copy.manifest;
	char from[PATH_MAX];
	struct search s = {.m = m, .wanted = r, .path = from};
	struct record there;
	const bool is_taken = record_at(m, path, strchr(path, 0), &there);
	int rc;

	if (r->type == 0 || (is_taken && keys_equal(r, &there)) || !search_run(&s)) {
		*r = there;
		return is_taken ? 0 : ENOENT;
	}
	rc = is_taken ? EEXIST : kept_copy(b, from, path);
	*ret_copied = rc == 0;
	if (rc != EEXIST && rc != ENOTDIR && rc != ENOLINK)
		return rc;
	if (!b->opt->force && rc != ENOLINK) {
		backup_fail(b, path, "keep its earlier copy under this new name", EEXIST);
		return ENOTUNIQ;
	}
	copy_notice(&b->copy, TOP_DIR, path, "its earlier copy is given up");
	*r = there;
	return is_taken ? 0 : ENOENT;
}

/* Get the id of the directory of the new snapshot at the first len bytes of a path. */
static int
id_at(const struct backup *b, const char *path, size_t len, uint64_t *ret)
{
	scoped_node dir = {0};
	const int rc = fs_open_below(&b->new_top, path, len, &dir);

	if (rc == 0)
		*ret = dir_id_of(dir.obj->oid);
	return rc;
}

/* Find the record of the entry at a path of the new snapshot, whose directory has this id. */
static bool
record_before(const struct backup *b, const char *path, uint64_t dir, struct record *ret)
{
	const struct dfs_change *v = b->diff.changes, *end = v + b->diff.nr + b->omitted_nr, *c = v;

	while (c < end && (c->kind == DFS_REMOVED || strcmp(c->path, path) != 0))
		c++;
	for (const struct dfs_change *old = v; c < end && old < end; old++)
		if (old->old_path != NULL && (old == c || S_ISDIR(c->type)) &&
		    memcmp(&old->oid, &c->oid, sizeof(c->oid)) == 0 &&
		    (!backup_renames(b) || old < v + b->diff.nr))
			return manifest_find(b->copy.manifest, dir_id_of(old->old_dir),
					     path_name(old->old_path), ret);
	return manifest_find(b->copy.manifest, dir, path_name(path), ret);
}

/* Find the record of the directory at a path by its id. A run without a base has no diff that would
 * tell its former name. */
static bool
record_by_id(const struct backup *b, const char *path, struct record *ret)
{
	char found[PATH_MAX];
	struct search s = {.m = b->copy.manifest, .wanted = ret, .path = found};

	return b->state.base == 0 && id_at(b, path, strlen(path), &s.id) == 0 && search_run(&s);
}

/* Record the directories above the path now, although they are not complete yet. A run that follows
 * an interrupted one needs their records to find the earlier copy. */
static int
parents_record(struct backup *b, const char *path, const struct subtree *t)
{
	struct record r = {.type = S_IFDIR}, there;

	for (const char *at = path;; at += strlen(r.name) + 1) {
		const int rc = id_at(b, path, (size_t)(at - path), &r.sum);

		if (rc != 0)
			return rc;
		if (!manifest_find(t->draft, r.dir, r.name, &there))
			batch_add(t->batch, &r);
		if (at == path_name(path))
			return 0;
		r.dir = r.sum;
		snprintf(r.name, sizeof(r.name), "%.*s", (int)strcspn(at, "/"), at);
	}
}

static int
subtree_keep(struct backup *b, const char *path, struct subtree t)
{
	const char *name = path_name(path);
	scoped_node dir = {0};
	bool is_copied = false;
	struct record r;
	int rc = id_at(b, path, (size_t)(name - path), &t.dir);

	if (rc != 0) /* the run reports what it cannot open */
		return rc == ETIMEDOUT ? rc : 0;
	t.keeps = true;
	if (!record_before(b, path, t.dir, &r) && !record_by_id(b, path, &r))
		r.type = 0;
	if (!backup_renames(b) || b->state.base == 0)
		rc = kept_follow(b, path, &r, &is_copied);
	if (is_copied && !backup_renames(b)) {
		rc = fs_open_above(&b->dst_top, path, &dir);
		t.copied = &dir;
		t.descends = true;
	}
	if (rc != 0 || r.type == 0)
		return rc == ENOENT ? 0 : rc;
	r.dir = t.dir;
	snprintf(r.name, sizeof(r.name), "%s", name);
	rc = subtree_move(&t, &r);
	return rc != 0 ? rc : parents_record(b, path, &t);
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

const char *
covered_since(const struct backup *b, struct manifest *m)
{
	const struct excludes *x = &b->copy.excludes;

	for (uint32_t i = 0; m != NULL && i < x->nr; i++)
		if (x->v[i].is_mount && !covered_before(m, x->v[i].glob))
			return x->v[i].glob;
	return NULL;
}

int
covered_records_keep(struct backup *b, struct manifest *draft)
{
	const struct excludes *x = &b->copy.excludes;
	struct batch batch = {0};
	struct subtree t = {.old = b->copy.manifest,
			    .draft = draft,
			    .batch = &batch,
			    .descends = walks_all(&b->state)};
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
	for (uint64_t i = 0; batch.nr > 0 && backup_renames(b) && i < b->diff.nr; i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (c->kind == DFS_RENAMED)
			batch_remove(&batch, frozen_id(dir_id_of(c->old_dir)),
				     path_name(c->old_path));
	}
	if (rc == 0)
		rc = manifest_error(t.old);
	if (rc == 0 || ((rc == EUCLEAN || rc == ENOMEDIUM) &&
			b->state.base == 0)) /* --full replaces a damaged one */
		rc = manifest_add(draft, &batch);
	batch_fini(&batch);
	return rc;
}
