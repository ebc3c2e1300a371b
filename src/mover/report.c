/* What a copy tells its user while it runs: failures and progress. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "mover/copy.h"

enum { JSON_FAILURES_MAX = 1000, UNSUPPORTED_NOTES_MAX = 1000, REASON_SIZE = 1024 };

static const char *const omissions[NOTE_KINDS] = {
    [NOTE_PATTERN] = "all that this pattern of --exclude matches",
    [NOTE_LINK] =
	"it links to another container, whose contents need a backup or copy of their own",
    [NOTE_RESERVED] =
	"the name is reserved for unfinished copies and uploads, or for the state of a backup",
    [NOTE_UNSUPPORTED] = "the destination cannot hold it, or one of its attributes",
};

void
mover_tell(const struct mover *mover, enum mover_message kind, const char *fmt, ...)
{
	va_list ap;
	char *line;

	va_start(ap, fmt);
	if (vasprintf(&line, fmt, ap) < 0)
		line = NULL;
	va_end(ap);
	mover->tell(mover, kind, line != NULL ? line : "out of memory");
	free(line);
}

int
ui_report(struct ui *ui, enum ui_error kind, int code, const char *fmt, ...)
{
	CLEANUP(freep)
	char *text = NULL;
	va_list ap;

	if (code == 0 && (kind == UI_DER || kind == UI_ERRNO))
		return 0;
	va_start(ap, fmt);
	if (vasprintf(&text, fmt, ap) < 0)
		text = NULL;
	va_end(ap);
	return ui->fail(ui, kind, code, text != NULL ? text : "out of memory");
}

static const char *
reason(int err)
{
	if (err == ENODATA)
		return "the file has become shorter";
	if (err == EILSEQ)
		return "its key is no safe path";
	if (err == EREMOTE)
		return LINK_IN_DESTINATION;
	if (err == ENOTCONN)
		return "it links to a container that has not been moved; move that first, or give "
		       "--ignore-links";
	if (err == ENOTNAM)
		return "its name is reserved for unfinished copies and uploads; rename it, or give "
		       "--exclude";
	if (err == ETXTBSY)
		return "it keeps changing; copy it later, or from a snapshot";
	if (err == ENOTUNIQ)
		return "the destination ignores case, and another name differs from this one only "
		       "in case; rename one, or give --exclude";
	if (err == ENOLINK)
		return "it is missing from the backup";
	if (err == EUCLEAN)
		return "it is damaged in the backup: its type, size or checksum differs from the "
		       "manifest";
	return err == EBADMSG ? "the copy differs from the source" : strerror(err);
}

/* Write the reason for an entry's error. If a server has refused the entry, the server's own words
 * follow. */
static void
reason_write(const struct copy *c, const char *path, int err, char text[REASON_SIZE])
{
	const size_t len = strlen(path) - (path[0] != '\0' && path_name(path)[0] == '\0');
	const char *slash = memrchr(path, '/', len), *start = slash != NULL ? slash + 1 : path;
	char name[NAME_MAX + 1];

	snprintf(name, sizeof(name), "%.*s", (int)(path + len - start), start);
	snprintf(text, REASON_SIZE, "%s", FS_CALL(c->src_fs, reason, NULL, err) ?: FS_CALL(c->dst_fs, reason, NULL, err) ?: reason(err));
	fs_explain(c->src_fs, name[0] != '\0' ? name : NULL, err, text, REASON_SIZE);
	fs_explain(c->dst_fs, name[0] != '\0' ? name : NULL, err, text, REASON_SIZE);
}

static void
report(struct copy *c, const struct copy_dir *dir, const char *name, const char *step, int err,
       const char *advice)
{
	char *path = mem_printf("%s/%s%s", c->src_text, dir->path, name);
	char *shown = path != NULL ? cli_printable(path) : NULL, why[REASON_SIZE];

	reason_write(c, name[0] != '\0' ? name : dir->path, err, why);
	pthread_mutex_lock(&c->report_lock);
	progress_clear(&c->progress);
	mover_tell(c->mover, MOVER_ERROR, "%s: cannot %s: %s%s", shown != NULL ? shown : name, step,
		   why, advice);
	c->has_io_errors |= err == EIO;
	c->has_archived |= err == ENOMEDIUM;
	if (++c->failed_nr <= JSON_FAILURES_MAX && path != NULL)
		json_array_append_new(c->failures,
				      json_pack("{s:o,s:s,s:o}", "path", cli_json_text(path),
						"step", step, "error", cli_json_text(why)));
	pthread_mutex_unlock(&c->report_lock);
	free(shown);
	free(path);
}

static bool
flag_refuses(const struct copy_dir *dir, const char *name, int err)
{
	return err == EPERM && (fs_is_protected(&dir->dst, NULL) ||
				(name[0] != '\0' && fs_is_protected(&dir->dst, name)));
}

void
copy_fail(struct copy *c, const struct copy_dir *dir, const char *name, const char *step, int err)
{
	/* The command says once why it has stopped. */
	if (err == ETIMEDOUT ||
	    ((copy_backs_up(c) || copy_moves(c)) && (err == ENOSPC || err == EDQUOT))) {
		c->stopped = err;
		c->failed_nr++;
	} else {
		report(c, dir, name, step, err,
		       flag_refuses(dir, name, err)
			   ? "; the destination or its directory is immutable or append-only"
		       : err == EDQUOT && fs_is_container(c->dst_fs) ? QUOTA_ADVICE
								     : "");
	}
}

void
copy_unsupported(struct copy *c, const struct copy_dir *dir, const char *name, const char *step,
		 int err)
{
	if (flag_refuses(dir, name, err)) {
		copy_fail(c, dir, name, step, err);
		return;
	}
	c->unsupported_nr++;
	if (!c->ignore_unsupported)
		report(c, dir, name, step, err,
		       copy_moves(c) ? "" : "; --ignore-unsupported leaves it out");
	else if (copy_backs_up(c))
		copy_left_out(c, dir, name, NOTE_UNSUPPORTED);
}

/* Return a new string with the path of an entry. Without memory the copy stops, because the user
 * would not hear of the entry. */
static char *
path_make(struct copy *c, const char *dir_path, const char *name)
{
	char *path;

	if (asprintf(&path, "%s%s", dir_path, name) >= 0)
		return path;
	c->stopped = ENOMEM;
	return NULL;
}

static char *
path_shown(const char *path)
{
	return cli_printable(path[0] != '\0' ? path : "./");
}

static void
notice_tell(const struct mover *mover, const char *path, const char *text)
{
	CLEANUP(freep)
	char *shown = path_shown(path);

	mover_tell(mover, MOVER_NOTICE, "%s: %s", shown != NULL ? shown : "", text);
}

void
copy_notice(struct copy *c, const struct copy_dir *dir, const char *name, const char *text)
{
	char *path = path_make(c, dir->path, name);

	if (path == NULL)
		return;
	pthread_mutex_lock(&c->report_lock);
	progress_clear(&c->progress);
	notice_tell(c->mover, path, text);
	if (json_array_size(c->notices) < JSON_FAILURES_MAX)
		json_array_append_new(
		    c->notices, json_pack("{s:o,s:s}", "path", cli_json_text(path), "text", text));
	pthread_mutex_unlock(&c->report_lock);
	free(path);
}

/* Where the destination refuses every attribute, the notes would grow without end. After
 * UNSUPPORTED_NOTES_MAX, one note on the top stands for the further ones. */
void
copy_left_out(struct copy *c, const struct copy_dir *dir, const char *name, enum note_kind why)
{
	char *path = copy_backs_up(c) ? path_make(c, dir->path, name) : NULL;

	if (!copy_backs_up(c) && why == NOTE_LINK)
		copy_notice(c, dir, name, omissions[why]);
	if (copy_moves(c) && why == NOTE_RESERVED)
		copy_fail(c, dir, name, "move it", ENOTNAM);
	if (path == NULL)
		return;
	if (name[0] == '\0' && path[0] != '\0')
		path[strlen(path) - 1] = '\0';
	pthread_mutex_lock(&c->report_lock);
	if (notes_add(&c->left_out, why,
		      why == NOTE_UNSUPPORTED && c->unsupported_nr > UNSUPPORTED_NOTES_MAX
			  ? "./..."
			  : path) != 0)
		c->stopped = ENOMEM;
	pthread_mutex_unlock(&c->report_lock);
	free(path);
}

const char *
note_mount_point(const struct note *n)
{
	const size_t len = strlen(MOUNT_PATTERN);

	return n->kind == NOTE_PATTERN && strncmp(n->text, MOUNT_PATTERN, len) == 0 ? n->text + len
										    : NULL;
}

/* The user has not asked to leave a container or a mount out, so that is a notice. */
void
left_out_report(struct mover *mover, const struct notes *notes)
{
	json_t *list = json_array();

	mover->left_out = json_array();
	for (uint32_t i = 0; i < notes->nr; i++) {
		const struct note *n = &notes->v[i];
		const char *point = note_mount_point(n), *path = point != NULL ? point : n->text;
		const char *why =
		    point != NULL
			? "it was a mount point, so the backup has only its earlier copy, if any"
			: omissions[n->kind];

		if (why == NULL || (n->kind == NOTE_PATTERN && strncmp(n->text, "+ ", 2) == 0))
			continue;
		if (n->kind == NOTE_LINK || point != NULL) {
			notice_tell(mover, path, why);
		} else {
			CLEANUP(freep)
			char *shown = path_shown(path);
			CLEANUP(freep)
			char *line = mem_printf("%s: %s", shown != NULL ? shown : "", why);

			json_array_append_new(mover->left_out, cli_json_text(line));
		}
		json_array_append_new(
		    list, json_pack("{s:o,s:s}", "path", cli_json_text(path), "reason", why));
	}
	json_object_set_new(mover->response, "left_out", list);
}

void
copy_finding(struct copy *c, const char *what, const char *dir_path, const char *name)
{
	char *path = path_make(c, dir_path, name);

	if (path == NULL)
		return;
	pthread_mutex_lock(&c->report_lock);
	progress_clear(&c->progress);
	if (++c->finding_nr <= JSON_FAILURES_MAX && c->findings != NULL)
		json_array_append_new(c->findings, json_pack("{s:s,s:o}", "finding", what, "path",
							     cli_json_text(path)));
	if (c->findings == NULL) {
		CLEANUP(freep)
		char *shown = path_shown(path);

		mover_tell(c->mover, MOVER_OUTPUT, "%-8s %s", what, shown != NULL ? shown : "");
	}
	pthread_mutex_unlock(&c->report_lock);
	free(path);
}

void
copy_record(struct copy *c, const struct record *r)
{
	pthread_mutex_lock(&c->report_lock);
	batch_add(&c->records, r);
	pthread_mutex_unlock(&c->report_lock);
}

void
copy_progress(struct copy *c, uint64_t total_nr, uint64_t total_bytes)
{
	uint64_t done_bytes = c->done_bytes;
	struct progress_count count = {
	    .done = c->done_nr,
	    .total = total_nr,
	    .bytes = c->moved_bytes,
	    .bytes_left = total_bytes > done_bytes ? total_bytes - done_bytes : 0,
	};

	pthread_mutex_lock(&c->report_lock);
	progress_tell(&c->progress, count, monotonic_ns());
	pthread_mutex_unlock(&c->report_lock);
	if (c->tick != NULL)
		c->tick(c);
}
