/* The source of a copy or restore: its snapshot, and the backup that it may be part of. */
#include <errno.h>
#include <stdlib.h>

#include "base/list.h"
#include "mover/copy_run.h"

#define UNVERIFIED     "so this copy verifies no checksums and may lack object classes"
#define BAD_STATE      "the state of the backup is missing, damaged or of a later release, " UNVERIFIED
#define OTHER_SNAPSHOT "the backup has not made this snapshot, " UNVERIFIED
#define SUSPECT_COPY                                                                               \
	SUSPECT_TEXT                                                                               \
	", so this copy may be wrong; check the files that were renamed or have hard links"

/* Find the name that the source gets in a destination directory. The root of a container has no
 * name, and neither has "dir/.". */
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

bool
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

/* Open the manifest of the backup in `top`, with which the copy is verified. Returns a notice for
 * the user if that is not possible, and otherwise NULL. */
static const char *
manifest_take(struct copy *c, const struct fs_node *top, const struct backup_state *s)
{
	const uint64_t id = manifest_of(s);

	if (c->manifest == NULL &&
	    (id == 0 || manifest_open(top, id, &c->manifest) == EACCES || c->manifest == NULL)) {
		manifest_close(c->manifest);
		c->manifest = NULL;
		return id == 0 ? "the backup has no manifest yet, " UNVERIFIED
			       : "only the owner of the backup can read its manifest, " UNVERIFIED;
	}
	c->all_recorded = state_is_complete(s);
	return NULL;
}

/* Open the manifest and find the record of the source in it. `path` leads from the top of the
 * backup to the source. */
static void
top_record_take(struct run *r, const struct fs_node *top, const struct backup_state *s,
		const char *path)
{
	const char *end = r->top.only != NULL ? path_name(path) : path + strlen(path);
	const char *notice = manifest_take(&r->copy, top, s);

	r->unverified = notice != NULL;
	if (r->unverified)
		copy_notice(&r->copy, &r->top.dir, r->src.text, notice);
	else if (!record_at(r->copy.manifest, path, end, &r->record))
		r->record.type = 0;
}

/* If the backup lies inside another backup, use the outer one. That happens when the outer one's
 * source held a backup. Only the outer manifest then knows all that was stored. */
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
	fs_trouble_forget(&r->src.fs);
}

static bool
snapshot_is_named(const struct run *r, const char *name)
{
	struct dfs_snapshot *v = NULL;
	bool is = strcmp(r->snap, name) == 0;
	uint32_t nr = 0;

	if (!is && side_snapshots(r->ui, &r->src, &v, &nr) == 0)
		for (uint32_t i = 0; i < nr; i++)
			is |= v[i].epoch == r->src.fs.epoch && strcmp(v[i].name, name) == 0;
	free(v);
	return is;
}

/* Is the source a bind mount of a part of a backup? The top of that backup is then visible only
 * through another mount. */
static bool
origin_is_in_backup(const struct run *r)
{
	struct backup_state state;
	scoped_node top = {0};
	char path[PATH_MAX];
	int rc = ENOENT;

	memcpy(path, r->src.mounts.origin, PATH_MAX);
	if (fs_can(&r->src.fs).has_mounts && r->src.exists && path[0] != '\0' &&
	    (r->top.only == NULL || strcmp(path_name(path), r->source.name) == 0))
		rc = state_find(&r->src.fs, path, &top, &state);
	return rc == 0 || rc == EUCLEAN;
}

/* Is the source in a mount inside the backup, without being part of the backup? A backup writes
 * into such a mount only where its own source has that name. */
static bool
mount_is_apart(const struct run *r, const char *path, const struct fs_node *top,
	       const struct backup_state *s)
{
	const char *below = r->src.path + strlen(path);
	struct manifest *m = NULL;
	bool is = path_is_within(r->src.path, path) && side_leaves_mount(&r->src, path) &&
		  manifest_of(s) != 0 && manifest_open(top, manifest_of(s), &m) == 0 &&
		  !record_at(m, below, strchr(below, 0), &(struct record){0}) &&
		  manifest_error(m) == 0;

	manifest_close(m);
	return is;
}

/* Find out whether the source is a backup or inside one, and set the copy up for that. Naming the
 * top of a backup as the source means its contents. */
static int
backup_notice(struct run *r)
{
	const bool is_literal =
	    r->restores && fs_is_container(&r->src.fs); /* it brings the state too */
	struct backup_state state = {0}, nearest;
	scoped_node top = {0};
	char path[PATH_MAX], real[PATH_MAX];
	bool is_top;
	int rc;

	snprintf(path, sizeof(path), "%s%s", r->src.path, r->top.only == NULL ? "/" : "");
	if (!fs_is_container(&r->src.fs) || fs_path_resolve(&r->src.fs, path, real) != 0)
		memcpy(real, r->src.path, PATH_MAX);
	if (origin_is_in_backup(r))
		memcpy(real, r->src.mounts.origin, PATH_MAX);
	memcpy(path, real, PATH_MAX);
	if (r->earlier_len > 0) {
		path[r->earlier_len] = '\0';
		state = r->earlier;
		rc = 0;
	} else {
		rc = state_find(&r->src.fs, path, &top, &state);
		if (rc == 0 && mount_is_apart(r, path, &top, &state))
			rc = ENOENT;
	}
	is_top = strcmp(path, real) == 0;
	nearest = state;
	if (rc == 0 && r->earlier_len == 0)
		outer_prefer(r, path, &top, &state);
	if (rc == 0 && strcmp(state.id, nearest.id) != 0)
		copy_notice(&r->copy, &r->top.dir, r->src.text, INNER_BACKUP);
	if (rc == EBADMSG || rc == EUCLEAN) {
		r->unverified = true;
		copy_notice(&r->copy, &r->top.dir, r->src.text, BAD_STATE);
	}
	if (rc == EIO) {
		r->unverified = true;
		copy_notice(&r->copy, &r->top.dir, r->src.text,
			    "an error hides whether it is part of a backup, " UNVERIFIED);
	}
	if (rc == 0 && (state.is_suspect || nearest.is_suspect))
		copy_notice(&r->copy, &r->top.dir, r->src.text, SUSPECT_COPY);
	/* Somebody may have changed a backup in a container on purpose, and taken a snapshot of
	 * that. */
	if (is_literal && rc != ETIMEDOUT && (rc != 0 || !snapshot_is_named(r, state.name))) {
		if (rc == 0)
			copy_notice(&r->copy, &r->top.dir, r->src.text, OTHER_SNAPSHOT);
		rc = ENOENT;
	}
	if (rc == 0) {
		top_record_take(r, &top, &state, real + strlen(path));
		r->version = hash_bytes(state.name, strlen(state.name), 0);
	}
	if (rc == 0 || rc == EBADMSG) {
		r->copy.skips_state = !is_literal && is_top;
		r->copy.mode = r->restores ? r->copy.mode : COPY_FROM_BACKUP;
		r->incomplete =
		    rc != 0 || !state_is_complete(&state) || !state_is_complete(&nearest);
	}
	if (rc == EUCLEAN || rc == EIO) /* it may be in one */
		r->copy.mode = r->restores ? r->copy.mode : COPY_FROM_BACKUP;
	if (rc == EACCES && fs_facts_of(&r->top.dir.src).is_copy)
		copy_notice(
		    &r->copy, &r->top.dir, r->src.text,
		    "if it is part of a backup, these keys cannot read the manifest, " UNVERIFIED);
	return rc == ETIMEDOUT ? ui_fail_errno(r->ui, rc, "cannot read %s", r->src.text) : 0;
}

/* A backup below the source is restored as it would be by itself, but together with its state. */
static void
inner_backup_take(struct copy *c, struct copy_dir *dir)
{
	struct run *r = container_of(c, struct run, copy);
	const char *notice = NULL;
	struct backup_state state;
	struct record top;
	struct stat st;
	int rc = state_load(&dir->src, &state);

	if (rc == ENOTDIR || rc == ELOOP)
		return;
	if (rc == ETIMEDOUT) {
		copy_fail(c, dir, BACKUP_DIR, "read it", rc);
		return;
	}
	fs_trouble_forget(dir->src.fs);
	if (rc != 0)
		notice = rc == ENOENT || rc == EBADMSG
			     ? BAD_STATE
			     : "the state of the backup cannot be read, " UNVERIFIED;
	else if (r->restores && fs_is_container(&r->src.fs) && !snapshot_is_named(r, state.name))
		notice = OTHER_SNAPSHOT;
	else
		notice = manifest_take(c, &dir->src, &state);
	r->holds_backups = true;
	c->mode = r->restores ? c->mode : COPY_FROM_BACKUP;
	r->unverified |= notice != NULL;
	if (copy_has_records(c) && manifest_find(c->manifest, 0, "", &top))
		(void)dir_describe(c, dir, &top);
	if (fs_stat(&dir->src, NULL, &st) == 0) /* the copy is a backup too, and stays as closed */
		dir->owner.mode &= st.st_mode | ~(S_IRWXG | S_IRWXO);
	if (c->pass == PASS_DIRS)
		return;
	if (notice != NULL)
		copy_notice(c, dir, "", notice);
	if (rc == 0 && state.is_suspect)
		copy_notice(c, dir, "", SUSPECT_COPY);
	if (rc == 0 && !state_is_complete(&state) && (!r->restores || copy_has_records(c))) {
		copy_notice(c, dir, "", "it is an incomplete backup");
		r->holds_incomplete = true;
	}
}

static int
earlier_open(struct run *r)
{
	char path[PATH_MAX];
	int rc;

	if (copy_is_in_place(&r->copy))
		return ui_fail(r->ui, -DER_INVAL, "a restore from a %s needs --dst",
			       fs_can(&r->src.fs).noun);
	snprintf(path, sizeof(path), "%s", r->src.path);
	rc = side_open(r->ui, &r->src, false);
	if (rc == 0)
		rc = history_open(r->ui, &r->src, r->snap, path, &r->earlier, &r->copy.manifest);
	r->earlier_len = strlen(path);
	return rc;
}

int
run_snapshot_open(struct run *r, const char *name)
{
	daos_epoch_t epoch = 0;
	int rc;

	if (fs_versions(&r->src.fs) != NULL)
		return earlier_open(r);
	rc = side_open_container(r->ui, &r->src, DAOS_COO_RO | COO_SNAPSHOTS);
	if (rc == 0)
		rc = side_snapshot(r->ui, &r->src, name, &epoch);
	if (rc == 0)
		rc = side_mount_checked(r->ui, &r->src, O_RDONLY, epoch);
	return rc != 0 ? rc : side_links_check(r->ui, &r->src, &r->src.fs, NULL, r->restores);
}

/* Is this a restore of a symbolic link? A restore takes the link itself, and not what it leads
 * to. */
static bool
restores_link(struct run *r)
{
	scoped_node dir = {0};
	const char *name = NULL;
	struct stat st;

	return r->restores && side_parent_open(&r->src, &dir, &name) == 0 &&
	       fs_stat(&dir, name, &st) == 0 && S_ISLNK(st.st_mode);
}

int
run_source_open(struct run *r)
{
	const struct fs *fs = &r->src.fs;
	struct fs_node *dir = &r->top.dir.src;
	const char *name = NULL;
	int rc = restores_link(r) ? ENOTDIR : fs_open_path(fs, r->src.path, dir);

	if (rc == ENOTDIR || rc == ENOENT) { /* ENOENT: perhaps a dangling link */
		r->top.only = &r->source;
		rc = side_parent_open(&r->src, dir, &name);
		if (rc == 0)
			snprintf(r->source.name, sizeof(r->source.name), "%s", name);
	}
	if (rc == 0)
		rc = fs_stat(dir, name, &r->source.st);
	if ((rc == ENOENT || rc == ENOTDIR) && r->snap != NULL)
		return ui_fail(r->ui, -DER_NONEXIST, "snapshot \"%s\" has no %s", r->snap,
			       r->src.text);
	if (rc != 0 && fs_trouble(fs) != NULL)
		return ui_fail_errno(r->ui, rc, "cannot read %s: %s", r->src.text, fs_trouble(fs));
	if (rc != 0) {
		ui_fail_errno(r->ui, rc, "cannot read %s%s", r->src.text,
			      rc == EIO && fs->dfs != NULL ? ": " DAMAGE_ADVICE : "");
		return ui_explain(
		    r->ui, "%s", rc == ENOENT ? "; the source does not exist; check its path" : "");
	}
	if (r->top.only != NULL && r->copy.part_nr > 1)
		return ui_fail(r->ui, -DER_INVAL, "--part divides a directory, but %s is none",
			       r->src.text);
	r->copy.backup_take = inner_backup_take;
	rc = backup_notice(r);
	source_name(r);
	if (rc == 0 && r->top.only == NULL && !r->src.is_root)
		(void)link_notice(&r->copy, &r->top.dir, "", dir);
	if (rc == 0 && (r->top.only == NULL || copy_has_records(&r->copy)) &&
	    (rc = dir_describe(&r->copy, &r->top.dir, &r->record)) != 0)
		return ui_fail_errno(r->ui, rc, "cannot read %s%s", r->src.text,
				     rc == EIO && fs->dfs != NULL ? ": " DAMAGE_ADVICE : "");
	return rc;
}
