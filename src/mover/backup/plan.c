/*
 * What a run of a backup has to do: the changes between its two snapshots, without the paths that
 * are excluded.
 */
#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "mover/backup/backup.h"
#include "client/dfs/dfs_ext.h"

/* Does the run have to handle this change, or is it left out? A rename can also move entries into
 * or out of the backup that the diff does not list. The state then gets a doubt, so that a walk
 * finds them. */
static bool
change_counts(struct backup *b, struct dfs_change *c)
{
	const struct excludes *x = &b->copy.excludes;
	const bool is_dir = S_ISDIR(c->type),
		   is_in = copy_omits_path(&b->copy, c->path, is_dir) == OMIT_NOT;
	bool was_in;

	if (c->old_path == NULL || c->old_path == c->path)
		return is_in;
	was_in = copy_omits_path(&b->copy, c->old_path, is_dir) == OMIT_NOT;
	if (is_in && !was_in && !is_dir && c->kind == DFS_RENAMED) {
		c->kind = DFS_ADDED;
		return true;
	}
	if (is_in != was_in ||
	    (is_in && is_dir &&
	     (excludes_depend_on(x, c->path) || excludes_depend_on(x, c->old_path))))
		b->state.doubt = MAX(b->state.doubt, DOUBT_NAMES);
	/* The earlier copy follows a directory that has become a mount point under its new name. */
	return was_in && (is_in || (is_dir && excludes_have_mount(x, "", c->path)));
}

static void
diff_filter(struct backup *b)
{
	struct dfs_change *v = b->diff.changes;
	uint64_t nr = 0;

	for (uint64_t i = 0; i < b->diff.nr; i++)
		if (change_counts(b, &v[i])) {
			const struct dfs_change kept = v[i];

			v[i] = v[nr];
			v[nr++] = kept;
		}
	b->omitted_nr = b->diff.nr - nr;
	b->diff.nr = nr;
}

static int
snapshot_open(struct backup *b, daos_epoch_t epoch, struct fs *fs, struct fs_node *top)
{
	int rc = side_mount_into(b->ui, &b->src, O_RDONLY, epoch, fs);

	return rc != 0 ? rc
		       : ui_fail_errno(b->ui, fs_open_path(fs, b->src.path, top),
				       "cannot back up %s", b->src.text);
}

void
plan_free(struct backup *b)
{
	b->diff.nr += b->omitted_nr;
	b->omitted_nr = 0;
	dfs_diff_free(&b->diff);
	fs_close(&b->old_top);
	fs_close(&b->new_top);
	fs_unmount(&b->old_fs);
	fs_unmount(&b->new_fs);
}

void
base_drop(struct backup_state *s)
{
	s->base = s->manifest = s->draft = 0;
	s->doubt = DOUBT_CONTENTS;
	s->step = STEP_DETACH;
	s->parts[0] = '\0';
}

static int
diff_make(struct backup *b)
{
	struct progress progress = b->ui->progress_begin(b->ui, "looking for changes", "entries");
	int rc;

	b->diff = (struct dfs_diff){.old_top = b->old_top.obj,
				    .new_top = b->new_top.obj,
				    .by_file = !backup_renames(b),

				    .tell = entries_tell,
				    .arg = &progress};
	rc = dfs_diff(&b->diff);
	progress_clear(&progress);
	if (rc == 0)
		diff_filter(b);
	dfs_check_permissions(b->old_fs.dfs);
	if (rc != ENOTSUP && rc != EXDEV)
		return ui_fail_errno(b->ui, rc, "failed to list the changes of %s", b->src.text);
	mover_tell(b->mover, MOVER_NOTICE, "%s %s, so all data is compared", b->src.text,
		   rc == EXDEV ? "is another directory than at the last backup" : "has lost data");
	dfs_diff_free(&b->diff);
	base_drop(&b->state);
	return 0;
}

int
plan_make(struct backup *b)
{
	int rc = snapshot_open(b, b->state.target, &b->new_fs, &b->new_top);

	if (rc == 0 && b->state.base != 0)
		rc = snapshot_open(b, b->state.base, &b->old_fs, &b->old_top);
	if (rc == 0 && b->state.base != 0)
		rc = diff_make(b);
	if (rc == 0)
		dfs_check_permissions(b->new_fs.dfs);
	return rc;
}

int
plan_make_live(struct backup *b)
{
	int rc = fs_open_path(&b->src.fs, b->src.path, &b->new_top);

	return ui_fail_errno(b->ui, rc, "cannot back up %s", b->src.text);
}

/* A diff always lists the top directory, so one change can mean none. */
bool
plan_is_empty(const struct backup *b)
{
	struct stat was, is;

	return !walks_all(&b->state) && b->diff.nr + b->omitted_nr == 1 &&
	       !b->diff.changes[0].attrs && fs_stat(&b->old_top, NULL, &was) == 0 &&
	       fs_stat(&b->new_top, NULL, &is) == 0 && looks_copied(&b->old_fs, &is, &was);
}

bool
plan_looks_empty(const struct backup *b)
{
	if (walks_all(&b->state) || b->omitted_nr > 0)
		return false;
	for (uint64_t i = 0; i < b->diff.nr; i++) {
		const struct dfs_change *c = &b->diff.changes[i];
		struct stat was, is;

		if (c->kind != DFS_STAYED || c->attrs)
			return false;
		if (c->data && (fs_stat_below(&b->old_top, c->old_path, &was) != 0 ||
				fs_stat_below(&b->new_top, c->path, &is) != 0 ||
				!looks_copied(&b->old_fs, &is, &was)))
			return false;
	}
	return true;
}

uint64_t
plan_count_files(const struct backup *b, enum dfs_change_kind kind)
{
	const struct dfs_diff *diff = &b->diff;
	uint64_t nr = 0;

	for (uint64_t i = 0; i < diff->nr; i++)
		nr += diff->changes[i].kind == kind && !S_ISDIR(diff->changes[i].type);
	return nr;
}

/* Count the files that the diff removes. A file that another of the same name replaces is not lost,
 * and does not count. */
static uint64_t
removals_count(const struct dfs_diff *diff)
{
	uint64_t nr = 0;

	for (uint64_t i = 0; i < diff->nr; i++) {
		const struct dfs_change *c = &diff->changes[i];

		nr += c->kind == DFS_REMOVED && !S_ISDIR(c->type) &&
		      (i + 1 == diff->nr || !change_replaces(diff, i + 1) || S_ISDIR(c[1].type));
	}
	return nr;
}

int
removals_allow(struct backup *b, bool by_walk)
{
	struct tidy t = {b, TIDY_COUNT};
	const int rc = by_walk && !b->opt->force ? tidy_run(&t) : 0;
	const uint64_t file_nr = by_walk ? t.shared_nr + t.extra_nr : b->state.file_nr;
	const uint64_t removed_nr = by_walk ? t.extra_nr : removals_count(&b->diff);

	if (rc != 0)
		return dst_fail(b, rc);
	if (b->opt->force || removed_nr <= file_nr / 2)
		return 0;
	return ui_fail(b->ui, -DER_NO_PERM,
		       "this backup would remove %" PRIu64 " of the %" PRIu64
		       " files in %s, and has removed none; "
		       "check the source, and use --force if that is right",
		       removed_nr, file_nr, b->dst.text);
}
