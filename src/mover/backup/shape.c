/*
 * Applying the renames, new directories and removals of a backup's diff to the destination.
 *
 * Renames can depend on each other in any way, so they take two steps. First every renamed entry
 * goes to MOVED_DIR under its object id, children before parents. Then it gets its new name,
 * parents first. Whether an entry is in MOVED_DIR tells a later run how far either step has got.
 * Without renames, send.c copies from the old key, and that is removed with the rest.
 *
 * No rename crosses the border of a project directory or mount in the destination. Such an entry is
 * put aside instead, and the run records a doubt (state.h). It then walks both trees, copies the
 * entry again and removes the old one.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "mover/backup/backup.h"
#include "client/lib/for_dfs.h"

enum { NUMBER_NAME_SIZE = 33 };

static size_t
dir_len(const char *path)
{
	return (size_t)(path_name(path) - path);
}

void
cursor_close(struct cursor *c)
{
	fs_close(&c->dir.src);
	fs_close(&c->dir.dst);
	free(c->dir.path);
	c->dir.path = NULL;
}

/* Open the destination's directory that holds `path`, and let its owner change it until
 * dir_complete() sets its mode again. A run with a doubt completes all directories, so it may do
 * the same to those on the way. */
static int
dst_dir_open(const struct backup *b, const char *path, struct fs_node *ret)
{
	const bool opens_up = b->state.doubt != DOUBT_NONE;
	const char *at = opens_up ? path : path_name(path);
	int rc = fs_open_below(&b->dst_top, path, (size_t)(at - path), ret);

	if (rc == 0)
		fs_permit(ret, NULL, S_IRWXU);
	for (; rc == 0 && at < path_name(path); at += strcspn(at, "/") + 1) {
		struct fs_node parent = *ret;
		char name[NAME_MAX + 1];

		snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, "/"), at);
		*ret = (struct fs_node){0};
		rc = fs_open_permitted(&parent, name, ret);
		fs_close(&parent);
	}
	return rc;
}

int
cursor_seek(const struct backup *b, struct cursor *c, const char *path)
{
	const size_t len = dir_len(path);

	if (c->dir.path != NULL && strlen(c->dir.path) == len &&
	    strncmp(c->dir.path, path, len) == 0)
		return c->rc;
	cursor_close(c);
	c->dir.path = strndup(path, len);
	c->rc = c->dir.path == NULL ? ENOMEM : fs_open_below(&b->new_top, path, len, &c->dir.src);
	if (c->rc == 0)
		c->dir.id = dir_id_of(c->dir.src.obj->oid);
	c->dst_failed = c->rc == 0 && (c->rc = dst_dir_open(b, path, &c->dir.dst)) != 0;
	return c->rc;
}

void
backup_fail(struct backup *b, const char *path, const char *step, int err)
{
	copy_fail(&b->copy, TOP_DIR, path, step, err);
}

bool
is_absence(int err)
{
	return err == ENOENT || err == ENOTDIR || err == ELOOP;
}

bool
change_replaces(const struct dfs_diff *diff, uint64_t idx)
{
	return idx > 0 && strcmp(diff->changes[idx - 1].path, diff->changes[idx].path) == 0;
}

static const char *
number_name(daos_obj_id_t number, char name[NUMBER_NAME_SIZE])
{
	snprintf(name, NUMBER_NAME_SIZE, "%016" PRIx64 "%016" PRIx64, number.hi, number.lo);
	return name;
}

/* The destination lacks something that it should have, so the run must look at all of it. */
static int
doubt_raise(struct backup *b)
{
	if (b->state.doubt != DOUBT_NONE)
		return 0;
	b->state.doubt = DOUBT_NAMES;
	return state_save(&b->dst_top, &b->state);
}

int
name_vacate(struct backup *b, const struct fs_node *dir, const char *name)
{
	char new_name[NUMBER_NAME_SIZE], temp[TEMP_NAME_SIZE];
	scoped_node removed = {0};
	struct stat st;
	int rc;

	if (!fs_can(dir->fs).renames)
		return fs_remove(dir, name, false, &b->removed_nr);
	if (fs_stat(dir, name, &st) == 0 && S_ISDIR(st.st_mode))
		fs_permit(dir, name, S_IRWXU);
	rc = state_dir_open(&b->dst_top, REMOVED_DIR, &removed);
	number_name((daos_obj_id_t){.lo = dc_random()}, new_name);
	if (rc == 0)
		rc = fs_rename(dir, name, &removed, new_name);
	if (rc == EXDEV && (rc = doubt_raise(b)) == 0)
		rc = fs_rename(dir, name, dir, temp_name(new_name, temp));
	return rc;
}

/* --- renames --- */

/* Make an empty entry in MOVED_DIR in place of one that the destination lacks. When it gets its new
 * name, it displaces what has that name. */
static int
placeholder_make(struct backup *b, const struct fs_node *moved, const char *name, mode_t type)
{
	scoped_node node = {0};
	int rc = doubt_raise(b);

	return rc != 0
		   ? rc
		   : fs_create(moved, name, S_ISDIR(type) ? S_IFDIR | 0700 : S_IFREG | 0600, &node);
}

static int
detach(struct backup *b, const struct fs_node *moved, const struct dfs_change *c)
{
	const char *old_name = path_name(c->old_path);
	char name[NUMBER_NAME_SIZE];
	scoped_node dir = {0};
	struct stat st;
	int rc = fs_stat(moved, number_name(c->oid, name), &st);

	if (rc != ENOENT)
		return rc;
	rc = dst_dir_open(b, c->old_path, &dir);
	if (rc == 0)
		rc = fs_stat(&dir, old_name, &st);
	if (is_absence(rc) || (rc == 0 && (st.st_mode & S_IFMT) != c->type)) {
		rc = placeholder_make(b, moved, name, c->type);
	} else if (rc == 0) {
		if (S_ISDIR(c->type))
			fs_permit(&dir, old_name, S_IRWXU);
		rc = fs_rename(&dir, old_name, moved, name);
		if (rc == EXDEV && (rc = name_vacate(b, &dir, old_name)) == 0)
			rc = placeholder_make(b, moved, name, c->type);
	}
	return rc;
}

static int
old_path_cmp_descending(const void *a, const void *b)
{
	const struct dfs_change *const *x = a, *const *y = b;

	return strcmp((*y)->old_path, (*x)->old_path);
}

int
shape_detach(struct backup *b)
{
	const struct dfs_change **renames = calloc(b->diff.nr + 1, sizeof(struct dfs_change *));
	scoped_node moved = {0};
	uint64_t nr = 0;
	int rc = renames == NULL ? ENOMEM : 0;

	for (uint64_t i = 0; rc == 0 && backup_renames(b) && i < b->diff.nr; i++)
		if (b->diff.changes[i].kind == DFS_RENAMED)
			renames[nr++] = &b->diff.changes[i];
	if (nr > 0) {
		qsort(renames, nr, sizeof(struct dfs_change *), old_path_cmp_descending);
		rc = state_dir_open(&b->dst_top, MOVED_DIR, &moved);
	}
	for (uint64_t i = 0; rc == 0 && i < nr; i++) {
		rc = detach(b, &moved, renames[i]);
		if (rc == EACCES && (rc = doubt_raise(b)) == 0)
			rc = detach(b, &moved, renames[i]);
		if (rc != 0)
			backup_fail(b, renames[i]->old_path, "rename its copy", rc);
	}
	free(renames);
	return rc;
}

/* Move aside what has the entry's name in the destination. That is not needed if a file replaces
 * another, or if a new directory can take over one that was removed. */
static int
room_make(struct backup *b, const struct fs_node *dir, const struct dfs_change *c)
{
	const char *name = path_name(c->path);
	struct stat st;
	int rc = fs_stat(dir, name, &st);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (S_ISDIR(st.st_mode) == S_ISDIR(c->type) && (!S_ISDIR(c->type) || c->kind == DFS_ADDED))
		return 0;
	return name_vacate(b, dir, name);
}

/* Give up a rename that would cross a border. What has the new name must go even so, because it
 * could pass for a copy of the entry. */
static int
attach_give_up(struct backup *b, const struct fs_node *moved, const char *name,
	       const struct fs_node *dir, const char *new_name)
{
	struct stat st;
	int rc = doubt_raise(b);

	if (rc == 0 && (rc = fs_stat(dir, new_name, &st)) == 0)
		rc = name_vacate(b, dir, new_name);
	return rc != 0 && rc != ENOENT ? rc : name_vacate(b, moved, name);
}

static int
attach(struct backup *b, const struct fs_node *dir, const struct dfs_change *c)
{
	char name[NUMBER_NAME_SIZE];
	scoped_node moved = {0};
	struct stat st;
	int rc = state_dir_open(&b->dst_top, MOVED_DIR, &moved);

	if (rc == 0)
		rc = fs_stat(&moved, number_name(c->oid, name), &st);
	if (rc == 0 && (rc = room_make(b, dir, c)) == 0) {
		rc = fs_rename(&moved, name, dir, path_name(c->path));
		b->renamed_nr += rc == 0;
		if (rc == EXDEV)
			rc = attach_give_up(b, &moved, name, dir, path_name(c->path));
	} else if (rc == ENOENT) {
		rc = 0; /* an earlier run has done it */
	}
	return rc;
}

static int
dir_add(struct backup *b, const struct fs_node *parent, const struct dfs_change *c)
{
	struct copy_dir made = {
	    .src.fs = &b->new_fs, .path = c->path, .layout.oclass = daos_obj_id2class(c->oid)};
	int rc = fs_may_be_shared(parent->fs)
		     ? fs_open_below(&b->new_top, c->path, strlen(c->path), &made.src)
		     : 0;

	if (rc == 0)
		rc = dir_make(&b->copy, parent, path_name(c->path), &made);
	if (made.src.obj != NULL)
		fs_close(&made.src);
	fs_close(&made.dst);
	return rc;
}

static int
name_prepare(struct backup *b, const struct dfs_change *c)
{
	scoped_node dir = {0};
	int rc = dst_dir_open(b, c->path, &dir);

	if (is_absence(rc))
		return doubt_raise(b);
	if (rc == 0 && c->kind == DFS_STAYED) /* its old mode may shut its owner out */
		fs_permit(&dir, path_name(c->path), S_IRWXU);
	else if (rc == 0)
		rc = c->kind == DFS_RENAMED && backup_renames(b) ? attach(b, &dir, c)
								 : room_make(b, &dir, c);
	if (rc == 0 && c->kind == DFS_ADDED && S_ISDIR(c->type))
		rc = dir_add(b, &dir, c);
	return rc;
}

static bool
needs_preparing(const struct backup *b, uint64_t idx)
{
	const struct dfs_change *c = &b->diff.changes[idx];
	const bool is_renamed = c->kind == DFS_RENAMED && backup_renames(b);

	if (c->kind == DFS_REMOVED ||
	    (c->kind == DFS_STAYED && (!S_ISDIR(c->type) || !c->attrs || idx == 0)))
		return false;
	return is_renamed || S_ISDIR(c->type) || change_replaces(&b->diff, idx);
}

/* Prepare the name of one change. A name that the destination cannot hold only raises a doubt,
 * because it must not stop every later run. */
static int
name_settle(struct backup *b, const struct dfs_change *c)
{
	int rc = name_prepare(b, c);

	if (rc == EACCES && (rc = doubt_raise(b)) == 0)
		rc = name_prepare(b, c);
	if (rc == ENAMETOOLONG || rc == EINVAL || rc == EILSEQ)
		rc = doubt_raise(b);
	if (rc != 0)
		backup_fail(b, c->path, "name its copy", rc);
	return rc;
}

/* Changes that do not depend on each other. In a container, lanes first do those that meet nothing
 * unusual, because each costs round trips. The others then follow one at a time. */
struct step {
	const struct dfs_change *change;
	uint32_t depth;
	bool done;
};

struct steps {
	struct backup *b;
	struct step *v;
	struct cursor cursors[FS_LANE_NR];
};

static int
step_cmp(const void *a, const void *b)
{
	const struct step *x = a, *y = b;

	if (x->depth != y->depth)
		return x->depth < y->depth ? -1 : 1;
	return (x->change > y->change) - (x->change < y->change);
}

static int
dir_prepare_in_lane(void *arg, uint32_t lane, uint64_t idx)
{
	const struct steps *s = arg;
	const struct dfs_change *c = s->v[idx].change;
	scoped_node dir = {0};

	if (!S_ISDIR(c->type) || c->kind == DFS_RENAMED || dst_dir_open(s->b, c->path, &dir) != 0)
		return 0;
	if (c->kind == DFS_STAYED)
		fs_permit(&dir, path_name(c->path), S_IRWXU);
	s->v[idx].done = c->kind == DFS_STAYED || dir_add(s->b, &dir, c) == 0;
	return 0;
}

/* Reduce the rights on the copy of a changed directory with dir_narrow(). Only a backup that others
 * may enter needs this. */
static int
dir_narrow_in_lane(void *arg, uint32_t lane, uint64_t idx)
{
	const struct steps *s = arg;
	const struct dfs_change *c = s->v[idx].change;
	struct cursor at = {0};
	CLEANUP(freep)
	char *inside = NULL;

	if (S_ISDIR(c->type) &&
	    (c->attrs || change_replaces(&s->b->diff, c - s->b->diff.changes)) &&
	    asprintf(&inside, "%s/", c->path) > 0 && cursor_seek(s->b, &at, inside) == 0)
		dir_narrow(&s->b->copy, &at.dir);
	cursor_close(&at);
	return 0;
}

/* A name depends only on the directories above it, so the changes go level by level. */
int
shape_attach(struct backup *b)
{
	struct step *v = calloc(b->diff.nr + 1, sizeof(*v));
	int rc = v == NULL ? ENOMEM : 0;
	uint64_t nr = 0;

	for (uint64_t i = 0; rc == 0 && i < b->diff.nr; i++) {
		if (!needs_preparing(b, i))
			continue;
		v[nr].change = &b->diff.changes[i];
		for (const char *at = v[nr].change->path; *at != '\0'; at++)
			v[nr].depth += *at == '/';
		nr++;
	}
	if (nr > 0)
		qsort(v, nr, sizeof(*v), step_cmp);
	for (uint64_t i = 0, level_end = 0; rc == 0 && i < nr; i++) {
		if (i == level_end && fs_is_container(&b->dst.fs)) {
			while (level_end < nr && v[level_end].depth == v[i].depth)
				level_end++;
			lanes_run(level_end - i, FS_LANE_NR, dir_prepare_in_lane,
				  &(struct steps){.b = b, .v = v + i});
		}
		if (!v[i].done)
			rc = name_settle(b, v[i].change);
	}
	if (rc == 0 && b->copy.top_mode != 0 && backup_renames(b))
		lanes_run(nr, FS_LANE_NR, dir_narrow_in_lane, &(struct steps){.b = b, .v = v});
	free(v);
	return rc;
}

/* --- the end of a run --- */

/* Remove a path from the destination if the snapshot lacks it or it is left out. The diff alone
 * does not decide, because the name may have been given to something else. If the snapshot lacks
 * the directory too, that is removed as a whole elsewhere. */
static void
path_remove(struct backup *b, struct cursor *at, const char *path)
{
	struct stat st;
	int rc = cursor_seek(b, at, path);

	if (rc == 0 &&
	    ((rc = fs_stat(&at->dir.src, path_name(path), &st)) == ENOENT ||
	     (rc == 0 && copy_omits_path(&b->copy, path, S_ISDIR(st.st_mode)) != OMIT_NOT)))
		rc = fs_remove(&at->dir.dst, path_name(path), false, &b->removed_nr);
	if (rc != 0 && !is_absence(rc))
		backup_fail(b, path, "remove its copy", rc);
}

/* Remove a file. Directories are left to the caller, because they would need more stack than a lane
 * has. */
static int
file_remove_in_lane(void *arg, uint32_t lane, uint64_t idx)
{
	struct steps *s = arg;
	const struct dfs_change *c = &s->b->diff.changes[idx];
	const struct copy_dir *dir = &s->cursors[lane].dir;
	const char *name = path_name(c->path);
	struct stat st;

	if (c->kind != DFS_REMOVED || S_ISDIR(c->type) || s->b->copy.stopped)
		return 0;
	s->v[idx].done = cursor_seek(s->b, &s->cursors[lane], c->path) == 0 &&
			 fs_stat(&dir->src, name, &st) == ENOENT && fs_unlink(&dir->dst, name) == 0;
	s->b->removed_nr += s->v[idx].done;
	return 0;
}

/* Remove the key of a removed or renamed file. Each key is removed by its own name and not found by
 * a listing, because MinIO lists nothing below a key that was an object's. */
static int
key_remove_in_lane(void *arg, uint32_t lane, uint64_t idx)
{
	struct steps *s = arg;
	const struct dfs_change *c = &s->b->diff.changes[idx];
	const char *path = c->old_path;
	scoped_node dir = {0};
	struct stat st;
	int rc;

	if ((c->kind != DFS_REMOVED && c->kind != DFS_RENAMED) || S_ISDIR(c->type) ||
	    s->b->copy.stopped)
		return 0;
	rc = fs_stat_below(&s->b->new_top, path, &st);
	if (!is_absence(rc) || fs_open_above(&s->b->dst_top, path, &dir) != 0)
		return 0;
	rc = fs_unlink(&dir, path_name(path));
	s->v[idx].done = rc == 0 || rc == ENOENT;
	s->b->removed_nr += rc == 0;
	return 0;
}

void
shape_remove(struct backup *b)
{
	struct steps s = {.b = b};
	struct cursor at = {0};

	if (fs_can(&b->dst.fs).lane_nr > 1 && (s.v = calloc(b->diff.nr + 1, sizeof(*s.v))) != NULL)
		lanes_run(b->diff.nr, FS_LANE_NR,
			  !backup_renames(b) ? key_remove_in_lane : file_remove_in_lane, &s);
	for (uint32_t i = 0; i < FS_LANE_NR; i++)
		cursor_close(&s.cursors[i]);
	for (uint64_t i = 0; i < b->diff.nr && !b->copy.stopped; i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (s.v != NULL && s.v[i].done)
			continue;
		if (c->kind == DFS_REMOVED)
			path_remove(b, &at, c->path);
		else if (c->kind == DFS_RENAMED && !backup_renames(b))
			path_remove(b, &at, c->old_path);
	}
	cursor_close(&at);
	free(s.v);
}

void
dir_complete(struct backup *b, struct copy_dir dir)
{
	struct stat st;
	int rc = fs_stat(&dir.src, NULL, &st);

	if (rc == 0)
		rc = dir_describe(&b->copy, &dir, NULL);
	if (rc == 0)
		rc = link_notice(&b->copy, &dir, "", &dir.src);
	if (rc == 0)
		rc = dir_attrs_copy(&b->copy, &dir, &st);
	if (rc == 0)
		dir_record(&b->copy, &dir, &st);
	else
		copy_fail(&b->copy, &dir, "", "set the attributes of the copy", rc);
	b->copy.dir_nr++;
}

/* Paths of directories, each with a slash at its end. */
struct dirs {
	struct backup *b;
	char **paths;
	uint64_t nr;
};

static int
dirs_add(struct dirs *d, const char *path, size_t len)
{
	const char *last = d->nr > 0 ? d->paths[d->nr - 1] : NULL;

	if (last != NULL && strlen(last) == len + (len > 0) && strncmp(last, path, len) == 0)
		return 0;
	if (asprintf(&d->paths[d->nr], "%.*s%s", (int)len, path, len > 0 ? "/" : "") < 0)
		return ENOMEM;
	d->nr++;
	return 0;
}

static int
path_cmp_descending(const void *a, const void *b)
{
	return strcmp(*(char *const *)b, *(char *const *)a);
}

static int
dirs_complete_one(void *arg, uint32_t lane, uint64_t idx)
{
	const struct dirs *d = arg;
	struct cursor at = {0};
	int rc;

	if (d->b->copy.stopped || (idx > 0 && strcmp(d->paths[idx - 1], d->paths[idx]) == 0))
		return 0;
	rc = cursor_seek(d->b, &at, d->paths[idx]);
	if (rc == 0)
		dir_complete(d->b, at.dir);
	else
		backup_fail(d->b, d->paths[idx], at.dst_failed ? "open its copy" : "open it", rc);
	cursor_close(&at);
	return 0;
}

/* This includes the directory of every changed entry. Replacing a file changes the time of the
 * copy's directory, even if that of the source stays. */
void
shape_complete_dirs(struct backup *b)
{
	struct dirs d = {.b = b, .paths = calloc(2 * b->diff.nr + 1, sizeof(char *))};
	int rc = d.paths == NULL ? ENOMEM : 0;

	for (uint64_t i = 0; rc == 0 && i < b->diff.nr; i++) {
		const struct dfs_change *c = &b->diff.changes[i];

		if (c->kind != DFS_REMOVED && backup_renames(b))
			rc = dirs_add(&d, c->path, MAX(dir_len(c->path), 1) - 1);
		if (rc == 0 && c->kind != DFS_REMOVED && S_ISDIR(c->type))
			rc = dirs_add(&d, c->path, strlen(c->path));
	}
	if (rc == 0) {
		qsort(d.paths, d.nr, sizeof(char *), path_cmp_descending);
		lanes_run(d.nr, FS_LANE_NR, dirs_complete_one, &d);
	} else {
		backup_fail(b, "", "set the attributes of the copy", rc);
	}
	for (uint64_t i = 0; i < d.nr; i++)
		free(d.paths[i]);
	free(d.paths);
}
