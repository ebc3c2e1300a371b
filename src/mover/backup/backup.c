/*
 * daos filesystem backup: checking the options, opening the source and the destination, and making
 * the result. run.c has the steps of a run.
 */
#include "mover/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/dfs/dfs_ext.h"
#include "toolkit/target/links.h"

enum { KEEP_DEFAULT = 7 };

void
backup_respond(struct backup *b, const struct notes *left_out)
{
	b->mover->response = sides_json(&b->src, &b->dst);
	copy_counts_add(&b->copy, b->mover->response);
	if (left_out != NULL)
		left_out_report(b->mover, left_out);
}

/* --- options and the two sides --- */

static int
options_take(struct backup *b)
{
	const struct mover_options *opt = b->opt;
	int rc;

	b->copy.part_nr = opt->part_nr;
	b->full = opt->full;
	b->copy.lane_nr = FS_LANE_NR;
	b->copy.mode = COPY_BACKUP;
	b->copy.skips_state = true;
	b->copy.dst_fs = &b->dst.fs;
	rc = copy_init(b->mover, &b->copy);
	if (rc == 0 && opt->check &&
	    (opt->dry || b->full || b->opt->force || opt->accept_loss || b->opt->keep_nr != 0))
		return ui_fail(b->ui, -DER_INVAL,
			       "--check compares all data and changes nothing; leave out "
			       "--dry-run, --full, --force, --accept-loss and --keep");
	b->copy.parts = b->shares;
	b->shares[b->opt->part_idx] = true;
	return rc;
}

static int
source_open(struct backup *b)
{
	scoped_node top = {0};
	int rc =
	    b->src.shown_epoch != 0
		? side_refuse_snapshot(b->ui, &b->src)
		: side_open_container(b->ui, &b->src,
				      b->copy.action == COPY_CHECKS ? DAOS_COO_RO : DAOS_COO_RW);

	if (rc == 0)
		rc = side_mounts_require(b->ui, &b->src);
	if (rc == 0 && (rc = copy_mounts_take(&b->copy, &b->src, true)) != 0)
		return ui_fail_errno(b->ui, rc, "cannot back up %s", b->src.text);
	if (rc == 0 && copy_is_dry(&b->copy)) /* a run names them at its end */
		copy_mounts_name(&b->copy, &b->src.mounts, MOUNT_LEFT_OUT);
	if (rc == 0)
		rc = side_mount(b->ui, &b->src, O_RDONLY, 0);
	if (rc != 0)
		return rc;
	rc = dc_losses_query(b->src.t.coh, &b->losses);
	if (rc != 0)
		return ui_fail_der(b->ui, rc, "failed to ask whether %s has lost data",
				   b->src.text);
	dfs_check_permissions(b->src.fs.dfs);
	rc = fs_open_path(&b->src.fs, b->src.path, &top);
	if (rc == 0)
		rc = dfs_permits(top.obj, R_OK | X_OK, false);
	return ui_fail_errno(b->ui, rc, "cannot back up %s", b->src.text);
}

static int
container_create(struct backup *b)
{
	json_auto_t *settings = NULL;
	int rc = settings_get(b->src.t.coh, false, &settings);

	if (rc != 0)
		return ui_fail_der(b->ui, rc, "failed to read the properties of %s", b->src.text);
	side_defaults_add(&b->src, settings);
	return side_create(b->ui, &b->dst, settings);
}

static int
top_open(struct backup *b)
{
	scoped_node parent = {0};
	const char *name;
	int rc = fs_open_place(&b->dst.fs, b->dst.path, &b->dst_top);

	if (rc != ENOENT)
		return rc;
	rc = side_parent_open(&b->dst, &parent, &name);
	if (rc == 0 && !copy_is_dry(&b->copy))
		rc = fs_create(&parent, name, S_IFDIR | 0700, &b->dst_top);
	return rc;
}

/* Refuse a destination inside another backup. The outer backup would remove the new one, because
 * its source has no such directory. Another mount inside it is safe, because it spares those. */
static int
nesting_refuse(struct backup *b)
{
	struct backup_state state;
	scoped_node top = {0};
	char path[PATH_MAX];
	int rc;

	snprintf(path, sizeof(path), "%s", b->dst.path);
	rc = state_find(&b->dst.fs, path, &top, &state);
	if (rc == ETIMEDOUT)
		return dst_fail(b, rc);
	if (rc != 0 || strcmp(path, b->dst.path) == 0 || side_leaves_mount(&b->dst, path))
		return 0;
	return ui_fail(
	    b->ui, -DER_INVAL,
	    "%s is inside the backup at %s, whose runs would remove it; choose another place",
	    b->dst.text, path);
}

static int
destination_open(struct backup *b)
{
	int rc;

	if (b->dst.t.pool[0] != '\0' && b->dst.t.cont[0] == '\0')
		return ui_fail(b->ui, -DER_INVAL,
			       "%s names no container; the next backup must find it again",
			       b->dst.text);
	rc = side_open(b->ui, &b->dst, b->copy.action != COPY_CHECKS);
	if (rc == 0)
		rc = side_allows_backups(&b->dst);
	if (rc == 0 && copy_is_dry(&b->copy) && b->dst.fs.ops == NULL)
		return 0;
	if (rc == 0 && side_has_pool(&b->dst) && !side_has_container(&b->dst))
		rc = container_create(b);
	if (rc != 0)
		return rc;
	copy_threads_fit(&b->copy);
	if (uuid_compare(side_has_container(&b->dst) ? b->dst.t.cont_info.ci_uuid
						     : b->dst.named_cont,
			 b->src.t.cont_info.ci_uuid) == 0)
		return ui_fail(b->ui, -DER_INVAL,
			       "%s is in the container that it would back up; choose another place",
			       b->dst.text);
	if (fs_is_container(&b->dst.fs) && b->dst.mounts.nr > 0)
		return ui_fail(b->ui, -DER_INVAL,
			       "%s/%s is another mount, so the destination would not show all of "
			       "the backup; unmount it, or choose another place",
			       b->dst.text, b->dst.mounts.paths[0]);
	copy_mounts_name(&b->copy, &b->dst.mounts,
			 "in the destination it is a mount point; the backup writes there, but "
			 "removes only its own files");
	if (!fs_is_container(&b->dst.fs) && b->opt->keep_nr != 0) {
		rc = ui_fail(
		    b->ui, -DER_INVAL,
		    "--keep needs a container as destination, because only that has snapshots");
		return fs_versions(&b->dst.fs) == NULL
			   ? rc
			   : ui_explain(b->ui, "; a %s's versions and lifecycle rules do the same",
					fs_can(&b->dst.fs).noun);
	}
	rc = nesting_refuse(b);
	if (rc != 0)
		return rc;
	rc = top_open(b);
	return ui_fail_errno(b->ui, rc, "cannot back up to %s", b->dst.text);
}

/* --- checking that the destination belongs to this backup --- */

static struct backup_state
state_new(const struct backup *b)
{
	struct backup_state s = {.keep_nr = KEEP_DEFAULT,
				 .path_hash = hash_bytes(b->src.path, strlen(b->src.path), 0)};
	char *shown = cli_printable(b->src.path);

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
	char *shown = cli_printable(b->state.source), uuid[37];
	int rc;

	uuid_unparse_lower(b->state.container, uuid);
	rc = ui_fail(
	    b->ui, -DER_EXIST,
	    "%s is the backup of another source, %s in container %s, and was left as it is; "
	    "--full --force replaces that backup",
	    b->dst.text, shown != NULL ? shown : "", uuid);
	free(shown);
	return rc;
}

/* Check that the first run would be allowed to remove what it has to. If it would be refused, a
 * directory with other people's files must not even get a state file. */
static int
takeover_allow(struct backup *b)
{
	int rc = plan_make_live(b);

	if (rc == 0)
		rc = removals_allow(b, true);
	plan_free(b);
	return rc;
}

/* Stop the backup if the source has lost data since the last run. Nothing tells which differences
 * between source and backup the loss has caused. So the backup stays as it is until the source
 * again has all that the backup holds, or --accept-loss is given. */
static int
loss_guard(struct backup *b)
{
	struct backup_state *s = &b->state;
	int rc = 0;

	if (s->loss_ver == b->losses.loss_ver || b->copy.action == COPY_CHECKS)
		return 0;
	if (!b->opt->accept_loss && (rc = plan_make_live(b)) == 0) {
		rc = manifest_reopen(b, manifest_of(s), &b->old_manifest);
		rc = dst_fail(b, rc == ETIMEDOUT ? rc : tidy_list_lost(b));
		plan_free(b);
	}
	if (rc == 0 && b->copy.finding_nr + b->copy.failed_nr > 0) {
		if (b->copy.findings != NULL)
			backup_respond(b, NULL);
		return ui_fail(
		    b->ui, -DER_DATA_LOSS,
		    "%s has lost data, and %s may have the last good copies of %" PRIu64
		    " entries, so it was left as it is; restore them with `daos filesystem "
		    "copy`, or give them up with --accept-loss",
		    b->src.text, b->dst.text, b->copy.finding_nr + b->copy.failed_nr);
	}
	s->loss_ver = b->losses.loss_ver;
	s->target = 0; /* the snapshots from before the loss are damaged */
	base_drop(s);
	return rc;
}

/* Take the rights of the group and of others off the top directory of a new backup. The modes in a
 * backup do not protect it as the source's ACL and the directories above the source do. The owner
 * may open the top up later, and runs then keep that mode. */
static void
top_guard(struct backup *b, bool is_fresh)
{
	const bool has_own_acl = b->dst.created && b->dst.is_root && b->src.is_root;
	struct stat st;

	b->copy.top_mode = S_IRWXG | S_IRWXO;
	b->copy.checks_older = b->copy.action == COPY_CHECKS && !b->state.is_guarded;
	if (b->dst_top.fs == NULL || !backup_renames(b) || fs_stat(&b->dst_top, NULL, &st) != 0)
		return;
	if (!b->state.is_guarded && !has_own_acl && !copy_is_dry(&b->copy)) {
		st.st_mode &= ~b->copy.top_mode;
		(void)fs_set_attr(&b->dst_top, NULL, &st, FS_MODE);
		if (!is_fresh) /* a walk records the true mode */
			b->state.doubt = MAX(b->state.doubt, DOUBT_NAMES);
	}
	b->copy.top_mode &= st.st_mode;
	b->state.is_guarded = true;
}

/* Go on with the state that the destination has. */
static int
state_keep(struct backup *b)
{
	const bool is_current = b->state.is_guarded && b->state.loss_ver == b->losses.loss_ver;
	int rc = loss_guard(b);

	if (rc == 0)
		top_guard(b, false);
	return rc != 0 || is_current || copy_is_dry(&b->copy)
		   ? rc
		   : dst_fail(b, state_save(&b->dst_top, &b->state));
}

/* Load the state of the destination if it is a backup of this source. Otherwise check that it may
 * become one, and give it a new state. */
static int
destination_claim(struct backup *b)
{
	const struct backup_state fresh = state_new(b);
	bool empty = b->dst_top.fs == NULL; /* a dry run has not created it */
	int found = empty ? ENOENT : state_load(&b->dst_top, &b->state), rc = 0;

	if (found == 0 && uuid_compare(b->state.container, fresh.container) == 0 &&
	    b->state.path_hash == fresh.path_hash)
		return state_keep(b);
	if (found == 0 && !(b->full && b->opt->force))
		return refuse_other_source(b);
	if (found == 0 && !copy_is_dry(&b->copy) && (rc = lock_other_test(b)) != 0)
		return rc;
	if (found == ENOMEDIUM && !b->full)
		return ui_fail(
		    b->ui, -DER_IO,
		    "%s/" BACKUP_DIR
		    "/state.json is in an archive class, and nothing was changed; restore that "
		    "object in the %s, or add --full, and keep " BACKUP_DIR
		    "/ out of the lifecycle rule",
		    b->dst.text, fs_can(&b->dst.fs).noun);
	if (found == EBADMSG && !b->full)
		return ui_fail(
		    b->ui, -DER_INVAL,
		    "%s/" BACKUP_DIR
		    "/state.json is damaged or of a later release, and nothing was changed; "
		    "--full compares all data and writes it anew",
		    b->dst.text);
	if (found == ENOENT && b->copy.action == COPY_CHECKS)
		return ui_fail(b->ui, -DER_NONEXIST,
			       "%s is not a backup; the command makes one without --check",
			       b->dst.text);
	if (!empty && found != 0 && found != EBADMSG && found != ENOMEDIUM)
		rc = found == ENOENT ? fs_is_empty(&b->dst_top, &empty) : found;
	if (rc != 0)
		return ui_fail_errno(b->ui, rc, "cannot back up to %s", b->dst.text);
	if (!empty && !b->full)
		return ui_fail(b->ui, -DER_EXIST,
			       "%s is neither empty nor a backup, and was left as it is; "
			       "--full makes it equal to the source",
			       b->dst.text);
	b->state = fresh;
	b->state.loss_ver = empty ? b->losses.loss_ver : 0;
	if ((rc = loss_guard(b)) != 0)
		return rc;
	if (!empty && !copy_is_dry(&b->copy) && (rc = takeover_allow(b)) != 0)
		return rc;
	top_guard(b, true);
	b->state.doubt = empty ? DOUBT_NONE : DOUBT_CONTENTS;
	if (copy_is_dry(&b->copy))
		return 0;
	if (found != ENOENT)
		copy_notice(
		    &b->copy, TOP_DIR, b->dst.text,
		    "this backup gets a new id, so no run lists or destroys the snapshots of "
		    "the former one; `daos container list-snaps` shows them, and --snap "
		    "restores them");
	if (empty && backup_renames(b)) /* every new entry would inherit it */
		fs_set_xattr(&b->dst_top, ACL_DEFAULT, NULL, 0);
	return dst_fail(b, state_save(&b->dst_top, &b->state));
}

/* Open and claim the destination under a lock. Until it has a state with an id, only its name tells
 * which processes mean the same destination, so the lock's key is a hash of that name. */
static int
destination_take(struct backup *b)
{
	const char *name = b->dst.local[0] != '\0' ? b->dst.local : b->dst.text;
	struct lock lock = {0};
	char key[17];
	int rc;

	snprintf(key, sizeof(key), "%016" PRIx64, hash_bytes(name, strlen(name), 0));
	rc = copy_is_dry(&b->copy) ? 0 : lock_wait(b, key, &lock);
	if (rc == 0)
		rc = destination_open(b);
	if (rc == 0)
		rc = destination_claim(b);
	lock_release(b, &lock);
	return rc;
}

/* --- the command --- */

static int
stop_report(struct backup *b, int err)
{
	const char *dst = b->dst.text, *trouble = fs_trouble(&b->dst.fs);
	char why[1024];

	snprintf(why, sizeof(why), "%s", strerror(err));
	fs_explain(&b->dst.fs, NULL, err, why, sizeof(why));
	if (err == EUCLEAN)
		return ui_fail(
		    b->ui, -DER_CSUM,
		    "the manifest in %s/" BACKUP_DIR
		    " is damaged; a backup with --full compares all data and writes it anew",
		    dst);
	if (err == ENOMEDIUM)
		return ui_fail(b->ui, -DER_IO,
			       "the manifest in %s/" BACKUP_DIR
			       " is in an archive class; restore its objects in the %s, or let "
			       "a backup write it anew",
			       dst, fs_can(&b->dst.fs).noun);
	if (err == ENOTUNIQ)
		return ui_fail(b->ui, -DER_EXIST,
			       "%s keeps its last backup; make one run with that mount at a path "
			       "which the backup lacks, or give up the earlier copy with --force",
			       dst);
	if (err == ENOSPC || err == EDQUOT)
		return ui_fail(
		    b->ui, err == ENOSPC ? -DER_NOSPACE : -DER_QUOTA_LIMIT,
		    "%s is full (%s), so the backup is incomplete; give it more room%s, or add "
		    "%s%s",
		    dst, why, fs_is_container(&b->dst.fs) ? ", destroy its older snapshots" : "",
		    b->opt->force ? "--exclude"
				  : "--force, which first removes deleted files and older versions",
		    err == EDQUOT && fs_is_container(&b->dst.fs) ? QUOTA_ADVICE : "");
	if (trouble != NULL)
		return ui_fail(
		    b->ui, err == ETIMEDOUT ? -DER_UNREACH : -DER_IO,
		    "the backup to %s has stopped, and the same command continues it: %s", dst,
		    trouble);
	return ui_fail_errno(
	    b->ui, err, "the backup to %s has stopped, and the same command continues it%s", dst,
	    err == ETIMEDOUT ? "" : "; if the error stays, --full begins anew");
}

static int
summary(struct backup *b)
{
	const struct backup_state *s = &b->state;
	const uint64_t failed_nr = b->copy.failed_nr;
	const bool complete = state_is_complete(s);
	int left_nr = 0;

	for (const char *part = s->parts; s->target != 0 && *part != '\0'; part++)
		left_nr += *part == '0';
	backup_respond(b, b->copy.manifest != NULL ? manifest_notes(b->copy.manifest) : NULL);
	json_object_update_new(b->mover->response,
			       json_pack("{s:s,s:b,s:i,s:I,s:I}", "snapshot", s->name, "complete",
					 complete, "parts_left", left_nr, "num_renamed",
					 (json_int_t)b->renamed_nr, "num_removed",
					 (json_int_t)b->removed_nr));
	if (failed_nr > 0)
		return ui_fail(
		    b->ui, 0,
		    "%" PRIu64
		    " %s; the backup is incomplete, and the next one sends what is missing; "
		    "correct the cause, or take those entries out of the backup with --exclude",
		    failed_nr, failed_nr == 1 ? "error" : "errors");
	if (!complete && left_nr == 0)
		return ui_fail(b->ui, 0,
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
		rc = side_parse(b->mover, "the source", b->opt->src, false, &b->src);
	if (rc == 0)
		rc = side_parse(b->mover, "the destination", b->opt->dst, false, &b->dst);
	b->copy.src_text = b->src.text;
	if (rc == 0)
		rc = source_open(b);
	if (rc == 0)
		rc = destination_take(b);
	if (rc == 0 && copy_is_dry(&b->copy))
		return b->copy.action == COPY_CHECKS ? backup_check(b) : backup_preview(b);
	if (rc == 0)
		rc = lock_part(b, &lock);
	if (rc == 0) {
		charges_permit(&b->copy, false);
		rc = backup_send(b);
		charges_report(&b->copy, false);
	}
	lock_release(b, &lock);
	if (b->dst.in_mount)
		mount_look_again(b->dst.local);
	return rc ?: summary(b) ?: side_objects_check(b->ui, &b->src);
}

int
mover_backup(struct mover *mover)
{
	struct backup b = {
	    .mover = mover, .ui = mover->ui, .opt = &mover->opt, .src.must_be_here = true};
	int rc = backup_run(&b);

	if (rc != 0 && b.dst_err != 0)
		rc = stop_report(&b, b.dst_err);
	rc = side_result(b.ui, &b.dst, rc);
	plan_free(&b);
	manifest_close(b.old_manifest);
	copy_fini(&b.copy);
	fs_close(&b.dst_top);
	side_close(&b.src);
	side_close(&b.dst);
	return rc;
}
