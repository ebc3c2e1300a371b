/*
 * What the files of `daos filesystem backup` share. A run brings the destination from the snapshot
 * `base` to the snapshot `target`. Several processes, the parts, can each send a share of the
 * files. The manifest has a record of each copied entry, and the draft is the manifest of an
 * unfinished run. ../README.md describes the steps.
 */
#ifndef MOVER_BACKUP_H
#define MOVER_BACKUP_H

#include "mover/backup/claim.h"
#include "mover/backup/state.h"
#include "mover/side.h"
#include "client/dfs/diff/diff.h"
#include "client/lib/losses.h"

#define LOCK_PREFIX "daos-backup."
#define MOVED_DIR   "moved"   /* in BACKUP_DIR: entries between their old and new names */
#define REMOVED_DIR "removed" /* entries that had to make way, until the run completes */

struct backup {
	struct mover *mover;
	struct ui *ui; /* the mover's */
	struct side src, dst;
	struct copy copy;
	const struct mover_options *opt; /* the mover's */
	bool full;
	int dst_err; /* why the command has stopped, if that is still to be reported */

	struct fs_node dst_top;
	struct backup_state state;   /* as last read or written */
	struct dc_losses losses;     /* of the source */
	bool resumes;                /* another process has begun the run */
	bool shares[COPY_PARTS_MAX]; /* for each part, whether this process is sending its files */
	bool borrows; /* the copy uses the --exclude patterns of an interrupted run */
	struct excludes own_excludes; /* those of this command, meanwhile */
	uint64_t checkpoint_ns;
	struct manifest *old_manifest; /* that of the base, or NULL; the copy has the draft */

	/* The run's two snapshots. The old one and the diff exist only if there is a base. */
	struct fs old_fs, new_fs;
	struct fs_node old_top, new_top;
	struct dfs_diff diff;
	uint64_t omitted_nr; /* changes of excluded paths; they come after the diff's own */
	_Atomic uint64_t renamed_nr;
	uint64_t removed_nr;
};

/* A directory of the new snapshot and its copy. It stays open for the next path in it. */
struct cursor {
	struct copy_dir dir;
	int rc; /* of opening the two */
	bool dst_failed;
};

/* Must the run walk the whole snapshot, because it cannot rely on the diff? */
static inline bool
walks_all(const struct backup_state *s)
{
	return s->base == 0 || s->doubt != DOUBT_NONE;
}

static inline bool
backup_renames(const struct backup *b)
{
	return fs_can(&b->dst.fs).renames;
}

/* Note an error of the destination, and return a result for a function that reports its errors. */
static inline int
dst_fail(struct backup *b, int err)
{
	b->dst_err = err;
	return err == 0 ? 0 : -DER_IO;
}

/* Unless a comment says otherwise, results are 0 or an errno value. */

/* Begin the response. left_out may be NULL. */
void backup_respond(struct backup *b, const struct notes *left_out);

/* --- lock.c: locks are attributes of the source container. These report their errors. --- */

struct lock {
	char name[LOCK_NAME_SIZE];     /* "": not held */
	char far_name[LOCK_NAME_SIZE]; /* the lock in a remote destination: see side_claim() */
};
/* Wait until no other process has the lock of this key. */
int lock_wait(struct backup *b, const char *key, struct lock *lock);
/* Take the lock of this process's part. It fails if another process does this part, or divides the
 * work into another number of parts. */
int lock_part(struct backup *b, struct lock *lock);
/* Fail if the backup of another source, which b->state describes, is seen to be running. */
int lock_other_test(struct backup *b);
/* Wait until no other process sends the files of this part, or with `all` those of any part. */
int lock_shares(struct backup *b, bool all, struct lock *lock);
void lock_release(struct backup *b, struct lock *lock);

/* --- run.c and inspect.c. These report their errors. --- */

int backup_send(struct backup *b);
int backup_preview(struct backup *b);
int backup_check(struct backup *b);

/* --- snapshots.c. These report their errors. --- */

/* Take the snapshot for a new run. target_drop() destroys it if no stored state names it. */
int target_take(struct backup *b);
void target_drop(struct backup *b);
/* Tell whether a snapshot that the state names is gone. If none is and `trims` is set, this
 * destroys the backup's other snapshots. */
int source_snapshots_find(struct backup *b, bool trims, bool *ret_missing);
int refuse_without_base(struct backup *b);
/* Take a snapshot of the destination. A container keeps its last complete backups as snapshots. */
int destination_snapshot(struct backup *b);

/* --- plan.c. These report their errors. --- */

/* Open the state's snapshots, and find the changes between them. It may drop the base from the
 * state, or raise its enum backup_doubt. */
int plan_make(struct backup *b);
/* The same, with the present state of the source in place of the target snapshot. */
int plan_make_live(struct backup *b);
void plan_free(struct backup *b);
bool plan_is_empty(const struct backup *b);
/* Have all files of the diff kept their names, sizes and times? EC aggregation makes such
 * changes. */
bool plan_looks_empty(const struct backup *b);
uint64_t plan_count_files(const struct backup *b, enum dfs_change_kind kind);
/* Refuse to remove most of the destination, unless the user forces that. */
int removals_allow(struct backup *b, bool by_walk);
/* Forget the base snapshot and the manifests, so that the run compares everything. */
void base_drop(struct backup_state *s);

/* --- covered.c: what mounts cover in the source --- */

/* A mount point in the source hides a directory, whose earlier copy stays. Copy the records of such
 * copies into the draft. ENOTUNIQ: one of them would replace something else. */
int covered_records_keep(struct backup *b, struct manifest *draft);
/* Was the path a mount point in the run of this manifest? */
bool covered_before(struct manifest *m, const char *path);
/* Return a path that is a mount point now, but was not in the run of this manifest; or NULL. m may
 * be NULL. */
const char *covered_since(const struct backup *b, struct manifest *m);

/* --- draft.c: the manifest of a run --- */

/* Replace *m with the manifest of this id, or for id 0 with NULL. */
int manifest_reopen(const struct backup *b, uint64_t id, struct manifest **m);
int patterns_adopt(struct backup *b, const struct notes *notes);
bool patterns_differ(const struct backup *b, struct manifest *m);
/* Store the base's manifest without all that has changed, as the state's draft. */
int draft_begin(struct backup *b);
/* Make what the copy has sent durable, and then add its records to the draft of this state. */
int draft_extend(struct backup *b, struct backup_state *s);

/* --- shape.c: names and directories, from the diff. Each reports the entries that fail. --- */

/* Open the directory in which the path lies. c must be zeroed at first, and needs cursor_close() in
 * every case. */
int cursor_seek(const struct backup *b, struct cursor *c, const char *path);
void cursor_close(struct cursor *c);
/* copy_fail() for a path below the top. */
void backup_fail(struct backup *b, const char *path, const char *step, int err);
/* Is this an error of a path that does not lead to a directory? */
bool is_absence(int err);
/* Does the change give a name to something else that the destination may still have? */
bool change_replaces(const struct dfs_diff *diff, uint64_t idx);
/* Move an entry of the destination away, so that another can get its name. */
int name_vacate(struct backup *b, const struct fs_node *dir, const char *name);
int shape_detach(struct backup *b);
int shape_attach(struct backup *b);
void shape_remove(struct backup *b);
void shape_complete_dirs(struct backup *b);
/* Give the copy of a directory its attributes and its record. */
void dir_complete(struct backup *b, struct copy_dir dir);

/* --- send.c --- */

/* Copy this part's share of the diff's files. An error means that it could not begin. */
int changes_send(struct backup *b);
/* The same for all files of the snapshot. */
int tree_send(struct backup *b);

/* --- tidy.c: walks over the whole destination, for a run that cannot rely on the diff --- */

struct tidy {
	struct backup *b;
	enum {
		TIDY_COUNT,
		TIDY_LIST,      /* report what the snapshot lacks */
		TIDY_LIST_LOST, /* see tidy_list_lost() */
		TIDY_VACATE,    /* make way where a name is a directory on one side only */
		TIDY_REMOVE,    /* remove what the snapshot lacks, and complete all directories */
		TIDY_COMPLETE,  /* only complete the directories */
	} purpose;
	uint64_t shared_nr, extra_nr; /* the destination's files that the snapshot has, and lacks */
};

int tidy_run(struct tidy *t);
/* Make findings of the files whose copies may be better than what the source has after its loss. */
int tidy_list_lost(struct backup *b);

#endif
