/*
 * Finding, changing, opening and freeing an inode. ../dfs_types.h defines the terms, such as side
 * object, orphan and home. Results are errno values.
 */
#ifndef CLIENT_DFS_INODE_INODE_H
#define CLIENT_DFS_INODE_INODE_H

#include "client/dfs/core/superblock.h"
#include "client/dfs/delegation/delegation.h"

/* --- tx.c: several changes as one --- */

/* The body of a transaction. It is repeated from its beginning until the commit has no conflict. A
 * result other than 0 ends it without a change. */
typedef int (*tx_fn_t)(dfs_t *dfs, daos_handle_t th, void *arg);
int tx_run(dfs_t *dfs, tx_fn_t fn, void *arg);
/* The same, and get the epoch of the commit if there was one. */
int tx_run_dated(dfs_t *dfs, tx_fn_t fn, void *arg, daos_epoch_t *ret_epoch);

/* A transaction that adds, removes or moves names, with the options for its delegations. */
struct name_change {
	uint64_t time_ns; /* from dir_time_next() */
	uint32_t dir_tag; /* file_tag() of the only directory that gets the time; 0: all do */
	bool may_delay;   /* its function touches only entries, so the log can delay it */
	bool keeps;       /* others may have its files open, so the inodes get E_OPENED */
	bool removes;     /* NOTE_REMOVES */
	bool renames;     /* NOTE_RENAMES */
	bool conditional; /* the next attempt may replace name_read() by conditions */
	bool
	    has_tried_plain; /* a removal has spent a request on the guess that the file is small */
	/* What the file that loses its name probably has, or 0. */
	daos_size_t likely_size;
	/* The state of one attempt: */
	uint32_t expected_nr;
	struct expected_entry expected[2];
	struct expected_entry side; /* side_expect(); len 0: none */
	bool checks;            /* the commit fails if a file is open elsewhere (NOTE_UNOPENED) */
	bool of_files, of_dirs; /* what name_read() has found */
	uint32_t leaving_nr, leaving[2];
	uint32_t side_nr;
	daos_obj_id_t sides[2];
	uint64_t announced_ns;
};
/* tx_run() for a change of names. */
int tx_run_names(dfs_t *dfs, tx_fn_t fn, void *arg, struct name_change *nc);
/* entry_read() of a name that the transaction will change. */
int name_read(struct name_change *nc, struct slot s, daos_handle_t th, struct entry_more *more,
	      struct dfs_entry *ret_e);
/* Call after name_read(). It gets the remembered inode of a file with at least min_nlink hard
 * links, instead of reading it. The transaction has to change that inode, and commits only if it is
 * still the stored one. After false, the caller has to read it. */
bool side_expect(dfs_t *dfs, struct name_change *nc, daos_obj_id_t oid, uint32_t min_nlink,
		 struct dfs_entry *ret_e);
/* Attach a note about delegations to the slot, for a change that is a single request. flags is an
 * enum deleg_note_flags. */
void slot_note(struct slot *s, struct dc_note *note, uint8_t flags, struct name_change *nc);

enum { NLINK_MAX = 65000 };

/* --- place.c: finding an inode by its id --- */

/* The slot in which an inode is stored. Release it with place_put(). */
struct place {
	enum place_kind at;
	struct slot slot;
	struct dfs_inode *dir; /* AT_NAME: the directory, with a reference; NULL for the root */
	char key[DFS_MAX_NAME + 1];
};

int place_side(dfs_t *dfs, daos_obj_id_t oid, struct place *ret_p);
int place_orphan(dfs_t *dfs, daos_obj_id_t oid, struct place *ret_p);
/* Get the slot of the file with this number in the header of a directory's group. ENOENT: the
 * directory has no header. */
int place_header(dfs_t *dfs, struct dir_group group, uint64_t number, struct place *ret_p);
void place_put(dfs_t *dfs, struct place *p);
/* Get where the inode was last seen. */
int place_last(dfs_t *dfs, struct dfs_inode *inode, struct place *ret_p);
/* Read the inode wherever it is now. ret_p may be NULL; else put it after a success. ENOENT: the
 * inode no longer exists; ENOTSUP: this process has never known where it is. */
int inode_read(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t th, struct entry_more *more,
	       struct dfs_entry *ret_e, struct place *ret_p);
/* What a lookup gets besides the inode if the file is about to be opened: its open delegation, and
 * a small file's data. */
struct for_open {
	struct opening opening;
	uint8_t *body; /* DFS_SMALL_MAX bytes, or NULL if the data is not wanted */
};
/* Allocate the state of a lookup that opens, or return NULL without memory. */
struct for_open *for_open_create(bool with_body);
/* End the opening and free its state. It accepts NULL. */
void for_open_destroy(dfs_t *dfs, struct for_open *open);
/* Read the inode of a name. open may be NULL. */
int inode_of_name(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct for_open *open,
		  struct dfs_entry *ret_e, struct dfs_inode **ret_inode);
/* The same for an entry that was read already. A hard link's *e becomes that of its inode. */
int inode_of_entry(dfs_t *dfs, struct dfs_entry *e, const struct sighting *seen, uint8_t *body,
		   struct dfs_inode **ret_inode);
/* The same for the hard links among the entries of a listing, with one request for each target.
 * Where ret_inodes[i] is left as it was, entries[i] still needs inode_of_entry(). */
void links_follow(struct dfs_inode *dir, const struct dirent *dirs, struct dfs_entry *entries,
		  uint32_t nr, struct dfs_inode **ret_inodes);
/* Does the inode have hard links, and does the delegation of its home guarantee the remembered
 * copy? */
bool inode_is_covered(struct dfs_inode *inode, enum generation_kind kind);
/* A file's generation and count of changes before a request. generation_of_locked() compares them
 * afterwards. */
struct generation_probe {
	uint64_t generation;
	uint32_t change_nr;
};
struct generation_probe generation_probe(struct dfs_inode *inode);
/* Return the generation to keep with the reply to the probed request, or 0. */
uint64_t generation_of_locked(const struct dfs_inode *inode, struct generation_probe probe);
/* Record in the side object that e is now name in dir. */
int forward_write(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *e,
		  const struct dfs_inode *dir, const char *name);
/* Record that e moves from one entry to another, and set the flags in e that say where. */
int trace_write(daos_handle_t th, struct dfs_entry *e, struct slot from, struct slot to);
/* Remove the record that the directory has of e, which leaves the slot, and clear E_RENAMED. */
int trace_drop(daos_handle_t th, struct dfs_entry *e, struct slot from);
/* Check that the directory still exists, or return ENOENT. */
int dir_there(dfs_t *dfs, daos_handle_t th, struct dfs_inode *dir);

/* --- edit.c: changing one inode atomically --- */

/* The argument of an edit function. The function changes the inode here, and inode_edit() stores
 * it. */
struct edit {
	dfs_t *dfs;
	struct dfs_entry e; /* as stored; the function changes it */
	/* With EDIT_BODY, more.body holds a small file's data. The function sets what to write. */
	struct entry_more more;
	struct slot slot;
	bool fresh;           /* e has just been read */
	uint32_t conflict_nr; /* so far */
	struct timespec now;  /* later than e.ctime */
};
enum edit_flags {
	EDIT_BODY = 1 << 0,
	EDIT_FRESH = 1 << 1,     /* do not try with the remembered inode first */
	EDIT_AT_ONCE = 1 << 2,   /* do not wait for delayed writes */
	EDIT_TRACKED = 1 << 3,   /* store it under dc_receipt_track() */
	EDIT_OVERTAKES = 1 << 4, /* store it with NOTE_OVERTAKES */
};
/* Results of an edit function besides 0 and errno values. */
enum {
	EDIT_NOTHING = -1, /* nothing has to change; inode_edit() returns 0 */
	EDIT_ARRAY = -2,   /* the data is in the array, or has to move there; returned as it is */
};
/* Apply fn to the inode and store the result. It is repeated if another client has changed the
 * inode in between. */
int inode_edit(dfs_t *dfs, struct dfs_inode *inode, uint32_t flags,
	       int (*fn)(struct edit *ed, void *arg), void *arg);

/* --- execution.c: running programs --- */

/* Change the mode in an edit function. */
void edit_set_mode(struct edit *ed, mode_t mode);
/* Undo dfs_obj_execute(), before the object is closed. */
void execution_end(dfs_obj_t *obj);

/* --- users.c: open files --- */

/* Enter the file: count an open object or a running call. With `user`, it also keeps the file from
 * being freed. */
int file_enter(dfs_t *dfs, struct dfs_inode *inode, bool user);
void file_leave(dfs_t *dfs, struct dfs_inode *inode, bool user);
/* Renew the open delegation that keeps the file from being freed, if that is due. ESTALE: it was
 * freed. */
int file_register(dfs_t *dfs, struct dfs_inode *inode);
/* Read the inode of a file with an array again. ESTALE: the file is gone. */
int file_confirm(dfs_t *dfs, struct dfs_inode *inode);
/* Call after a lookup that opens the file. It waits for the delayed writes of another mount, and
 * calls file_register(). */
int file_opened(dfs_t *dfs, struct dfs_inode *inode);
/* Before a change: wait for the delayed writes of another mount, if it may have any. */
int file_recall(dfs_t *dfs, struct dfs_inode *inode);
/* Get the handle of an entered file's array. */
int file_array(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh);
bool file_has_users(dfs_t *dfs, daos_obj_id_t oid);

/* --- orphan.c, sweep.c: files without a name --- */

struct orphans *orphans_create(void);
/* Try once more to free the mount's orphans, at unmount. */
void orphans_end(dfs_t *dfs);
/* Can the file not become an orphan, because the targets that would store that are lost? */
bool orphan_home_is_lost(dfs_t *dfs, daos_obj_id_t oid);
/* Free an orphan unless somebody has it open. */
void orphan_try(dfs_t *dfs, const struct dfs_entry *e);
/* Try to free a file that this mount has just closed, if it is an orphan. */
void orphan_closed(dfs_t *dfs, daos_obj_id_t oid);
/* Return 0 if no other mount has a delegation that keeps the file in s from being freed, other than
 * at that entry. ENOENT: the file has left the entry. */
int file_unused(dfs_t *dfs, struct slot s, const struct dfs_entry *e);
/* Try to free all orphans of the container. With `force`, even open ones are freed. */
int orphans_sweep(dfs_t *dfs, bool force);
/* Free the objects of a file that could not become an orphan. */
void objects_drop(dfs_t *dfs, const struct dfs_entry *e);

/* --- entry_copy.c --- */

/* An entry with its body and all its values, to be written elsewhere in the same transaction. */
struct entry_copy;
/* Read all values of an entry, in order to write them elsewhere. body is that of e if the caller
 * has read it, else NULL. */
int entry_copy_read(struct slot s, daos_handle_t th, const struct dfs_entry *e, const uint8_t *body,
		    struct entry_copy **ret_c);
int entry_copy_add(struct entry_copy *c, const char *akey, const void *value, size_t len);
int entry_copy_write(struct entry_copy *c, const struct dfs_entry *e, struct slot s,
		     daos_handle_t th);
void entry_copy_free(struct entry_copy *c); /* accepts NULL */

/* --- recall.c --- */

/* Return a request to the home whose delegation stands for the file's delayed writes. */
struct dc_deleg_call delay_call(dfs_t *dfs, daos_obj_id_t file, enum deleg_op op);

/* --- superblock.c --- */

int dfs_sb_read(daos_handle_t oh, struct sb *sb);
/* Write the superblock and the root's entry. It is no error if another client has written them
 * first. */
int dfs_sb_write(daos_handle_t coh, const struct sb *sb, daos_obj_id_t super, daos_obj_id_t root);
/* Say that the container has the present layout, and as many orphan objects as suit its pool. It
 * must have no orphans and no other mount. */
int dfs_sb_upgrade(dfs_t *dfs);
/* Set or clear SB_UNDER_REPAIR. While it is set, other mounts fail with EUCLEAN. */
int dfs_sb_repair_mark(dfs_t *dfs, bool under_repair);

#endif
