/* A walk over the destination that looks up each of its entries in the snapshot. */
#include <errno.h>

#include "mover/backup/backup.h"

enum purpose { COUNT, LIST, VACATE, REMOVE, COMPLETE };

enum verdict {
	LEFT_ALONE,
	SHARED,   /* both have it, as a directory or as something else */
	EXTRA,    /* the snapshot lacks it */
	CONFLICT, /* only one of them has it as a directory */
};

struct tidy {
	struct backup *b;
	enum purpose purpose;
	uint64_t shared_nr, extra_nr; /* files */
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

/* What cannot be read in the source stays. The copy reports it. */
static enum verdict
entry_judge(struct backup *b, const struct fs_level *l, const struct fs_entry *e)
{
	struct stat st;
	int rc;

	if (excludes_have_mount(&b->copy.excludes, l->path, e->name))
		return LEFT_ALONE;
	rc = l->twin.fs->ops->stat(&l->twin, e->name, &st);
	if (rc == ETIMEDOUT)
		b->copy.stopped = rc;
	if (rc == ENOENT && l->path[0] == '\0' && S_ISDIR(e->st.st_mode) &&
	    strcmp(e->name, "lost+found") == 0)
		return LEFT_ALONE;
	if (rc == ENOENT ||
	    copy_omits(&b->copy, l->path, e->name, rc == 0 && S_ISDIR(st.st_mode)) != OMIT_NOT)
		return belongs_to_mount(b, l, e->name) ? LEFT_ALONE : EXTRA;
	if (rc != 0)
		return LEFT_ALONE;
	return S_ISDIR(st.st_mode) == S_ISDIR(e->st.st_mode) ? SHARED : CONFLICT;
}

static int
entry_inspect(const struct fs_level *l, struct fs_entry *e)
{
	struct tidy *t = l->visitor->arg;
	int rc = t->b->copy.stopped;

	if (rc != 0 || (l->path[0] == '\0' && strcmp(e->name, BACKUP_DIR) == 0) ||
	    !name_is_safe(e->name))
		return rc;
	rc = e->st.st_mode != 0 ? 0 : l->dir.fs->ops->stat(&l->dir, e->name, &e->st);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (S_ISDIR(e->st.st_mode) || entry_judge(t->b, l, e) != SHARED)
		return FS_LATER;
	t->shared_nr++;
	return 0;
}

static int
entry_handle(struct tidy *t, const struct fs_level *l, const struct fs_entry *e)
{
	const enum verdict verdict = entry_judge(t->b, l, e);
	struct copy *c = &t->b->copy;

	if (verdict == SHARED && S_ISDIR(e->st.st_mode)) {
		if (t->purpose >= VACATE)
			fs_permit(&l->dir, e->name, S_IRWXU);
		return fs_walk_into(l, e);
	}
	if (t->purpose == LIST && verdict >= EXTRA)
		copy_finding(c, c->action == COPY_CHECKS ? "extra" : "remove", l->path, e->name);
	if (t->purpose == COUNT && verdict >= EXTRA && !is_temp_name(e->name))
		return fs_remove(&l->dir, e->name, true, &t->extra_nr);
	if (t->purpose == VACATE && verdict == CONFLICT)
		return name_vacate(t->b, &l->dir, e->name);
	if (t->purpose == REMOVE && verdict == EXTRA)
		return fs_remove(&l->dir, e->name, false, &t->b->removed_nr);
	return 0;
}

/* Counting changes no modes, so it may be shut out of a directory. */
static int
entry_later(const struct fs_level *l, const struct fs_entry *e)
{
	struct tidy *t = l->visitor->arg;
	struct copy *c = &t->b->copy;
	int rc = entry_handle(t, l, e);

	if (rc != 0 && !c->stopped && !(t->purpose == COUNT && rc == EACCES))
		copy_fail(c, &(struct copy_dir){.path = l->path}, e->name, "tidy its copy", rc);
	copy_progress(c, 0, 0);
	return c->stopped;
}

static void
dir_leave(const struct fs_level *l)
{
	const struct tidy *t = l->visitor->arg;

	if (t->purpose >= REMOVE && t->b->copy.pass == PASS_FILES)
		dir_complete(t->b,
			     (struct copy_dir){.src = l->twin, .dst = l->dir, .path = l->path});
}

static int
tidy_run(struct tidy *t)
{
	const struct fs_visitor visitor = {
	    .look = entry_inspect, .later = entry_later, .leave = dir_leave, .arg = t};
	struct backup *b = t->b;
	int rc;

	if (t->purpose >= VACATE)
		fs_permit(&b->dst_top, NULL, S_IRWXU);
	rc = fs_walk(&b->dst_top, &b->new_top, &visitor);
	if (rc != 0 && !b->copy.stopped)
		backup_fail(b, "", "list its copy", rc);
	progress_clear(&b->copy.progress);
	return rc;
}

int
tidy_list(struct backup *b)
{
	return tidy_run(&(struct tidy){.b = b, .purpose = LIST});
}

int
tidy_count(struct backup *b, uint64_t *ret_file_nr, uint64_t *ret_extra_nr)
{
	struct tidy t = {.b = b, .purpose = COUNT};
	int rc = tidy_run(&t);

	*ret_file_nr = t.shared_nr + t.extra_nr;
	*ret_extra_nr = t.extra_nr;
	return rc;
}

int
tidy_conflicts(struct backup *b)
{
	return tidy_run(&(struct tidy){.b = b, .purpose = VACATE});
}

void
tidy_finish(struct backup *b, bool removes)
{
	tidy_run(&(struct tidy){.b = b, .purpose = removes ? REMOVE : COMPLETE});
}
