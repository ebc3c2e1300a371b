/*
 * What libdfs exports for dfuse, the interception libraries and the daos command, beyond
 * <daos_fs.h>. dfs_types.h defines the terms, such as orphan, helper and delayer. Results are errno
 * values.
 *
 * An object that was looked up with O_PATH only names a file. It costs the servers nothing, and
 * does not keep the file from being freed.
 */
#ifndef CLIENT_DFS_EXT_H
#define CLIENT_DFS_EXT_H

#include "client/dfs/dfs_types.h"

#pragma GCC visibility push(default)

/* --- mounts --- */

/* dfs_mount() in the mode that the container was made for. */
int dfs_mount_as_made(daos_handle_t poh, daos_handle_t coh, int flags, dfs_t **dfs);
/* Declare that the caller's event loops never stop running, as in dfuse. Files are then freed in
 * the background, and calls do not wait for that. The caller stores the times of the directories
 * that it changes (dfs_dir_store_time()). */
void dfs_serve(dfs_t *dfs);
/* Declare that the caller helps a dfuse, which writes the time stamps of directories and frees
 * files. */
void dfs_help(dfs_t *dfs);
/* Free the files that have no name and that nobody has open. *ret_waiting tells whether some could
 * not be freed yet. */
int dfs_sweep(dfs_t *dfs, bool *ret_waiting);
/* The same for the files that this mount has removed, and now and then for those of dead clients.
 * One thread calls it at a time. Returns whether it has to be called again. */
bool dfs_orphans_tend(dfs_t *dfs);
/* Free the file once it has no users, if a helper has removed its last name. */
void dfs_orphan_adopt(dfs_t *dfs, daos_obj_id_t oid);

struct dfs_upgrade {
	void (*progress)(const struct dfs_upgrade *u); /* after each directory; may be NULL */
	uint32_t old_layout, layout;
	uint64_t dir_nr;
};
/* Bring a container that is open exclusively to the present layout. It may be repeated. */
int dfs_cont_upgrade(daos_handle_t poh, daos_handle_t coh, struct dfs_upgrade *u);

/* --- permissions --- */

/*
 * Turn permission checks on. From now on the calls on this mount check the permissions of the
 * calling thread, as the kernel would, and what they create gets the owner, group and mode that the
 * kernel would give it. A lookup checks the access that its flags ask for, so O_PATH is the way to
 * name a file.
 */
void dfs_check_permissions(dfs_t *dfs);
/* dfs_connect() for such a mount. It needs only read access to the pool, and shares no handles.
 * CONTAINER@SNAPSHOT as cont mounts that snapshot, whatever the access. */
int dfs_connect_checked(const char *pool, const char *cont, int access, dfs_t **dfs);
/* Check that the thread has this access (R_OK, W_OK, X_OK), or return EACCES. real: use the ids of
 * access(). */
int dfs_permits(dfs_obj_t *obj, int access, bool real);
/* A further flag of dfs_osetattr(): both times are the present one, which any writer may set. */
#define DFS_SET_ATTR_NOW (1 << 20)

/* Replace the flags of E_PROTECTED. The caller checks who may. */
int dfs_protect(dfs_obj_t *obj, uint32_t flags);

/* --- creating --- */

struct dfs_owner {
	uid_t uid;
	gid_t gid;
	mode_t umask; /* applies unless the directory has a default ACL */
};

struct dfs_new {
	mode_t mode;
	struct dfs_owner owner;
	const char *target; /* of a symbolic link */
	dev_t device;
	daos_obj_id_t *chosen_oid; /* if not NULL, it gets the id before the name can appear */
	/* Not 0: the mount delays the file's writes in this session, until dfs_delay_end(). */
	uint64_t delayer;
};

/* Create a name exclusively. A regular file is open afterwards. */
int dfs_create_as(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_new *what,
		  dfs_obj_t **obj, struct stat *stbuf);
/* Create an open regular file as if in parent, but without a name. dfs_link() can give it one. */
int dfs_create_unnamed(dfs_t *dfs, dfs_obj_t *parent, const struct dfs_new *what, dfs_obj_t **obj);
int dfs_link(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name);

/* --- names --- */

/* Get the inode of a name. */
int dfs_entry_get(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct dfs_entry *ret_e);
/* Remove anything but a directory (EISDIR). *ret_e is what the name was, if that had to be read;
 * else its mode is 0. read_first: the name is probably no plain small file. */
int dfs_unlink(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool read_first,
	       struct dfs_entry *ret_e);
int dfs_rmdir(dfs_t *dfs, dfs_obj_t *parent, const char *name, daos_obj_id_t *ret_oid);
/* Remove a file or an empty directory. ESTALE: it is another one than expected, or a file that has
 * changed since. */
int dfs_remove_unchanged(dfs_t *dfs, dfs_obj_t *parent, const char *name,
			 const struct stat *expected);
/* Rename with the flags of renameat2(). ret_e gets the entries that had the old and the new name,
 * with mode 0 for none. */
int dfs_rename(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	       const char *new_name, unsigned int flags, struct dfs_entry ret_e[2]);
/* The same with RENAME_NOREPLACE, for callers that have only the public headers. */
int dfs_move_exclusive(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		       const char *new_name);
/* A rename that replaces nothing but a regular file, and otherwise returns EEXIST. */
int dfs_move_over_file(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		       const char *new_name);
/* Rename within a directory, or return ESTALE unless new_name has the inode number, size and mtime
 * of expected. */
int dfs_replace(dfs_t *dfs, dfs_obj_t *parent, const char *name, const char *new_name,
		const struct stat *expected);
/* dfs_readdirplus() that gives objects, which only name their files, or just entries. Either array
 * may be NULL. dfs_stat_known() is up to date for the objects. An object is NULL if its
 * inode or size could not be read. */
int dfs_readdir_entries(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
			struct dirent *dirs, struct dfs_entry *entries, dfs_obj_t **objs);
/* Record that a helper (dfs_help()) has changed a name in the directory, with this
 * dfs_known.changed_ns. */
void dfs_dir_changed(dfs_obj_t *dir, uint64_t ns);
void dfs_dir_store_time(dfs_obj_t *dir);
/* Do other mounts see the directory's time before it is stored? */
bool dfs_dir_time_is_noted(dfs_obj_t *dir);
/* Get the number of subdirectories, or -1 if one request cannot list the directory. */
int dfs_subdirs_count(dfs_t *dfs, dfs_obj_t *obj, int *ret_nr);

/* --- what the mount remembers; these make no request --- */

struct dfs_known {
	struct dfs_entry e;
	uint64_t version;    /* changes whenever the data does */
	uint64_t sure_ns;    /* when the inode last had its name for certain */
	uint64_t strayed_ns; /* when it was found with another name, owner or mode than expected */
	uint64_t changed_ns; /* directories: the time of the last change of a name */
	/* Files with an array: the result of dfs_obj_cover() when version was read, or 0. */
	uint64_t generation;
	daos_obj_id_t parent; /* zero: none, or not known */
	bool linked;          /* it may have several names */
	bool gone;            /* it has no name */
};
void dfs_obj_known(dfs_obj_t *obj, struct dfs_known *ret_known);
void dfs_stat_known(dfs_obj_t *obj, struct stat *stbuf);
/* Get an object for the directory that obj was last seen in, and the name there. */
int dfs_obj_parent(dfs_obj_t *obj, dfs_obj_t **ret_parent, char name[DFS_MAX_NAME + 1]);
/* dfs_obj_local2global() for a process on this node that tells the caller of its writes. */
int dfs_obj_describe(dfs_t *dfs, dfs_obj_t *obj, d_iov_t *glob);
/* Does this read-only mount end the file at a hole that a dead delayer has left? */
bool dfs_obj_hides_holes(const dfs_obj_t *obj);
/* Let helpers write an open file under this mount's write delegation, until *ret_until_ns
 * (monotonic). They have to ask again before they return from a write that ends later. If that time
 * is 0, they may begin no further write. */
int dfs_obj_lend(dfs_obj_t *obj, uint64_t *ret_until_ns);
/* Let the file's time follow its array again, before they write. If they changed the entry
 * themselves, that would recall the mount's delegation of the directory. */
int dfs_obj_unsettle(dfs_obj_t *obj);
/* Give the helpers the lease that dfs_obj_lend() has returned. Until dfs_obj_lend_end(), the mount
 * ends it whenever the file's time is settled, because that would hide their writes. */
void dfs_obj_lend_publish(dfs_obj_t *obj, _Atomic uint32_t *lease_ms, uint64_t until_ns);
void dfs_obj_lend_end(dfs_obj_t *obj);
/* Make the changes of the inode that the first write of the array needs. */
int dfs_obj_prepare_array(dfs_obj_t *obj);
/* Record that a helper has written an open file. */
void dfs_obj_written(dfs_obj_t *obj, uint64_t wall_ns);
/* Does an access ACL say no more than a mode can? If so, *ret_mode gets the permission bits. */
bool dfs_acl_is_mode(const void *acl, size_t len, mode_t *ret_mode);
struct dfs_user {
	uid_t uid;
	bool (*in_group)(void *arg, gid_t gid);
	void *arg;
};
/* Does an access ACL grant this (R_OK, W_OK, X_OK) to a user who is not the file's owner? */
bool dfs_acl_grants(const void *acl, size_t len, gid_t file_gid, int access,
		    const struct dfs_user *user);

/* --- open files --- */

/* How much dfs_reopen() has to ask the servers. */
enum dfs_reopen {
	DFS_REOPEN_READ,
	DFS_REOPEN_KNOWN,   /* the caller has just read the inode */
	DFS_REOPEN_NEW,     /* another process is creating the file at this moment */
	DFS_REOPEN_LOCAL,   /* without a request; the caller has it open */
	DFS_REOPEN_EXECUTE, /* as DFS_REOPEN_READ, with dfs_obj_execute() in the same round trip */
};
/* Open a regular file that obj names, and read its inode, its size and, if it is small, its data.
 * ENOENT: the file is gone. */
int dfs_reopen(dfs_obj_t *obj, enum dfs_reopen how, dfs_obj_t **ret_obj);
/* Read the inode alone. */
int dfs_obj_check(dfs_obj_t *obj);
/* Read the size and time of its array alone. */
int dfs_obj_measure(dfs_obj_t *obj);
/* Renew the open delegation of a file if that is due. */
int dfs_obj_renew(dfs_obj_t *obj);
/* Tell the servers of the files that were closed. Returns whether the call has to be repeated.
 * *ret_orphans is set if dfs_orphans_tend() has new work. */
bool dfs_closings_send(dfs_t *dfs, bool *ret_orphans);
/* Call when a descriptor is closed. It stores the time of the writes so far, if the file needs that
 * (attr/file_times.c). */
int dfs_obj_flush(dfs_obj_t *obj);
/* Read a small file from the copy that was made at most max_age_ns ago. False if there is none. */
bool dfs_read_known(dfs_obj_t *obj, void *buf, size_t size, daos_off_t off, uint64_t max_age_ns,
		    daos_size_t *ret_size);
/* Write at the end, atomically. *ret_off is set before each attempt. */
int dfs_append(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t *ret_off);
/* The same, but nothing is written to a file that has lost its last name: ENOENT. */
int dfs_append_named(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl);
/* Make bytes read as zeros; with extend, a file that ends before them grows. */
int dfs_zero(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len, bool extend);
/* Make a file at least this long. What others write meanwhile stays. */
int dfs_grow(dfs_t *dfs, dfs_obj_t *obj, daos_size_t size);
/* lseek() with SEEK_DATA or SEEK_HOLE. */
int dfs_seek(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, int whence, daos_off_t *ret_off);

/* A further flag of dfs_osetattr(): clear set-user-id, and set-group-id if the group may execute.
 */
#define DFS_SET_ATTR_KILL_SUID (1 << 16)
/* EPERM unless st_uid is the present owner. */
#define DFS_SET_ATTR_IF_OWNER (1 << 21)
/* Write, set attributes as dfs_osetattr() does but for the size, and tell other clients that this
 * mount delays no more writes. For a small file that takes one request. iod may be empty.
 * The ctime becomes that of stbuf if that is later than the stored one. */
int dfs_delay_end(dfs_t *dfs, dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl,
		  const struct stat *stbuf, int flags);

/* --- locks between mounts --- */

struct dfs_range_lock {
	uint64_t first, last; /* bytes */
	uint32_t pid;
	bool exclusive;
	bool is_flock; /* flock() and fcntl() locks never conflict with each other */
	bool closing;  /* its descriptor may have been closed; the holder will soon know */
	bool kept;     /* its mount grants it to programs, and gives it back on demand */
};
struct dfs_locks {
	uint64_t session; /* dc_session_get() */
	const struct dfs_range_lock *v;
	uint32_t nr;
	/* The locks that the mount has held so far. A mistake here only costs a request. */
	const struct dfs_range_lock *old;
	uint32_t old_nr;
	uint64_t fenced; /* a session whose locks are removed too, or 0 */
};
/* Replace all locks that this mount holds on an open file in a session. wanted is the new one among
 * them, or NULL if locks are only given up. EAGAIN and *ret_other: it conflicts with a lock of
 * another mount. The holder of a lock sends its reads and writes under that session. */
int dfs_locks_set(dfs_obj_t *obj, const struct dfs_locks *locks,
		  const struct dfs_range_lock *wanted, struct dfs_range_lock *ret_other);
/* After EAGAIN: wait until it is time to try again. Mounts get their turns in the order of
 * waited_ms. ENOTSUP: the pool has no queues, so the caller has to poll. */
int dfs_lock_wait(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted,
		  uint32_t waited_ms);
/* After EAGAIN for a kept lock: ask its mount to give it back, and wait up to a second for that.
 * dfs_lock_wait() does so too. */
int dfs_lock_recall(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted);
/* A mount must be in this call while it keeps a lock. 0: call it again. EAGAIN: others want the
 * lock. ENOLCK: it is not stored any more. */
int dfs_lock_watch(dfs_obj_t *obj, uint64_t session);
/* Test a lock. Returns EAGAIN and sets *ret_other if it conflicts with a lock of another mount. */
int dfs_lock_test(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted,
		  struct dfs_range_lock *ret_other);

static inline bool
dfs_locks_conflict(const struct dfs_range_lock *a, const struct dfs_range_lock *b)
{
	return a->is_flock == b->is_flock && a->first <= b->last && b->first <= a->last &&
	       (a->exclusive || b->exclusive);
}

#pragma GCC visibility pop

#endif
