/*
 * libdfs inside: the mount, open objects, directory entries.
 *
 * Everything is built on the public object API. A directory is an object with one dkey per entry;
 * the entry's inode is the akey DFS_INODE, 88 bytes at fixed places (entry.c). File data is an
 * array object with cells of one byte.
 *
 * Concurrency: a mount (struct dfs) is shared by threads; what changes in it after mounting is
 * under a lock. An open object is used by one thread at a time for changes, by any number for
 * I/O.
 */
#ifndef DFS_INTERNAL_H
#define DFS_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

#include <daos.h>
#include <daos_fs.h>

enum {
	DFS_MAX_LINKS = 40, /* symbolic links followed in one lookup */
	DFS_INODE_BYTES = 88,
	DFS_STAT_BATCH = 32, /* objects of readdirplus asked at a time */
	DFS_EQ_MAX = 8,      /* idle queues kept */
};

/* An entry of a directory, as stored. */
struct dfs_entry {
	mode_t mode; /* with the type bits */
	daos_obj_id_t oid;
	struct timespec mtime, ctime;
	daos_size_t chunk_size;  /* files: own; directories: default for what is created inside, 0 =
				    container's */
	daos_oclass_id_t oclass; /* likewise */
	uid_t uid;
	gid_t gid;
	daos_size_t value_len; /* symbolic links: length of the target */
	/* newest change of the object when mtime was set: later ones win over mtime */
	uint64_t obj_hlc;
};

/*
 * A directory and the way one came to it: the chain of names up to the root. It serves "..", which
 * stored directories do not have, and keeps a directory from being moved into itself. Shared by
 * what was opened below, which so learns of a rename through an open object (dfs_set_place). One
 * elsewhere may leave a chain out of date: what is looked up through it is compared with the object
 * id that it had.
 */
struct dfs_node {
	_Atomic uint32_t refs;
	daos_obj_id_t oid;
	/* These change: dfs_node_place() reads them. */
	struct dfs_node *up; /* counted; NULL: the root, or not known */
	char name[DFS_MAX_NAME + 1];
};

struct idle_eq {
	daos_handle_t eqh;
	uint64_t process; /* the only one in which it works */
};

struct dfs {
	daos_handle_t poh, coh;
	int amode;          /* O_RDONLY or O_RDWR */
	bool balanced;      /* every change of a name is a transaction */
	daos_epoch_t epoch; /* of a snapshot: coh is a view of our own; 0 = none */
	dfs_attr_t attr;
	daos_obj_id_t super_oid, root_oid;
	daos_handle_t super_oh;
	struct dfs_obj *root;
	char *prefix;
	size_t prefix_len;
	/* Under DFS_LOCK_MOUNTS: prefix, next_oid, eqs, borrowed. */
	daos_obj_id_t next_oid;         /* lo 0: none reserved */
	uint64_t oid_process;           /* for whom: a child of fork() needs its own */
	struct idle_eq eqs[DFS_EQ_MAX]; /* for readdirplus */
	uint32_t eq_nr;
	uint32_t borrowed;           /* pool and container handles not put back */
	_Atomic uint64_t rd_fac;     /* of the container, plus 1; 0: not known yet */
	_Atomic uint64_t dir_gen;    /* directories and links moved or removed through this mount */
	struct dfs_connection *conn; /* of dfs_connect(), else NULL */
};

struct dfs_obj {
	dfs_t *dfs;
	mode_t mode;
	int flags;
	daos_obj_id_t oid;
	daos_handle_t oh; /* directories: object; files: array; links: none */
	/* Its place, which changes: place_get(), or under the lock of place.c. */
	daos_obj_id_t parent_oid;
	char name[DFS_MAX_NAME + 1];
	/* of directories: defaults for what is created inside; atomic for the mount's root, which
	 * any thread may change */
	_Atomic daos_size_t chunk_size;
	_Atomic daos_oclass_id_t oclass;
	/* directories: when it last had a name for certain; monotonic, 0: not known */
	_Atomic uint64_t there_ns;
	/* of the place, too: the directory it is in; NULL: not known, or it is the root */
	struct dfs_node *up;
	struct dfs_node *node; /* directories: itself */
	char *value;           /* target of a symbolic link */
};

/* --- tx.c: several changes as one --- */
/* What is done in a transaction: again and again until nobody was in the way, so each time from the
 * beginning. A result other than 0 ends it without a change. */
typedef int (*tx_fn_t)(dfs_t *dfs, daos_handle_t th, void *arg);
int tx_run(dfs_t *dfs, tx_fn_t fn, void *arg);
/* The same in balanced mode; else fn runs once, with DAOS_TX_NONE. */
int tx_run_balanced(dfs_t *dfs, tx_fn_t fn, void *arg);

/* --- entry.c: entries in directories; oh is the directory's object, th a transaction or
 * DAOS_TX_NONE. All return 0 or errno --- */
int entry_fetch_in(daos_handle_t oh, daos_handle_t th, const char *name,
		   struct dfs_entry *ret_e); /* ENOENT */
static inline int
entry_fetch(daos_handle_t oh, const char *name, struct dfs_entry *ret_e)
{
	return entry_fetch_in(oh, DAOS_TX_NONE, name, ret_e);
}
/* New entry; value: target of a link or NULL. EEXIST; ENOENT: somebody removed the directory. In a
 * transaction it is known that neither is so. */
int entry_insert(daos_handle_t oh, daos_handle_t th, const char *name, const struct dfs_entry *e,
		 const char *value);
/* Write some attributes of an entry. Outside transactions: while it is that of e's object; else
 * ENOENT. */
enum entry_part {
	ENTRY_MODE = 1 << 0,
	ENTRY_MTIME = 1 << 1, /* with the object clock */
	ENTRY_CTIME = 1 << 2,
	ENTRY_CHUNK = 1 << 3,
	ENTRY_CLASS = 1 << 4,
	ENTRY_UID = 1 << 5,
	ENTRY_GID = 1 << 6,
};
int entry_update(daos_handle_t oh, daos_handle_t th, const char *name, const struct dfs_entry *e,
		 uint32_t parts);
/* Likewise; e: what is there. */
int entry_remove(daos_handle_t oh, daos_handle_t th, const char *name, const struct dfs_entry *e);
int entry_value(daos_handle_t oh, const char *name, const struct dfs_entry *e, char **ret_value);
/* An entry with link target and extended attributes, to be written under another name that does
 * not exist (any more) in the transaction. The names stay the caller's. */
struct entry_copy;
int entry_copy_read(daos_handle_t oh, daos_handle_t th, const char *name, const struct dfs_entry *e,
		    struct entry_copy **ret_c);
int entry_copy_write(struct entry_copy *c, daos_handle_t oh, daos_handle_t th, const char *name);
void entry_copy_free(struct entry_copy *c); /* NULL: nothing */
void entry_encode(const struct dfs_entry *e, uint8_t buf[DFS_INODE_BYTES]);
int entry_decode(const uint8_t buf[DFS_INODE_BYTES],
		 struct dfs_entry *ret_e); /* EIO: not an inode */

/* --- shared helpers --- */
int name_check(const char *name, size_t *ret_len); /* EINVAL, ENAMETOOLONG */
struct dfs_obj *dir_or_root(dfs_t *dfs, dfs_obj_t *parent);
/* May a name be changed there? *parent NULL: becomes the root. */
int name_prepare(dfs_t *dfs, dfs_obj_t **parent, const char *name);
bool dfs_is_init(void);
int writable(const dfs_t *dfs); /* EPERM on read-only mounts, EROFS on snapshots */
int oid_new(dfs_t *dfs, bool dir, daos_oclass_id_t cid, daos_obj_id_t *ret_oid);
/* Can files of this class be made in the container? Else EINVAL. */
int class_usable(daos_handle_t coh, daos_oclass_id_t cid);
/* EINVAL: objects of this class survive less than the container promises. Servers rely on it that
 * libdfs makes no such objects (server/mgmt/away.c). */
int class_allowed(dfs_t *dfs, daos_oclass_id_t cid);
/* Class and chunk size of something new below parent. */
daos_oclass_id_t class_for_new(const dfs_t *dfs, const struct dfs_obj *parent, daos_oclass_id_t cid,
			       bool dir);
daos_size_t chunk_for_new(const dfs_t *dfs, const struct dfs_obj *parent, daos_size_t chunk);
/* Those that a directory's entry gives: others may have changed them since it was opened. */
void defaults_take(dfs_obj_t *dir, const struct dfs_entry *e);
void now(struct timespec *ts);
/* errno of opening an object: ENOTSUP for a class that is not available. */
int open_errno(int rc);
/* The object of a directory, and whether it is empty. */
int dir_open_oid(dfs_t *dfs, daos_obj_id_t oid, int flags, daos_handle_t *ret_oh);
int dir_is_empty(daos_handle_t oh, daos_handle_t th, bool *ret_empty);
uint64_t mono_ns(void);
/* Is the directory still where it was opened? ENOENT. */
int dir_there(dfs_t *dfs, daos_handle_t th, const dfs_obj_t *dir);
/* Open what an entry leads to. up may be NULL. value: taken (links). */
int obj_open_entry(dfs_t *dfs, const daos_obj_id_t *parent_oid, struct dfs_node *up,
		   const char *name, const struct dfs_entry *e, int flags, char *value,
		   dfs_obj_t **ret_obj);
struct dfs_node *dfs_node_new(struct dfs_node *up, daos_obj_id_t oid, const char *name);
struct dfs_node *dfs_node_get(struct dfs_node *node); /* NULL: NULL */
void dfs_node_put(struct dfs_node *node);
/* The directory above, counted, or NULL; and the name there. */
struct dfs_node *dfs_node_place(struct dfs_node *node, char name[DFS_MAX_NAME + 1]);
/* Is it oid or, as far as known, below that? */
bool dfs_node_is_below(const struct dfs_node *node, daos_obj_id_t oid);
bool same_oid(daos_obj_id_t a, daos_obj_id_t b);
/* The inode as it is stored: akey of an entry. */
#define INODE_AKEY "DFS_INODE"
/* Size (files) and newest change of the object behind an entry, through oh when valid, else it is
 * opened for the purpose. Zero for links. */
int entry_newest(dfs_t *dfs, const struct dfs_entry *e, daos_handle_t oh, daos_array_stbuf_t *ret);
/* stat of an entry; oh as above. */
int entry_stat(dfs_t *dfs, const struct dfs_entry *e, daos_handle_t oh, struct stat *ret_st);
void entry_to_stat(const dfs_t *dfs, const struct dfs_entry *e, const daos_array_stbuf_t *newest,
		   struct stat *ret_st);
/* An event queue of the mount; a queue with events in flight is destroyed instead of given back. */
int eq_take(dfs_t *dfs, daos_handle_t *ret_eq);
void eq_give(dfs_t *dfs, daos_handle_t eq, bool clean);
/* Exported by libdaos for libraries whose results are errno values: the event's error will be one.
 */
void daos_event_errno_rc(daos_event_t *ev);
/* Likewise: changes of a dkey as long as it has what was seen there, and a listing that brings the
 * beginning of an array of each dkey along (client/object/obj.h). */
int dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		       daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen,
		       const void *bytes);
int dc_obj_punch_seen(daos_handle_t oh, daos_key_t *dkey, const daos_iod_t *seen,
		      const void *bytes);
int dc_obj_list_values(daos_handle_t oh, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
		       daos_anchor_t *anchor, daos_key_t *akey, uint32_t len, void *values,
		       bool *there);
/* Likewise: calls made at the same time, waited for once (client/event/event.h). */
int dc_together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);
void dc_together_yield(void);
/* Likewise: punch an object that has no name any more, without waiting for the end of it; wait for
 * all that this thread has begun so, no longer than ms unless that is 0 (client/object/obj.h). */
int dc_obj_punch_later(daos_handle_t oh);
int dc_later_wait(uint32_t ms);
/* Likewise: whether whom we work for still waits (client/core/client.h). */
void dc_give_up_when(bool (*asked)(void));
bool dc_given_up(void);
/* Likewise: ns since 1970, or monotonic ones. */
uint64_t dc_clock_ns(bool wall);
/* Likewise: a handle whose objects are read at epoch (client/cont/cont.h). */
int dc_cont_open_view(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_view);
/* As dfs_read() and dfs_write() with one buffer; read_size is NULL for writes. */
int io_buffer(dfs_t *dfs, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off,
	      daos_size_t *read_size, bool write, daos_event_t *ev);
/* Free what a file holds. (Links hold nothing, and directories that lose their name are empty.) */
int object_punch(dfs_t *dfs, daos_obj_id_t oid, mode_t mode);
/* The same for one that has lost its name: nobody waits for the end of it. */
int object_drop(dfs_t *dfs, daos_obj_id_t oid, mode_t mode);
/* Where an object's entry is at this moment: another thread may rename it (dfs_set_place). */
struct place {
	daos_handle_t dir;
	char name[DFS_MAX_NAME + 1];
};
int place_get(dfs_t *dfs, const dfs_obj_t *obj, struct place *ret_p);
void place_put(dfs_t *dfs, const struct place *p);

/* The place of an open object as it is now. */
struct where {
	daos_obj_id_t parent_oid;
	struct dfs_node *up; /* counted */
	char name[DFS_MAX_NAME + 1];
};

/* --- fork.c --- */
/* A number that none of the processes has from which this one was forked; never 0. */
uint64_t this_process(void);
/* The locks of the library, in the order of taking. Not before daos_init(). */
enum dfs_lock {
	DFS_LOCK_CONNECTING, /* who makes or ends a connection; the only one held over requests */
	DFS_LOCK_SYS,        /* the caches of the path layers */
	DFS_LOCK_MOUNTS,     /* what changes in mounts; changes of the list of connections */
	DFS_LOCK_PLACES,     /* up and name of all nodes, the places of all open objects */
	DFS_LOCK_NR,
};
void dfs_lock(enum dfs_lock lock);
void dfs_unlock(enum dfs_lock lock);

/* --- obj.c --- */
int open_flags_check(dfs_t *dfs, int flags);

/* --- place.c --- */
void where_get(const dfs_obj_t *obj, struct where *ret_w);

/*
 * --- for dfuse ---
 * Remove a name now and its object later, so that files stay usable while they are open:
 * dfs_unlink_entry removes the entry (files and links only: EISDIR) and tells what it was;
 * dfs_punch_object frees the data when the last user is gone. dfs_move_keep is dfs_move that leaves
 * the object of a replaced file in place and tells its id (type bits in *ret_mode, 0 when nothing
 * was replaced). dfs_create_as creates a file, directory or link for somebody else and stats it in
 * the same step (opening what exists unless O_EXCL). dfs_readdir_entries is dfs_readdirplus that
 * also tells the entries, or only them (stbufs NULL); dfs_open_entry opens one of them without
 * asking again.
 */
#pragma GCC visibility push(default)
/* dfs_mount() in the mode that the container was made for. */
int dfs_mount_as_made(daos_handle_t poh, daos_handle_t coh, int flags, dfs_t **dfs);
struct dfs_owner {
	uid_t uid;
	gid_t gid;
};
int dfs_unlink_entry(dfs_t *dfs, dfs_obj_t *parent, const char *name, daos_obj_id_t *ret_oid,
		     mode_t *ret_mode);
int dfs_punch_object(dfs_t *dfs, daos_obj_id_t oid, mode_t mode);
int dfs_move_keep(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		  const char *new_name, daos_obj_id_t *ret_oid, mode_t *ret_mode);
/* dfs_move() that fails with EEXIST if the new name exists. */
int dfs_move_noreplace(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		       const char *new_name);
int dfs_create_as(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
		  const char *value, const struct dfs_owner *owner, dfs_obj_t **obj,
		  struct stat *stbuf);
/* An exclusive dfs_create_as() of a file in two steps. The first opens the new object and fills
 * its entry; the second gives it its name. */
int dfs_create_prepare(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode,
		       const struct dfs_owner *owner, struct dfs_entry *ret_e, dfs_obj_t **obj,
		       struct stat *stbuf);
int dfs_create_commit(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_entry *e);
/* dfs_unlink_entry() in one request, for a name that is believed to be that of the file oid.
 * ENOENT: it is not, or the mount is balanced. */
int dfs_unlink_expected(dfs_t *dfs, dfs_obj_t *parent, const char *name, daos_obj_id_t oid);
int dfs_readdir_entries(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
			struct dirent *dirs, struct stat *stbufs, struct dfs_entry *entries);
int dfs_open_entry(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct dfs_entry *e,
		   int flags, dfs_obj_t **obj);
/* stat of name in parent, which is believed to be obj (an open file or directory): its entry and
 * its size are asked at the same time. *ret_same false: it is something else, and stbuf is not
 * filled. */
int dfs_stat_expected(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *obj,
		      struct stat *stbuf, bool *ret_same);
/* The entry itself. */
int dfs_entry_get(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct dfs_entry *ret_e);
/* Make bytes read as zeros; a file that ends before is extended. (dfs_punch cuts off instead.) */
int dfs_zero(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len);
/* Make a file at least this long. What others write meanwhile stays. */
int dfs_grow(dfs_t *dfs, dfs_obj_t *obj, daos_size_t size);
/* The object was renamed: its entry is now name in parent. */
void dfs_set_place(dfs_obj_t *obj, const dfs_obj_t *parent, const char *name);
#pragma GCC visibility pop

#endif
