/*
 * daos filesystem copy and restore: the commands, and where the copy goes.
 *
 * As with cp, a destination that is a directory receives the source under its own name, and any
 * other destination becomes the copy. An interrupted copy of a directory has created its
 * destination, so a second run would go inside it. A marker file in it prevents that.
 *
 * A restore is a copy out of a snapshot whose destination is always the copy itself.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/bytes.h"
#include "cli/daos/mover/backup/state.h"
#include "cli/daos/mover/remote/remote.h"
#include "cli/daos/mover/s3/s3.h"
#include "cli/daos/mover/side.h"

enum { FAR_THREAD_FILES = 4 * FS_LANE_NR }; /* a lane has a call, a file and its directory */

#define UNVERIFIED "so this copy verifies no checksums and may lack object classes"

enum { THREADS_DEFAULT = 4, THREADS_FAR = 16, THREADS_MAX = 256 };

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
	const char *snap; /* of the source; NULL: none */
	char url[PATH_MAX];
	bool restores;
	bool incomplete;      /* the source is a backup whose last run did not complete */
	bool unverified;      /* it is a backup without a manifest for this user */
	struct record record; /* of top.dir.src in that backup's manifest; type 0: none */
	/* With --snap in a bucket: that backup, and the length of its top's path. */
	struct backup_state earlier;
	size_t earlier_len;
	uint32_t part_idx, parts_left_nr;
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
	if (strlen(*ret_name) > NAME_MAX)
		return ENAMETOOLONG;
	return s->is_bucket ? s3_open_prefix(&s->fs, parent, ret_dir)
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
	    ((!r->src.is_root && !r->copy.skips_state) || r->top.only != NULL))
		snprintf(r->name, sizeof(r->name), "%s", name);
	r->copy.src_text = r->src_text;
	if (r->top.only == NULL)
		return;
	if (name == r->src_text)
		r->copy.src_text = ".";
	else
		name[-1] = '\0';
}

static uint64_t
manifest_of(const struct backup_state *s)
{
	return s->target != 0 ? s->draft : s->manifest;
}

/* Find the record of the path that lies before end. */
static bool
record_at(struct manifest *m, const char *path, const char *end, struct record *ret)
{
	bool found = manifest_find(m, 0, "", ret);

	while (found && (path += strspn(path, "/")) < end) {
		const size_t len = strcspn(path, "/");
		char name[NAME_MAX + 1];

		snprintf(name, sizeof(name), "%.*s", (int)len, path);
		found = strcmp(name, ".") == 0 || manifest_find(m, ret->sum, name, ret);
		path += len;
	}
	return found;
}

/* path leads from the top of the backup to the source. */
static void
manifest_take(struct run *r, const struct fs_node *top, const struct backup_state *s,
	      const char *path)
{
	const uint64_t id = manifest_of(s);
	const char *end = r->top.only != NULL ? path_name(path) : path + strlen(path);
	struct copy *c = &r->copy;

	r->unverified =
	    c->manifest == NULL &&
	    (id == 0 || manifest_open(top, id, &c->manifest) == EACCES || c->manifest == NULL);
	if (r->unverified) {
		copy_notice(
		    c, &r->top.dir, r->src.text,
		    id == 0 ? "the backup has no manifest yet, " UNVERIFIED
			    : "only the owner of the backup can read its manifest, " UNVERIFIED);
		manifest_close(c->manifest);
		c->manifest = NULL;
		return;
	}
	c->from_backup = true;
	c->all_recorded = state_is_complete(s);
	if (!record_at(c->manifest, path, end, &r->record))
		r->record.type = 0;
}

/* A source can hold another backup. Only the outer manifest then knows all that was stored. */
static void
outer_prefer(const struct run *r, char path[PATH_MAX], struct fs_node *top,
	     struct backup_state *state)
{
	char above[PATH_MAX];

	memcpy(above, path, PATH_MAX);
	for (int rc = 0; rc == 0 && strcmp(above, "/") != 0;) {
		char *slash = strrchr(above, '/');
		struct manifest *m = NULL;
		struct fs_node outer = {0};
		struct backup_state s;

		slash[slash == above] = '\0';
		rc = state_find(&r->src.fs, above, &outer, &s);
		if (rc == 0 && manifest_of(&s) != 0 &&
		    manifest_open(&outer, manifest_of(&s), &m) == 0 &&
		    record_at(m, path + strlen(above), path + strlen(path), &(struct record){0})) {
			fs_close(top);
			*top = outer;
			*state = s;
			memcpy(path, above, PATH_MAX);
		} else {
			fs_close(&outer);
		}
		manifest_close(m);
	}
	s3_trouble_forget(&r->src.fs);
}

static bool
snapshot_is_named(const struct run *r, const char *name)
{
	struct dfs_snapshot *v = NULL;
	bool is = strcmp(r->snap, name) == 0;
	uint32_t nr = 0;

	if (!is && side_snapshots(r->cli, &r->src, &v, &nr) == 0)
		for (uint32_t i = 0; i < nr; i++)
			is |= v[i].epoch == r->src.fs.epoch && strcmp(v[i].name, name) == 0;
	free(v);
	return is;
}

/* Is the source a backup, or inside one? The top of a backup stands for its contents. */
static int
backup_notice(struct run *r)
{
	const bool is_literal = r->restores && !r->src.is_bucket; /* it brings the state too */
	struct backup_state state;
	struct fs_node top = {0};
	char path[PATH_MAX], real[PATH_MAX];
	bool is_top;
	int rc;

	snprintf(path, sizeof(path), "%s%s", r->src.path, r->top.only == NULL ? "/" : "");
	if (!fs_is_container(&r->src.fs) || fs_path_resolve(&r->src.fs, path, real) != 0)
		memcpy(real, r->src.path, PATH_MAX);
	memcpy(path, real, PATH_MAX);
	if (r->earlier_len > 0) {
		path[r->earlier_len] = '\0';
		state = r->earlier;
		rc = 0;
	} else {
		rc = state_find(&r->src.fs, path, &top, &state);
	}
	is_top = strcmp(path, real) == 0;
	if (rc == 0 && r->earlier_len == 0)
		outer_prefer(r, path, &top, &state);
	if (rc == EBADMSG || rc == EUCLEAN) {
		r->unverified = true;
		copy_notice(&r->copy, &r->top.dir, r->src.text,
			    "the state of the backup is missing, damaged or of a later "
			    "release, " UNVERIFIED);
	}
	if (rc == 0 && state.is_suspect)
		copy_notice(&r->copy, &r->top.dir, r->src.text,
			    SUSPECT_TEXT ", so this copy may be wrong; check the files that were "
					 "renamed or have hard links");
	/* Somebody may have changed a backup in a container on purpose, and taken a snapshot of
	 * that. */
	if (is_literal && rc != ETIMEDOUT && (rc != 0 || !snapshot_is_named(r, state.name)))
		rc = ENOENT;
	if (rc == 0)
		manifest_take(r, &top, &state, real + strlen(path));
	fs_close(&top);
	if (rc == 0 || rc == EBADMSG) {
		r->copy.skips_state = !is_literal && is_top;
		r->copy.compare = r->copy.exact = r->copy.keeps_layout = true;
		r->incomplete = rc != 0 || !state_is_complete(&state);
	}
	if (rc == EACCES && r->src.is_bucket && s3_is_copy(&r->top.dir.src))
		copy_notice(
		    &r->copy, &r->top.dir, r->src.text,
		    "if it is part of a backup, these keys cannot read the manifest, " UNVERIFIED);
	return rc == ETIMEDOUT ? cli_fail_errno(r->cli, rc, "cannot read %s", r->src.text) : 0;
}

static int
earlier_open(struct run *r)
{
	char path[PATH_MAX];
	int rc;

	if (r->copy.in_place)
		return cli_fail(r->cli, -DER_INVAL, "a restore from a bucket needs --dst");
	snprintf(path, sizeof(path), "%s", r->src.path);
	rc = side_open(r->cli, &r->src, false);
	if (rc == 0)
		rc = history_open(r->cli, &r->src, r->snap, path, &r->earlier, &r->copy.manifest);
	r->earlier_len = strlen(path);
	return rc;
}

static int
snapshot_open(struct run *r, const char *name)
{
	daos_epoch_t epoch = 0;
	int rc;

	if (r->src.is_bucket)
		return earlier_open(r);
	rc = side_open_container(r->cli, &r->src, DAOS_COO_RO);
	if (rc == 0)
		rc = side_snapshot(r->cli, &r->src, name, &epoch);
	if (rc == 0)
		rc = side_mount_checked(r->cli, &r->src, O_RDONLY, epoch);
	return rc != 0 ? rc : side_links_check(r->cli, &r->src, &r->src.fs, NULL, r->restores);
}

/* A restore takes a symbolic link itself, and not what it leads to. */
static bool
restores_link(struct run *r)
{
	struct fs_node dir = {0};
	const char *name = NULL;
	struct stat st;
	bool is_link = r->restores && parent_open(&r->src, &dir, &name) == 0 &&
		       dir.fs->ops->stat(&dir, name, &st) == 0 && S_ISLNK(st.st_mode);

	fs_close(&dir);
	return is_link;
}

static int
source_open(struct run *r)
{
	const struct fs *fs = &r->src.fs;
	struct fs_node *dir = &r->top.dir.src;
	const char *name = NULL;
	int rc = restores_link(r) ? ENOTDIR : fs->ops->open_path(fs, r->src.path, dir);

	if (rc == ENOTDIR || rc == ENOENT) { /* ENOENT: perhaps a dangling link */
		r->top.only = &r->source;
		rc = parent_open(&r->src, dir, &name);
		if (rc == 0)
			snprintf(r->source.name, sizeof(r->source.name), "%s", name);
	}
	if (rc == 0)
		rc = fs->ops->stat(dir, name, &r->source.st);
	if ((rc == ENOENT || rc == ENOTDIR) && r->snap != NULL)
		return cli_fail(r->cli, -DER_NONEXIST, "snapshot \"%s\" has no %s", r->snap,
				r->src.text);
	if (rc != 0 && s3_trouble(fs) != NULL)
		return cli_fail_errno(r->cli, rc, "cannot read %s: %s", r->src.text,
				      s3_trouble(fs));
	if (rc != 0)
		return cli_fail_errno(r->cli, rc, "cannot read %s%s", r->src.text,
				      rc == EIO && fs->dfs != NULL ? ": " DAMAGE_ADVICE : "");
	if (r->top.only != NULL && r->copy.part_nr > 1)
		return cli_fail(r->cli, -DER_INVAL, "--part divides a directory, but %s is none",
				r->src.text);
	rc = backup_notice(r);
	source_name(r);
	if (rc == 0 && r->top.only == NULL && !r->src.is_root)
		(void)link_notice(&r->copy, &r->top.dir, "", dir);
	if (rc == 0 && (r->top.only == NULL || r->copy.from_backup) &&
	    (rc = dir_describe(&r->copy, &r->top.dir, &r->record)) != 0)
		return cli_fail_errno(r->cli, rc, "cannot read %s%s", r->src.text,
				      rc == EIO && fs->dfs != NULL ? ": " DAMAGE_ADVICE : "");
	return rc;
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

	if (r->src.fs.epoch != 0)
		return false;
	if (r->dst.is_bucket)
		return s3_is_below(fs, r->dst.path, &r->src.fs, r->src.path);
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

	return r->src.fs.epoch == 0 && dir->fs->ops->stat(dir, name, &st) == 0 &&
	       fs_same_inode(&st, &r->source.st);
}

static int
dst_fail(struct run *r, int err)
{
	char words[1024] = "";

	if (err == EREMOTE)
		return cli_fail(r->cli, -DER_INVAL, "cannot copy %s to %s: " LINK_IN_DESTINATION,
				r->src.text, r->dst.text);
	s3_refusal_append(&r->dst.fs, NULL, err, words, sizeof(words));
	return cli_fail_errno(r->cli, err, "cannot copy %s to %s%s", r->src.text, r->dst.text,
			      words);
}

/* Keys that are limited to an empty prefix cannot ask whether its name is that of an object. */
static int
prefix_open(struct run *r)
{
	s3_trouble_forget(&r->dst.fs);
	return s3_open_prefix(&r->dst.fs, r->dst.path, &r->top.dir.dst);
}

static int
file_place(struct run *r)
{
	struct fs_node *dir = &r->top.dir.dst;
	const char *text = r->dst.text;
	const bool names_dir = text[strlen(text) - 1] == '/' && !r->copy.in_place;
	int rc =
	    r->copy.in_place ? ENOTDIR : r->dst.fs.ops->open_path(&r->dst.fs, r->dst.path, dir);

	r->top.only_dst_name = r->name;
	if ((rc == ENOENT || rc == EACCES) && names_dir && r->dst.is_bucket)
		rc = prefix_open(r);
	if ((rc == ENOENT || rc == ENOTDIR) && !names_dir)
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

/* The destination appears together with its marker. Another part may be faster. */
static int
marked_create(struct run *r, const struct fs_node *parent, const char *name)
{
	const struct fs_ops *ops = parent->fs->ops;
	struct fs_node *dir = &r->top.dir.dst, file = {0};
	char temp[TEMP_NAME_SIZE], own[NAME_MAX + 16];
	const bool renames = parent->fs->s3 == NULL;
	int rc;

	snprintf(own, sizeof(own), r->part_idx > 0 ? "%s/%u" : "%s", name, r->part_idx);
	rc = dir_make(&r->copy, parent, renames ? temp_name(own, temp) : name, &r->top.dir);
	if (rc == 0)
		rc = ops->create(dir, marker_name(r, r->marker), S_IFREG, &file);
	fs_close(&file);
	if (!renames)
		return rc == EEXIST ? 0 : rc;
	fs_close(dir);
	if (rc == 0 || rc == EEXIST)
		rc = ops->rename(parent, temp, parent, name);
	if ((rc == ENOTEMPTY || rc == EEXIST) && r->copy.part_nr > 1)
		rc = fs_remove(parent, temp, false, &(uint64_t){0});
	return rc != 0 ? rc : ops->open(parent, name, O_DIRECTORY, dir);
}

static int
prefix_place(struct run *r)
{
	int rc = prefix_open(r);

	r->top_is_copy = true;
	if (rc == 0 && !r->copy.dry)
		rc = r->dst.fs.ops->create(&r->top.dir.dst, marker_name(r, r->marker), S_IFREG,
					   &(struct fs_node){0});
	return rc == 0 ? 0 : dst_fail(r, rc);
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

	if (rc == EACCES && r->dst.is_bucket && !within_source(r, true))
		return prefix_place(r);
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
	if (new_name == NULL && r->copy.part_nr > 1 && ops->stat(&there, r->name, &st) == ENOENT &&
	    parts_have_copied(&r->top.dir.src, &there)) {
		fs_close(&there);
		return cli_fail(
		    r->cli, -DER_EXIST,
		    "%s has names of the source, as if the parts had completed their copy "
		    "there; end --src with /. to update it, or create %s in it for a new copy",
		    r->dst.text, r->name);
	}
	r->top_is_copy = true;
	if (new_name != NULL && !r->copy.dry)
		rc = marked_create(r, &there, new_name);
	else
		rc = dir_make(&r->copy, &there, new_name != NULL ? new_name : r->name, &r->top.dir);
	fs_close(&there);
	return rc == 0 ? 0 : dst_fail(r, rc);
}

/* The directories above what is restored may be gone too. They get their old modes and owners. */
static int
parents_restore(struct run *r)
{
	const struct fs_ops *ops = r->dst.fs.ops;
	struct copy_dir dir = {.path = r->top.dir.path};
	char path[PATH_MAX];
	char *name = path + 1, *slash;
	int rc = ops->open_path(&r->src.fs, "/", &dir.src);

	snprintf(path, sizeof(path), "%s", r->dst.path);
	if (rc == 0)
		rc = ops->open_path(&r->dst.fs, "/", &dir.dst);
	for (; rc == 0 && (slash = strchr(name, '/')) != NULL; name = slash + 1) {
		struct copy_dir below = {.path = dir.path};
		struct stat st;

		*slash = '\0';
		rc = ops->open_path(&r->src.fs, path, &below.src);
		if (rc == 0)
			rc = ops->open_path(&r->dst.fs, path, &below.dst);
		if (rc == ENOENT && below.src.fs != NULL) {
			rc = ops->stat(&below.src, NULL, &st);
			st.st_mode |= S_IRWXU;
			if (rc == 0)
				rc = dir_describe(&r->copy, &below, NULL);
			if (rc == 0)
				rc = dir_make(&r->copy, &dir.dst, name, &below);
			if (rc == 0)
				rc = dir_attrs_copy(&r->copy, &below, &st);
		}
		*slash = '/';
		fs_close(&dir.src);
		fs_close(&dir.dst);
		dir = below;
	}
	fs_close(&dir.src);
	fs_close(&dir.dst);
	return rc == 0 ? 0 : dst_fail(r, rc);
}

static int
restored_dir_place(struct run *r)
{
	struct fs_node parent = {0};
	const char *name = NULL;
	int rc = parent_open(&r->dst, &parent, &name);

	if (rc == 0)
		rc = name[0] == '\0' ? fs_open_below(&parent, "", 0, &r->top.dir.dst)
				     : dir_make(&r->copy, &parent, name, &r->top.dir);
	fs_close(&parent);
	r->top_is_copy = true;
	return rc == 0 ? 0 : dst_fail(r, rc);
}

static int
place(struct run *r)
{
	int rc = r->copy.in_place && fs_is_container(&r->dst.fs) ? parents_restore(r) : 0;

	if (r->dst.fs.ops == NULL) /* a dry run has not created the container */
		return 0;
	if (rc != 0 || r->top.only != NULL)
		return rc != 0 ? rc : file_place(r);
	return r->restores ? restored_dir_place(r) : dir_place(r);
}

/* After a failure the marker stays, so that the same command completes the copy. */
static void
dir_finish(struct run *r)
{
	const struct copy_dir *dir = &r->top.dir;
	int rc = 0;

	r->copy.dir_nr++;
	if (r->copy.stopped || r->copy.dry || r->parts_left_nr > 0)
		return;
	if (r->marker[0] != '\0' && r->copy.failed_nr == 0) {
		struct stat open_mode = {.st_mode = S_IFDIR | S_IRWXU};

		dir->dst.fs->ops->set_attr(&dir->dst, NULL, &open_mode, FS_MODE);
		rc = dir->dst.fs->ops->unlink(&dir->dst, r->marker);
		if (rc == ENOENT && r->copy.part_nr > 1) /* two parts can end together */
			rc = 0;
	}
	if (rc == 0 && r->top_is_copy)
		rc = dir_attrs_copy(&r->copy, dir, &r->source.st);
	else if (rc == 0 && dir->dst.obj != NULL &&
		 (dir->layout.default_oclass != 0 || dir->layout.chunk_bytes != 0))
		rc = layout_set_defaults(&dir->dst, layout_fit(&r->copy, dir, "", dir->layout));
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

/* The properties and defaults of the container that a backup was made from replace any others. */
static json_t *
settings_recorded(struct manifest *m, json_t *settings)
{
	const struct notes *notes = manifest_notes(m);

	for (uint32_t i = 0; i < notes->nr; i++) {
		json_t *recorded = notes->v[i].kind == NOTE_SETTINGS
				       ? json_loads(notes->v[i].text, 0, NULL)
				       : NULL;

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
	const char *file = cli_value(r->cli, "preserve-props");
	bool from = r->src.t.opened, to = r->dst.t.connected || r->dst.is_remote;
	json_t *settings = NULL;
	int rc = 0;

	if (file != NULL && (r->src.is_remote || r->dst.is_remote))
		return cli_fail(
		    r->cli, -DER_INVAL,
		    "--preserve-props does not work with a container in another system");
	if (file != NULL && from == to)
		return cli_fail(
		    r->cli, -DER_INVAL,
		    "--preserve-props needs a container on exactly one side of the copy");
	if (r->copy.dry)
		return 0;
	if (r->dst.is_remote && !side_has_container(&r->dst) && r->copy.part_nr > 1)
		return cli_fail(r->cli, -DER_NONEXIST,
				"%s does not exist, and parts cannot create it in another system; "
				"create it there first",
				r->dst.text);
	if (!to)
		return file != NULL ? settings_save(r, file) : 0;
	if (file != NULL)
		rc = settings_load(r, file, &settings);
	else if (from && !side_has_container(&r->dst) &&
		 (rc = settings_get(r->src.t.coh, &settings)) != 0)
		rc = cli_fail_der(r->cli, rc, "failed to read the properties of %s", r->src.text);
	if (settings != NULL && from && r->copy.keeps_layout)
		side_defaults_add(&r->src, settings);
	if (file == NULL && r->copy.from_backup)
		settings = settings_recorded(r->copy.manifest, settings);
	if (rc == 0 && !side_has_container(&r->dst))
		rc = side_create(r->cli, &r->dst, settings);
	if (rc == 0 && settings != NULL && !r->dst.is_remote &&
	    (rc = settings_set_attrs(settings, r->dst.t.coh)) != 0)
		rc = cli_fail_der(r->cli, rc, "failed to set the attributes of %s", r->dst.text);
	json_decref(settings);
	return rc;
}

/* --- the command --- */

static int
excludes_take(struct cli *cli, struct excludes *x)
{
	const char *text;

	for (uint32_t i = 0; (text = cli_value_nth(cli, "exclude", i)) != NULL; i++) {
		int rc = excludes_add(x, text);

		if (rc == EINVAL)
			return cli_fail(cli, -DER_INVAL,
					"--exclude: \"%s\" is empty, or has a [ or \\ without its "
					"end; write \\[ or \\\\ for the character itself",
					text);
		if (rc != 0)
			return cli_fail_errno(cli, rc, "--exclude");
	}
	return 0;
}

int
copy_init(struct cli *cli, struct copy *c)
{
	const char *threads = cli_value(cli, "threads"), *end;
	uint64_t nr = THREADS_DEFAULT;
	struct rlimit files;

	if (threads != NULL &&
	    (!number_parse(threads, '\0', &nr, &end) || nr < 1 || nr > THREADS_MAX))
		return cli_fail(cli, -DER_INVAL, "--threads: \"%s\" is not a number from 1 to %d",
				threads, THREADS_MAX);
	c->thread_nr = (uint32_t)nr;
	c->verify = cli_flag(cli, "verify");
	c->ignore_unsupported = cli_flag(cli, "ignore-unsupported");
	c->failures = json_array();
	c->notices = json_array();
	c->classes = json_object();
	c->findings = cli_json(cli) ? json_array() : NULL;
	c->dry = cli_flag(cli, "dry-run");
	pthread_mutex_init(&c->report_lock, NULL);
	htable_init(&c->kept);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	return excludes_take(cli, &c->excludes);
}

void
copy_threads_far(const struct cli *cli, struct copy *c)
{
	struct rlimit files = {.rlim_cur = RLIM_INFINITY};

	getrlimit(RLIMIT_NOFILE, &files);
	if (cli_value(cli, "threads") == NULL)
		c->thread_nr =
		    (uint32_t)MAX(MIN(THREADS_FAR, files.rlim_cur / FAR_THREAD_FILES), 1);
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
copy_counts_print(struct cli *cli, const struct copy *c, json_t *response)
{
	FILE *out = cli_out(cli);
	char bytes[BYTES_STR_LEN];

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
	json_object_set(response, "notices", c->notices);
	if (c->dry)
		json_object_update_new(response,
				       json_pack("{s:O?,s:I}", "findings", c->findings,
						 "num_findings", (json_int_t)c->finding_nr));
}

static int
summary(struct run *r)
{
	const struct copy *c = &r->copy;
	const char *kind = r->dst.is_bucket ? "S3" : fs_is_container(&r->dst.fs) ? "DAOS" : "POSIX";
	const struct fs *bucket = r->dst.is_bucket ? &r->dst.fs : &r->src.fs;
	json_t *response = sides_json(&r->src, &r->dst);

	if (c->dry)
		fprintf(cli_out(r->cli), "Dry run: nothing was copied to %s\n", r->dst.text);
	else if (r->parts_left_nr > 0 && c->failed_nr == 0)
		fprintf(cli_out(r->cli),
			"Copied part %u of %u to %s; the copy is incomplete until %u more %s run\n",
			r->part_idx + 1, c->part_nr, r->dst.text, r->parts_left_nr,
			r->parts_left_nr == 1 ? "has" : "have");
	else
		fprintf(cli_out(r->cli), "%s %s to %s: %s\n",
			c->failed_nr == 0 ? "Successfully" : "Partly",
			r->restores ? "restored" : "copied", kind, r->dst.text);
	copy_counts_print(r->cli, c, response);
	if (c->part_nr > 1)
		json_object_set_new(response, "parts_left", json_integer(r->parts_left_nr));
	if (c->from_backup && c->skips_state)
		left_out_print(r->cli, manifest_notes(c->manifest), response);
	cli_respond(r->cli, response);
	if (c->stopped && s3_trouble(bucket) != NULL)
		return cli_fail(r->cli, -DER_UNREACH,
				"the copy has stopped, and the same command continues it: %s",
				s3_trouble(bucket));
	if (c->stopped)
		return cli_fail_der(r->cli, -DER_TIMEDOUT,
				    "the copy has stopped, and the same command continues it");
	if (manifest_error(c->manifest) != 0)
		return cli_fail(r->cli, -DER_IO,
				"the manifest of %s is damaged or unreadable, so files were copied "
				"without verification and missing ones are not known; `daos "
				"filesystem backup --full` writes a new one",
				r->src.text);
	if (c->failed_nr > 0 && c->from_backup)
		return cli_fail(
		    r->cli, 0,
		    "%" PRIu64
		    " %s; the same command tries again. If the destination has lost data, "
		    "first remove what `daos filesystem check` lists there. `daos filesystem "
		    "backup "
		    "--full` repairs a damaged backup, but only from an intact source",
		    c->failed_nr, c->failed_nr == 1 ? "error" : "errors");
	if (c->failed_nr > 0)
		return cli_fail(r->cli, 0,
				"%" PRIu64 " %s; the same command copies what is missing%s",
				c->failed_nr, c->failed_nr == 1 ? "error" : "errors",
				c->has_io_errors && (r->src.fs.dfs != NULL || r->dst.fs.dfs != NULL)
				    ? ", unless " DAMAGE_ADVICE
				    : "");
	if (r->incomplete)
		return cli_fail(
		    r->cli, -DER_INPROGRESS,
		    "%s is an incomplete backup: all that it holds was copied, but some "
		    "files may be older or missing",
		    r->src.text);
	if (r->unverified && c->dry && c->verify)
		return cli_fail(r->cli, 0,
				"%s cannot be verified without its manifest; `daos filesystem "
				"backup --check` compares it with its source",
				r->src.text);
	return 0;
}

/* A mount remembers for a while that the names did not exist. */
static void
mount_refresh(const struct run *r)
{
	char inside[PATH_MAX + NAME_MAX + 2];

	if (!r->dst.in_mount || r->dst.fs.dfs == NULL)
		return;
	snprintf(inside, sizeof(inside), "%s", r->dst.local);
	for (char *slash = inside; r->copy.in_place && (slash = strchr(slash + 1, '/')) != NULL;) {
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
	const char *path = cli_value(r->cli, "path"), *dst = cli_value(r->cli, "dst");
	int rc = side_parse(r->cli, "--path", path, true, &r->src);

	r->copy.in_place = dst == NULL;
	r->copy.compare = r->copy.exact = r->copy.keeps_layout = true;
	if (rc == 0 && r->snap == NULL)
		return cli_fail(r->cli, -DER_INVAL, "--snap is required");
	return rc != 0 ? rc
		       : side_parse(r->cli, "--dst", dst != NULL ? dst : path, r->copy.in_place,
				    &r->dst);
}

/* Take the snapshot out of daos://POOL/CONTAINER@SNAPSHOT/PATH. */
static const char *
url_without_snap(struct run *r, const char *url)
{
	int host = 0, mark = 0, end = 0;

	if (url == NULL || r->snap != NULL || strlen(url) >= sizeof(r->url))
		return url;
	if (remote_url(url) != NULL)
		host = (int)(remote_url(url) - url);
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
	int rc = side_parse(r->cli, "--src", url_without_snap(r, cli_value(r->cli, "src")), false,
			    &r->src);

	if (rc == 0 && cli_flag(r->cli, "no-sign-request") && !r->src.is_bucket)
		return cli_fail(r->cli, -DER_INVAL, "--no-sign-request needs a bucket as --src");
	if (rc == 0)
		rc = side_resolve(r->cli, "dst", &r->dst);
	if (rc == 0 && r->copy.part_nr > 1 && r->dst.t.pool[0] != '\0' && r->dst.t.cont[0] == '\0')
		return cli_fail(r->cli, -DER_INVAL,
				"%s names no container; all parts must find the same one",
				r->dst.text);
	return rc;
}

static int
copy_run(struct run *r)
{
	int rc = copy_init(r->cli, &r->copy);

	r->copy.src_fs = &r->src.fs;
	r->copy.dst_fs = &r->dst.fs;
	if (rc == 0)
		rc = copy_part_parse(r->cli, &r->part_idx, &r->copy.part_nr);
	if (rc == 0)
		rc = r->restores ? restore_resolve(r) : copy_resolve(r);
	if (rc == 0)
		rc =
		    r->snap != NULL ? snapshot_open(r, r->snap) : side_open(r->cli, &r->src, false);
	if (rc == 0)
		rc = source_open(r);
	if (rc == 0)
		rc = side_open(r->cli, &r->dst, true);
	if (rc == 0 && r->copy.in_place && r->src.local[0] == '\0')
		rc = side_links_check(r->cli, &r->src, &r->src.fs, &r->dst.fs, true);
	if (rc == 0)
		rc = containers_prepare(r);
	if (rc == 0)
		rc = place(r);
	if (rc != 0)
		return rc;
	r->copy.lane_nr = MAX(fs_lane_nr(&r->src.fs), fs_lane_nr(&r->dst.fs));
	if (r->src.is_remote || r->dst.is_remote)
		copy_threads_far(r->cli, &r->copy);
	r->copy.progress = progress_begin(r->cli, "copying", "files");
	if (r->copy.part_nr > 1)
		rc = share_copy(&r->copy, &r->top, r->part_idx, &r->parts_left_nr);
	else if (r->top.only == NULL || !excludes_match(&r->copy.excludes, r->source.name, false))
		rc = tree_copy(&r->copy, &r->top);
	if (rc != 0)
		return dst_fail(r, rc);
	if (r->top.only == NULL)
		dir_finish(r);
	mount_refresh(r);
	return summary(r);
}

static int
run(struct cli *cli, bool restores)
{
	char top_path[] = "";
	struct run r = {
	    .cli = cli,
	    .snap = cli_value(cli, "snap"),
	    .restores = restores,
	    .top.dir.path = top_path,
	    .src.may_be_remote = true,
	    .dst.may_be_remote = true,
	};
	int rc = copy_run(&r);

	rc = side_remote_result(cli, &r.dst, side_remote_result(cli, &r.src, rc));
	fs_close(&r.top.dir.src);
	fs_close(&r.top.dir.dst);
	copy_fini(&r.copy);
	side_close(&r.src);
	side_close(&r.dst);
	return rc;
}

int
run_fs_copy(struct cli *cli)
{
	return run(cli, false);
}

int
run_fs_restore(struct cli *cli)
{
	return run(cli, true);
}
