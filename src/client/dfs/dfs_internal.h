/*
 * What the files of libdfs share. README.md explains the design.
 * Unless a comment says otherwise, results are 0 or an errno value.
 */
#ifndef DFS_INTERNAL_H
#define DFS_INTERNAL_H

#include "client/dfs/behind/behind.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/names/entry.h"
#include "client/dfs/delegation/delegation.h"
#include "client/dfs/stream/buffered.h"
#include "client/dfs/widen/widen.h"

static inline struct slot
slot_in(struct dfs_inode *dir, const char *name)
{
	return (struct slot){
	    .oh = dir->oh, .key = name, .dfs = dir->dfs, .oid = dir->oid, .dir = dir};
}

int name_check(const char *name, size_t *ret_len); /* EINVAL, ENAMETOOLONG */
uint32_t name_slot(const struct dfs_inode *dir, const char *name);
struct dfs_obj *dir_or_root(dfs_t *dfs, dfs_obj_t *parent);
/* May a name be changed there? *parent NULL: becomes the root. */
int name_prepare(dfs_t *dfs, dfs_obj_t **parent, const char *name);
bool dfs_is_init(void);
int writable(const dfs_t *dfs); /* EPERM on read-only mounts, EROFS on snapshots */
/* ENOTSUP, and a line in the log that names the upgrade, in a container of layout 3. */
int needs_layout_4(const dfs_t *dfs, const char *feature);
int oid_new(dfs_t *dfs, uint32_t project, bool dir, daos_oclass_id_t cid, daos_obj_id_t *ret_oid);
void now(struct timespec *ts);
uint64_t mono_ns(void);
/* The present time, but later than the ctime of e. */
struct timespec ctime_next(const struct dfs_entry *e);
/* errno of opening an object: ENOTSUP for a class that is not available. */
int open_errno(int rc);
int object_open(dfs_t *dfs, daos_obj_id_t oid, daos_handle_t *ret_oh);
/* Free a mount that has no inodes left. */
void mount_free(dfs_t *dfs);

/* --- tx.c: several changes as one --- */

/* What is done in a transaction: again and again until nobody was in the way, so each time from the
 * beginning. A result other than 0 ends it without a change. */
typedef int (*tx_fn_t)(dfs_t *dfs, daos_handle_t th, void *arg);
int tx_run(dfs_t *dfs, tx_fn_t fn, void *arg);

/* A change of names, and what it has to do about delegations. */
struct name_change {
	uint64_t time_ns; /* from dir_time_next() */
	uint32_t dir_tag; /* file_tag() of the only directory that gets the time; 0: all do */
	bool may_delay;   /* its function only uses entries */
	bool keeps;       /* others may have its files open, so they get E_OPENED */
	bool removes;     /* NOTE_REMOVES */
	bool renames;     /* NOTE_RENAMES */
	bool conditional; /* the next attempt may replace name_read() by conditions */
	/* Of one attempt: */
	uint32_t expected_nr;
	struct expected_entry expected[2];
	bool checks;            /* NOTE_UNOPENED */
	bool of_files, of_dirs; /* what name_read() has found */
	uint32_t leaving_nr, leaving[2];
	uint32_t side_nr;
	daos_obj_id_t sides[2];
	uint64_t announced_ns;
};
/* tx_run() for that. */
int tx_run_names(dfs_t *dfs, tx_fn_t fn, void *arg, struct name_change *nc);
/* entry_read() of a name that the transaction will change. */
int name_read(struct name_change *nc, struct slot s, daos_handle_t th, struct entry_more *more,
	      struct dfs_entry *ret_e);
/* For a change that is one request: make the slot carry the note. flags: enum deleg_note_flags. */
void slot_note(struct slot *s, struct dc_note *note, uint8_t flags, struct name_change *nc);

/* --- class.c --- */

/* Can files of this class be made in the container? Else EINVAL. */
int class_usable(daos_handle_t coh, daos_oclass_id_t cid);
/* EINVAL: objects of this class survive less than the container promises. Servers rely on it that
 * libdfs makes no such objects (server/mgmt/state/away.c). */
int class_allowed(dfs_t *dfs, daos_oclass_id_t cid);
bool class_is_ec(daos_oclass_id_t cid);
uint32_t class_failures(daos_oclass_id_t cid); /* how many it tolerates */
/* Class and chunk size of something new in the directory whose entry is parent. */
daos_oclass_id_t class_for_new(const dfs_t *dfs, const struct dfs_entry *parent,
			       daos_oclass_id_t cid, bool dir);
daos_size_t chunk_for_new(const dfs_t *dfs, const struct dfs_entry *parent, daos_size_t chunk);

/* --- inode.c: the inodes of a mount --- */

/* Where an entry was found, and when the request for it began (monotonic). */
struct sighting {
	uint8_t at; /* enum place_kind */
	struct dfs_inode *dir;
	const char *name;    /* with dir; both may be NULL unless at is AT_NAME */
	const uint8_t *body; /* NULL: it was not read */
	uint64_t began_ns;
	bool own; /* this mount has made the change */
};

/* The inode of an object, with a new reference. A new one knows only its id and type. */
int inode_get(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, struct dfs_inode **ret_inode);
/* The same if the mount has it, else NULL. */
struct dfs_inode *inode_find(dfs_t *dfs, daos_obj_id_t oid);
struct dfs_inode *inode_ref(struct dfs_inode *inode);
void inode_put(dfs_t *dfs, struct dfs_inode *inode); /* accepts NULL */
/* Remember e, unless something newer is known. old: what e replaced, or NULL. */
void inode_note(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e,
		const struct dfs_entry *old, const struct sighting *seen);
/* The same for an inode that the mount may not have. */
void inode_note_by_id(dfs_t *dfs, const struct dfs_entry *e, const struct dfs_entry *old,
		      const struct sighting *seen);
void inode_note_body(struct dfs_inode *inode, const struct dfs_entry *e, const uint8_t *body);
void inode_note_gone(struct dfs_inode *inode, bool own);
struct dfs_entry inode_entry(const struct dfs_inode *inode);
daos_obj_id_t inode_array(const struct dfs_inode *inode); /* entry_array() of that */
/* The directory above, with a reference, or NULL; and the name there. */
struct dfs_inode *inode_parent(const struct dfs_inode *inode, char name[DFS_MAX_NAME + 1]);
void inode_rename(dfs_t *dfs, struct dfs_inode *inode, struct dfs_inode *dir, const char *name);
/* Is it oid or, as far as known, below that? */
bool inode_is_below(const struct dfs_inode *inode, daos_obj_id_t oid);
/* The mount ends. It is freed now or with its last inode. */
void inodes_abandon(dfs_t *dfs);

/* --- place.c: finding an inode by its id --- */

struct place {
	uint8_t at; /* enum place_kind */
	struct slot slot;
	struct dfs_inode *dir; /* AT_NAME: counted; NULL for the root */
	char key[DFS_MAX_NAME + 1];
};

daos_obj_id_t side_oid(daos_obj_id_t super, daos_obj_id_t oid);
int place_side(dfs_t *dfs, daos_obj_id_t oid, struct place *ret_p);
enum { ORPHAN_KEY_BYTES = 48 };
daos_obj_id_t orphan_object(const dfs_t *dfs, uint32_t idx);
/* The object and the dkey that have the file's inode while it is an orphan. */
daos_obj_id_t orphan_home(const dfs_t *dfs, daos_obj_id_t oid);
const char *orphan_key(daos_obj_id_t oid, char key[ORPHAN_KEY_BYTES]);
int place_orphan(dfs_t *dfs, daos_obj_id_t oid, struct place *ret_p);
void place_put(dfs_t *dfs, struct place *p);
/* Where the inode was last seen. */
int place_last(dfs_t *dfs, struct dfs_inode *inode, struct place *ret_p);
/* Read the inode wherever it is now. ret_p may be NULL; else put it after a success. ENOENT: the
 * inode no longer exists; ENOTSUP: this process has never known where it is. */
int inode_read(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t th, struct entry_more *more,
	       struct dfs_entry *ret_e, struct place *ret_p);
/* What the lookup of a file that is to be opened brings along. */
struct for_open {
	struct opening opening;
	uint8_t *body; /* DFS_SMALL_MAX bytes, or NULL if the data is not wanted */
};
/* NULL: no memory. */
struct for_open *for_open_create(bool with_body);
/* It ends the opening, and accepts NULL. */
void for_open_destroy(dfs_t *dfs, struct for_open *open);
/* Read the inode of a name. open may be NULL. */
int inode_lookup(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct for_open *open,
		 struct dfs_entry *ret_e, struct dfs_inode **ret_inode);
/* The same for an entry that was read already. A hard link's *e becomes that of its inode. */
int inode_of_entry(dfs_t *dfs, struct dfs_entry *e, const struct sighting *seen, uint8_t *body,
		   struct dfs_inode **ret_inode);
/* Has the inode hard links, and does the delegation of its home vouch for what the mount knows? */
bool inode_is_covered(struct dfs_inode *inode, enum generation_kind kind);
/* Before a request about a file: get its generation, if there is one to be had. */
struct generation_probe {
	uint64_t generation;
	uint32_t change_nr;
};
struct generation_probe generation_probe(struct dfs_inode *inode);
/* After it: the generation to keep with the answer. */
uint64_t generation_of_locked(const struct dfs_inode *inode, struct generation_probe probe);
/* Record in the side object that e is now name in dir. */
int forward_write(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *e,
		  const struct dfs_inode *dir, const char *name);
/* ENOENT if the directory was removed. */
int dir_there(dfs_t *dfs, daos_handle_t th, struct dfs_inode *dir);

/* --- edit.c: changing one inode atomically --- */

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
	EDIT_FRESH = 1 << 1,   /* do not try with the remembered inode first */
	EDIT_AT_ONCE = 1 << 2, /* do not wait for delayed writes */
	EDIT_TRACKED = 1 << 3, /* store it under dc_receipt_track() */
};
/* Results of an edit function besides 0 and errno values. */
enum {
	EDIT_NOTHING = -1, /* nothing has to change; inode_edit() returns 0 */
	EDIT_ARRAY = -2,   /* the data is in the array, or has to move there; returned as it is */
};
/* Apply fn to the inode and store the result, again and again until nothing came in between. */
int inode_edit(dfs_t *dfs, struct dfs_inode *inode, uint32_t flags,
	       int (*fn)(struct edit *ed, void *arg), void *arg);

/* --- users.c: open files --- */

/* Count an open object or a running call. user: it keeps the file from being freed. */
int file_enter(dfs_t *dfs, struct dfs_inode *inode, bool user);
void file_leave(dfs_t *dfs, struct dfs_inode *inode, bool user);
/* Keep the file from being freed, if that is due. ESTALE: it was freed. force and ret_others, which
 * may be NULL, are those of older_register(). */
int file_register(dfs_t *dfs, struct dfs_inode *inode, bool force, bool *ret_others);
/* After a lookup: register, and wait for the delayed writes of another mount. */
int file_opened(dfs_t *dfs, struct dfs_inode *inode);
/* Before a change: wait for the delayed writes of another mount, if it may have any. */
int file_recall(dfs_t *dfs, struct dfs_inode *inode);
/* The handle of an entered file's array. */
int file_array(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh);
bool file_has_users(dfs_t *dfs, daos_obj_id_t oid);
/* The mount is about to give up its delegations of the directories and homes that `among` accepts.
 * Tell the servers which of their files it has open. */
void files_announce(dfs_t *dfs, bool (*among)(daos_obj_id_t oid, void *arg), void *arg);

/* --- orphan.c, sweep.c: files without a name --- */

struct orphans *orphans_create(void);
/* The mount ends. */
void orphans_end(dfs_t *dfs);
/* Can the file not become an orphan, because the targets that would store that are lost? */
bool orphan_home_is_lost(dfs_t *dfs, daos_obj_id_t oid);
/* Free an orphan unless somebody has it open. */
void orphan_try(dfs_t *dfs, const struct dfs_entry *e);
/* The same for a file that this mount has just closed, and that may be one. */
void orphan_closed(dfs_t *dfs, daos_obj_id_t oid);
/* 0 if no other mount has the delegation or registration that keeps the file in s from being freed,
 * other than at that entry. ENOENT: it has left the entry. */
int file_unused(dfs_t *dfs, struct slot s, const struct dfs_entry *e);
/* May it have users that are yet to register? Then nobody frees it. */
bool orphan_is_fresh(const struct dfs_entry *e, uint32_t margin_ms);
/* Try that for all orphans. With force they are freed in any case. */
int orphans_sweep(dfs_t *dfs, bool force);
/* Free the objects of a file that could not become an orphan. */
void objects_drop(dfs_t *dfs, const struct dfs_entry *e);

/* --- small.c: files whose data is in their entry. These may return EDIT_ARRAY. --- */

int small_read(dfs_t *dfs, struct dfs_inode *inode, daos_array_iod_t *iod, d_sg_list_t *sgl);
int small_write(dfs_t *dfs, struct dfs_inode *inode, const daos_array_iod_t *iod,
		const d_sg_list_t *sgl);
/* For edit functions: apply these to ed. */
int small_put(struct edit *ed, const daos_array_iod_t *iod, const d_sg_list_t *sgl);
int small_resize(struct edit *ed, daos_size_t size);
/* Copy the remembered contents to body. False if there are none. */
bool small_copy(struct dfs_inode *inode, uint8_t *body, uint32_t *ret_len, uint64_t *ret_serial);
/* Move the data to the array, unless it is there already. */
int small_promote(dfs_t *dfs, struct dfs_inode *inode);
/* Change a small inode into one whose data is in its array. */
void entry_promote(struct dfs_entry *e);

/* --- io.c --- */

int io_check(dfs_t *dfs, dfs_obj_t *obj, bool write);
/* Make an entered file's array ready for I/O; with write, move a small file's data there, and call
 * write_begin(). */
int array_prepare(dfs_t *dfs, struct dfs_inode *inode, bool write, daos_handle_t *ret_oh);
/* After that, a change of the array has ended with rc. ESTALE: the file has left it. */
int array_changed(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t oh, int rc);
/* As dfs_read() and dfs_write() with one buffer; read_size is NULL for writes. */
int io_buffer(dfs_t *dfs, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off,
	      daos_size_t *read_size, bool write, daos_event_t *ev);
/* dfs_readx(), or with read_size NULL dfs_writex(), for the buffers and windows themselves. */
int io_unbuffered(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *read_size);

/* --- size.c --- */

int file_truncate(dfs_t *dfs, struct dfs_inode *inode, daos_size_t size);

/* --- stat.c, times.c --- */

bool entry_is_measured(const struct dfs_entry *e);
int entry_measure(dfs_t *dfs, const struct dfs_entry *e, struct measure *ret_m);
/* m NULL: nothing was measured. */
void entry_to_stat(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
		   struct stat *ret_st);
/* Ask the objects behind the inode, and remember the answer. */
int inode_measure(dfs_t *dfs, struct dfs_inode *inode);
/* The same for a directory. */
int dir_measure(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e);
/* Read the inode and measure it, in one round where that is possible. */
int inode_refresh(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body);
void inode_stat(dfs_t *dfs, struct dfs_inode *inode, struct stat *ret_st);
/* The time for the next change of a name in the directory; 0: that of the last one will do. */
uint64_t dir_time_next(dfs_t *dfs, struct dfs_inode *dir);
/* A name in the directory has changed, with that time. */
void dir_stamp_at(dfs_t *dfs, struct dfs_inode *dir, uint64_t ns);
/* The same for a change that has carried none. */
void dir_stamp(dfs_t *dfs, struct dfs_inode *dir);
/* Store the time of delayed changes, before the mount gives up their delegation. */
void dir_time_store(struct dfs_inode *dir);
/* The time of the last change of a name, also if that is not stored yet. */
int dir_time_read(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_ns);
int dir_stamps_read(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_ns);
/* The object that gets the time: the header, or else the side object. */
daos_obj_id_t dir_stamp_object(const dfs_t *dfs, daos_obj_id_t dir);
/* In a transaction. oh is that of object, a result of dir_stamp_object(). */
int dir_stamp_write(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, daos_obj_id_t object,
		    uint64_t ns);
/* Does the file's mtime have to be stored, because EC aggregation changes its epochs? */
bool file_settles(const dfs_t *dfs, daos_obj_id_t array);
int file_unsettle(dfs_t *dfs, struct dfs_inode *inode);
int file_settle(dfs_t *dfs, struct dfs_inode *inode);

/* --- attr.c --- */

/* For edit functions. changed: as in struct measure, for a new mtime. */
int attrs_apply(struct edit *ed, const struct stat *st, int flags, uint64_t changed);

/* --- acl.c: POSIX ACLs, in the kernel's format for extended attributes --- */

bool acl_valid(const void *acl, size_t len);
/* Does the ACL say more than a mode can? */
bool acl_is_extended(const void *acl, size_t len);
mode_t acl_to_mode(const void *acl, size_t len);
/* Make the entries for owner, group class and others agree with mode. */
void acl_from_mode(void *acl, size_t len, mode_t mode);

/* --- obj.c --- */

int open_flags_check(dfs_t *dfs, int flags);
/* An object that only names the inode, whose reference it takes, also after an error. */
int obj_new(dfs_t *dfs, struct dfs_inode *inode, int flags, dfs_obj_t **ret_obj);
/* Is this the address of an object that is not released? It may be any address. */
bool obj_is_live(const dfs_obj_t *obj);
/* Count a regular file as open. body: its data as just read with e, or NULL. */
int obj_enter(dfs_obj_t *obj, bool user, const struct dfs_entry *e, const uint8_t *body);
/* obj_new() for an inode that was just read with e and open, and all that opening it means. With
 * O_PATH a file does not count as open. ESTALE: the file has been freed since. */
int obj_opened(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e,
	       struct for_open *open, int flags, dfs_obj_t **ret_obj);
int link_target(dfs_t *dfs, struct dfs_inode *inode, const char **ret_target);

/* --- move.c --- */

/* In a transaction that has read the name's entry e. ESTALE unless that has the inode number of
 * was, and but for a directory its size and mtime. */
int name_expect(dfs_obj_t *dir, daos_handle_t th, const char *name, const struct dfs_entry *e,
		const struct stat *was, struct stat *ret_st);

/* --- remove.c --- */

int dir_is_empty(daos_handle_t oh, daos_handle_t th, bool *ret_empty);
/* What has lost a name. */
struct dropped {
	struct dfs_entry old, e; /* its inode before and after; e.mode 0: nothing was dropped */
	uint8_t at;              /* where e is; AT_UNKNOWN: nowhere */
};
/* In a transaction: remove the entry e. nc may be NULL for a directory. */
int name_drop(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s,
	      const struct dfs_entry *e, struct dropped *ret_d);
/* After that transaction. */
void dropped_finish(dfs_t *dfs, const struct dropped *d);
/* A name of this type has gone, so paths may lead elsewhere now. */
void paths_changed(dfs_t *dfs, mode_t mode);

/* --- dir.c --- */

/* Up to *nr names with their entries, from the servers. */
int dir_entries_read(struct dfs_inode *dir, daos_anchor_t *anchor, uint32_t *nr,
		     struct dirent *dirs, struct dfs_entry *entries);
/* Call fn for every entry below a directory, parents first, until it returns something but 0. */
typedef int (*tree_fn_t)(dfs_t *dfs, dfs_obj_t *obj, void *arg);
int tree_walk(dfs_t *dfs, dfs_obj_t *dir, tree_fn_t fn, void *arg);

/* --- fork.c --- */

/* A number that none of the processes has from which this one was forked; never 0. */
uint64_t this_process(void);
/* Did this_process() return that before a fork? It makes no system call. */
bool is_of_a_parent(uint64_t process);
/* The locks of the library, in the order of taking. Not before daos_init(). */
enum dfs_lock {
	DFS_LOCK_CONNECTING, /* who makes or ends a connection; the only one held over requests */
	DFS_LOCK_SYS,        /* the caches of the path layers */
	DFS_LOCK_MOUNTS,     /* what changes in mounts; changes of the list of connections */
	DFS_LOCK_BUFFERS,    /* the table of buffered files */
	DFS_LOCK_TREE,       /* the parents and names of directories; shard_lock() comes next */
	DFS_LOCK_ATIMES,     /* access times */
	DFS_LOCK_AHEAD,      /* the memory of read-ahead */
	DFS_LOCK_NR,
};
void dfs_lock(enum dfs_lock lock);
void dfs_unlock(enum dfs_lock lock);
/* Lock one of DFS_SHARD_NR parts of the inodes and objects of all mounts. The thread holds no
 * other.
 */
void shard_lock(uint32_t idx);
/* Take a second one if it is free. */
bool shard_trylock(uint32_t idx);
void shard_unlock(uint32_t idx);

/* Choose a shard by the high bits of a hash. Its tables use the low ones. */
static inline uint32_t
shard_idx(uint64_t hash)
{
	return (hash >> 48) % DFS_SHARD_NR;
}

static inline void
inode_lock(const struct dfs_inode *inode)
{
	shard_lock(shard_idx(inode->by_id.hash));
}

static inline void
inode_unlock(const struct dfs_inode *inode)
{
	shard_unlock(shard_idx(inode->by_id.hash));
}

/* Lock the inode, and keep dir and name of all directories above it as they are. */
static inline void
inode_path_lock(const struct dfs_inode *inode)
{
	dfs_lock(DFS_LOCK_TREE);
	inode_lock(inode);
}

static inline void
inode_path_unlock(const struct dfs_inode *inode)
{
	inode_unlock(inode);
	dfs_unlock(DFS_LOCK_TREE);
}

/* --- jobs.c --- */

/* dc_job_later() that runs the job at once if that fails. The process waits for it briefly at exit.
 */
void later_run(dc_job_fn_t fn, void *arg);
/* dc_together() for functions that return errno values. */
int together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);

#endif
