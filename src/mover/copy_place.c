/*
 * Where a copy goes.
 *
 * As with cp, a destination that is a directory receives the source under its own name, and any
 * other destination becomes the copy. An interrupted copy of a directory has created its
 * destination, so a second run would go inside it. A marker file in it prevents that.
 *
 * A restore is a copy out of a snapshot whose destination is always the copy itself.
 */
#include <libgen.h>
#include <errno.h>

#include "mover/copy_run.h"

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
	if (!fs_can(fs).renames)
		return side_is_within(&r->dst, &r->src);
	if ((fs->dfs == NULL || r->src.fs.dfs == NULL) && side_is_within(&r->dst, &r->src))
		return true;
	if (len > 0 && strncmp(r->dst.local, r->src.local, len) == 0 &&
	    (len == 1 || path_is_within(r->dst.local, r->src.local)))
		return true;
	if (is_new)
		absolute_split(r->dst.path, path);
	else
		snprintf(path, sizeof(path), "%s", r->dst.path);
	for (len = strlen(path); len + sizeof("/..") <= sizeof(path); len += strlen("/..")) {
		const struct stat below = st;
		scoped_node dir = {0};

		if (fs_open_path(fs, path, &dir) != 0 || fs_stat(&dir, NULL, &st) != 0 ||
		    fs_same_inode(&st, &below))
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
	return ui_fail(r->ui, -DER_INVAL, "cannot copy %s into itself, %s", r->src.text,
		       r->dst.text);
}

static bool
is_source(const struct run *r, const struct fs_node *dir, const char *name)
{
	struct stat st;

	return r->src.fs.epoch == 0 && fs_stat(dir, name, &st) == 0 &&
	       fs_same_inode(&st, &r->source.st);
}

int
run_dst_fail(struct run *r, int err)
{
	char words[1024] = "";
	int rc;

	if (err == EREMOTE)
		return ui_fail(r->ui, -DER_INVAL, "cannot copy %s to %s: " LINK_IN_DESTINATION,
			       r->src.text, r->dst.text);
	fs_explain(&r->dst.fs, NULL, err, words, sizeof(words));
	if (err == EDQUOT && fs_is_container(&r->dst.fs))
		snprintf(words, sizeof(words), QUOTA_ADVICE);
	rc = ui_fail_errno(r->ui, err, "cannot copy %s to %s%s", r->src.text, r->dst.text, words);
	if (err != ENOENT || words[0] != '\0')
		return rc;
	snprintf(words, sizeof(words), "%s", r->dst.text);
	return ui_explain(r->ui, "; the directory %s does not exist; create it first",
			  dirname(words));
}

/* Open the destination as a prefix of a bucket, without asking whether it exists. Access keys that
 * are limited to an empty prefix may not ask whether an object has its name. */
static int
prefix_open(struct run *r)
{
	fs_trouble_forget(&r->dst.fs);
	return fs_open_place(&r->dst.fs, r->dst.path, &r->top.dir.dst);
}

static int
file_place(struct run *r)
{
	struct fs_node *dir = &r->top.dir.dst;
	const char *text = r->dst.text;
	const bool names_dir = text[strlen(text) - 1] == '/' && !copy_is_in_place(&r->copy);
	int rc = copy_is_in_place(&r->copy) ? ENOTDIR : fs_open_path(&r->dst.fs, r->dst.path, dir);

	r->top.only_dst_name = r->name;
	if ((rc == ENOENT || rc == EACCES) && names_dir && !fs_can(&r->dst.fs).renames)
		rc = prefix_open(r);
	if ((rc == ENOENT || rc == ENOTDIR) && !names_dir)
		rc = side_parent_open(&r->dst, dir, &r->top.only_dst_name);
	if (rc != 0)
		return run_dst_fail(r, rc);
	return is_source(r, dir, r->top.only_dst_name) ? refuse_same(r) : 0;
}

/* Make the name of the marker file from that of the source. For a source without a name its
 * container and inode are used, so that no other copy takes over its marker. */
static const char *
marker_name(const struct run *r, char marker[TEMP_NAME_SIZE])
{
	char impossible[NAME_MAX + 2]; /* as the name of an entry */

	if (r->name[0] == '\0' && r->dst.is_root && fs_can(&r->dst.fs).renames)
		snprintf(impossible, sizeof(impossible), "//%s/%ju", r->src.t.cont,
			 (uintmax_t)r->source.st.st_ino);
	else
		snprintf(impossible, sizeof(impossible), "/%s", r->name);
	return temp_name(impossible, marker);
}

static int
marker_create(struct run *r)
{
	scoped_node file = {0};

	return fs_create(&r->top.dir.dst, marker_name(r, r->marker), S_IFREG | 0600, &file);
}

/* Create the destination under a temporary name and rename it, so that it appears together with its
 * marker. Another part may be faster. */
static int
marked_create(struct run *r, const struct fs_node *parent, const char *name)
{
	const struct fs_ops *ops = parent->fs->ops;
	struct fs_node *dir = &r->top.dir.dst;
	char temp[TEMP_NAME_SIZE], own[NAME_MAX + 16];
	const bool renames = ops->traits.renames;
	int rc;

	snprintf(own, sizeof(own), r->part_idx > 0 ? "%s/%u" : "%s", name, r->part_idx);
	rc = dir_make(&r->copy, parent, renames ? temp_name(own, temp) : name, &r->top.dir);
	if (rc == 0)
		rc = marker_create(r);
	if (!renames)
		return rc == EEXIST ? 0 : rc;
	fs_close(dir);
	if (rc == 0 || rc == EEXIST)
		rc = fs_rename(parent, temp, parent, name);
	if ((rc == ENOTEMPTY || rc == EEXIST) && r->copy.part_nr > 1)
		rc = fs_remove(parent, temp, false, &(uint64_t){0});
	return rc != 0 ? rc : fs_open(parent, name, O_DIRECTORY, dir);
}

static int
prefix_place(struct run *r)
{
	int rc = prefix_open(r);

	r->top_is_copy = true;
	if (rc == 0 && !copy_is_dry(&r->copy))
		rc = marker_create(r);
	return rc == 0 ? 0 : run_dst_fail(r, rc);
}

static int
dir_place(struct run *r)
{
	char marker[TEMP_NAME_SIZE];
	scoped_node there = {0};
	const char *new_name = NULL;
	struct stat st;
	int rc = fs_open_path(&r->dst.fs, r->dst.path, &there);

	if (rc == EACCES && !fs_can(&r->dst.fs).renames && !within_source(r, true))
		return prefix_place(r);
	if (rc == ENOENT)
		rc = side_parent_open(&r->dst, &there, &new_name);
	if (rc != 0)
		return run_dst_fail(r, rc);
	if (new_name == NULL && fs_stat(&there, marker_name(r, marker), &st) == 0)
		marker_name(r, r->marker);
	if (within_source(r, new_name != NULL) ||
	    (new_name == NULL && r->name[0] != '\0' && is_source(r, &there, r->name)))
		return refuse_same(r);
	if (new_name == NULL && (r->marker[0] != '\0' || r->name[0] == '\0')) {
		r->top.dir.dst = there;
		there.fs = NULL;
		r->top.dir.is_new = r->dst.created;
		r->top_is_copy = r->marker[0] != '\0' || r->dst.created;
		/* The marker tells a repeated command that the new container's root is the copy. */
		rc = r->dst.created && r->marker[0] == '\0' ? marker_create(r) : 0;
		return rc == 0 ? 0 : run_dst_fail(r, rc);
	}
	if (new_name == NULL && r->copy.part_nr > 1 && fs_stat(&there, r->name, &st) == ENOENT &&
	    parts_have_copied(&r->top.dir.src, &there))
		return ui_fail(
		    r->ui, -DER_EXIST,
		    "%s has names of the source, as if the parts had completed their copy "
		    "there; end --src with /. to update it, or create %s in it for a new copy",
		    r->dst.text, r->name);
	r->top_is_copy = true;
	if (new_name != NULL && !copy_is_dry(&r->copy))
		rc = marked_create(r, &there, new_name);
	else
		rc = dir_make(&r->copy, &there, new_name != NULL ? new_name : r->name, &r->top.dir);
	if (rc == EPERM && fs_is_protected(&there, NULL)) {
		run_dst_fail(r, rc);
		return ui_explain(r->ui, "; the directory is immutable or append-only");
	}
	return rc == 0 ? 0 : run_dst_fail(r, rc);
}

/* Create the directories above what is restored, if they are gone too. They get their old modes and
 * owners. */
static int
parents_restore(struct run *r)
{
	struct copy_dir dir = {.path = r->top.dir.path};
	char path[PATH_MAX];
	char *name = path + 1, *slash;
	int rc = fs_open_path(&r->src.fs, "/", &dir.src);

	snprintf(path, sizeof(path), "%s", r->dst.path);
	if (rc == 0)
		rc = fs_open_path(&r->dst.fs, "/", &dir.dst);
	for (; rc == 0 && (slash = strchr(name, '/')) != NULL; name = slash + 1) {
		struct copy_dir below = {.path = dir.path};
		struct stat st;

		*slash = '\0';
		rc = fs_open_path(&r->src.fs, path, &below.src);
		if (rc == 0)
			rc = fs_open_path(&r->dst.fs, path, &below.dst);
		if (rc == ENOENT && below.src.fs != NULL) {
			rc = fs_stat(&below.src, NULL, &st);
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
	return rc == 0 ? 0 : run_dst_fail(r, rc);
}

static int
restored_dir_place(struct run *r)
{
	scoped_node parent = {0};
	const char *name = NULL;
	int rc = side_parent_open(&r->dst, &parent, &name);

	if (rc == 0)
		rc = name[0] == '\0' ? fs_open_below(&parent, "", 0, &r->top.dir.dst)
				     : dir_make(&r->copy, &parent, name, &r->top.dir);
	r->top_is_copy = true;
	return rc == 0 ? 0 : run_dst_fail(r, rc);
}

/* Decide whether a restore gives its top directory the attributes of the source. It does unless the
 * directory is in use. An empty one gets UNFINISHED_MODE, which tells the other parts and a later
 * run that it was empty. */
static void
top_claim(struct run *r)
{
	struct copy_dir *dir = &r->top.dir;
	bool is_empty = false;

	if (r->marker[0] != '\0' || r->dst.created) {
		dir->had_mode = 0;
		return;
	}
	if (!copy_restores(&r->copy) || copy_is_in_place(&r->copy) || copy_is_dry(&r->copy))
		return;
	(void)fs_is_empty(&dir->dst, &is_empty);
	if (is_empty &&
	    (!fs_can(dir->dst.fs).renames ||
	     fs_set_attr(&dir->dst, NULL, &(struct stat){.st_mode = S_IFDIR | UNFINISHED_MODE},
			 FS_MODE) == 0))
		dir->had_mode = 0;
	else if (dir->had_mode == 0)
		dir_mode_note(dir);
	r->top_is_copy = true;
}

int
run_place(struct run *r)
{
	int rc = copy_is_in_place(&r->copy) && fs_is_container(&r->dst.fs) ? parents_restore(r) : 0;

	if (r->dst.fs.ops == NULL) /* a dry run has not created the container */
		return 0;
	if (rc != 0 || r->top.only != NULL)
		return rc != 0 ? rc : file_place(r);
	rc = r->restores ? restored_dir_place(r) : dir_place(r);
	if (rc == 0)
		top_claim(r);
	if (rc == 0 && r->top_is_copy)
		dir_narrow(&r->copy, &r->top.dir);
	return rc;
}

/* After a failure the marker stays, so that the same command completes the copy. */
void
run_top_finish(struct run *r)
{
	const struct copy_dir *dir = &r->top.dir;
	int rc = 0;

	r->copy.dir_nr++;
	if (r->copy.stopped || copy_is_dry(&r->copy) || r->parts_left_nr > 0)
		return;
	dir_sweep(&r->copy, dir);
	if (r->marker[0] != '\0' && r->copy.failed_nr == 0) {
		fs_permit(&dir->dst, NULL, S_IRWXU);
		rc = fs_unlink(&dir->dst, r->marker);
		if (rc == ENOENT && r->copy.part_nr > 1) /* two parts can end together */
			rc = 0;
	}
	if (rc == 0 && r->top_is_copy)
		rc = dir_attrs_copy(&r->copy, dir, &r->source.st);
	if (rc != 0)
		copy_fail(&r->copy, dir, "", "set the attributes of the copy", rc);
}
