/* daos filesystem backup --dry-run and --check. Neither writes to the destination. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "mover/backup/backup.h"

/* Compare the source with the destination. If there are several parts, only the first looks for
 * entries that the source lacks. */
static int
trees_compare(struct backup *b)
{
	int rc;

	b->copy.progress = b->ui->progress_begin(b->ui, "comparing", "files");
	rc = tree_send(b);
	if (rc == 0 && b->dst_top.fs != NULL && b->opt->part_idx == 0)
		rc = tidy_run(&(struct tidy){b, TIDY_LIST});
	if (rc == 0)
		rc = b->copy.stopped != 0 ? b->copy.stopped : manifest_error(b->copy.manifest);
	return dst_fail(b, rc);
}

/* --- --dry-run --- */

static int
change_list(struct copy *copy, const struct dfs_change *c)
{
	const char *slash = S_ISDIR(c->type) && c->path[0] != '\0' ? "/" : "";
	char *both;

	if (c->kind == DFS_RENAMED) {
		if (asprintf(&both, "%s%s -> %s", c->old_path, slash, c->path) < 0)
			return ENOMEM;
		copy_finding(copy, "rename", both, slash);
		free(both);
	}
	if (c->kind == DFS_REMOVED) {
		copy_finding(copy, "remove", c->path, slash);
	} else if (c->kind == DFS_ADDED || c->data || c->attrs) {
		copy_finding(copy,
			     c->kind != DFS_ADDED ? "update"
			     : S_ISDIR(c->type)   ? "create"
						  : "copy",
			     c->path, slash);
		++*(S_ISDIR(c->type)   ? &copy->dir_nr
		    : S_ISLNK(c->type) ? &copy->link_nr
				       : &copy->file_nr);
	}
	return 0;
}

/* List the changes since the base. The diff needs a new snapshot, which is destroyed at once. */
static int
diff_preview(struct backup *b)
{
	int rc;

	ends_defer();
	rc = target_take(b);
	if (rc == 0) {
		rc = plan_make(b);
		target_drop(b);
	}
	end_if_deferred();
	for (uint64_t i = 0; rc == 0 && !walks_all(&b->state) && i < b->diff.nr; i++)
		if (copy_has_part(&b->copy, oid_ino(b->diff.changes[i].oid)))
			rc = dst_fail(b, change_list(&b->copy, &b->diff.changes[i]));
	return rc;
}

static int
walk_preview(struct backup *b)
{
	const struct backup_state *s = &b->state;
	struct timespec base;
	int rc;

	plan_free(b);
	if (s->base == 0 && s->doubt == DOUBT_CONTENTS)
		b->copy.base_ns = 1;
	else if (daos_hlc2timespec(MAX(s->base, s->target), &base) == 0)
		b->copy.base_ns = time_ns(base);
	rc = plan_make_live(b);
	return rc != 0 ? rc : trees_compare(b);
}

int
backup_preview(struct backup *b)
{
	struct backup_state *s = &b->state;
	bool missing = false;
	int rc = source_snapshots_find(b, false, &missing);

	if (rc == 0 && missing && !b->full)
		return refuse_without_base(b);
	if (s->is_suspect)
		copy_notice(&b->copy, TOP_DIR, b->dst.text,
			    SUSPECT_TEXT
			    "; the next run compares all data, and corrects what differs");
	if (b->full)
		base_drop(s);
	if (rc == 0)
		rc = dst_fail(b, manifest_reopen(b, manifest_of(s), &b->copy.manifest));
	if (s->target != 0 || patterns_differ(b, b->copy.manifest))
		s->doubt = MAX(s->doubt, DOUBT_NAMES);
	if (rc == 0 && !walks_all(s))
		rc = diff_preview(b);
	if (rc == 0 && walks_all(s))
		rc = walk_preview(b);
	if (rc != 0)
		return rc;
	backup_respond(b, &b->copy.left_out);
	if (b->copy.failed_nr > 0)
		return ui_fail(
		    b->ui, 0,
		    "the backup would be incomplete; correct the errors above, or use --exclude");
	return b->dst_top.fs != NULL ? removals_allow(b, walks_all(s)) : 0;
}

/* --- --check --- */

static int
check_prepare(struct backup *b)
{
	struct backup_state *s = &b->state;
	bool missing = false;
	int rc = source_snapshots_find(b, false, &missing);

	if (rc != 0 || missing)
		return rc != 0 ? rc : refuse_without_base(b);
	if (s->target != 0 || s->base == 0)
		return ui_fail(
		    b->ui, -DER_INPROGRESS,
		    "%s is an incomplete backup; the command completes it without --check",
		    b->dst.text);
	rc = manifest_reopen(b, s->manifest, &b->copy.manifest);
	if (rc == 0 && b->copy.manifest != NULL &&
	    (rc = manifest_verify(b->copy.manifest, UINT64_MAX)) == 0) {
		const struct notes *notes = manifest_notes(b->copy.manifest);

		/* The check leaves out what the backup has left out. */
		b->copy.ignore_unsupported |= notes_have(notes, NOTE_UNSUPPORTED);
		rc = patterns_adopt(b, notes);
	}
	s->target = s->base;
	s->base = 0;
	return rc != 0 ? dst_fail(b, rc) : plan_make(b);
}

int
backup_check(struct backup *b)
{
	struct copy *c = &b->copy;
	uint64_t nr;
	int rc = check_prepare(b);

	if (rc == 0)
		rc = trees_compare(b);
	if (rc != 0)
		return rc;
	dir_complete(b, (struct copy_dir){.src = b->new_top, .dst = b->dst_top, .path = ""});
	nr = c->finding_nr + c->failed_nr;
	snprintf(b->mover->name, sizeof(b->mover->name), "%s", b->state.name);
	backup_respond(b, c->manifest != NULL ? manifest_notes(c->manifest) : &c->left_out);
	if (nr == 0)
		return 0;
	return ui_fail(b->ui, -DER_MISMATCH,
		       "%" PRIu64 " %s or cannot be read; a backup with --full repairs %s", nr,
		       nr == 1 ? "entry differs" : "entries differ", b->dst.text);
}
