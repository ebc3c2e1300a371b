/* daos filesystem diff: what has changed in a directory between two snapshots. */
#include "client/dfs/diff/diff.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "mover/copy.h"
#include "mover/side.h"
#include "toolkit/target/snap_advice.h"
#include "client/dfs/dfs_ext.h"

/* One of the two snapshots. */
struct view {
	daos_epoch_t epoch;
	struct fs fs;
	struct fs_node top;
	char *dir; /* the last directory whose permissions were checked */
	bool may_list;
};

struct differ {
	struct mover *mover;
	struct ui *ui; /* the mover's */
	void (*each)(struct mover *, const struct mover_change *);
	struct side side;
	struct view old, new;
	bool own_snapshot;
	struct dfs_diff diff;
	struct progress progress;
	uint64_t hidden_nr;
};

static int
epochs_find(struct differ *d)
{
	const char *from = d->mover->opt.snap, *to = d->mover->opt.to_snap;
	char name[DAOS_SNAPSHOT_MAX_LEN];
	int rc;

	if (from == NULL)
		return ui_fail(d->ui, -DER_INVAL, "--from is required");
	rc = side_open_container(d->ui, &d->side,
				 to != NULL ? DAOS_COO_RO | COO_SNAPSHOTS : DAOS_COO_RW);
	if (rc == 0)
		rc = side_snapshot(d->ui, &d->side, from, &d->old.epoch);
	if (rc == 0 && to != NULL)
		rc = side_snapshot(d->ui, &d->side, to, &d->new.epoch);
	if (rc == 0 && to != NULL && d->new.epoch < d->old.epoch)
		return ui_fail(d->ui, -DER_INVAL,
			       "snapshot \"%s\" is newer than \"%s\"; swap --from and --to", from,
			       to);
	if (rc != 0 || to != NULL)
		return rc;
	ends_defer();
	snprintf(name, sizeof(name), "unfinished-diff.%016" PRIx64, dc_random());
	rc = daos_cont_create_snap(d->side.t.coh, &d->new.epoch, name, NULL);
	d->own_snapshot = rc == 0;
	return ui_fail_der(d->ui, rc, "failed to create a snapshot of %s%s; or name one with --to",
			   d->side.text, snap_advice(rc));
}

static int
top_open(struct differ *d, struct view *v)
{
	int rc;

	fs_close(&v->top);
	rc = fs_open_path(&v->fs, d->side.path, &v->top);
	if (rc == 0)
		return 0;
	return ui_fail_errno(d->ui, rc,
			     "%s is not a directory that you can open in the %s snapshot",
			     d->side.text, v == &d->old ? "older" : "newer");
}

static int
view_open(struct differ *d, struct view *v)
{
	int rc = side_mount_into(d->ui, &d->side, O_RDONLY, v->epoch, &v->fs);

	if (rc == 0)
		rc = side_links_check(d->ui, &d->side, &v->fs, NULL, false);
	return rc != 0 ? rc : top_open(d, v);
}

static int
view_restrict(struct differ *d, struct view *v)
{
	dfs_check_permissions(v->fs.dfs);
	return top_open(d, v);
}

static void
view_close(struct view *v)
{
	fs_close(&v->top);
	fs_unmount(&v->fs);
	free(v->dir);
}

/* Could the user have listed this name at that time? */
static bool
is_visible(struct view *v, const char *path)
{
	const size_t len = (size_t)(path_name(path) - path);
	scoped_node dir = {0};

	if (v->dir != NULL && strlen(v->dir) == len && strncmp(v->dir, path, len) == 0)
		return v->may_list;
	free(v->dir);
	v->dir = strndup(path, len);
	v->may_list =
	    fs_open_below(&v->top, path, len, &dir) == 0 && dfs_permits(dir.obj, R_OK, false) == 0;
	return v->may_list;
}

static int
changes_find(struct differ *d)
{
	int rc;

	d->progress = d->ui->progress_begin(d->ui, "looking for changes", "entries");
	d->diff = (struct dfs_diff){.old_top = d->old.top.obj,
				    .new_top = d->new.top.obj,
				    .tell = entries_tell,
				    .arg = &d->progress};
	rc = dfs_diff(&d->diff);
	progress_clear(&d->progress);
	if (rc == EXDEV)
		return ui_fail(d->ui, -DER_INVAL,
			       "%s was replaced by another directory between the snapshots; "
			       "compare its parent",
			       d->side.text);
	if (rc == ENOTSUP)
		return ui_fail(d->ui, -DER_NOTSUPPORTED,
			       "the servers cannot list the changes of %s, because the container "
			       "has lost data",
			       d->side.text);
	return ui_fail_errno(d->ui, rc, "failed to list the changes of %s", d->side.text);
}

static void
row_add(struct differ *d, const char *what, const struct dfs_change *c)
{
	const bool has_old = c->kind == DFS_REMOVED || c->kind == DFS_RENAMED;
	const struct mover_change change = {
	    .what = what,
	    .type = c->type,
	    .path = c->kind == DFS_REMOVED ? c->old_path : c->path,
	    .old_path = strcmp(what, "renamed") == 0 ? c->old_path : NULL,
	};

	if ((has_old && !is_visible(&d->old, c->old_path)) ||
	    (c->kind != DFS_REMOVED && !is_visible(&d->new, c->path))) {
		d->hidden_nr++;
		return;
	}
	d->each(d->mover, &change);
}

/* Are this change and the next the removal and the creation of one name? They are shown as one
 * change, because editors save a file by giving its name to a new one. */
static bool
is_replacement(const struct dfs_diff *diff, uint64_t idx)
{
	const struct dfs_change *c = &diff->changes[idx];

	return idx + 1 < diff->nr && c[0].kind == DFS_REMOVED && c[1].kind == DFS_ADDED &&
	       c[0].type == c[1].type && strcmp(c[0].path, c[1].path) == 0;
}

static bool
is_covered(const struct differ *d, const char *path)
{
	for (uint32_t i = 0; i < d->side.mounts.nr; i++)
		if (path_is_within(path, d->side.mounts.paths[i]))
			return true;
	return false;
}

static int
changes_report(struct differ *d)
{
	d->mover->response = json_pack("{s:[]}", "changes");
	for (uint32_t i = 0; i < d->side.mounts.nr; i++)
		mover_tell(d->mover, MOVER_NOTE, "'%s/%s' is another mount, which is left out",
			   d->side.text, d->side.mounts.paths[i]);
	for (uint64_t i = 0; i < d->diff.nr && !end_is_deferred(); i++) {
		const struct dfs_change *c = &d->diff.changes[i];

		if (is_covered(d, c->path))
			continue;
		if (is_replacement(&d->diff, i)) {
			row_add(d, "changed", &d->diff.changes[++i]);
			continue;
		}
		if (c->kind != DFS_STAYED)
			row_add(d,
				c->kind == DFS_RENAMED ? "renamed"
				: c->kind == DFS_ADDED ? "added"
						       : "removed",
				c);
		if (c->data || c->attrs)
			row_add(d, "changed", c);
	}
	if (d->hidden_nr == 0)
		return 0;
	return ui_fail(d->ui, -DER_NO_PERM,
		       "%" PRIu64 " %s left out, in directories that you may not list",
		       d->hidden_nr, d->hidden_nr == 1 ? "change is" : "changes are");
}

static int
diff_run(struct differ *d)
{
	int rc = side_parse(d->mover, "a path", d->mover->opt.src, false, &d->side);

	if (rc == 0)
		rc = side_mounts_require(d->ui, &d->side);
	if (rc == 0)
		rc = epochs_find(d);
	if (rc == 0)
		rc = view_open(d, &d->old);
	if (rc == 0)
		rc = view_open(d, &d->new);
	if (rc == 0)
		rc = changes_find(d);
	if (rc == 0)
		rc = view_restrict(d, &d->old);
	if (rc == 0)
		rc = view_restrict(d, &d->new);
	return rc != 0 ? rc : changes_report(d);
}

int
mover_diff(struct mover *mover, void (*each)(struct mover *, const struct mover_change *))
{
	struct differ d = {
	    .mover = mover, .ui = mover->ui, .each = each, .side.must_be_here = true};
	int rc = diff_run(&d);

	dfs_diff_free(&d.diff);
	view_close(&d.old);
	view_close(&d.new);
	if (d.own_snapshot) {
		int snap_rc = side_snapshot_destroy(d.ui, &d.side, d.new.epoch);

		rc = rc != 0 ? rc : snap_rc;
	}
	side_close(&d.side);
	return rc;
}
