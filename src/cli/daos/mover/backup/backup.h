/* `daos filesystem backup` inside. ../README.md describes the steps of a run. */
#ifndef CLI_MOVER_BACKUP_H
#define CLI_MOVER_BACKUP_H

#include "cli/daos/mover/backup/state.h"
#include "cli/daos/mover/side.h"
#include "client/dfs/diff/diff.h"

#define MOVED_DIR   "moved"   /* in BACKUP_DIR: entries between their old and new names */
#define REMOVED_DIR "removed" /* entries that had to make way, until the run completes */

enum { LOCK_NAME_SIZE = 96 };

struct backup {
	struct cli *cli;
	struct side src, dst;
	struct copy copy;
	uint64_t keep_nr; /* 0: as in the state */
	bool full, force;

	struct fs_node dst_top;
	struct backup_state state; /* as last read or written */
	bool resumes;              /* another process has begun the run */

	/* The run's two snapshots. The old one and the diff exist only if there is a base. */
	struct fs old_fs, new_fs;
	struct fs_node old_top, new_top;
	struct dfs_diff diff;
	_Atomic uint64_t renamed_nr;
	uint64_t removed_nr;
};

/* A directory of the new snapshot and its copy. It stays open for the next path in it. */
struct cursor {
	struct copy_dir dir;
	int rc; /* of opening the two */
	bool dst_failed;
};

/* Unless a comment says otherwise, results are 0 or an errno value. */

/* --- lock.c: locks are attributes of the source container. These report their errors. --- */

struct lock {
	char name[LOCK_NAME_SIZE]; /* "": not held */
};
/* Wait until no other process has the lock of this key. */
int lock_wait(struct backup *b, const char *key, struct lock *lock);
/* Fail if another process does this part, or shares the work in another way. */
int lock_part(struct backup *b, struct lock *lock);
void lock_release(struct backup *b, struct lock *lock);

/* --- shape.c: names and directories, from the diff. Each reports the entries that fail. --- */

/* Go to the directory in which the path lies. Zero-initialise; cursor_close() in every case. */
int cursor_seek(const struct backup *b, struct cursor *c, const char *path);
void cursor_close(struct cursor *c);
/* copy_fail() for a path below the top. */
void backup_fail(struct backup *b, const char *path, const char *step, int err);
/* Is this an error of a path that does not lead to a directory? */
bool is_absence(int err);
/* Does the change give a name to something else that the destination may still have? */
bool change_replaces(const struct dfs_diff *diff, uint64_t idx);
/* Take an entry out of the way of another. */
int name_vacate(struct backup *b, const struct fs_node *dir, const char *name);
int shape_detach(struct backup *b);
int shape_attach(struct backup *b);
void shape_remove(struct backup *b);
void shape_complete_dirs(struct backup *b);
/* Give the copy of a directory its attributes. */
void dir_complete(struct backup *b, const struct copy_dir *dir);

/* --- send.c --- */

/* Copy this part's share of the diff's files. An error means that it could not begin. */
int changes_send(struct backup *b);

/* --- tidy.c: walks over the whole destination, for a run that cannot rely on the diff --- */

/* The files of the destination, and those of them that the snapshot lacks. */
int tidy_count(struct backup *b, uint64_t *ret_file_nr, uint64_t *ret_extra_nr);
/* Vacate the names that are a directory on one side only. */
int tidy_conflicts(struct backup *b);
/* Complete all directories; with removes, first remove what the snapshot lacks. */
void tidy_finish(struct backup *b, bool removes);

#endif
