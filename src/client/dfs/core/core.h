/* What all layers of libdfs use. ../dfs_types.h defines the terms. Results are errno values. */
#ifndef CLIENT_DFS_CORE_CORE_H
#define CLIENT_DFS_CORE_CORE_H

#include "client/dfs/dfs_ext.h"

/* A dkey that holds an entry. */
struct slot {
	daos_handle_t oh;
	const char *key;
	dfs_t *dfs; /* NULL: no cache knows of the slot, and the rest is not set */
	daos_obj_id_t oid;
	struct dfs_inode *dir; /* if the object is a directory */
	/* A request about delegations that travels with a call outside transactions, or NULL. */
	struct dc_note *note;
};

/* A single value of an entry. For a read, len is the size of buf, and becomes that of the value, or
 * 0 if there is none. A write with len 0 removes the value. */
struct value {
	const char *akey;
	void *buf;
	size_t len;
};

static inline struct slot
slot_in(struct dfs_inode *dir, const char *name)
{
	return (struct slot){
	    .oh = dir->oh, .key = name, .dfs = dir->dfs, .oid = dir->oid, .dir = dir};
}

/* --- basics.c --- */

int name_check(const char *name, size_t *ret_len); /* EINVAL, ENAMETOOLONG */
/* Return a hash of the name and its directory, below DFS_NAME_SLOTS. */
uint32_t name_slot(const struct dfs_inode *dir, const char *name);
struct dfs_obj *dir_or_root(dfs_t *dfs, dfs_obj_t *parent);
int writable(const dfs_t *dfs); /* EPERM on read-only mounts; EROFS on snapshots and layout 3 */
/* Tell the user why a container of layout 3 is read-only, and how to upgrade it. */
void old_layout_tell(void);
void now(struct timespec *ts);
uint64_t mono_ns(void);
/* Return the present time, but later than the ctime of e. */
struct timespec ctime_next(const struct dfs_entry *e);
/* Convert the result of opening an object to an errno value: ENOTSUP for a class that is not
 * available. */
int open_errno(int rc);
int object_open(dfs_t *dfs, daos_obj_id_t oid, daos_handle_t *ret_oh);
/* Does stat need more than the entry? That is so for a directory, and for a file with an array. */
bool entry_is_measured(const struct dfs_entry *e);
/* Does the file's mtime have to be stored, because EC aggregation changes its epochs? */
bool file_settles(const struct dfs_entry *e);
int dir_is_empty(daos_handle_t oh, daos_handle_t th, bool *ret_empty);
uint64_t slot_hash(daos_obj_id_t oid, const char *name);

/* --- class.c --- */

/* Can files of this class be made in the container? Else EINVAL. */
int class_usable(daos_handle_t coh, daos_oclass_id_t cid);
/* Does the class tolerate fewer failures than the container's rd_fac? */
bool class_is_refused(const dfs_t *dfs, daos_oclass_id_t cid);
/* Return EINVAL for such a class, and say why. */
int class_allowed(daos_handle_t coh, daos_oclass_id_t cid);
bool class_is_ec(daos_oclass_id_t cid);
uint32_t class_failures(daos_oclass_id_t cid); /* how many it tolerates */
/* Return the replicated class that survives as many failures as this erasure-coded one. */
daos_oclass_id_t class_replicated(daos_oclass_id_t cid);
/* Return the class and chunk size of something new in the directory whose entry is parent. */
daos_oclass_id_t class_for_new(const dfs_t *dfs, const struct dfs_entry *parent,
			       daos_oclass_id_t cid, bool dir);
daos_size_t chunk_for_new(const dfs_t *dfs, const struct dfs_entry *parent, daos_size_t chunk);

/* --- acl.c: POSIX ACLs, in the kernel's format for extended attributes --- */

bool acl_valid(const void *acl, size_t len);
/* Does the ACL say more than a mode can? */
bool acl_is_extended(const void *acl, size_t len);
mode_t acl_to_mode(const void *acl, size_t len);
/* Make the entries for owner, group class and others agree with mode. */
void acl_from_mode(void *acl, size_t len, mode_t mode);

/* --- fork.c --- */

/* Return a number for this process, which differs from that of every process from which it was
 * forked. It is never 0. */
uint64_t this_process(void);
/* Did this_process() return that before a fork? It makes no system call. */
bool is_of_a_parent(uint64_t process);
/* The locks of the library, in the order in which they are taken. None may be taken before
 * daos_init(). */
enum dfs_lock {
	DFS_LOCK_CONNECTING, /* making or ending a connection; the only lock held over requests */
	DFS_LOCK_MOUNTS,     /* the changing fields of mounts, and the list of connections */
	DFS_LOCK_BUFFERS,    /* the table of buffered files */
	DFS_LOCK_TREE,       /* the parents and names of directories; shard_lock() comes next */
	DFS_LOCK_ATIMES,     /* access times */
	DFS_LOCK_AHEAD,      /* the memory of read-ahead */
	DFS_LOCK_NR,
};
void dfs_lock(enum dfs_lock lock);
void dfs_unlock(enum dfs_lock lock);
/* Lock one of the DFS_SHARD_NR shards of the inodes and objects of all mounts. The thread must hold
 * no other shard. */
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

/* Run fn in the background with dc_job_later(), or at once if that fails. At exit, the process
 * waits briefly for such jobs. */
void later_run(dc_job_fn_t fn, void *arg);
/* Run fn(arg, i) at the same time for each i below nr. It is dc_together() for functions that
 * return errno values. */
int together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);

/* --- ids.c --- */

enum { ORPHAN_KEY_BYTES = 48 };
int oid_new(dfs_t *dfs, uint32_t project, bool dir, daos_oclass_id_t cid, daos_obj_id_t *ret_oid);
daos_obj_id_t side_oid(daos_obj_id_t super, daos_obj_id_t oid);
daos_obj_id_t orphan_object(const dfs_t *dfs, uint32_t idx);
/* Return the object and the dkey that have the file's inode while it is an orphan. */
daos_obj_id_t orphan_home(const dfs_t *dfs, daos_obj_id_t oid);
const char *orphan_key(daos_obj_id_t oid, char key[ORPHAN_KEY_BYTES]);

/* --- homes.c --- */

/* A snapshot never changes, so its files need no delegations. */
static inline bool
dfs_delegates(const dfs_t *dfs)
{
	return dfs->epoch == 0;
}

/* Return the id of this mount and process, for deleg_note.user. */
uint64_t dfs_user(dfs_t *dfs);
/* Return a hash of the file's id, for deleg_note.tag. It is never 0. */
uint32_t file_tag(daos_obj_id_t oid);
/* Return how many ids with the same `lo` were allocated before this one. */
uint32_t oid_ordinal(daos_obj_id_t oid);
/* Return the file's home: the object whose group keeps its delegations. *ret_key gets the file's
 * index among those that share the home. ret_key may be NULL. */
daos_obj_id_t file_home(const dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_key);
/* Return a request to the file's home. */
struct dc_deleg_call home_call(dfs_t *dfs, daos_obj_id_t oid, enum deleg_op op);
/* Ask for a write delegation (DELEG_CHANGE). If no member of the group is in service, wait instead
 * until the leases that it has granted have ended. */
int change_send(dfs_t *dfs, struct dc_deleg_call *call);

/* --- snapshots.c --- */

/* dfs_rollback_time() for a job that may outlive its mount. */
int rollback_time_read(daos_handle_t super_oh, uint64_t *ret_ns);

/* --- value.c --- */

/* Read a value of any size into memory from malloc(). On entry, v->len is a guess of the size.
 * Returns a DER code. */
int value_fetch(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, struct value *v);

#endif
