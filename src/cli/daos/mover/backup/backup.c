/*
 * daos filesystem backup: the command, its snapshots and the order of its steps.
 *
 * A run brings the destination from its base snapshot to a target snapshot. The first process to
 * come begins it, every part sends its share, and the last one ends it. No part waits for another's
 * files, so parts may also run one after the other.
 */
#include "cli/daos/mover/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "cli/daos/mover/s3/s3.h"
#include "client/dfs/dfs_ext.h"

enum { KEEP_DEFAULT = 7, PREFIX_SIZE = 32 };

static int
dst_fail(struct backup *b, int err)
{
	if (s3_trouble(&b->dst.fs) != NULL)
		return cli_fail(
		    b->cli, err == ETIMEDOUT ? -DER_UNREACH : -DER_IO,
		    "the backup to %s has stopped, and the same command continues it: %s",
		    b->dst.text, s3_trouble(&b->dst.fs));
	return cli_fail_errno(b->cli, err,
			      "the backup to %s has stopped, and the same command continues it",
			      b->dst.text);
}

/* What the state says must be durable first. */
static int
state_record(struct backup *b, bool after_changes)
{
	const struct fs_ops *ops = b->dst.fs.ops;
	int rc = after_changes && ops->sync_all != NULL ? ops->sync_all(&b->dst_top) : 0;

	if (rc == 0)
		rc = state_save(&b->dst_top, &b->state);
	return rc == 0 ? 0 : dst_fail(b, rc);
}

/* --- options and the two sides --- */

static int
options_take(struct backup *b)
{
	const char *keep = cli_value(b->cli, "keep"), *part = cli_value(b->cli, "part"), *end;
	uint64_t idx = 1, nr = 1;

	if (keep != NULL && (!number_parse(keep, '\0', &b->keep_nr, &end) || b->keep_nr < 1 ||
			     b->keep_nr > BACKUP_KEEP_MAX))
		return cli_fail(b->cli, -DER_INVAL, "--keep: \"%s\" is not a number from 1 to %d",
				keep, BACKUP_KEEP_MAX);
	if (part != NULL &&
	    (!number_parse(part, '/', &idx, &end) || !number_parse(end + 1, '\0', &nr, &end) ||
	     idx < 1 || idx > nr || nr > BACKUP_PARTS_MAX))
		return cli_fail(b->cli, -DER_INVAL,
				"--part: \"%s\" is not I/N, with I from 1 to N and N at most %d",
				part, BACKUP_PARTS_MAX);
	b->full = cli_flag(b->cli, "full");
	b->force = cli_flag(b->cli, "force");
	b->copy.part_idx = (uint32_t)idx - 1;
	b->copy.part_nr = (uint32_t)nr;
	b->copy.lane_nr = FS_LANE_NR;
	b->copy.skips_state = b->copy.marks_stale = true;
	return copy_init(b->cli, &b->copy);
}

static int
source_open(struct backup *b)
{
	struct fs_node top = {0};
	int rc = side_open_container(b->cli, &b->src, DAOS_COO_RW);

	if (rc == 0)
		rc = side_mount(b->cli, &b->src, O_RDONLY, 0);
	if (rc != 0)
		return rc;
	dfs_check_permissions(b->src.fs.dfs);
	rc = b->src.fs.ops->open_path(&b->src.fs, b->src.path, &top);
	if (rc == 0)
		rc = dfs_permits(top.obj, R_OK | X_OK, false);
	fs_close(&top);
	return rc == 0 ? 0 : cli_fail_errno(b->cli, rc, "cannot back up %s", b->src.text);
}

static int
container_create(struct backup *b)
{
	json_t *settings = NULL;
	int rc = settings_get(b->src.t.coh, &settings);

	if (rc != 0)
		return cli_fail_der(b->cli, rc, "failed to read the properties of %s", b->src.text);
	rc = side_create(b->cli, &b->dst, settings);
	json_decref(settings);
	return rc;
}

static int
top_open(struct backup *b)
{
	const struct fs *fs = &b->dst.fs;
	const char *name = path_name(b->dst.path);
	struct fs_node parent = {0};
	char parent_path[PATH_MAX];
	int rc = b->dst.is_bucket ? s3_open_prefix(fs, b->dst.path, &b->dst_top)
				  : fs->ops->open_path(fs, b->dst.path, &b->dst_top);

	if (rc != ENOENT)
		return rc;
	snprintf(parent_path, sizeof(parent_path), "%.*s", (int)(name - b->dst.path), b->dst.path);
	rc = fs->ops->open_path(fs, parent_path, &parent);
	if (rc == 0)
		rc = fs->ops->create(&parent, name, S_IFDIR, &b->dst_top);
	fs_close(&parent);
	return rc;
}

static int
destination_open(struct backup *b)
{
	int rc;

	if (b->dst.t.pool[0] != '\0' && b->dst.t.cont[0] == '\0')
		return cli_fail(b->cli, -DER_INVAL,
				"%s names no container; the next backup must find it again",
				b->dst.text);
	rc = side_open(b->cli, &b->dst, true);
	if (rc == 0 && b->dst.t.connected && !b->dst.t.opened)
		rc = container_create(b);
	if (rc != 0)
		return rc;
	if (b->dst.t.opened &&
	    uuid_compare(b->dst.t.cont_info.ci_uuid, b->src.t.cont_info.ci_uuid) == 0)
		return cli_fail(
		    b->cli, -DER_INVAL,
		    "%s is in the container that it would back up; choose another place",
		    b->dst.text);
	if (b->dst.fs.dfs == NULL && cli_value(b->cli, "keep") != NULL)
		return cli_fail(
		    b->cli, -DER_INVAL,
		    "--keep needs a container as destination, because only that has snapshots");
	rc = top_open(b);
	return rc == 0 ? 0 : cli_fail_errno(b->cli, rc, "cannot back up to %s", b->dst.text);
}

/* --- whose the destination is --- */

static int
top_is_empty(const struct backup *b, bool *ret_empty)
{
	struct fs_entry *entries = calloc(FS_PAGE_NR, sizeof(*entries));
	struct fs_node dir = {0};
	uint32_t nr = 1;
	int rc = entries == NULL ? ENOMEM : fs_open_below(&b->dst_top, "", 0, &dir);

	*ret_empty = true;
	while (rc == 0 && nr > 0 && *ret_empty) {
		rc = dir.fs->ops->list(&dir, entries, &nr);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			*ret_empty &= strcmp(entries[i].name, BACKUP_DIR) == 0 ||
				      strcmp(entries[i].name, "lost+found") == 0;
	}
	fs_close(&dir);
	free(entries);
	return rc;
}

static struct backup_state
state_new(const struct backup *b)
{
	struct backup_state s = {.keep_nr = KEEP_DEFAULT,
				 .path_hash = hash_bytes(b->src.path, strlen(b->src.path), 0)};
	char *shown = text_shown(b->src.path);

	snprintf(s.id, sizeof(s.id), "%012" PRIx64, dc_random() >> 16);
	uuid_copy(s.container, b->src.t.cont_info.ci_uuid);
	snprintf(s.source, sizeof(s.source), "daos://%.64s/%.64s%.110s", b->src.t.pool,
		 b->src.t.cont, b->src.is_root || shown == NULL ? "" : shown);
	free(shown);
	return s;
}

static int
refuse_other_source(struct backup *b)
{
	char *shown = text_shown(b->state.source), uuid[37];
	int rc;

	uuid_unparse_lower(b->state.container, uuid);
	rc = cli_fail(
	    b->cli, -DER_EXIST,
	    "%s is the backup of another source, %s in container %s, and was left as it is; "
	    "--full --force replaces that backup",
	    b->dst.text, shown != NULL ? shown : "", uuid);
	free(shown);
	return rc;
}

static int removals_allow(struct backup *b, bool by_walk);

/* A directory of somebody else must not even get a state if the first run would be refused. */
static int
takeover_allow(struct backup *b)
{
	int rc = b->src.fs.ops->open_path(&b->src.fs, b->src.path, &b->new_top);

	if (rc != 0)
		return cli_fail_errno(b->cli, rc, "cannot back up %s", b->src.text);
	rc = removals_allow(b, true);
	fs_close(&b->new_top);
	return rc;
}

static int
destination_claim(struct backup *b)
{
	const struct backup_state fresh = state_new(b);
	int found = state_load(&b->dst_top, &b->state), rc = 0;
	bool empty = false;

	if (found == 0 && uuid_compare(b->state.container, fresh.container) == 0 &&
	    b->state.path_hash == fresh.path_hash)
		return 0;
	if (found == 0 && !(b->full && b->force))
		return refuse_other_source(b);
	if (found == EBADMSG && !b->full)
		return cli_fail(
		    b->cli, -DER_INVAL,
		    "%s/" BACKUP_DIR
		    "/state.json is damaged or of a later release, and nothing was changed; "
		    "--full compares all data and writes it anew",
		    b->dst.text);
	if (found != 0 && found != EBADMSG)
		rc = found == ENOENT ? top_is_empty(b, &empty) : found;
	if (rc != 0)
		return cli_fail_errno(b->cli, rc, "cannot back up to %s", b->dst.text);
	if (!empty && !b->full)
		return cli_fail(b->cli, -DER_EXIST,
				"%s is neither empty nor a backup, and was left as it is; "
				"--full makes it equal to the source",
				b->dst.text);
	b->state = fresh;
	if (!empty && (rc = takeover_allow(b)) != 0)
		return rc;
	b->state.doubt = empty ? DOUBT_NONE : DOUBT_CONTENTS;
	if (empty && !b->dst.is_bucket) /* every new entry would inherit it */
		b->dst.fs.ops->set_xattr(&b->dst_top, ACL_DEFAULT, NULL, 0);
	return state_record(b, false);
}

/* Until there is a state, only the name tells which processes mean the same destination. */
static int
destination_take(struct backup *b)
{
	const char *name = b->dst.local[0] != '\0' ? b->dst.local : b->dst.text;
	struct lock lock = {0};
	char key[17];
	int rc;

	snprintf(key, sizeof(key), "%016" PRIx64, hash_bytes(name, strlen(name), 0));
	rc = lock_wait(b, key, &lock);
	if (rc == 0)
		rc = destination_open(b);
	if (rc == 0)
		rc = destination_claim(b);
	lock_release(b, &lock);
	return rc;
}

/* Keep the other parts away, and read what they have recorded. */
static int
state_lock(struct backup *b, struct lock *lock)
{
	const struct backup_state known = b->state;
	int rc = b->copy.part_nr > 1 ? lock_wait(b, known.id, lock) : 0;

	if (rc != 0)
		return rc;
	rc = state_load(&b->dst_top, &b->state);
	if (rc == 0 && strcmp(b->state.id, known.id) != 0)
		return cli_fail(b->cli, -DER_BUSY, "another backup has taken over %s", b->dst.text);
	if (b->keep_nr != 0)
		b->state.keep_nr = (uint32_t)b->keep_nr;
	return rc == 0 ? 0 : dst_fail(b, rc);
}

/* --- snapshots --- */

static const char *
name_prefix(const struct backup *b, char prefix[PREFIX_SIZE])
{
	snprintf(prefix, PREFIX_SIZE, "backup.%s.", b->state.id);
	return prefix;
}

static bool
is_own(const struct backup *b, const struct dfs_snapshot *snap)
{
	char prefix[PREFIX_SIZE];

	name_prefix(b, prefix);
	return strncmp(snap->name, prefix, strlen(prefix)) == 0;
}

/* The snapshot has only what is stored, and this node's mount may have delayed changes. */
static int
source_sync(struct backup *b)
{
	int fd = b->src.in_mount ? open(b->src.local, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	int rc = fd >= 0 && fsync(fd) != 0 && errno != EINVAL ? errno : 0;

	if (fd >= 0)
		close(fd);
	return rc == 0 ? 0
		       : cli_fail_errno(
			     b->cli, rc,
			     "the mount has lost delayed changes below %s; read dfuse's log, "
			     "and run the backup again",
			     b->src.text);
}

static int
target_take(struct backup *b)
{
	char prefix[PREFIX_SIZE], date[32];
	struct timespec now;
	struct tm tm;
	int rc = source_sync(b);

	if (rc != 0)
		return rc;
	clock_gettime(CLOCK_REALTIME, &now);
	strftime(date, sizeof(date), "%Y%m%dT%H%M%S", gmtime_r(&now.tv_sec, &tm));
	snprintf(b->state.name, sizeof(b->state.name), "%s%s.%03ldZ", name_prefix(b, prefix), date,
		 now.tv_nsec / 1000000);
	rc = daos_cont_create_snap(b->src.t.coh, &b->state.target, b->state.name, NULL);
	return rc == 0 ? 0
		       : cli_fail_der(b->cli, rc, "failed to create a snapshot of %s", b->src.text);
}

/* Destroy this backup's snapshots of the source but for those that the state names. */
static int
source_snapshots_trim(struct backup *b, bool *ret_missing)
{
	const struct backup_state *s = &b->state;
	uint32_t nr = 0, needed_nr = (s->base != 0) + (s->target != 0);
	struct dfs_snapshot *v = NULL;
	int rc = side_snapshots(b->cli, &b->src, &v, &nr);

	for (uint32_t i = 0; i < nr; i++)
		needed_nr -= v[i].epoch == s->base || v[i].epoch == s->target;
	*ret_missing = needed_nr > 0;
	/* With an old copy of the destination, a newer copy may still need them. */
	for (uint32_t i = 0; rc == 0 && !*ret_missing && i < nr; i++)
		if (is_own(b, &v[i]) && v[i].epoch != s->base && v[i].epoch != s->target)
			rc = side_snapshot_destroy(b->cli, &b->src, v[i].epoch);
	free(v);
	return rc;
}

/* A container keeps its last complete backups as snapshots. */
static int
destination_snapshot(struct backup *b)
{
	struct dfs_snapshot *v = NULL;
	uint64_t kept_nr = 0;
	daos_epoch_t epoch;
	uint32_t nr = 0;
	int rc;

	if (b->dst.fs.dfs == NULL || !state_is_complete(&b->state))
		return 0;
	rc = snap_find(b->cli, &b->dst.t, b->state.name, &epoch);
	if (rc == 0 && epoch == 0) {
		dc_later_wait(0);
		rc = daos_cont_create_snap(b->dst.t.coh, &epoch, b->state.name, NULL);
		if (rc != 0)
			return cli_fail_der(b->cli, rc, "failed to create a snapshot of %s",
					    b->dst.text);
	}
	if (rc == 0)
		rc = side_snapshots(b->cli, &b->dst, &v, &nr);
	for (uint32_t i = nr; rc == 0 && i-- > 0;)
		if (is_own(b, &v[i]) && ++kept_nr > b->state.keep_nr)
			rc = side_snapshot_destroy(b->cli, &b->dst, v[i].epoch);
	free(v);
	return rc;
}

/* --- what there is to do --- */

static bool
is_ignored(const char *name, bool in_top)
{
	return is_temp_name(name) || (in_top && strcmp(name, BACKUP_DIR) == 0);
}

static int
diff_tell(void *arg, uint64_t entry_nr)
{
	progress_tell(arg, (struct progress_count){.done = entry_nr}, clock_now_ns());
	return 0;
}

static int
snapshot_open(struct backup *b, daos_epoch_t epoch, struct fs *fs, struct fs_node *top)
{
	int rc = side_mount_snapshot(b->cli, &b->src, epoch, fs);

	if (rc != 0)
		return rc;
	rc = fs->ops->open_path(fs, b->src.path, top);
	return rc == 0 ? 0 : cli_fail_errno(b->cli, rc, "cannot back up %s", b->src.text);
}

static void
plan_free(struct backup *b)
{
	dfs_diff_free(&b->diff);
	fs_close(&b->old_top);
	fs_close(&b->new_top);
	if (b->old_fs.dfs != NULL)
		dfs_umount(b->old_fs.dfs);
	if (b->new_fs.dfs != NULL)
		dfs_umount(b->new_fs.dfs);
	b->old_fs.dfs = b->new_fs.dfs = NULL;
}

static void
base_drop(struct backup_state *s)
{
	s->base = 0;
	s->doubt = DOUBT_CONTENTS;
	s->step = STEP_DETACH;
	s->parts[0] = '\0';
}

static int
diff_make(struct backup *b)
{
	struct progress progress = progress_begin(b->cli, "looking for changes", "entries");
	int rc;

	b->diff = (struct dfs_diff){.old_top = b->old_top.obj,
				    .new_top = b->new_top.obj,
				    .by_file = b->dst.is_bucket,
				    .ignores = is_ignored,
				    .tell = diff_tell,
				    .arg = &progress};
	rc = dfs_diff(&b->diff);
	progress_clear(&progress);
	dfs_check_permissions(b->old_fs.dfs);
	if (rc != ENOTSUP && rc != EXDEV)
		return rc == 0 ? 0
			       : cli_fail_errno(b->cli, rc, "failed to list the changes of %s",
						b->src.text);
	fprintf(stderr, "NOTICE: daos: %s %s, so all data is compared\n", b->src.text,
		rc == EXDEV ? "is another directory than at the last backup"
			    : "has lost data or its pool awaits `dmg pool upgrade`");
	dfs_diff_free(&b->diff);
	base_drop(&b->state);
	return 0;
}

static int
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

static uint64_t
files_count(const struct dfs_diff *diff, enum dfs_change_kind kind)
{
	uint64_t nr = 0;

	for (uint64_t i = 0; i < diff->nr; i++)
		nr += diff->changes[i].kind == kind && !S_ISDIR(diff->changes[i].type);
	return nr;
}

/* A file that gives way to another of its name is not lost. */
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

static int
removals_allow(struct backup *b, bool by_walk)
{
	uint64_t file_nr = b->state.file_nr, removed_nr = removals_count(&b->diff);
	int rc = by_walk && !b->force ? tidy_count(b, &file_nr, &removed_nr) : 0;

	if (rc != 0)
		return dst_fail(b, rc);
	if (b->force || removed_nr <= file_nr / 2)
		return 0;
	return cli_fail(b->cli, -DER_NO_PERM,
			"this backup would remove %" PRIu64 " of the %" PRIu64
			" files in %s, and has removed none; "
			"check the source, and use --force if that is right",
			removed_nr, file_nr, b->dst.text);
}

/* --- a run --- */

/* The destination does not change before the state has recorded the run. */
static int
run_create(struct backup *b)
{
	int rc = destination_snapshot(b);

	if (b->full && (b->state.base != 0 || b->state.target != 0))
		base_drop(&b->state);
	b->state.step = STEP_DETACH;
	b->state.target_doubt = DOUBT_NONE;
	b->state.parts[0] = '\0';
	if (rc == 0)
		rc = target_take(b);
	if (rc != 0)
		return rc;
	rc = plan_make(b);
	if (rc == 0 && (b->state.base != 0 || b->state.doubt != DOUBT_NONE))
		rc = removals_allow(b, b->state.base == 0);
	if (rc != 0)
		daos_cont_destroy_snap(
		    b->src.t.coh, (daos_epoch_range_t){b->state.target, b->state.target}, NULL);
	return rc;
}

static int
names_prepare(struct backup *b)
{
	bool renames = false;
	int rc = 0;

	for (uint64_t i = 0; i < b->diff.nr; i++)
		renames |= b->diff.changes[i].kind == DFS_RENAMED;
	if (b->state.step == STEP_DETACH) {
		rc = shape_detach(b);
		if (rc != 0)
			return dst_fail(b, rc);
		b->state.step = STEP_ATTACH;
		if (renames && (rc = state_record(b, true)) != 0)
			return rc;
	}
	if (b->state.step != STEP_ATTACH)
		return 0;
	rc = shape_attach(b);
	if (rc == 0 && b->state.doubt != DOUBT_NONE)
		rc = tidy_conflicts(b);
	b->state.step = STEP_SEND;
	return rc == 0 ? state_record(b, renames) : dst_fail(b, rc);
}

static int
run_join(struct backup *b)
{
	struct backup_state *s = &b->state;
	bool missing = false;
	int rc = source_snapshots_trim(b, &missing);

	if (rc == 0 && missing && !b->full)
		return cli_fail(
		    b->cli, -DER_NONEXIST,
		    "the snapshot of %s on which %s is based is gone, and nothing was changed; "
		    "--full compares all data instead",
		    b->src.text, b->dst.text);
	if (rc != 0)
		return rc;
	b->resumes = s->target != 0 && !missing &&
		     (!b->full || (s->base == 0 && s->doubt == DOUBT_CONTENTS));
	rc = b->resumes ? plan_make(b) : run_create(b);
	if (rc == 0 && strlen(s->parts) != b->copy.part_nr) {
		memset(s->parts, '0', b->copy.part_nr);
		s->parts[b->copy.part_nr] = '\0';
		rc = state_record(b, false);
	}
	return rc != 0 ? rc : names_prepare(b);
}

static bool
walks_all(const struct backup_state *s)
{
	return s->base == 0 || s->doubt != DOUBT_NONE;
}

static int
tree_send(struct backup *b)
{
	char path[] = "";
	struct copy_top top = {
	    .dir = {.dst = b->dst_top, .path = path, .is_new = !b->copy.exact},
	    .src_path = b->src.path,
	};
	int rc = fs_open_below(&b->new_top, "", 0, &top.dir.src);

	fs_permit(&b->dst_top, NULL, S_IRWXU);
	b->copy.compare = b->state.doubt == DOUBT_CONTENTS;
	b->copy.seen_nr = 0;
	if (rc == 0)
		rc = tree_copy(&b->copy, &top);
	b->copy.compare = false;
	fs_close(&top.dir.src);
	return rc;
}

static int
files_send(struct backup *b)
{
	const struct backup_state *s = &b->state;
	int rc;

	b->copy.exact = b->resumes || s->base != 0 || s->doubt != DOUBT_NONE;
	b->copy.skips_dirs =
	    !b->dst.is_bucket && (s->doubt != DOUBT_NONE || (s->base == 0 && b->copy.part_nr > 1));
	b->copy.progress = progress_begin(b->cli, "backing up", "files");
	rc = changes_send(b);
	if (rc == 0 && walks_all(s) && !b->copy.stopped)
		rc = tree_send(b);
	b->copy.exact = true;
	return rc == 0 && !b->copy.stopped ? 0 : dst_fail(b, rc != 0 ? rc : ETIMEDOUT);
}

static void
failures_note(struct backup *b)
{
	const enum backup_doubt own =
	    b->copy.doubtful || (b->copy.failed_nr > 0 && b->state.doubt == DOUBT_CONTENTS)
		? DOUBT_CONTENTS
	    : b->copy.failed_nr > 0 ? DOUBT_NAMES
				    : DOUBT_NONE;

	b->state.target_doubt = MAX(b->state.target_doubt, own);
}

static void
state_dir_empty(struct backup *b, const char *name)
{
	struct fs_node dir = {0};
	uint64_t nr = 0;
	int rc = b->dst.is_bucket ? ENOENT : state_dir_open(&b->dst_top, NULL, &dir);

	if (rc == 0)
		rc = fs_remove(&dir, name, false,
			       strcmp(name, REMOVED_DIR) == 0 ? &b->removed_nr : &nr);
	if (rc != 0 && rc != ENOENT)
		backup_fail(b, BACKUP_DIR, "empty it in the destination", rc);
	fs_close(&dir);
}

/* After a failure nothing is removed: the old name may hold the only copy of what has failed. */
static int
destination_finish(struct backup *b)
{
	const struct backup_state *s = &b->state;
	const bool removes = s->target_doubt == DOUBT_NONE;
	char path[] = "";
	int rc = removes && s->base != 0 && s->doubt != DOUBT_NONE ? removals_allow(b, true) : 0;

	if (rc != 0)
		return rc;
	if (removes && s->doubt == DOUBT_NONE)
		shape_remove(b);
	if (removes)
		state_dir_empty(b, REMOVED_DIR);
	state_dir_empty(b, MOVED_DIR);
	if (s->doubt != DOUBT_NONE || b->copy.skips_dirs)
		tidy_finish(b, removes);
	if (!walks_all(s))
		shape_complete_dirs(b);
	else if (!b->copy.skips_dirs)
		dir_complete(
		    b, &(struct copy_dir){.src = b->new_top, .dst = b->dst_top, .path = path});
	return b->copy.stopped ? dst_fail(b, ETIMEDOUT) : 0;
}

static int
run_leave(struct backup *b, daos_epoch_t target, uint64_t file_nr)
{
	struct backup_state *s = &b->state;
	bool missing;
	int rc;

	if (s->target != target || strlen(s->parts) != b->copy.part_nr)
		return s->base >= target
			   ? 0
			   : cli_fail(b->cli, -DER_BUSY, "another backup has taken over %s",
				      b->dst.text);
	failures_note(b);
	s->parts[b->copy.part_idx] = '1';
	if (strchr(s->parts, '0') != NULL)
		return state_record(b, true);
	rc = destination_finish(b);
	if (rc != 0)
		return rc;
	failures_note(b);
	s->file_nr = file_nr;
	s->base = s->target;
	s->doubt = s->target_doubt;
	s->target = 0;
	rc = state_record(b, true);
	if (rc == 0)
		rc = destination_snapshot(b);
	plan_free(b);
	return rc != 0 ? rc : source_snapshots_trim(b, &missing);
}

static int
run_once(struct backup *b)
{
	const struct backup_state *s = &b->state;
	struct lock lock = {0};
	int rc = state_lock(b, &lock);

	if (rc == 0)
		rc = run_join(b);
	lock_release(b, &lock);
	if (rc == 0)
		rc = files_send(b);
	if (rc == 0) {
		const daos_epoch_t target = s->target;
		const uint64_t had_nr = s->file_nr + files_count(&b->diff, DFS_ADDED);
		const uint64_t file_nr =
		    walks_all(s) ? b->copy.seen_nr
				 : had_nr - MIN(had_nr, files_count(&b->diff, DFS_REMOVED));

		rc = state_lock(b, &lock);
		if (rc == 0)
			rc = run_leave(b, target, file_nr);
	}
	lock_release(b, &lock);
	plan_free(b);
	return rc;
}

/* --- the command --- */

static int
summary(struct backup *b)
{
	const struct backup_state *s = &b->state;
	const uint64_t failed_nr = b->copy.failed_nr;
	const bool complete = state_is_complete(s);
	json_t *response = sides_json(&b->src, &b->dst);
	FILE *out = cli_out(b->cli);
	int left_nr = 0;

	for (const char *part = s->parts; s->target != 0 && *part != '\0'; part++)
		left_nr += *part == '0';
	if (left_nr > 0)
		fprintf(out,
			"Sent part %u of %u to %s; the backup is incomplete until %d more %s run\n",
			b->copy.part_idx + 1, b->copy.part_nr, b->dst.text, left_nr,
			left_nr == 1 ? "has" : "have");
	else
		fprintf(out, "%s backed up to %s\n", complete ? "Successfully" : "Partly",
			b->dst.text);
	fprintf(out,
		"    Snapshot:    %s\n    Renamed:     %" PRIu64 "\n    Removed:     %" PRIu64 "\n",
		s->name, b->renamed_nr, b->removed_nr);
	copy_counts_print(b->cli, &b->copy, response);
	json_object_update_new(response, json_pack("{s:s,s:b,s:i,s:I,s:I}", "snapshot", s->name,
						   "complete", complete, "parts_left", left_nr,
						   "num_renamed", (json_int_t)b->renamed_nr,
						   "num_removed", (json_int_t)b->removed_nr));
	cli_respond(b->cli, response);
	if (failed_nr > 0)
		return cli_fail(
		    b->cli, 0,
		    "%" PRIu64
		    " %s; the backup is incomplete, and the next one sends what is missing",
		    failed_nr, failed_nr == 1 ? "error" : "errors");
	if (!complete && left_nr == 0)
		return cli_fail(b->cli, 0,
				"another part had errors; the backup is incomplete, and the next "
				"one sends what is missing");
	return 0;
}

static int
backup_run(struct backup *b)
{
	struct lock lock = {0};
	int rc = options_take(b);

	if (rc == 0)
		rc = side_parse(b->cli, "the source", cli_arg(b->cli, 0), false, &b->src);
	if (rc == 0)
		rc = side_parse(b->cli, "the destination", cli_arg(b->cli, 1), false, &b->dst);
	b->copy.src_text = b->src.text;
	if (rc == 0)
		rc = source_open(b);
	if (rc == 0)
		rc = destination_take(b);
	if (rc == 0)
		rc = lock_part(b, &lock);
	if (rc == 0)
		rc = run_once(b);
	/* That has ended an earlier run, but the user wants the present state. */
	if (rc == 0 && b->resumes && b->copy.part_nr == 1) {
		b->full = false;
		b->copy.doubtful = false;
		b->copy.failed_nr = 0; /* the next run meets those again that still matter */
		json_array_clear(b->copy.failures);
		rc = run_once(b);
	}
	lock_release(b, &lock);
	if (b->dst.in_mount)
		mount_look_again(b->dst.local);
	return rc != 0 ? rc : summary(b);
}

int
run_fs_backup(struct cli *cli)
{
	struct backup b = {.cli = cli};
	int rc = backup_run(&b);

	fs_close(&b.dst_top);
	side_close(&b.src);
	side_close(&b.dst);
	json_decref(b.copy.failures);
	return rc;
}
