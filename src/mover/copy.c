/* daos filesystem copy and restore: the order of a run, and the settings of their containers. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <daos_security.h>

#include "client/common/prop_desc.h"
#include "toolkit/target/links.h"
#include "mover/copy_run.h"

/* Descriptors per thread: a lane has a call, a file and its directory. */
enum { FAR_THREAD_FILES = 4 * FS_LANE_NR };

/* --- the container's settings --- */

static int
settings_save(struct run *r, const char *file)
{
	json_auto_t *settings = NULL;
	int rc = settings_get(r->src.t.coh, true, &settings);

	if (rc != 0)
		return ui_fail_der(r->ui, rc, "failed to read the properties of %s", r->src.text);
	errno = EILSEQ;
	if (json_dump_file(settings, file, JSON_INDENT(2)) != 0)
		rc = ui_fail_errno(r->ui, errno, "--preserve-props: cannot write %s", file);
	return rc;
}

/* Return the name of the first member that no container can have, or NULL. */
static const char *
settings_fault(const json_t *settings)
{
	json_t *properties = json_object_get(settings, "properties"), *value;
	const json_t *group = json_object_get(settings, "group");
	scoped_props *prop = NULL;
	const char *name;
	int rc;

	json_object_foreach (properties, name, value) {
		const struct prop_desc *d = prop_desc_named(false, name, strlen(name));

		if (d == NULL || strcmp(d->name, name) != 0 || !settings_keep_number(d->type) ||
		    !json_is_integer(value) ||
		    !prop_num_is_valid(d, (uint64_t)json_integer_value(value)))
			return name;
	}
	if (group != NULL && !daos_acl_principal_is_valid(json_string_value(group)))
		return "group";
	rc = settings_props(settings, &prop);
	return rc == -DER_INVAL ? "acl" : NULL;
}

static int
settings_load(struct run *r, const char *file, json_t **ret)
{
	json_error_t error;

	*ret = json_load_file(file, JSON_ALLOW_NUL, &error);
	if (json_is_object(json_object_get(*ret, "properties"))) {
		const char *name = settings_fault(*ret);

		return name == NULL
			   ? 0
			   : ui_fail(r->ui, -DER_INVAL,
				     "--preserve-props: %s: '%s' is unknown or has a wrong "
				     "value; correct or remove it",
				     file, name);
	}
	return ui_fail(
	    r->ui, -DER_INVAL,
	    "--preserve-props: %s: %s; give the file that a copy out of a container wrote", file,
	    *ret == NULL ? error.text : "it has no properties");
}

/* Add the settings that the manifest has recorded, which are those of the container that the backup
 * was made from. They replace any others. */
static json_t *
settings_recorded(struct manifest *m, json_t *settings)
{
	const struct notes *notes = manifest_notes(m);

	for (uint32_t i = 0; i < notes->nr; i++) {
		json_t *recorded = notes->v[i].kind == NOTE_SETTINGS
				       ? json_loads(notes->v[i].text, JSON_ALLOW_NUL, NULL)
				       : NULL;

		if (json_object_get(recorded, "container_attributes") != NULL)
			json_object_set(recorded, "attributes",
					json_object_get(recorded, "container_attributes"));
		if (settings == NULL)
			settings = recorded;
		else if (recorded != NULL)
			json_object_update_new(settings, recorded);
	}
	return settings;
}

/* Create the destination's container if there is none, and carry the settings. */
static int
containers_prepare(struct run *r)
{
	const char *file = r->mover->opt.props_file;
	bool from = r->src.t.opened, to = side_has_pool(&r->dst);
	json_auto_t *settings = NULL;
	int rc = sides_allow_copy(&r->src, &r->dst);

	if (rc != 0)
		return rc;
	if (file != NULL && from == to)
		return ui_fail(
		    r->ui, -DER_INVAL,
		    "--preserve-props needs a container on exactly one side of the copy");
	if (copy_is_dry(&r->copy))
		return 0;
	if (!to)
		return file != NULL ? settings_save(r, file) : 0;
	if (file != NULL)
		rc = settings_load(r, file, &settings);
	else if (from && !side_has_container(&r->dst) &&
		 (rc = settings_get(r->src.t.coh, true, &settings)) != 0)
		rc = ui_fail_der(r->ui, rc, "failed to read the properties of %s", r->src.text);
	if (settings != NULL && r->src.fs.dfs != NULL && copy_keeps_layout(&r->copy))
		side_defaults_add(&r->src, settings);
	if (file == NULL && copy_has_records(&r->copy))
		settings = settings_recorded(r->copy.manifest, settings);
	/* A user's copy of a directory is no shared container. */
	if (from && !r->src.is_root && geteuid() != 0)
		json_object_del(settings, "user_directories");
	if (rc == 0 && !side_has_container(&r->dst))
		rc = side_create(r->ui, &r->dst, settings);
	if (rc == 0 && settings != NULL && r->dst.t.opened && (file != NULL || r->dst.created) &&
	    (rc = settings_set_attrs(settings, r->dst.t.coh)) != 0)
		rc = ui_fail_der(r->ui, rc, "failed to set the attributes of %s", r->dst.text);
	return rc;
}

/* --- a run --- */

static int
excludes_take(const struct mover *mover, struct excludes *x)
{
	struct ui *ui = mover->ui;
	const char *text;

	for (uint32_t i = 0; (text = mover->opt.excludes[i]) != NULL; i++) {
		int rc = excludes_add(x, text);

		if (rc == EINVAL)
			return ui_fail(ui, -DER_INVAL,
				       "--exclude: \"%s\" is empty, or has a [ or \\ without its "
				       "end; write \\[ or \\\\ for the character itself",
				       text);
		if (rc != 0)
			return ui_fail_errno(ui, rc, "--exclude");
	}
	return 0;
}

int
copy_init(const struct mover *mover, struct copy *c)
{
	const struct mover_options *opt = &mover->opt;
	struct rlimit files;

	c->mover = mover;
	c->thread_nr = opt->thread_nr != 0 ? opt->thread_nr : MOVER_THREADS;
	c->verify = opt->verify;
	c->ignore_unsupported = opt->ignore_unsupported;
	c->failures = json_array();
	c->notices = json_array();
	c->classes = json_object();
	c->findings = opt->collects_findings ? json_array() : NULL;
	c->action = opt->check ? COPY_CHECKS : opt->dry ? COPY_PREVIEWS : COPY_WRITES;
	umask(c->umask = umask(0));
	clock_gettime(CLOCK_REALTIME, &c->began);
	pthread_mutex_init(&c->report_lock, NULL);
	htable_init(&c->kept);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	return excludes_take(mover, &c->excludes);
}

void
copy_threads_fit(struct copy *c)
{
	const uint32_t nr = MAX(fs_can(c->src_fs).thread_nr, fs_can(c->dst_fs).thread_nr);
	struct rlimit files = {.rlim_cur = RLIM_INFINITY};

	getrlimit(RLIMIT_NOFILE, &files);
	if (c->mover->opt.thread_nr == 0 && nr != 0)
		c->thread_nr = (uint32_t)MAX(MIN(nr, files.rlim_cur / FAR_THREAD_FILES), 1);
}

void
copy_fini(struct copy *c)
{
	manifest_close(c->manifest);
	inodes_fini(c);
	excludes_fini(&c->excludes);
	batch_fini(&c->records);
	notes_fini(&c->left_out);
	json_decref(c->failures);
	json_decref(c->notices);
	json_decref(c->findings);
	json_decref(c->classes);
}

void
copy_counts_add(const struct copy *c, json_t *response)
{
	json_object_set_new(
	    response, "copy_stats",
	    json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "num_dirs", (json_int_t)c->dir_nr,
		      "num_files", (json_int_t)c->file_nr, "num_links", (json_int_t)c->link_nr,
		      "num_special", (json_int_t)c->special_nr, "num_unchanged",
		      (json_int_t)c->unchanged_nr, "num_unsupported", (json_int_t)c->unsupported_nr,
		      "num_errors", (json_int_t)c->failed_nr, "bytes_written",
		      (json_int_t)c->moved_bytes));
	json_object_set(response, "errors", c->failures);
	json_object_set(response, "notices", c->notices);
	if (copy_is_dry(c))
		json_object_update_new(response,
				       json_pack("{s:O?,s:I}", "findings", c->findings,
						 "num_findings", (json_int_t)c->finding_nr));
}

static int
summary(struct run *r)
{
	const struct copy *c = &r->copy;
	const char *trouble = fs_trouble(&r->dst.fs) ?: fs_trouble(&r->src.fs);
	json_t *response = sides_json(&r->src, &r->dst);

	r->mover->response = response;
	r->mover->dst_kind = fs_can(&r->dst.fs).kind;
	copy_counts_add(c, response);
	if (c->part_nr > 1)
		json_object_set_new(response, "parts_left", json_integer(r->parts_left_nr));
	if (copy_has_records(c) && c->skips_state)
		left_out_report(r->mover, manifest_notes(c->manifest));
	if (c->stopped && trouble != NULL)
		return ui_fail(r->ui, -DER_UNREACH,
			       "the copy has stopped, and the same command continues it: %s",
			       trouble);
	if (c->stopped)
		return ui_fail_der(r->ui, -DER_TIMEDOUT,
				   "the copy has stopped, and the same command continues it");
	if (manifest_error(c->manifest) == ENOMEDIUM)
		return ui_fail(r->ui, -DER_IO,
			       "the manifest of %s is in an archive class, so files were copied "
			       "without verification; restore the objects of " BACKUP_DIR
			       "/ in the %s, and repeat the command",
			       r->src.text, fs_can(&r->src.fs).noun);
	if (manifest_error(c->manifest) != 0)
		return ui_fail(r->ui, -DER_IO,
			       "the manifest of %s is damaged or unreadable, so files were copied "
			       "without verification and missing ones are not known; `daos "
			       "filesystem backup --full` writes a new one",
			       r->src.text);
	if (c->failed_nr > 0 && !c->has_archived && (copy_has_records(c) || r->holds_backups))
		return ui_fail(
		    r->ui, 0,
		    "%" PRIu64
		    " %s; the same command tries again. If the destination has lost data, "
		    "first remove what `daos filesystem check` lists there. `daos filesystem "
		    "backup "
		    "--full` repairs a damaged backup, but only from an intact source",
		    c->failed_nr, c->failed_nr == 1 ? "error" : "errors");
	if (c->failed_nr > 0)
		return ui_fail(r->ui, 0,
			       "%" PRIu64 " %s; the same command copies what is missing%s",
			       c->failed_nr, c->failed_nr == 1 ? "error" : "errors",
			       c->has_io_errors && (r->src.fs.dfs != NULL || r->dst.fs.dfs != NULL)
				   ? ", unless " DAMAGE_ADVICE
				   : "");
	if (r->incomplete || r->holds_incomplete)
		return ui_fail(r->ui, -DER_INPROGRESS,
			       "%s %s an incomplete backup: all that it holds was copied, but some "
			       "files may be older or missing",
			       r->src.text, r->incomplete ? "is" : "holds");
	if (r->unverified && copy_is_dry(c) && c->verify)
		return ui_fail(r->ui, 0,
			       "%s cannot be verified without its manifest; `daos filesystem "
			       "backup --check` compares it with its source",
			       r->src.text);
	return 0;
}

/* Make the mount look the new names up again. It remembers for a while that they did not exist. */
static void
mount_refresh(const struct run *r)
{
	char inside[PATH_MAX + NAME_MAX + 2];

	if (!r->dst.in_mount || r->dst.fs.dfs == NULL)
		return;
	snprintf(inside, sizeof(inside), "%s", r->dst.local);
	for (char *slash = inside;
	     copy_is_in_place(&r->copy) && (slash = strchr(slash + 1, '/')) != NULL;) {
		*slash = '\0';
		if (access(inside, F_OK) != 0) /* a parent that was restored */
			mount_look_again(inside);
		*slash = '/';
	}
	mount_look_again(r->dst.local);
	snprintf(inside, sizeof(inside), "%s/%s", r->dst.local, r->name);
	mount_look_again(inside);
}

static int
restore_resolve(struct run *r)
{
	const char *path = r->mover->opt.src, *dst = r->mover->opt.dst;
	int rc = side_parse(r->mover, "--path", path, true, &r->src);

	r->copy.mode = dst == NULL ? COPY_IN_PLACE : COPY_FROM_SNAPSHOT;
	if (rc == 0 && r->snap == NULL)
		return ui_fail(r->ui, -DER_INVAL, "--snap is required");
	return rc != 0 ? rc
		       : side_parse(r->mover, "--dst", dst != NULL ? dst : path,
				    copy_is_in_place(&r->copy), &r->dst);
}

/* Take the snapshot out of daos://POOL/CONTAINER@SNAPSHOT/PATH. */
static const char *
url_without_snap(struct run *r, const char *url)
{
	int host = 0, mark = 0, end = 0;

	if (url == NULL || r->snap != NULL || strlen(url) >= sizeof(r->url))
		return url;
	host = (int)(side_url(url) - url);
	(void)sscanf(url + host, "daos://%*[^/]/%*[^/@]%n@%*[^/]%n", &mark, &end);
	if (end == 0 || end - mark > DAOS_SNAPSHOT_MAX_LEN)
		return url;
	mark += host;
	end += host;
	snprintf(r->src.t.snap.name, sizeof(r->src.t.snap.name), "%.*s", end - mark - 1,
		 url + mark + 1);
	snprintf(r->url, sizeof(r->url), "%.*s%s", mark, url, url + end);
	r->snap = r->src.t.snap.name;
	return r->url;
}

static int
copy_resolve(struct run *r)
{
	int rc =
	    side_parse(r->mover, "--src", url_without_snap(r, r->mover->opt.src), false, &r->src);

	if (rc == 0)
		rc = side_parse(r->mover, "--dst", r->mover->opt.dst, false, &r->dst);
	if (rc == 0 && r->copy.part_nr > 1 && r->dst.t.pool[0] != '\0' && r->dst.t.cont[0] == '\0')
		return ui_fail(r->ui, -DER_INVAL,
			       "%s names no container; all parts must find the same one",
			       r->dst.text);
	return rc;
}

/* Open the source, and decide about the mounts below it. A snapshot has only the files that those
 * mounts cover, so they are left out. Without a snapshot the copy reads through the kernel, which
 * shows their files. */
static int
source_side_open(struct run *r)
{
	struct side *src = &r->src;
	int rc = r->snap != NULL ? run_snapshot_open(r, r->snap) : side_open(r->ui, src, false);

	if (rc == 0 && r->snap != NULL)
		rc = side_mounts_require(r->ui, src);
	if (rc != 0)
		return rc;
	rc = copy_mounts_take(&r->copy, src, r->snap != NULL);
	if (rc != 0)
		return ui_fail_errno(r->ui, rc, "cannot read %s", src->text);
	copy_mounts_name(&r->copy, &src->mounts,
			 r->snap != NULL
			     ? MOUNT_LEFT_OUT
			     : "it is a mount point, and the copy gets the files of that mount");
	if (r->snap == NULL && src->mounts.nr > 0)
		side_use_kernel(src);
	return 0;
}

/* Write through the kernel if the copy reaches a mount below the destination, because only the
 * kernel can write into it. A mount whose name the source lacks does not matter. */
static void
destination_mounts_take(struct run *r)
{
	const struct fs_node *top = &r->top.dir.src;

	for (uint32_t i = 0; !copy_is_in_place(&r->copy) && i < r->dst.mounts.nr; i++) {
		const char *point = r->dst.mounts.paths[i];
		char name[NAME_MAX + 1];

		snprintf(name, sizeof(name), "%.*s", (int)strcspn(point, "/"), point);
		if (strcmp(name, r->name) != 0 &&
		    (r->top.only != NULL || fs_stat(top, name, &(struct stat){0}) == ENOENT))
			continue;
		copy_notice(&r->copy, &r->top.dir, point,
			    "in the destination it is a mount point, so what belongs there goes "
			    "into that mount");
		side_use_kernel(&r->dst);
	}
}

static int
copy_run(struct run *r)
{
	int rc = copy_init(r->mover, &r->copy);

	r->copy.src_fs = &r->src.fs;
	r->copy.dst_fs = &r->dst.fs;
	r->part_idx = r->mover->opt.part_idx;
	r->copy.part_nr = r->mover->opt.part_nr;
	if (rc == 0)
		rc = r->restores ? restore_resolve(r) : copy_resolve(r);
	if (rc == 0)
		rc = source_side_open(r);
	if (rc == 0)
		rc = run_source_open(r);
	if (rc == 0)
		rc = side_open(r->ui, &r->dst, true);
	if (rc == 0)
		destination_mounts_take(r);
	if (rc == 0 && copy_is_in_place(&r->copy) && r->src.local[0] == '\0')
		rc = side_links_check(r->ui, &r->src, &r->src.fs, &r->dst.fs, true);
	if (rc == 0)
		rc = containers_prepare(r);
	if (rc != 0)
		return rc;
	charges_permit(&r->copy, r->restores || copy_has_records(&r->copy));
	rc = run_place(r);
	if (rc != 0)
		return rc;
	r->copy.lane_nr = MAX(fs_can(&r->src.fs).lane_nr, fs_can(&r->dst.fs).lane_nr);
	copy_threads_fit(&r->copy);
	r->copy.progress = r->ui->progress_begin(r->ui, "copying", "files");
	if (r->copy.part_nr > 1)
		rc = share_copy(&r->copy, &r->top, r->part_idx, r->version ?: r->src.fs.epoch,
				&r->parts_left_nr);
	else if (r->top.only == NULL || !excludes_match(&r->copy.excludes, r->source.name, false))
		rc = tree_copy(&r->copy, &r->top);
	if (rc == ESTALE && r->copy.part_nr > 1)
		return ui_fail(r->ui, -DER_BUSY,
			       "%s is a mix: %u of its parts have copied another state of %s; run "
			       "those again, or all with one --snap",
			       r->dst.text, r->parts_left_nr, r->src.text);
	if (rc != 0)
		return run_dst_fail(r, rc);
	if (r->top.only == NULL)
		run_top_finish(r);
	if (!copy_is_dry(&r->copy) && !r->copy.stopped && (rc = fs_sync_all(&r->top.dir.dst)) != 0)
		copy_fail(&r->copy, &r->top.dir, "", "make the copy durable", rc);
	mount_refresh(r);
	charges_report(&r->copy, r->restores || copy_has_records(&r->copy));
	rc = summary(r);
	return rc != 0 || r->restores ? rc : side_objects_check(r->ui, &r->src);
}

static int
copy_or_restore(struct mover *mover, bool restores)
{
	struct ui *ui = mover->ui;
	struct run r = {
	    .mover = mover,
	    .ui = ui,
	    .snap = mover->opt.snap,
	    .restores = restores,
	    .top.dir.path = "",
	};
	int rc = copy_run(&r);

	rc = side_result(ui, &r.dst, side_result(ui, &r.src, rc));
	fs_close(&r.top.dir.src);
	fs_close(&r.top.dir.dst);
	copy_fini(&r.copy);
	side_close(&r.src);
	side_close(&r.dst);
	return rc;
}

int
mover_copy(struct mover *mover)
{
	return copy_or_restore(mover, false);
}

int
mover_restore(struct mover *mover)
{
	return copy_or_restore(mover, true);
}
