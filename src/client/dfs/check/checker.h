/*
 * What the files of the checker share. README.md has its steps, and ../dfs_types.h defines the
 * terms of libdfs. An object is leaked if no name leads to it, and damaged if it has lost a part.
 * To relink a leaked object is to give it a name in /lost+found. To reset a lost group is to make
 * it usable again, without its data. Results are errno values.
 */
#ifndef DFS_CHECKER_H
#define DFS_CHECKER_H

#include "client/dfs/atime/prune.h"
#include "client/dfs/check/array.h"
#include "client/dfs/check/check.h"
#include "client/dfs/check/leak.h"
#include "client/dfs/find/find.h"
#include "client/lib/losses.h"

#define LOST_FOUND    "/lost+found"
#define UNCERTAIN_END LOST_FOUND "/uncertain-end"

enum { TIME_TEXT = 32, OID_TEXT = 42 };
enum { DFS_CHECK_REPAIRS = DFS_CHECK_REMOVE | DFS_CHECK_RELINK | DFS_CHECK_UNLINK };

/* An object of the container, as the listing has found it. */
struct object {
	daos_obj_id_t oid;
	bool named;                  /* a directory has an entry for it */
	bool walked;                 /* a directory that has been queued */
	uint16_t extension_group_nr; /* for a widened directory: the groups of its extension */
	enum leak_kind kind;         /* if it is leaked */
	bool stays_lost;             /* an object of a program that has lost a part */
};

/* The counts for the report. */
struct tally {
	uint64_t file_nr, link_nr, dir_nr, depth_max, bytes, bytes_max, entries_max;
	/* Damaged ones that are still there. */
	uint64_t damaged_nr, damaged_dir_nr, damaged_link_nr;
	uint64_t unlinked_nr, uncertain_nr, emptied_nr, migrated_nr;
	uint64_t former_nr; /* outdated entries that were removed or replaced */
	uint64_t leaked_nr, foreign_nr;
	uint64_t unsized_nr; /* leaked files that wait for their chunk size */
	uint64_t unsafe_nr;  /* leaked objects whose lost parts a reset would turn into holes */
};

/* One run of the checker or the scanner. */
struct walk {
	struct dfs_walk tree; /* the first member */
	int rc;               /* the error that has ended the walk */
	const char *title;    /* the prefix of each line of the report */
	struct dfs_check *asked;
	uint64_t flags;
	time_t begin;
	char begin_text[TIME_TEXT];
	daos_handle_t coh;
	dfs_t *dfs;
	daos_obj_id_t top; /* where the walk began */
	struct tally n;
	/* The rest is the checker's. */
	bool only_dirs;  /* the walk examines no file */
	bool was_hidden; /* no earlier check could report the files that the walk meets */
	struct dc_losses losses;
	struct loss_list program_ranges; /* only after a loss */
	daos_epoch_t epoch;              /* the snapshot from which the objects were listed, or 0 */
	struct object *objects;          /* in the order of their ids */
	size_t object_nr;
	struct name_note *names;
	size_t name_nr, name_room;
	/* The arrays of migrated files, sorted by the ids of the files. */
	struct migrated *migrated;
	size_t migrated_nr;
	struct charges *charges; /* while charges_check() runs */
	struct atime_prune atimes;
	struct chunk_sizes chunk_sizes;
	dfs_obj_t *found; /* this run's directory in lost+found, once it is needed */
};

/* Does the run have one of these flags? */
static inline bool
is_asked(const struct walk *w, uint64_t flags)
{
	return (w->flags & flags) != 0;
}

/* May objects of this scope have lost groups? */
static inline bool
is_pending(const struct walk *w, enum reset_scope scope)
{
	return (w->losses.pending >> scope & 1) != 0;
}

/* --- check.c --- */

/* Print a line of the report. */
void walk_print(const struct walk *w, const char *format, ...)
    __attribute__((format(printf, 2, 3), nonnull(2)));
/* Show the progress of a step. */
void step_tell(const struct walk *w, const char *step, uint64_t done, uint64_t total);
/* Write an id as HI.LO, and return text. */
const char *oid_text(daos_obj_id_t oid, char text[OID_TEXT]);

/* --- objects.c --- */

/* Compare two ids, for qsort(). */
int object_cmp(const void *a, const void *b);
/* List the objects again, from a snapshot that stays until objects_release(). */
int objects_list(struct walk *w);
int objects_release(struct walk *w);
/* Find an object in the list. NULL: nothing is stored in it. */
struct object *object_find(const struct walk *w, daos_obj_id_t oid);
/* Return the id of a directory's extension, or nil. */
daos_obj_id_t extension_of(const struct walk *w, daos_obj_id_t dir);
/* Record that a name leads to the object, so that it does not count as leaked. */
void object_mark(const struct walk *w, daos_obj_id_t oid);
/* Call object_mark() for all objects of an inode. */
void inode_mark(const struct walk *w, const struct dfs_entry *e);

/* --- tree.c --- */

/* Examine everything below a directory, and call inode_mark() for each entry. */
int walk_from(struct walk *w, daos_obj_id_t top, const char *path);
/* Remove a name, and leave its objects. */
int name_remove(dfs_obj_t *dir, const char *name, const struct dfs_entry *e);

/* --- links.c --- */

/* Name a link to a container, and report it if its own directory has entries. */
void link_report(const struct walk *w, const struct dfs_found *f);

/* --- hard_links.c --- */

/* Read the inode of a file that has had hard links. */
int link_inode_read(dfs_t *dfs, daos_obj_id_t oid, struct dfs_entry *ret_e);
/* Make a new inode for a file with hard links that has lost its own. ENOENT: its array does not
 * tell enough for that. */
int link_inode_restore(struct walk *w, daos_obj_id_t oid, struct dfs_entry *ret_e);
/* Report an entry that holds an inode although the file has hard links. If the run relinks, turn
 * the entry into a hard link. */
int link_name_restore(struct walk *w, const struct dfs_found *f);
/* Compare the link count with the number of names, and correct it if the run repairs. */
int link_count_check(struct walk *w, daos_obj_id_t oid, uint32_t name_nr);

/* --- name_counts.c --- */

/* Note an entry that the run has met. */
int name_note(struct walk *w, const struct dfs_entry *e);
/* Report or repair wrong link counts, and further names of inodes without hard links. */
int name_counts_check(struct walk *w);

/* Call visit for all names. It returns names_walk_next(), which visits no directory twice. */
int names_walk(struct walk *w, enum dfs_walk_next (*visit)(struct dfs_walk *, struct dfs_found *));
enum dfs_walk_next names_walk_next(struct walk *w, const struct dfs_found *f);

/* --- charges.c --- */

/* Compare what the users of a shared container are charged for with the names, and correct that if
 * the run repairs. */
int charges_check(struct walk *w);

/* --- older.c --- */

/* Read which files the arrays of migrations belong to. */
int migrations_list(struct walk *w);
/* Free the array that a file had before its first migration, if an older copy has brought it back.
 * Removing the file would not free it. */
int first_array_free(struct walk *w, const struct dfs_entry *e);
/* Report or repair an inode that is older than its array. EIO: the file counts as damaged. */
int older_entry_check(struct walk *w, const struct dfs_found *f, struct dfs_entry *e);
/* Tell whether a file from before a loss is damaged because its data and its parity differ.
 * e is NULL for an array without a name. */
bool older_members_differ(const struct walk *w, daos_obj_id_t array, const struct dfs_entry *e);
/* Move the names of a widened directory's extension into its base, which has lost the layout that
 * names the extension. */
int extension_merge(struct walk *w, daos_obj_id_t extension);

/* --- torn.c --- */

/* Remove the incomplete entries from the groups of an object that the last reset has kept. */
int torn_entries_remove(struct walk *w, daos_obj_id_t oid);

/* --- found.c --- */

/* After a loss, record in the superblock that a run with relink has begun or ended. */
int relink_mark(const struct walk *w, bool unfinished);
/* Return EINPROGRESS if the last run with relink has not ended. */
int relink_has_ended(const struct walk *w);
/* Make up the inode of an object that has none. */
struct dfs_entry entry_guess(const struct walk *w, daos_obj_id_t oid);
/* Link an inode into lost+found, with its id as the name. Depending on state, it goes into this
 * run's directory or into UNCERTAIN_END. */
int found_insert(struct walk *w, const struct dfs_entry *e, enum array_state state);
/* Move an entry in one transaction. EEXIST: the new name is taken. */
int name_move(dfs_t *dfs, struct slot from, struct slot to);
/* Move a file to its path below UNCERTAIN_END. */
int uncertain_move(struct walk *w, const struct dfs_found *f, enum array_state state);

/* --- unnamed.c --- */

/* Delete an object, also one that has lost a part. */
int object_remove(struct walk *w, daos_obj_id_t oid, bool has_names);
/* Delete what is left of a damaged array. */
int remains_punch(struct walk *w, daos_obj_id_t oid);
/* Find the enum leak_kind of each object that has no name. */
int leaks_judge(struct walk *w);
/* Count, relink or remove them. */
int leaks_handle(struct walk *w);

/* --- reset.c --- */

/* Read the state of the pool again. EHOSTDOWN: the container has had another loss. */
int losses_renew(struct walk *w);
/* Confirm that the I/O errors of this run mean lost data, and do not come from ranks that may
 * return. Otherwise return EHOSTDOWN. */
int damage_confirm(const struct walk *w);
/* Wait until the pool allows a reset. EHOSTDOWN: waiting does not help. */
int reset_await(const struct walk *w);
/* Restore the sets of used groups of directories and arrays, and the layouts of widened
 * directories. After a reset, also remove incomplete entries. */
int objects_repair(struct walk *w, bool after_reset);
/* Reset the lost groups of these scopes, and repair the directories that had some. */
int groups_reset(struct walk *w, uint32_t scopes);

#endif
