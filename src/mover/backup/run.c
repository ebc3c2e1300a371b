/*
 * The order of the steps of a run, and how several processes share them.
 *
 * The first process to come begins a run, every part sends its share, and the last one ends it. A
 * run that was under way before a process started has a snapshot that may be nights old. Whoever
 * ends such a run, or finds its own share of it sent, therefore completes a further one.
 */
#include <errno.h>
#include <sys/param.h>
#include <time.h>

#include "base/list.h"
#include "base/time_units.h"
#include "mover/backup/backup.h"

enum {
	CHECKPOINT_S = 60,
	CHECKPOINT_BYTES = 8 << 20, /* of records */
	OVERDUE_S = 6 * HOUR_S,
	SAMPLED_PAGES = 16, /* of the manifest, which each run verifies */
	ROOM_ATTEMPTS = 2,
};

/* Save the state. With after_changes the destination is synced first, because what the state says
 * must be durable. */
static int
state_record(struct backup *b, bool after_changes)
{
	int rc = after_changes ? fs_sync_all(&b->dst_top) : 0;

	if (rc == 0)
		rc = state_save(&b->dst_top, &b->state);
	return rc == 0 ? 0 : dst_fail(b, rc);
}

/* Another backup has taken over the destination, and this process may have overwritten its files.
 * Change its state so that its next run compares everything. */
static void
successor_warn(struct backup *b, struct backup_state *theirs)
{
	base_drop(theirs);
	theirs->target = 0;
	state_save(&b->dst_top, theirs);
}

/* Take the lock that keeps the other parts away from the state, and read what they have
 * recorded. */
static int
state_lock(struct backup *b, struct lock *lock)
{
	const struct backup_state known = b->state;
	int rc = b->copy.part_nr > 1 ? lock_wait(b, known.id, lock) : 0;

	if (rc != 0)
		return rc;
	rc = state_load(&b->dst_top, &b->state);
	if (rc == 0 && strcmp(b->state.id, known.id) != 0) {
		successor_warn(b, &b->state);
		b->state = known;
		return ui_fail(b->ui, -DER_BUSY, "another backup has taken over %s", b->dst.text);
	}
	b->state.has_owners &= fs_can(&b->dst.fs).has_account;
	b->state.withholds |= !b->opt->keep_set_id;
	if (b->opt->keep_nr != 0)
		b->state.keep_nr = b->opt->keep_nr;
	return rc == 0 ? 0 : dst_fail(b, rc);
}

static void
state_dir_empty(struct backup *b, const char *name)
{
	scoped_node dir = {0};
	uint64_t nr = 0;
	int rc = !backup_renames(b) ? ENOENT : state_dir_open(&b->dst_top, NULL, &dir);

	if (rc == 0)
		rc = fs_remove(&dir, name, false,
			       strcmp(name, REMOVED_DIR) == 0 ? &b->removed_nr : &nr);
	if (rc != 0 && rc != ENOENT)
		backup_fail(b, BACKUP_DIR, "empty it in the destination", rc);
}

/* --- beginning a run --- */

/* End the run in the state: its target becomes the base, and its draft the manifest. The draft
 * shows what is still to be sent, so a run can end at any time once its names are in place. Before
 * that step, the base is dropped. */
static void
run_close(struct backup_state *s, enum backup_doubt doubt)
{
	s->base = s->target;
	s->manifest = s->draft;
	s->doubt = doubt;
	if (s->step != STEP_SEND)
		base_drop(s);
	s->target = s->draft = 0;
	s->overdue = false;
}

/* Begin a new run: take its snapshot and make its plan. The destination does not change before the
 * state has recorded the run. */
static int
run_create(struct backup *b)
{
	struct backup_state *s = &b->state;
	const struct backup_state before = *s;
	int rc = b->copy.part_nr == 1 ? destination_snapshot(b) : 0;

	/* Only a walk adds the owners or what was withheld, and sees names collide. */
	if (s->base != 0 && ((fs_can(&b->dst.fs).has_account && !s->has_owners) ||
			     (s->withholds && b->opt->keep_set_id && backup_renames(b)) ||
			     fs_ignores_case(&b->dst_top, false)))
		s->doubt = MAX(s->doubt, DOUBT_NAMES);
	s->withholds = !b->opt->keep_set_id;
	s->has_owners = fs_can(&b->dst.fs).has_account;
	s->step = STEP_DETACH;
	s->target_doubt = DOUBT_NONE;
	s->parts[0] = '\0';
	if (rc == 0)
		rc = target_take(b);
	if (rc != 0)
		return rc;
	rc = plan_make(b);
	if (rc == 0 && b->copy.part_nr > 1 && plan_is_empty(b)) { /* no part is needed */
		target_drop(b);
		*s = before;
		rc = state_record(b, false);
		return rc != 0 ? rc : destination_snapshot(b);
	}
	if (rc == 0 && (s->base != 0 || s->doubt != DOUBT_NONE))
		rc = removals_allow(b, s->base == 0 || (s->file_nr == 0 && s->doubt != DOUBT_NONE));
	if (rc != 0)
		target_drop(b);
	else if (s->base != 0)
		state_dir_empty(b, MOVED_DIR);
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
		rc = tidy_run(&(struct tidy){b, TIDY_VACATE});
	b->state.step = STEP_SEND;
	return rc == 0 ? state_record(b, renames) : dst_fail(b, rc);
}

/* Bring the state of an older release up to date. If it is suspect, its manifest is dropped,
 * because that can be as wrong as the files. The base stays, so that renames remain renames. */
static void
state_upgrade(struct backup_state *s)
{
	if (s->target != 0)
		run_close(s, DOUBT_NAMES);
	if (s->is_suspect)
		s->manifest = 0;
	s->version = 0;
	s->is_suspect &= s->base != 0 || s->doubt != DOUBT_NONE;
}

/* Forget the errors so far. The next run meets again those that still matter. */
static void
errors_forget(struct backup *b)
{
	b->dst_err = 0;
	b->copy.stopped = 0;
	b->copy.failed_nr = 0;
	json_array_clear(b->copy.failures);
	batch_fini(&b->copy.records);
	notes_fini(&b->copy.left_out);
}

/* Use the --exclude patterns of an earlier run, from its notes, until patterns_return(). */
static int
patterns_borrow(struct backup *b, const struct notes *notes)
{
	b->borrows = true;
	b->own_excludes = b->copy.excludes;
	b->copy.excludes = (struct excludes){0};
	return dst_fail(b, patterns_adopt(b, notes));
}

static void
patterns_return(struct backup *b)
{
	excludes_fini(&b->copy.excludes);
	b->copy.excludes = b->own_excludes;
	b->borrows = false;
}

/* Complete the renames of an interrupted run, with that run's patterns. If it were given up in the
 * middle of its renames, it would lose its base, and with it the earlier copy of what a mount
 * covers. */
static int
renames_complete(struct backup *b, const struct notes *notes)
{
	int rc = patterns_borrow(b, notes);
	const struct excludes *x = &b->copy.excludes;

	if (rc == 0 && x->nr > 0 && x->v[0].is_mount && (rc = plan_make(b)) == 0 &&
	    b->state.base != 0)
		rc = names_prepare(b);
	plan_free(b);
	patterns_return(b);
	if (!b->full)
		return rc;
	errors_forget(b); /* --full must work whatever has stopped that run */
	return 0;
}

/* Drop those parts of the state that a run with these options cannot use. `old` is the target of an
 * interrupted run that this process may complete with that run's patterns. */
static int
state_adapt(struct backup *b, bool lacks_snapshot, daos_epoch_t old)
{
	struct backup_state *s = &b->state;
	struct manifest **m = &b->copy.manifest;
	const char *point;
	int rc;

	if (s->version != 0)
		state_upgrade(s);
	if (s->is_suspect && b->copy.mode != COPY_CORRECTION)
		copy_notice(&b->copy, TOP_DIR, b->dst.text,
			    SUSPECT_TEXT "; this run compares all data, and corrects what differs");
	b->copy.mode = s->is_suspect ? COPY_CORRECTION : COPY_BACKUP;
	if (s->base == 0 && s->target == 0)
		return 0;
	rc = manifest_reopen(b, manifest_of(s), m);
	if (rc == 0 && *m != NULL)
		rc = manifest_verify(*m, b->full && s->base == 0 ? UINT64_MAX : SAMPLED_PAGES);
	if (rc != 0 && (!b->full || rc == ETIMEDOUT))
		return dst_fail(b, rc);
	/* A draft lacks what is still to be sent, so it cannot give the earlier copy of a directory
	 * that a mount has covered since. The snapshot of its run is older than that mount. */
	point = rc == 0 ? covered_since(b, *m) : NULL;
	if (point != NULL && s->target != 0 && s->target == old && !lacks_snapshot)
		return patterns_borrow(b, manifest_notes(*m));
	if (point != NULL && !state_is_complete(s))
		copy_notice(&b->copy, TOP_DIR, point,
			    "its earlier copy can lack what the last run has failed to send");
	if (rc == 0 && *m != NULL && s->target != 0 && s->base != 0 && s->step != STEP_SEND &&
	    !lacks_snapshot && (b->full || patterns_differ(b, *m)) &&
	    (rc = renames_complete(b, manifest_notes(*m))) != 0)
		return rc;
	if ((b->full &&
	     (rc != 0 || lacks_snapshot || s->base != 0 || s->doubt != DOUBT_CONTENTS)) ||
	    (*m != NULL && !b->copy.ignore_unsupported &&
	     notes_have(manifest_notes(*m), NOTE_UNSUPPORTED))) {
		run_close(s, DOUBT_CONTENTS);
		base_drop(s);
		return 0;
	}
	if (*m == NULL && !s->is_suspect)
		mover_tell(b->mover, MOVER_NOTICE,
			   "%s has no manifest yet, so all data is compared once", b->dst.text);
	if (s->target != 0 && patterns_differ(b, *m))
		run_close(s, DOUBT_NAMES);
	if (*m == NULL || patterns_differ(b, *m))
		s->doubt = MAX(s->doubt, DOUBT_NAMES);
	return 0;
}

/* Tell the user if the destination keeps no versions. A new state assumes that it does, and
 * remembers the answer, so this is said once. */
static void
versions_note(struct backup *b)
{
	const bool has = fs_versions(&b->dst.fs)->are_kept(&b->dst.fs);
	char text[160];

	snprintf(text, sizeof(text),
		 "the %s has no versions, so it keeps only the last state; turn its "
		 "versioning on to be able to restore earlier ones",
		 fs_can(&b->dst.fs).noun);
	if (!has && !b->state.lacks_versions)
		copy_notice(&b->copy, TOP_DIR, b->dst.text, text);
	b->state.lacks_versions = !has;
}

/* Join the run that is under way, or begin one, and put its names in place. Afterwards the state
 * lacks a target only if there is nothing to do. */
static int
run_join(struct backup *b, daos_epoch_t old)
{
	struct backup_state *s = &b->state;
	bool missing = false;
	int rc = source_snapshots_find(b, true, &missing);

	if (rc == 0)
		rc = missing && !b->full ? refuse_without_base(b) : state_adapt(b, missing, old);
	if (rc != 0)
		return rc;
	b->resumes = s->target != 0;
	rc = b->resumes ? plan_make(b) : run_create(b);
	if (rc != 0 || s->target == 0)
		return rc;
	if (s->draft == 0 || strlen(s->parts) != b->copy.part_nr) {
		memset(s->parts, '0', b->copy.part_nr);
		s->parts[b->copy.part_nr] = '\0';
	}
	s->overdue |= b->resumes && s->saved_s < time(NULL) - OVERDUE_S;
	rc = manifest_reopen(b, s->manifest, &b->old_manifest);
	if (rc == 0 && s->draft == 0)
		rc = draft_begin(b);
	if (rc == 0 && fs_versions(&b->dst.fs) != NULL)
		versions_note(b);
	rc = rc != 0 ? dst_fail(b, rc) : state_record(b, false);
	return rc != 0 ? rc : names_prepare(b);
}

/* --- sending --- */

/* Add the records so far to the draft, and save the state. It works on a copy, because other
 * threads may be reading b->state. Returns ESTALE if another process has given the run up. */
static int
checkpoint(struct backup *b, uint64_t *ret_draft)
{
	struct backup_state s = {0};
	struct lock lock = {0};
	int rc = b->copy.part_nr > 1 && lock_wait(b, b->state.id, &lock) != 0
		     ? ETIMEDOUT
		     : state_load(&b->dst_top, &s);

	if (rc == 0 && strcmp(s.id, b->state.id) != 0)
		successor_warn(b, &s);
	if (rc == 0)
		rc = s.target == b->state.target ? draft_extend(b, &s) : ESTALE;
	if (rc == 0)
		rc = state_save(&b->dst_top, &s);
	lock_release(b, &lock);
	b->checkpoint_ns = monotonic_ns();
	*ret_draft = s.draft;
	return rc;
}

static void
checkpoint_if_due(struct copy *c)
{
	struct backup *b = container_of(c, struct backup, copy);
	bool due = monotonic_ns() - b->checkpoint_ns > CHECKPOINT_S * SECOND_NS;
	uint64_t draft;
	int rc;

	pthread_mutex_lock(&c->report_lock);
	due |= c->records.bytes.len > CHECKPOINT_BYTES;
	pthread_mutex_unlock(&c->report_lock);
	if (due && !c->stopped && (rc = checkpoint(b, &draft)) != 0)
		c->stopped = rc;
}

static int
files_send(struct backup *b)
{
	const struct backup_state *s = &b->state;
	uint64_t draft;
	int rc;

	b->copy.pass =
	    backup_renames(b) && (s->doubt != DOUBT_NONE || (s->base == 0 && b->copy.part_nr > 1))
		? PASS_FILES
		: PASS_ALL;
	b->copy.progress = b->ui->progress_begin(b->ui, "backing up", "files");
	b->copy.tick = checkpoint_if_due;
	b->checkpoint_ns = monotonic_ns();
	rc = manifest_reopen(b, s->draft, &b->copy.manifest);
	if (rc == 0 && !(walks_all(s) && fs_ignores_case(&b->dst_top, false)))
		rc = changes_send(b);
	if (rc == 0 && walks_all(s) && !b->copy.stopped) {
		if (b->copy.records.nr > 0 && (rc = checkpoint(b, &draft)) == 0)
			rc = manifest_reopen(b, draft, &b->copy.manifest);
		if (rc == 0)
			rc = tree_send(b);
	}
	b->copy.tick = NULL;
	if (rc == 0)
		rc = b->copy.stopped != 0 ? b->copy.stopped : manifest_error(b->copy.manifest);
	return dst_fail(b, rc != 0 ? rc : manifest_error(b->old_manifest));
}

/* --- ending a run --- */

static void
failures_note(struct backup *b)
{
	if (b->copy.failed_nr > 0)
		b->state.target_doubt = DOUBT_NAMES;
}

/* Remove what the source no longer has, and set the attributes of the directories. After a failure
 * nothing is removed, because the old name may hold the only copy of what has failed. */
static int
destination_finish(struct backup *b)
{
	const struct backup_state *s = &b->state;
	const bool removes = s->target_doubt == DOUBT_NONE;
	int rc = removes && s->base != 0 && s->doubt != DOUBT_NONE ? removals_allow(b, true) : 0;

	if (rc != 0)
		return rc;
	if (removes && s->doubt == DOUBT_NONE)
		shape_remove(b);
	if (removes)
		state_dir_empty(b, REMOVED_DIR);
	state_dir_empty(b, MOVED_DIR);
	if (s->doubt != DOUBT_NONE || b->copy.pass == PASS_FILES)
		tidy_run(&(struct tidy){b, removes ? TIDY_REMOVE : TIDY_COMPLETE});
	if (!walks_all(s))
		shape_complete_dirs(b);
	else if (b->copy.pass != PASS_FILES)
		dir_complete(b,
			     (struct copy_dir){.src = b->new_top, .dst = b->dst_top, .path = ""});
	return dst_fail(b, b->copy.stopped);
}

/* End the run and record that. Without is_last, another run follows at once, and that one takes the
 * snapshot of the destination. */
static int
run_end(struct backup *b, bool is_last)
{
	struct backup_state *s = &b->state;
	const uint64_t had_nr = s->file_nr + plan_count_files(b, DFS_ADDED);
	bool missing;
	int rc = destination_finish(b);

	if (rc == 0)
		rc = dst_fail(b, draft_extend(b, s));
	if (rc != 0)
		return rc;
	failures_note(b);
	s->file_nr =
	    walks_all(s) ? b->copy.seen_nr : had_nr - MIN(had_nr, plan_count_files(b, DFS_REMOVED));
	run_close(s, s->target_doubt);
	s->is_suspect &= !state_is_complete(s);
	rc = state_record(b, false);
	if (rc == 0)
		rc = dst_fail(b, manifest_reopen(b, s->manifest, &b->copy.manifest));
	if (rc == 0)
		rc = dst_fail(b, manifest_sweep(b->copy.manifest));
	if (rc == 0 && is_last)
		rc = destination_snapshot(b);
	plan_free(b);
	return rc != 0 ? rc : source_snapshots_find(b, true, &missing);
}

/* What a process knows of the run that it has joined. */
struct turn {
	daos_epoch_t target;
	bool is_old; /* its snapshot is older than the process */
	bool overdue;
	bool sent, ended; /* by this process */
};

/* Record that this process has sent its shares. If no share is left, end the run. */
static int
run_leave(struct backup *b, struct turn *t)
{
	struct backup_state *s = &b->state;
	int rc;

	if (s->target != t->target || strlen(s->parts) != b->copy.part_nr)
		return ui_fail(b->ui, -DER_BUSY,
			       "another backup has taken over %s; give all parts the same options",
			       b->dst.text);
	failures_note(b);
	for (uint32_t i = 0; i < b->copy.part_nr; i++)
		if (b->shares[i])
			s->parts[i] = '1';
	t->sent = true;
	t->ended = strchr(s->parts, '0') == NULL;
	if (t->ended)
		return run_end(b, !t->is_old);
	rc = draft_extend(b, s);
	return rc != 0 ? dst_fail(b, rc) : state_record(b, false);
}

/* --- the runs of one process --- */

/* Send this part's share, or with `all` every share, as far as they are still to be sent. */
static int
shares_send(struct backup *b, struct turn *t, bool all)
{
	struct lock shares = {0}, lock = {0};
	int rc = lock_shares(b, all, &shares);
	bool any = false;

	if (rc == 0 && b->copy.part_nr > 1)
		rc = state_lock(b, &lock);
	lock_release(b, &lock);
	for (uint32_t i = 0; i < b->copy.part_nr; i++) {
		b->shares[i] = b->state.target == t->target && b->state.parts[i] == '0' &&
			       (all || i == b->opt->part_idx);
		any |= b->shares[i];
	}
	b->resumes |= all;
	if (rc == 0 && any && (rc = files_send(b)) == 0 && (rc = state_lock(b, &lock)) == 0)
		rc = run_leave(b, t);
	lock_release(b, &lock);
	lock_release(b, &shares);
	return rc;
}

/* Take part in a run, unless one has ended whose snapshot is newer than `after`. With completes,
 * also send the shares that no other part is sending. */
static int
turn_take(struct backup *b, daos_epoch_t old, daos_epoch_t after, bool completes, struct turn *t)
{
	const struct backup_state *s = &b->state;
	struct lock lock = {0};
	int rc = state_lock(b, &lock);

	*t = (struct turn){0};
	if (rc == 0 && s->base <= after && (rc = run_join(b, old)) == 0) {
		t->target = s->target;
		t->is_old = b->resumes && (s->target == old || b->copy.part_nr == 1);
		t->overdue = s->overdue;
	}
	lock_release(b, &lock);
	/* The other parts may have found nothing to do, and ended. */
	if (t->target != 0 && b->copy.part_nr > 1 && !b->resumes && plan_looks_empty(b))
		completes = true;
	if (t->target != 0)
		rc = shares_send(b, t, false);
	if (rc == 0 && t->target != 0 && !t->ended &&
	    (completes || (t->is_old && (t->overdue || !t->sent)))) {
		struct turn rest = *t;

		rc = shares_send(b, &rest, true);
	}
	plan_free(b);
	return rc;
}

/* Take part in one run, and in a second if the first was older than this process. After an overdue
 * run, the second leaves the other shares to the other parts of tonight's backup, which are still
 * to come. */
static int
turns_take(struct backup *b, bool completes)
{
	struct turn t;
	int rc = turn_take(b, b->state.target, DAOS_EPOCH_MAX, completes, &t);
	const bool borrowed = b->borrows;

	if (borrowed)
		patterns_return(b);
	if (borrowed && rc != 0 && b->full && !end_is_deferred()) {
		errors_forget(b);
		return turn_take(b, 0, DAOS_EPOCH_MAX, completes, &t);
	}
	if (rc != 0 || !t.is_old || (t.sent && !t.ended && !t.overdue))
		return rc;
	b->full &= borrowed;
	errors_forget(b);
	return turn_take(b, 0, t.target, !t.overdue, &t);
}

/* Free space by removing what the source no longer has. Saving the state first may fail, because
 * the destination is full. */
static int
room_make(struct backup *b)
{
	int rc = plan_make_live(b);

	if (rc != 0)
		return rc;
	b->state.doubt = MAX(b->state.doubt, DOUBT_NAMES);
	state_save(&b->dst_top, &b->state);
	b->copy.pass = PASS_ALL;
	state_dir_empty(b, REMOVED_DIR);
	tidy_run(&(struct tidy){b, TIDY_REMOVE});
	plan_free(b);
	return 0;
}

/* Give up a run that does not fit into the destination. Its snapshot may hold files that have been
 * deleted since, so a new run may fit. */
static int
run_give_up(struct backup *b)
{
	struct lock shares = {0}, lock = {0};
	int rc;

	errors_forget(b);
	rc = lock_shares(b, true, &shares);
	if (rc == 0)
		rc = state_lock(b, &lock);
	if (rc == 0 && b->state.target != 0) {
		b->full &= b->state.base != 0;
		run_close(&b->state, DOUBT_NAMES);
	}
	if (rc == 0 && b->opt->force)
		rc = room_make(b);
	if (rc == 0)
		rc = state_record(b, false);
	lock_release(b, &lock);
	lock_release(b, &shares);
	return rc;
}

int
backup_send(struct backup *b)
{
	const int attempt_nr =
	    b->opt->force ? ROOM_ATTEMPTS : b->state.target != 0 && b->state.step == STEP_SEND;
	int rc = turns_take(b, false);

	if (b->dst_err == ENOMEDIUM && !b->full) {
		mover_tell(b->mover, MOVER_NOTICE,
			   "the manifest of %s is in an archive class, so all files are compared "
			   "or sent again; keep " BACKUP_DIR "/ out of the %s's lifecycle rule",
			   b->dst.text, fs_can(&b->dst.fs).noun);
		errors_forget(b);
		b->full = true;
		rc = turns_take(b, false);
	}
	for (int i = 0; i < attempt_nr && (b->dst_err == ENOSPC || b->dst_err == EDQUOT); i++) {
		if (i > 0 && !backup_renames(b) &&
		    !b->state.lacks_versions) /* a removal frees nothing */
			break;
		b->copy.makes_room = i > 0;
		if (b->copy.makes_room) /* or another file would take the room */
			b->copy.thread_nr = 1;
		rc = run_give_up(b);
		if (rc == 0)
			rc = turns_take(b, true);
	}
	return rc;
}
