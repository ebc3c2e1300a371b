/*
 * A walk over a backup's destination that looks up each entry in the source's snapshot. A run that
 * cannot rely on the diff uses it to find and remove what the source no longer has.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "mover/backup/backup.h"
#include "mover/public_api.h"

enum verdict {
	LEFT_ALONE,
	SHARED,     /* both have it, as a directory or as something else */
	UNREADABLE, /* in the source */
	EXTRA,      /* the snapshot lacks it */
	CONFLICT,   /* only one of them has it as a directory */
};

/* Does the entry lead to a mount in the destination, or lie in one without being the backup's? */
static bool
belongs_to_mount(const struct backup *b, const struct fs_level *l, const char *name)
{
	const size_t len = strlen(l->path);
	struct record r;

	for (uint32_t i = 0; i < b->dst.mounts.nr; i++) {
		const char *point = b->dst.mounts.paths[i];

		if (strncmp(point, l->path, len) == 0 && path_is_within(point + len, name))
			return true;
		if (path_is_within(l->path, point) && !is_temp_name(name) &&
		    (b->old_manifest == NULL ||
		     !manifest_find(b->old_manifest, dir_id_of(l->twin.obj->oid), name, &r)))
			return true;
	}
	return false;
}

/* Compare an entry of the destination with the snapshot. One that cannot be read in the source
 * stays, and the copy reports it. */
static enum verdict
entry_judge(struct backup *b, const struct fs_level *l, const struct fs_entry *e)
{
	struct stat st;
	int rc;

	if (excludes_have_mount(&b->copy.excludes, l->path, e->name))
		return LEFT_ALONE;
	rc = fs_stat(&l->twin, e->name, &st);
	if (rc == ETIMEDOUT)
		b->copy.stopped = rc;
	if (rc == ENOENT && l->path[0] == '\0' && S_ISDIR(e->st.st_mode) &&
	    strcmp(e->name, "lost+found") == 0)
		return LEFT_ALONE;
	if (rc == ENOENT ||
	    copy_omits(&b->copy, l->path, e->name, rc == 0 && S_ISDIR(st.st_mode)) != OMIT_NOT)
		return belongs_to_mount(b, l, e->name) ? LEFT_ALONE : EXTRA;
	if (rc != 0)
		return UNREADABLE;
	return S_ISDIR(st.st_mode) == S_ISDIR(e->st.st_mode) ? SHARED : CONFLICT;
}

static int
sum_get(struct backup *b, const struct fs_node *dir, const char *name, uint64_t size, uint64_t *ret)
{
	const struct copy_item item = {
	    .copy = &b->copy, .buf = malloc(FS_BUFFER_BYTES), .lane_nr = 1};
	scoped_node file = {0};
	int rc = item.buf == NULL ? ENOMEM : fs_open(dir, name, O_RDONLY, &file) ?: data_sum(&item, &file, size, NULL, ret);

	free(item.buf);
	return rc;
}

static bool
begins_with(struct backup *b, const struct fs_node *dir, const char *name, off_t size, uint64_t sum)
{
	uint64_t found;

	return sum_get(b, dir, name, (uint64_t)size, &found) == 0 && found == sum;
}

/*
 * After the source has lost data: can its entry be read, and does it equal its copy or was it
 * changed on purpose?
 *
 * A server whose older data serves in place of a lost one can have given any file old and new
 * parts. A job may also have made a lost file anew. So a newer file counts only if it begins with
 * the data of the copy, or if the base has that data.
 */
static bool
has_survived(struct backup *b, const struct fs_level *l, const char *name)
{
	struct timespec unsure = {0};
	scoped_node base = {0};
	uint64_t ours = 0;
	struct stat is, was;
	struct record r;
	bool is_newer;

	if (fs_stat(&l->twin, name, &is) != 0 || fs_stat(&l->dir, name, &was) != 0 ||
	    (S_ISREG(is.st_mode) && sum_get(b, &l->twin, name, (uint64_t)is.st_size, &ours) != 0))
		return false;
	if (b->losses.older_to != 0)
		daos_hlc2timespec(b->losses.older_to, &unsure);
	is_newer = !looks_copied(l->dir.fs, &is, &was) &&
		   time_ns(is.st_mtim) > MAX(time_ns(was.st_mtim), time_ns(unsure));
	if (!S_ISREG(was.st_mode))
		return is_newer || looks_copied(l->dir.fs, &is, &was);
	if ((b->old_manifest == NULL ||
	     !manifest_find(b->old_manifest, dir_id_of(l->twin.obj->oid), name, &r)) &&
	    sum_get(b, &l->dir, name, (uint64_t)was.st_size, &r.sum) != 0)
		return false;
	if (S_ISREG(is.st_mode) && is.st_size == was.st_size && ours == r.sum)
		return true;
	return is_newer && ((S_ISREG(is.st_mode) && is.st_size > was.st_size &&
			     begins_with(b, &l->twin, name, was.st_size, r.sum)) ||
			    (b->old_top.fs != NULL &&
			     fs_open_below(&b->old_top, l->path, strlen(l->path), &base) == 0 &&
			     begins_with(b, &base, name, was.st_size, r.sum)));
}

/* Where the destination ignores case, the snapshot tells how a name is spelled. */
static int
dir_enter(struct fs_level *l)
{
	const struct tidy *t = l->visitor->arg;

	return fs_ignores_case(&l->dir, false)
		   ? dir_names_fold(&t->b->copy, &l->twin, l->path, &l->names)
		   : 0;
}

static int
entry_inspect(const struct fs_level *l, struct fs_entry *e)
{
	struct tidy *t = l->visitor->arg;
	char folded[FOLDED_SIZE];
	const char *spelled =
	    l->names != NULL
		? json_string_value(json_object_get(l->names, name_fold(e->name, folded) + 1))
		: NULL;
	int rc = t->b->copy.stopped;

	if (spelled != NULL)
		snprintf(e->name, sizeof(e->name), "%s", spelled);
	if (rc != 0 || (l->path[0] == '\0' && strcmp(e->name, BACKUP_DIR) == 0) ||
	    !name_is_safe(e->name))
		return rc;
	rc = e->st.st_mode != 0 ? 0 : fs_stat(&l->dir, e->name, &e->st);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (S_ISDIR(e->st.st_mode) || entry_judge(t->b, l, e) != SHARED)
		return FS_LATER;
	t->shared_nr++;
	if (t->purpose == TIDY_LIST_LOST && !has_survived(t->b, l, e->name))
		copy_finding(&t->b->copy, "damaged", l->path, e->name);
	return 0;
}

static int
entry_handle(struct tidy *t, const struct fs_level *l, const struct fs_entry *e)
{
	const enum verdict verdict = entry_judge(t->b, l, e);
	struct copy *c = &t->b->copy;

	if (verdict == SHARED && S_ISDIR(e->st.st_mode)) {
		if (t->purpose >= TIDY_VACATE)
			fs_permit(&l->dir, e->name, S_IRWXU);
		return fs_walk_into(l, e);
	}
	if (t->purpose == TIDY_LIST && verdict >= EXTRA)
		copy_finding(c, c->action == COPY_CHECKS ? "extra" : "remove", l->path, e->name);
	if (t->purpose == TIDY_LIST_LOST && verdict >= UNREADABLE && !is_temp_name(e->name))
		copy_finding(c, verdict == UNREADABLE ? "damaged" : "lost", l->path, e->name);
	if (t->purpose == TIDY_COUNT && verdict >= EXTRA && !is_temp_name(e->name))
		return fs_remove(&l->dir, e->name, true, &t->extra_nr);
	if (t->purpose == TIDY_VACATE && verdict == CONFLICT)
		return name_vacate(t->b, &l->dir, e->name);
	if (t->purpose == TIDY_REMOVE && verdict == EXTRA)
		return fs_remove(&l->dir, e->name, false, &t->b->removed_nr);
	return 0;
}

/* A walk that only counts changes no modes, so EACCES is no error for it. */
static int
entry_later(const struct fs_level *l, const struct fs_entry *e)
{
	struct tidy *t = l->visitor->arg;
	struct copy *c = &t->b->copy;
	int rc = entry_handle(t, l, e);

	if (rc != 0 && !c->stopped && !(t->purpose == TIDY_COUNT && rc == EACCES))
		copy_fail(c, &(struct copy_dir){.path = l->path}, e->name, "tidy its copy", rc);
	copy_progress(c, 0, 0);
	return c->stopped;
}

static void
dir_leave(const struct fs_level *l)
{
	const struct tidy *t = l->visitor->arg;

	if (t->purpose >= TIDY_REMOVE && t->b->copy.pass == PASS_FILES)
		dir_complete(t->b,
			     (struct copy_dir){.src = l->twin, .dst = l->dir, .path = l->path});
}

int
tidy_run(struct tidy *t)
{
	const struct fs_visitor visitor = {.look = entry_inspect,
					   .later = entry_later,
					   .enter = dir_enter,
					   .leave = dir_leave,
					   .arg = t};
	struct backup *b = t->b;
	int rc;

	if (t->purpose >= TIDY_VACATE)
		fs_permit(&b->dst_top, NULL, S_IRWXU);
	rc = fs_walk(&b->dst_top, &b->new_top, &visitor);
	if (rc != 0 && !b->copy.stopped)
		backup_fail(b, "", "list its copy", rc);
	progress_clear(&b->copy.progress);
	return rc;
}

int
tidy_list_lost(struct backup *b)
{
	static const char path[] = BACKUP_DIR "/" MOVED_DIR; /* of an interrupted run */
	scoped_node moved = {0};
	bool is_empty = true;

	if (fs_open_below(&b->dst_top, path, strlen(path), &moved) == 0 &&
	    fs_is_empty(&moved, &is_empty) == 0 && !is_empty)
		copy_finding(&b->copy, "unknown", "", path);
	b->old_fs = (struct fs){.ops = &fs_container_ops, .epoch = b->state.base};
	if (b->state.base != 0 && container_mount(b->src.t.poh, b->src.t.coh, O_RDONLY,
						  b->state.base, &b->old_fs.dfs) == 0)
		(void)fs_open_path(&b->old_fs, b->src.path, &b->old_top);
	return tidy_run(&(struct tidy){.b = b, .purpose = TIDY_LIST_LOST});
}
