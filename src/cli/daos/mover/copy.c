/*
 * daos filesystem copy: the command, and where the copy goes.
 *
 * As with cp, a destination that is a directory receives the source under its own name, and any
 * other destination becomes the copy. An interrupted copy of a directory has created its
 * destination, so a second run would go inside it. A marker file in it prevents that.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "base/bytes.h"
#include "cli/daos/mover/copy.h"
#include "cli/daos/mover/side.h"

enum { THREADS_DEFAULT = 4, THREADS_MAX = 256 };

struct run {
	struct cli *cli;
	struct side src, dst;
	struct copy copy;
	struct copy_top top;
	struct fs_entry source;
	char name[NAME_MAX + 1];     /* of the source as typed; "" if its contents are meant */
	char marker[TEMP_NAME_SIZE]; /* "" if the top has none */
	bool top_is_copy;            /* and so gets the attributes of the source */
	char src_text[PATH_MAX];
};

/* Cut an absolute path in two. The name of the root is "". */
static const char *
path_split(const char *path, char parent[PATH_MAX])
{
	const char *slash = strrchr(path, '/');

	snprintf(parent, PATH_MAX, "%.*s", slash == path ? 1 : (int)(slash - path), path);
	return slash + 1;
}

static int
parent_open(const struct side *s, struct fs_node *ret_dir, const char **ret_name)
{
	char parent[PATH_MAX];

	*ret_name = path_split(s->path, parent);
	return strlen(*ret_name) > NAME_MAX ? ENAMETOOLONG
					    : s->fs.ops->open_path(&s->fs, parent, ret_dir);
}

/* --- the source --- */

/* The root of a container has no name, and neither has "dir/.". */
static void
source_name(struct run *r)
{
	char *name;
	size_t len = (size_t)snprintf(r->src_text, sizeof(r->src_text), "%s", r->src.text);

	len = len < sizeof(r->src_text) ? len : sizeof(r->src_text) - 1;
	while (len > 0 && r->src_text[len - 1] == '/')
		r->src_text[--len] = '\0';
	name = strrchr(r->src_text, '/');
	name = name != NULL ? name + 1 : r->src_text;
	if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
	    (!r->src.is_root || r->top.only != NULL))
		snprintf(r->name, sizeof(r->name), "%s", name);
	r->copy.src_text = r->src_text;
	if (r->top.only == NULL)
		return;
	if (name == r->src_text)
		r->copy.src_text = ".";
	else
		name[-1] = '\0';
}

static int
source_open(struct run *r)
{
	const struct fs *fs = &r->src.fs;
	struct fs_node *dir = &r->top.dir.src;
	const char *name = NULL;
	int rc = fs->ops->open_path(fs, r->src.path, dir);

	if (rc == ENOTDIR || rc == ENOENT) { /* ENOENT: perhaps a dangling link */
		r->top.only = &r->source;
		rc = parent_open(&r->src, dir, &name);
		if (rc == 0)
			snprintf(r->source.name, sizeof(r->source.name), "%s", name);
	}
	if (rc == 0)
		rc = fs->ops->stat(dir, name, &r->source.st);
	if (rc != 0)
		return cli_fail_errno(r->cli, rc, "cannot read %s", r->src.text);
	r->top.src_path = r->src.path;
	source_name(r);
	return 0;
}

/* --- the destination --- */

/* Is the destination the source, or somewhere below it? A new one is judged by its parent. */
static bool
within_source(const struct run *r, bool is_new)
{
	const struct fs *fs = &r->dst.fs;
	size_t len = strlen(r->src.local);
	struct stat st = {0};
	char path[PATH_MAX];

	if (len > 0 && strncmp(r->dst.local, r->src.local, len) == 0 &&
	    (len == 1 || r->dst.local[len] == '/' || r->dst.local[len] == '\0'))
		return true;
	if (is_new)
		path_split(r->dst.path, path);
	else
		snprintf(path, sizeof(path), "%s", r->dst.path);
	for (len = strlen(path); len + sizeof("/..") <= sizeof(path); len += strlen("/..")) {
		const struct stat below = st;
		struct fs_node dir = {0};
		int rc = fs->ops->open_path(fs, path, &dir);

		if (rc == 0)
			rc = fs->ops->stat(&dir, NULL, &st);
		fs_close(&dir);
		if (rc != 0 || fs_same_inode(&st, &below))
			return false;
		if (fs_same_inode(&st, &r->source.st))
			return true;
		memcpy(path + len, "/..", sizeof("/.."));
	}
	return false;
}

static int
refuse_same(struct run *r)
{
	return cli_fail(r->cli, -DER_INVAL, "cannot copy %s into itself, %s", r->src.text,
			r->dst.text);
}

static bool
is_source(const struct run *r, const struct fs_node *dir, const char *name)
{
	struct stat st;

	return dir->fs->ops->stat(dir, name, &st) == 0 && fs_same_inode(&st, &r->source.st);
}

static int
dst_fail(struct run *r, int err)
{
	return cli_fail_errno(r->cli, err, "cannot copy %s to %s", r->src.text, r->dst.text);
}

static int
file_place(struct run *r)
{
	struct fs_node *dir = &r->top.dir.dst;
	const char *text = r->dst.text;
	int rc = r->dst.fs.ops->open_path(&r->dst.fs, r->dst.path, dir);

	r->top.only_dst_name = r->name;
	if ((rc == ENOENT || rc == ENOTDIR) && text[strlen(text) - 1] != '/')
		rc = parent_open(&r->dst, dir, &r->top.only_dst_name);
	if (rc != 0)
		return dst_fail(r, rc);
	return is_source(r, dir, r->top.only_dst_name) ? refuse_same(r) : 0;
}

static const char *
marker_name(const struct run *r, char marker[TEMP_NAME_SIZE])
{
	char impossible[NAME_MAX + 2]; /* as the name of an entry */

	snprintf(impossible, sizeof(impossible), "/%s", r->name);
	return temp_name(impossible, marker);
}

/* The destination appears together with its marker. */
static int
marked_create(struct run *r, const struct fs_node *parent, const char *name)
{
	const struct fs_ops *ops = parent->fs->ops;
	struct fs_node *dir = &r->top.dir.dst, file = {0};
	char temp[TEMP_NAME_SIZE];
	int rc = dir_make(parent, temp_name(name, temp), &r->top.dir);

	if (rc == 0)
		rc = ops->create(dir, marker_name(r, r->marker), S_IFREG, &file);
	fs_close(&file);
	fs_close(dir);
	if (rc == 0 || rc == EEXIST)
		rc = ops->rename(parent, temp, name);
	return rc != 0 ? rc : ops->open(parent, name, O_DIRECTORY, dir);
}

static int
dir_place(struct run *r)
{
	const struct fs_ops *ops = r->dst.fs.ops;
	char marker[TEMP_NAME_SIZE];
	struct fs_node there = {0};
	const char *new_name = NULL;
	struct stat st;
	int rc = ops->open_path(&r->dst.fs, r->dst.path, &there);

	if (rc == ENOENT)
		rc = parent_open(&r->dst, &there, &new_name);
	if (rc != 0)
		return dst_fail(r, rc);
	if (new_name == NULL && ops->stat(&there, marker_name(r, marker), &st) == 0)
		marker_name(r, r->marker);
	if (within_source(r, new_name != NULL) ||
	    (new_name == NULL && r->name[0] != '\0' && is_source(r, &there, r->name))) {
		fs_close(&there);
		return refuse_same(r);
	}
	if (new_name == NULL && (r->marker[0] != '\0' || r->name[0] == '\0')) {
		r->top.dir.dst = there;
		r->top.dir.is_new = r->dst.created;
		r->top_is_copy = r->marker[0] != '\0' || r->dst.created;
		return 0;
	}
	r->top_is_copy = true;
	rc = new_name != NULL ? marked_create(r, &there, new_name)
			      : dir_make(&there, r->name, &r->top.dir);
	fs_close(&there);
	return rc == 0 ? 0 : dst_fail(r, rc);
}

/* After a failure the marker stays, so that the same command completes the copy. */
static void
dir_finish(struct run *r)
{
	const struct copy_dir *dir = &r->top.dir;
	const struct attr_pair attrs = {
	    .copy = &r->copy,
	    .dir = dir,
	    .name = "",
	    .st = &r->source.st,
	    .src = &dir->src,
	    .dst = &dir->dst,
	};
	int rc = 0;

	r->copy.dir_nr++;
	if (r->copy.stopped)
		return;
	if (r->marker[0] != '\0' && r->copy.failed_nr == 0) {
		struct stat open_mode = {.st_mode = S_IFDIR | S_IRWXU};

		dir->dst.fs->ops->set_attr(&dir->dst, NULL, &open_mode, FS_MODE);
		rc = dir->dst.fs->ops->unlink(&dir->dst, r->marker);
	}
	if (rc == 0 && r->top_is_copy)
		rc = attrs_copy(&attrs);
	if (rc != 0)
		copy_fail(&r->copy, dir, "", "set the attributes of the copy", rc);
}

/* --- the container's settings --- */

static int
settings_save(struct run *r, const char *file)
{
	json_t *settings = NULL;
	int rc = settings_get(r->src.t.coh, &settings);

	if (rc != 0)
		return cli_fail_der(r->cli, rc, "failed to read the properties of %s", r->src.text);
	errno = EILSEQ;
	if (json_dump_file(settings, file, JSON_INDENT(2)) != 0)
		rc = cli_fail_errno(r->cli, errno, "--preserve-props: cannot write %s", file);
	json_decref(settings);
	return rc;
}

static int
settings_load(struct run *r, const char *file, json_t **ret)
{
	json_error_t error;

	*ret = json_load_file(file, JSON_ALLOW_NUL, &error);
	if (json_is_object(json_object_get(*ret, "properties")))
		return 0;
	return cli_fail(
	    r->cli, -DER_INVAL,
	    "--preserve-props: %s: %s; give the file that a copy out of a container wrote", file,
	    *ret == NULL ? error.text : "it has no properties");
}

/* Create the destination's container if there is none, and carry the settings. */
static int
containers_prepare(struct run *r)
{
	const char *file = cli_value(r->cli, "preserve-props");
	bool from = r->src.t.opened, to = r->dst.t.connected;
	json_t *settings = NULL;
	int rc = 0;

	if (file != NULL && from == to)
		return cli_fail(
		    r->cli, -DER_INVAL,
		    "--preserve-props needs a container on exactly one side of the copy");
	if (!to)
		return file != NULL ? settings_save(r, file) : 0;
	if (file != NULL)
		rc = settings_load(r, file, &settings);
	else if (from && !r->dst.t.opened && (rc = settings_get(r->src.t.coh, &settings)) != 0)
		rc = cli_fail_der(r->cli, rc, "failed to read the properties of %s", r->src.text);
	if (rc == 0 && !r->dst.t.opened)
		rc = side_create(r->cli, &r->dst, settings);
	if (rc == 0 && settings != NULL && (rc = settings_set_attrs(settings, r->dst.t.coh)) != 0)
		rc = cli_fail_der(r->cli, rc, "failed to set the attributes of %s", r->dst.text);
	json_decref(settings);
	return rc;
}

/* --- the command --- */

static int
options_take(struct run *r)
{
	const char *threads = cli_value(r->cli, "threads"), *end;
	uint64_t nr = THREADS_DEFAULT;
	struct rlimit files;

	if (threads != NULL &&
	    (!number_parse(threads, '\0', &nr, &end) || nr < 1 || nr > THREADS_MAX))
		return cli_fail(r->cli, -DER_INVAL,
				"--threads: \"%s\" is not a number from 1 to %d", threads,
				THREADS_MAX);
	r->copy.thread_nr = (uint32_t)nr;
	r->copy.verify = cli_flag(r->cli, "verify");
	r->copy.ignore_unsupported = cli_flag(r->cli, "ignore-unsupported");
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	return 0;
}

static int
summary(struct run *r)
{
	const struct copy *c = &r->copy;
	json_t *response = sides_json(&r->src, &r->dst);
	FILE *out = cli_out(r->cli);
	char bytes[BYTES_STR_LEN];

	fprintf(out, "%s to %s: %s\n", c->failed_nr == 0 ? "Successfully copied" : "Partly copied",
		r->dst.fs.dfs != NULL ? "DAOS" : "POSIX", r->dst.text);
	fprintf(out, "    Directories: %" PRIu64 "\n    Files:       %" PRIu64 "\n", c->dir_nr,
		c->file_nr);
	fprintf(out, "    Links:       %" PRIu64 "\n", c->link_nr);
	if (c->special_nr > 0)
		fprintf(out, "    Special:     %" PRIu64 "\n", c->special_nr);
	if (c->unchanged_nr > 0)
		fprintf(out, "    Unchanged:   %" PRIu64 "\n", c->unchanged_nr);
	if (c->unsupported_nr > 0)
		fprintf(out, "    Unsupported: %" PRIu64 "\n", c->unsupported_nr);
	fprintf(out, "    Written:     %s\n", bytes_fmt_bin(c->moved_bytes, bytes));
	json_object_set_new(
	    response, "copy_stats",
	    json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "num_dirs", (json_int_t)c->dir_nr,
		      "num_files", (json_int_t)c->file_nr, "num_links", (json_int_t)c->link_nr,
		      "num_special", (json_int_t)c->special_nr, "num_unchanged",
		      (json_int_t)c->unchanged_nr, "num_unsupported", (json_int_t)c->unsupported_nr,
		      "num_errors", (json_int_t)c->failed_nr, "bytes_written",
		      (json_int_t)c->moved_bytes));
	json_object_set(response, "errors", c->failures);
	cli_respond(r->cli, response);
	if (c->stopped)
		return cli_fail_der(r->cli, -DER_TIMEDOUT,
				    "the copy has stopped, and the same command continues it");
	if (c->failed_nr > 0)
		return cli_fail(r->cli, 0,
				"%" PRIu64 " %s; the same command copies what is missing",
				c->failed_nr, c->failed_nr == 1 ? "error" : "errors");
	return 0;
}

/* A mount remembers for a while that the names did not exist. */
static void
mount_refresh(const struct run *r)
{
	char inside[PATH_MAX + NAME_MAX + 2];

	if (!r->dst.in_mount || r->dst.fs.dfs == NULL)
		return;
	mount_look_again(r->dst.local);
	snprintf(inside, sizeof(inside), "%s/%s", r->dst.local, r->name);
	mount_look_again(inside);
}

static int
copy_run(struct run *r)
{
	int rc = options_take(r);

	if (rc == 0)
		rc = side_resolve(r->cli, "src", &r->src);
	if (rc == 0)
		rc = side_resolve(r->cli, "dst", &r->dst);
	if (rc == 0)
		rc = side_open(r->cli, &r->src, false);
	if (rc == 0)
		rc = source_open(r);
	if (rc == 0)
		rc = side_open(r->cli, &r->dst, true);
	if (rc == 0)
		rc = containers_prepare(r);
	if (rc == 0)
		rc = r->top.only != NULL ? file_place(r) : dir_place(r);
	if (rc != 0)
		return rc;
	r->copy.lane_nr = r->src.fs.dfs != NULL || r->dst.fs.dfs != NULL ? FS_LANE_NR : 1;
	r->copy.progress = progress_begin(r->cli, "copying", "files");
	rc = tree_copy(&r->copy, &r->top);
	if (rc != 0)
		return dst_fail(r, rc);
	if (r->top.only == NULL)
		dir_finish(r);
	mount_refresh(r);
	return summary(r);
}

int
run_fs_copy(struct cli *cli)
{
	char top_path[] = "";
	struct run r = {
	    .cli = cli,
	    .copy = {.report_lock = PTHREAD_MUTEX_INITIALIZER, .failures = json_array()},
	    .top.dir.path = top_path,
	};
	int rc = copy_run(&r);

	fs_close(&r.top.dir.src);
	fs_close(&r.top.dir.dst);
	side_close(&r.src);
	side_close(&r.dst);
	json_decref(r.copy.failures);
	return rc;
}
