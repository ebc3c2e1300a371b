/* A walk over the destination that looks up each of its entries in the snapshot. */
#include <errno.h>
#include <stdlib.h>

#include "cli/daos/mover/backup/backup.h"

enum purpose { COUNT, VACATE, REMOVE, COMPLETE };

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

struct level {
	struct tidy *tidy;
	struct copy_dir dir;
	struct fs_entry entries[FS_PAGE_NR];
	uint8_t verdicts[FS_PAGE_NR];
};

/* What cannot be read in the source stays. The copy has reported it. */
static int
entry_judge(void *arg, uint32_t lane, uint64_t idx)
{
	struct level *l = arg;
	struct fs_entry *e = &l->entries[idx];
	const bool in_top = l->dir.path[0] == '\0';
	struct stat st;
	int rc;

	l->verdicts[idx] = LEFT_ALONE;
	if ((in_top && strcmp(e->name, BACKUP_DIR) == 0) || !name_is_safe(e->name))
		return 0;
	rc = e->st.st_mode != 0 ? 0 : l->dir.dst.fs->ops->stat(&l->dir.dst, e->name, &e->st);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = is_temp_name(e->name) ? ENOENT : l->dir.src.fs->ops->stat(&l->dir.src, e->name, &st);
	if (rc == 0)
		l->verdicts[idx] =
		    S_ISDIR(st.st_mode) == S_ISDIR(e->st.st_mode) ? SHARED : CONFLICT;
	else if (rc == ENOENT &&
		 !(in_top && S_ISDIR(e->st.st_mode) && strcmp(e->name, "lost+found") == 0))
		l->verdicts[idx] = EXTRA;
	return rc == ETIMEDOUT ? rc : 0;
}

static int level_walk(struct level *l, uint32_t depth);

static int
subdir_walk(const struct level *up, const char *name, uint32_t depth)
{
	struct level *l = depth > FS_DEPTH_MAX ? NULL : calloc(1, sizeof(*l));
	int rc;

	if (l == NULL || asprintf(&l->dir.path, "%s%s/", up->dir.path, name) < 0) {
		free(l);
		return depth > FS_DEPTH_MAX ? 0 : ENOMEM;
	}
	l->tidy = up->tidy;
	if (l->tidy->purpose != COUNT)
		fs_permit(&up->dir.dst, name, S_IRWXU);
	rc = up->dir.src.fs->ops->open(&up->dir.src, name, O_DIRECTORY, &l->dir.src);
	if (rc == 0)
		rc = up->dir.dst.fs->ops->open(&up->dir.dst, name, O_DIRECTORY, &l->dir.dst);
	if (rc == 0)
		rc = level_walk(l, depth);
	fs_close(&l->dir.src);
	fs_close(&l->dir.dst);
	free(l->dir.path);
	free(l);
	return rc;
}

static int
entry_handle(struct level *l, uint32_t idx, uint32_t depth)
{
	const struct fs_entry *e = &l->entries[idx];
	const enum verdict verdict = l->verdicts[idx];
	struct tidy *t = l->tidy;

	if (verdict == SHARED && S_ISDIR(e->st.st_mode))
		return subdir_walk(l, e->name, depth + 1);
	t->shared_nr += verdict == SHARED;
	if (t->purpose == COUNT && (verdict == EXTRA || verdict == CONFLICT) &&
	    !is_temp_name(e->name))
		return fs_remove(&l->dir.dst, e->name, true, &t->extra_nr);
	if (t->purpose == VACATE && verdict == CONFLICT)
		return name_vacate(t->b, &l->dir.dst, e->name);
	if (t->purpose == REMOVE && verdict == EXTRA)
		return fs_remove(&l->dir.dst, e->name, false, &t->b->removed_nr);
	return 0;
}

/* It reports its errors, and returns one only if the walk must end. */
static int
level_walk(struct level *l, uint32_t depth)
{
	struct backup *b = l->tidy->b;
	uint32_t nr = 1;
	int rc = 0;

	while (rc == 0 && nr > 0 && !b->copy.stopped) {
		memset(l->entries, 0, sizeof(l->entries));
		rc = l->dir.dst.fs->ops->list(&l->dir.dst, l->entries, &nr);
		if (rc == 0)
			rc = lanes_run(nr, FS_LANE_NR, entry_judge, l);
		for (uint32_t i = 0; rc == 0 && i < nr && !b->copy.stopped; i++) {
			int err = entry_handle(l, i, depth);

			if (err != 0 && err != ETIMEDOUT)
				copy_fail(&b->copy, &l->dir, l->entries[i].name, "tidy its copy",
					  err);
			rc = err == ETIMEDOUT ? err : 0;
		}
		copy_progress(&b->copy, 0, 0);
	}
	if (rc != 0 && !b->copy.stopped)
		copy_fail(&b->copy, &l->dir, "", "list its copy", rc);
	if (rc == 0 && l->tidy->purpose >= REMOVE && b->copy.skips_dirs)
		dir_complete(b, &l->dir);
	return b->copy.stopped ? ETIMEDOUT : 0;
}

static int
tidy_run(struct tidy *t)
{
	struct level *l = calloc(1, sizeof(*l));
	char path[] = "";
	int rc = l == NULL ? ENOMEM : fs_open_below(&t->b->dst_top, "", 0, &l->dir.dst);

	if (rc == 0) {
		l->tidy = t;
		l->dir.path = path;
		l->dir.src = t->b->new_top;
		if (t->purpose != COUNT)
			fs_permit(&l->dir.dst, NULL, S_IRWXU);
		rc = level_walk(l, 0);
		fs_close(&l->dir.dst);
	} else {
		backup_fail(t->b, "", "open its copy", rc);
	}
	progress_clear(&t->b->copy.progress);
	free(l);
	return rc;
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
