/* What a copy tells its user while it runs: failures and progress. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/daos/daos_cmd.h"
#include "cli/daos/mover/copy.h"

enum { JSON_FAILURES_MAX = 1000 };

/* Control characters become \xNN, and with ascii all bytes beyond ASCII too. */
static char *
escaped(const char *text, bool ascii)
{
	char *result = malloc(strlen(text) * 4 + 1), *out = result;

	if (result == NULL)
		return NULL;
	for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
		if (*at < ' ' || *at == 0x7f || (ascii && *at > 0x7f))
			out += snprintf(out, 5, "\\x%02x", *at);
		else
			*out++ = (char)*at;
	}
	*out = '\0';
	return result;
}

char *
text_shown(const char *text)
{
	return escaped(text, false);
}

static json_t *
path_json(const char *path)
{
	json_t *value = json_string(path);
	char *ascii = value == NULL ? escaped(path, true) : NULL; /* it is not UTF-8 */

	if (ascii != NULL)
		value = json_string(ascii);
	free(ascii);
	return value;
}

static const char *
reason(int err)
{
	if (err == ENODATA)
		return "the file has become shorter";
	if (err == EILSEQ)
		return "its key is no safe path";
	return err == EBADMSG ? "the copy differs from the source" : strerror(err);
}

static void
report(struct copy *c, const struct copy_dir *dir, const char *name, const char *step, int err,
       const char *advice)
{
	char *path = NULL, *shown = NULL;

	if (asprintf(&path, "%s/%s%s", c->src_text, dir->path, name) < 0)
		path = NULL;
	else
		shown = escaped(path, false);
	if (err == ETIMEDOUT)
		c->stopped = true;
	pthread_mutex_lock(&c->report_lock);
	progress_clear(&c->progress);
	fprintf(stderr, "ERROR: daos: %s: cannot %s: %s%s\n", shown != NULL ? shown : name, step,
		reason(err), advice);
	if (++c->failed_nr <= JSON_FAILURES_MAX && path != NULL)
		json_array_append_new(c->failures,
				      json_pack("{s:o,s:s,s:s}", "path", path_json(path), "step",
						step, "error", reason(err)));
	pthread_mutex_unlock(&c->report_lock);
	free(shown);
	free(path);
}

void
copy_fail(struct copy *c, const struct copy_dir *dir, const char *name, const char *step, int err)
{
	report(c, dir, name, step, err, "");
}

void
copy_unsupported(struct copy *c, const struct copy_dir *dir, const char *name, const char *step,
		 int err)
{
	c->unsupported_nr++;
	if (!c->ignore_unsupported)
		report(c, dir, name, step, err, "; --ignore-unsupported leaves it out");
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
	progress_tell(&c->progress, count, clock_now_ns());
	pthread_mutex_unlock(&c->report_lock);
}
