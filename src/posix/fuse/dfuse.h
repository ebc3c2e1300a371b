/*
 * dfuse: POSIX containers as a mounted file system, on libfuse's low-level API and libdfs.
 *
 * A node stands for a file, directory or link that the kernel knows.
 * Each request runs as a job of libdaos (serve.c), so code here reads as if it blocked,
 * but must never hold a lock across a call that waits. README.md has the order of the locks.
 */
#ifndef POSIX_FUSE_DFUSE_H
#define POSIX_FUSE_DFUSE_H

#define FUSE_USE_VERSION 312

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>

#include <daos.h>
#include <daos_fs.h>
#include <daos_uns.h>

#include "base/list.h"
#include "client/dfs/delayed/host.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/export/export.h"
#include "client/dfs/core/space.h"
#include "client/dfs/delegation/host.h"
#include "client/lib/append_hold.h"
#include "posix/fuse/bypass/bypass.h"
#include "posix/fuse/names/notify.h"
#include "posix/fuse/opened.h"
#include "posix/fuse/shard.h"

enum {
	DFUSE_THREADS_DEFAULT = 64, /* or half of the processors, if that is less */
	DFUSE_MAX_IO = 1 << 20,     /* bytes of one read or write request */
	DFUSE_WRITE_MAX = 2 << 20,  /* a stripe of the widest classes, with cells of 128 KiB */
	DFUSE_BACKGROUND_NR = 64,   /* asynchronous requests that the kernel sends at a time */
	THREAD_SLOT_NR = 1024,
	SYSCALL_ARG_NR = 6,
	NAME_SLOT_NR = 4096,
	HOLDER_BUCKET_NR = 64,
	LINEAGE_MAX = 64,
	LOST_PATH_NR = 100,
};

#define SECOND_NS 1000000000ULL
#define O_EXECUTE 040 /* the kernel's __FMODE_EXEC, which only execve() can set */

/* How long the kernel may believe what it was told, in seconds. */
struct dfuse_cache {
	double attr, dentry, dentry_dir, negative;
	double data;   /* between opens */
	bool coherent; /* those times count only in snapshots; elsewhere delegations do
			  (kernel_cache.h) */
	bool pages;    /* also while a file is open; false: reads and writes go straight through */
	bool write_behind;
	bool delays_all; /* write-behind for names and closed files too */
};

enum dfuse_role { ROLE_FIRST, ROLE_SUCCESSOR, ROLE_TRIAL };

/* How far a replacement has come. */
enum leaving {
	LEAVING_NOT,
	LEAVING_SOON,   /* the kernel gets no cache times */
	LEAVING_PAUSED, /* nor are requests read */
	LEAVING_NOW,
};

struct saved_call;
struct saved_handle;
struct saved_lock;

struct dfuse_conf {
	enum dfuse_role role;
	bool keeper;
	bool replace; /* the command only asks for that */
	char *mountpoint;
	char *pool, *cont, *sys; /* without cont, the mount shows containers by name */
	char *rel_path;          /* what --path names inside the container, or NULL */
	const char *dump_handles, *read_handles;
	uint32_t thread_nr;    /* 0: the default */
	const char *snap_name; /* what to mount instead of the latest state, or ... */
	uint64_t snap_epoch;   /* ... its epoch; 0 = none */
	bool foreground, read_only, multi_user;
	bool disable_caching, local_locks, parallel_writes, driver_buffers;
	bool hard;   /* calls wait for absent servers without limit */
	bool of_job; /* no signal ends it but SIGKILL */
	bool no_atime;
	bool no_links;        /* a link to another container shows as a plain directory */
	bool keeps_handles;   /* the libraries of all users open the container themselves */
	uint32_t wait_s;      /* for the agent and the servers, before mounting */
	const char *source;   /* as the table of mounts shows it; NULL: dfuse:POOL/CONTAINER */
	char *kernel_options; /* further words of -o, escaped for libfuse; may be NULL */
	bool exported;        /* it stores hints for file handles */
	enum { WB_AS_CONTAINER, WB_ON, WB_OFF, WB_ALL } write_behind;
};

/* What a volume has told the management service of its open files (renew.c). */
struct opens {
	_Atomic bool counted; /* the service knows that it may have some */
	_Atomic uint32_t handle_nr;
	_Atomic uint64_t used_ns, retry_ns;
	_Atomic bool sending; /* whoever has set it may use the next three */
	bool idle;            /* no report is needed until a file is opened */
	uint64_t ticket, reported_ns;
	uint64_t renewed_ns; /* all open files were renewed after this time */
};

/* The locks that a volume keeps (ops/kept_locks.c), under the mount's lock. */
struct keeping {
	uint32_t file_nr;
	uint32_t taker_nr; /* requests that may be about to get a lock */
	int hold_fd;       /* of the session, while there are such files */
	off_t limit;       /* the last byte of that hold's time, or 0 */
	uint64_t session;
	uint64_t lapsed; /* the last session whose limit has passed, or 0 */
};

/* Whether a volume refuses changes (loss.h). */
struct refusal_state {
	_Atomic bool is_on;
	uint32_t path_nr;
	struct saved_loss *paths[LOST_PATH_NR];
};

/* A container within the mount. One without dfs is a directory above containers: the root, or a
 * pool. */
struct volume {
	struct list link; /* of the mount's volumes, unless it has failed */
	struct dfuse *d;
	_Atomic uint64_t refs; /* nodes and callers; the last goes under the mount's lock */
	daos_handle_t poh, coh;
	dfs_t *dfs;
	struct dfuse_cache cache;
	ino_t ino_bits; /* set its inode numbers apart */
	/* The same for its node ids and their generations, but equal on every mount. */
	uint64_t id_bits, generation_bits;
	struct dfs_hints *hints; /* NULL: only known nodes are found by id */
	_Atomic bool storing_hints;
	struct saved_volume *saved; /* may be NULL */
	_Atomic uid_t admitted_by;  /* its owner, whose links to it are followed; 0: none */
	bool inherited;             /* it has the handles of a predecessor */
	char pool[DAOS_PROP_MAX_LABEL_BUF_LEN],
	    cont[DAOS_PROP_MAX_LABEL_BUF_LEN]; /* as asked for */
	char uns_attr[DUNS_MAX_XATTR_LEN + 1]; /* user.daos of its root */
	struct dfs_space space;                /* of statfs, for a second; under the lock */
	uint32_t space_project;
	uint64_t space_ns;
	uint32_t holder_nr;            /* under the lock */
	_Atomic uint64_t lock_session; /* in which the last of them took its lock */
	struct keeping keeping;
	struct opens opens;
	_Atomic uint32_t unstored_nr; /* as write-behind counts */
	struct refusal_state refusal;

	struct catalog *catalog;          /* of its snapshots; NULL: it shows none */
	void (*free)(struct volume *vol); /* of one that borrows its handles, or NULL */
};

/* The kernel's size of a file lies from least to most, because it may have ignored an answer. */
struct kernel_size {
	uint64_t least;
	_Atomic uint64_t newest, most;
	uint64_t coming;              /* the largest size that a request is about to raise it to */
	uint64_t grown_ns, shrunk_ns; /* when newest or coming last changed */
	bool too_large;               /* the file has shrunk, and no answer has said so */
	bool is_inherited;            /* from an earlier dfuse */
	bool unchecked; /* the file has shrunk, and size_lower() has not seen the kernel follow */
	_Atomic uint32_t truncated_s; /* when it was last found shorter; 0: never */
};

#define SIZE_UNKNOWN UINT64_MAX /* most, after a takeover */

/* A name and its directory. */
struct dir_name {
	daos_obj_id_t parent;
	char text[];
};

/* vol, obj and the type in mode never change. The rest is under the node's lock, but a single
 * atomic field can be read without it. */
struct node {
	struct hnode by_id, by_name; /* under the locks of their shards */
	pthread_mutex_t lock;
	fuse_ino_t id;
	_Atomic uint64_t name_hash;    /* of the name that the kernel was last given; 0: none */
	_Atomic uint64_t cleared_name; /* the hash of a new one that needs no second id */
	struct dir_name *dir_name;     /* only for directories and hard links; may be NULL */
	struct volume *vol;
	dfs_obj_t *obj;        /* names the object; NULL in a volume without dfs */
	_Atomic uint64_t refs; /* lookups that the kernel has not forgotten, handles and callers */
	struct opened *_Atomic opened;
	struct saved_node *saved; /* may be NULL */
	_Atomic uint64_t told;    /* a digest of the attributes that the kernel was last given */
	_Atomic mode_t mode;
	_Atomic uid_t told_uid; /* the owner that the kernel was last given */
	bool unlinked;          /* the kernel has seen a name of it go */
	bool echo; /* directories: the kernel has dropped the attributes after a change here */
	_Atomic bool shared;        /* directories: the mount had no delegation at its last look */
	_Atomic bool stamping;      /* directories: a job will store the time */
	_Atomic bool unread;        /* this successor has yet to read the inode */
	_Atomic uint16_t name_slot; /* of the name that the kernel was last given */
	_Atomic bool name_lost;     /* a lookup has found that name gone */
	_Atomic bool has_moved;     /* a lookup has found it under another name than the last */
	_Atomic bool is_truncating; /* a truncation has arrived, and is no setter of the size yet */
	_Atomic bool paged;         /* the kernel may hold pages */
	_Atomic bool unrecorded;    /* some of them are unknown to pages/originals.c */
	bool has_mappable; /* some were loaded while a program could map them for writing */
	uint64_t
	    changed_ns; /* of the last change through this mount, or when caches were dropped */
	_Atomic uint64_t named_ns; /* when the kernel was last given a name for it */
	uint64_t direct_ns;        /* when a library last stopped writing it */
	union {
		struct { /* files: the data that the kernel's pages are of, and since when */
			uint64_t version, data_ns;
			_Atomic uint64_t generation;
			struct kernel_size size;
			uint32_t read_kib, read_version; /* as in struct il_file */
			uint64_t read_parts;
			_Atomic uint64_t
			    keep_ns; /* when its lock may be kept; 0: it has had none */
		};
		struct { /* directories: st_nlink, and the time stamp it goes with; 0: not known */
			uint64_t counted_ns;
			uint32_t nlink, counted_s;
			_Atomic uint64_t
			    stamped_ns; /* when a request last waited for its time to be stored */
			uint64_t
			    name_cached_ns; /* when the kernel last got time for a name in it */
			uint64_t file_cached_ns; /* the same for one that may be a file's */
			uint64_t moving_ns;      /* until then it gets none, because of a rename */
			bool renaming;           /* nor does it get any during one */
			uint8_t made_nr; /* files that were made in a row, the last at made_ns */
			uint64_t made_ns;
			uint64_t batch_ns; /* when a name last got the time of a batch, or 0 */
			_Atomic fuse_ino_t lost_from; /* with name_lost: the former parent */
		};
	};
};

enum loss { LOST_NOTHING, LOST_LOCKS, LOST_WRITES };

/* How the processes that have a handle are recognized. */
enum holder_by {
	BY_LOCKER,     /* the process that took the lock */
	BY_OPENER,     /* the one that opened the file for it, as a shell does for flock(1) */
	BY_DESCRIPTOR, /* the inode number, once a lock has outlasted the close of a descriptor */
	HOLDER_KEY_NR,
};

struct holder_key {
	struct list link; /* of the mount's holders, while the handle has locks or has lost them */
	struct handle *handle; /* NULL: not linked */
	uint64_t value;
};

/* What a handle holds in a session, or has lost with it (session.c). A change needs the mount's
 * lock and the node's, so either is enough to read it. */
struct holder {
	struct holder_key keys[HOLDER_KEY_NR];
	_Atomic uint64_t session; /* of its locks */
	uint64_t held_ns;         /* since when it has had some */
	_Atomic enum loss loss;
	int err;           /* of LOST_WRITES */
	_Atomic bool told; /* the log has said that its processes must close it */
	bool keeps;        /* it has locks, with or without a session */
};

struct admission {
	const struct handle *handle; /* that it names, if the mount has write-behind */
	uint64_t session;            /* that the request is bound to, or 0 */
	bool changes;
	bool only_lost; /* its pages are refused, and only programs that have lost locks map them */
	bool under_lock; /* it changes something under a lock, which must not end before it */
};

/* An open file, as the kernel's fh. */
struct handle {
	struct list link; /* of its node's handles */
	struct hnode of_mount;
	struct node *node;
	dfs_obj_t *obj;
	uint64_t fh;
	int flags;
	_Atomic enum { HANDLE_KERNEL, HANDLE_LIBRARY, HANDLE_DISOWNED } user;
	bool direct;               /* its reads and writes bypass the page cache */
	_Atomic bool has_o_direct; /* its open or one of its writes had that flag */
	_Atomic bool in_read;      /* the kernel has prepared a read() since its last lock */
	_Atomic bool opening;      /* no program has it yet */
	bool unclosed;             /* no descriptor of it has been closed yet */
	_Atomic bool closing;      /* nobody may pin it any more */
	bool delays;               /* it has created a file with write-behind */
	pid_t opener;              /* the thread */
	uid_t uid;                 /* who is charged for its writebacks; -1 after a takeover */
	uint64_t opened_ns;
	uint64_t ready_ns;   /* when its open had sent all notifications */
	uint64_t checked_ns; /* the strayed_ns of its file that its last lock has dealt with */
	_Atomic uint64_t flushed_ns; /* when a descriptor of it was last closed */
	uint32_t pin_nr;             /* requests that were answered early and still use it */
	uint32_t conflict_nr;        /* that of its file when it was opened, or last reported one */
	struct holder holder;
	struct dir_name *name; /* by which it was opened, if locks are stored; may be NULL */
	uint64_t read_ns;
	uint64_t least_size, least_size_ns; /* of the kernel, at its open or its last write */
	_Atomic uint32_t check_nr; /* how often the kernel has asked for attributes before a read */
};

struct cache_entry;

struct dfuse {
	struct shard ids[SHARD_NR], names[SHARD_NR]; /* the nodes */
	struct shard handles[SHARD_NR];
	struct dfuse_conf conf;
	struct fuse_session *session;
	uid_t uid;
	struct volume *home; /* that of the root */
	struct node *root;
	_Atomic bool root_known; /* the kernel has asked for its attributes, or was made to */
	/* What the kernel has offered: */
	bool kills_suid;    /* it says when set-user-id has to go */
	bool direct_maps;   /* handles without a page cache stay coherent with it */
	bool async_direct;  /* it sends asynchronous I/O in the background even without O_DIRECT */
	bool expires_names; /* it can drop a name without dropping what is mounted there */
	bool waits_for_pages;  /* a page counts as under writeback until dfuse has answered */
	bool may_map_ids;      /* this dfuse or an earlier one may have allowed id-mapped mounts */
	bool sees_callers;     /* the ids in requests are those of /proc */
	dev_t device;          /* of the mount; 0: dfuse does not know where that is */
	uint64_t alias_secret; /* see pages/alias.c */
	struct server *server;
	struct kernel_cache *kernel_cache;
	struct mappings *mappings;
	pthread_mutex_t lock; /* of all below */
	struct list volumes, lock_waiters;
	struct list due_times;                 /* see tend.c */
	struct list holders[HOLDER_BUCKET_NR]; /* by the values of their keys */
	_Atomic uint32_t holder_nr;
	_Atomic uint32_t inherited_nr;               /* holders with the key BY_DESCRIPTOR */
	_Atomic uint32_t lost_nr;                    /* handles that have lost something */
	uint32_t volume_nr;                          /* ever opened */
	_Atomic uint64_t requests[THREAD_SLOT_NR];   /* a thread, and when it last asked */
	_Atomic uint64_t contested_ns[NAME_SLOT_NR]; /* until when; see gone.c */
	_Atomic uint64_t mapping_ns; /* when a writable mapping last loaded or stored a page */
	_Atomic uint64_t plain_readers[THREAD_SLOT_NR]; /* see mapped_read.c */
	_Atomic int found_fds[THREAD_SLOT_NR];          /* see pages/lower.c */
	_Atomic uint32_t loss_nr;                       /* how often delayed changes were lost */
	uint64_t accesses_ns; /* when the access times of long-open files were last noted */
	_Atomic bool tending, tend_due, sweeping, sweep_due, renewing, renew_due;
	struct notifier notifier, relay, range_notifier;
	/* For call_in_thread(). They are separate, because one stalled writer can occupy all that
	 * wait for the lock of its inode, and may need any of the others. */
	struct notifier call_threads, inode_lock_threads, stat_threads, flush_thread;
	_Atomic uint32_t range_waiter_nr;
	struct bypass bypass;
	_Atomic enum leaving leaving;
	_Atomic uint32_t blocked_nr;       /* requests that wait for a lock */
	_Atomic uint32_t late_change_nr;   /* changes under locks whose programs no longer wait */
	_Atomic uint32_t unstored_lock_nr; /* files whose released locks the servers still have */
	_Atomic bool is_drained;           /* for a replacement, so it reads no further request */
	_Atomic uint32_t notice_nr;        /* notifications that are not sent yet */
	_Atomic bool resuming;             /* new nodes get the records of the predecessor */
	pid_t keeper;                      /* the lasting one, or 0 */
	int ready_fd; /* told once when the kernel has said hello; -1 = nobody waits */
};

static inline void
dfuse_lock(struct dfuse *d)
{
	pthread_mutex_lock(&d->lock);
}

static inline void
dfuse_unlock(struct dfuse *d)
{
	pthread_mutex_unlock(&d->lock);
}

static inline void
node_lock(struct node *n)
{
	pthread_mutex_lock(&n->lock);
}

static inline void
node_unlock(struct node *n)
{
	pthread_mutex_unlock(&n->lock);
}

/* Drop nr references, unless they are the last. Returns whether it has. */
static inline bool
refs_drop_unless_last(_Atomic uint64_t *refs, uint64_t nr)
{
	uint64_t old = *refs;

	while (old > nr)
		if (atomic_compare_exchange_weak(refs, &old, old - nr))
			return true;
	return false;
}

static inline struct dfuse *
dfuse_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

static inline fuse_ino_t
node_id(const struct node *n)
{
	return n->id;
}

/* The open file or directory, or NULL. */
void *fh_object(uint64_t fh);

static inline struct handle *
handle_of(const struct fuse_file_info *fi)
{
	return fh_object(fi->fh);
}

/* Has the inode any of these flags, as far as the mount knows? */
static inline bool
obj_has_flag(dfs_obj_t *obj, uint32_t flags)
{
	struct dfs_known known;

	dfs_obj_known(obj, &known);
	return (known.e.flags & flags) != 0;
}

/* May several direct writes of a file be under way at once? See open_amend(). */
static inline bool
has_parallel_writes(const struct dfuse *d)
{
	return !d->direct_maps || d->conf.parallel_writes;
}

/* False for a snapshot, and if the user has set cache times. */
static inline bool
others_may_write(const struct volume *vol)
{
	return vol->cache.coherent && vol->dfs != NULL && vol->dfs->epoch == 0;
}

/* Answer with what libdfs returned. ERESTART is the end of a mounted snapshot, which somebody
 * destroyed: no repetition helps. */
static inline void
reply_rc(fuse_req_t req, int rc)
{
	fuse_reply_err(req, rc == ERESTART ? ESTALE : rc);
}

/* --- node.c --- */

uint64_t dfuse_now_ns(void);
/* The present, as libdfs would store it in a file's times. */
struct timespec dfuse_file_time(void);
void node_table_init(struct dfuse *d);
void node_table_fini(struct dfuse *d);
/* The node of an object, with one more reference. It takes obj, which must only name the object. */
int node_get(struct volume *vol, dfs_obj_t *obj, struct node **ret_node);
/* The node that a request names, without a reference. NULL: there is none. */
struct node *node_of(struct dfuse *d, fuse_ino_t id);
/* The beginning of an answer that gives the kernel a reference. */
struct fuse_entry_param node_entry(struct node *n);
/* Make the node of a record. EEXIST: it has another. */
int node_resume(struct volume *vol, struct saved_node *s);
/* The one node of a volume without dfs. */
int node_of_frame(struct volume *vol, struct node **ret_node);
/* These give one more reference, or NULL. The name is the one that the kernel was last given. */
struct node *node_by_id(struct dfuse *d, fuse_ino_t id);
struct node *node_by_oid(struct volume *vol, daos_obj_id_t oid);
struct node *node_by_name(const struct node *dir, const char *name);
/* Record that a node gives up a name for which the kernel may still have an entry. */
void name_note_former(uint64_t hash);
/* Tell whether that may have happened to this name. */
bool name_may_be_former(const struct node *dir, const char *name);
/* Return the value of node.name_hash for this name. */
uint64_t name_hash(const struct node *dir, const char *name);
void node_ref(struct node *n);
void node_forget(struct node *n, uint64_t nr);
/* The kernel now knows n by this name; with dir NULL, by none. */
void node_named(struct node *n, const struct node *dir, const char *name);
/* The kernel no longer has this name. Returns whether it had. */
bool node_name_drop(const struct node *dir, const char *name);
/* The path within the container by which the kernel knows name in dir. False if that is unknown. */
bool node_path(struct node *dir, const char *name, char path[PATH_MAX]);
/* Count a user of n->opened, which also holds a reference. */
int node_open(struct node *n);
/* The same for a node that is open. */
void node_reopen_locked(struct node *n);
void node_close(struct node *n);
/* Call after a change through this mount, before it is acknowledged. */
void node_changed(struct node *n);
/* The same when write-behind has stored, or passed on, what earlier calls have changed. */
void node_stored(struct node *n);
/* What is cached of it may be old, but this mount has changed nothing. */
void node_outdated(struct node *n);
void node_outdated_locked(struct node *n);
/* The inode number shown to programs. */
ino_t node_ino(const struct node *n);
/* The kernel's id of the directory that n was last seen in, and the name there; 0 if it has none.
 */
fuse_ino_t node_parent_id(struct node *n, char name[DFS_MAX_NAME + 1]);

/* --- visit.c --- */

/* Call fn for each node or open file, with the node's lock. The caller may hold only the mount's
 * lock. One that comes or goes meanwhile may be left out. */
void nodes_visit(struct dfuse *d, void (*fn)(struct node *n, void *arg), void *arg);
void handles_visit(struct dfuse *d, void (*fn)(struct handle *h, void *arg), void *arg);

/* Nodes, each with a reference, for work that cannot be done under a lock. */
struct node_set {
	struct node **v;
	size_t nr, next;
	int rc; /* ENOMEM: some are missing */
};

void node_set_add(struct node_set *set, struct node *n);

/* --- volume.c: containers --- */

/* Connect to what the options name. err: one line when it fails. */
int volume_home(struct dfuse *d, char *err, size_t err_len);
void volume_put(struct volume *vol);
/* Return the container after vol, or with NULL the first, with a reference. It puts vol. */
struct volume *volume_next(struct dfuse *d, struct volume *vol);
/* A further volume of the predecessor, or NULL. */
struct volume *volume_resume(struct dfuse *d, struct saved_volume *s);
/* The node that a name in a volume without dfs leads to. */
int volume_lookup(struct volume *frame, const char *name, struct node **ret_node);
/* The root of the container that a directory links to. ENODATA: there is none to be had. */
int volume_follow(struct volume *vol, dfs_obj_t *dir, struct node **ret_node);
/* Under the lock: the connected pools and open containers. */
void volumes_count(struct dfuse *d, uint64_t *ret_pool_nr, uint64_t *ret_cont_nr);
int volume_space(struct volume *vol, const dfs_obj_t *obj, uid_t uid, struct dfs_space *ret_space);

/* --- export.c: file handles --- */

/* The kernel may make a handle of n. */
void export_note(const struct node *n);
/* Answer the lookup of ".", or with parent of "..". The id may be anything. */
void export_lookup(fuse_req_t req, fuse_ino_t id, bool parent);

/* --- cache.c --- */

/* WB_ON, WB_OFF, WB_ALL, or -1. */
int write_behind_parse(const char *text);
/* The same for an attribute or a running mount, which may have a former name of WB_ON. */
int write_behind_parse_stored(const char *text);
int cache_read(const struct dfuse_conf *conf, daos_handle_t coh, struct dfuse_cache *ret_cache,
	       char *err, size_t err_len);

/* --- handles.c: saved handles --- */

int handles_export(const struct volume *vol, FILE *f);
/* EPROTONOSUPPORT: the pool is below level 10. */
int handles_import(struct volume *vol, bool read_only, FILE *f);
int handles_dump(const struct volume *vol, const char *path, char *err, size_t err_len);
int handles_read(struct volume *vol, const char *path, bool read_only, char *err, size_t err_len);

/* --- serve.c: threads and jobs --- */

/* Serve the mounted session until it is unmounted or a signal ends it. */
int serve(struct dfuse *d);
void serve_end(struct dfuse *d);
bool serve_ending(const struct dfuse *d);
/* Run fn as a job that serves no request. It must end soon after serve_ending(). */
int job_start(void (*fn)(void *arg), void *arg);
/* The same for one that is not cancelled if it takes longer. */
int job_start_lasting(void (*fn)(void *arg), void *arg);
/* Wait for at most ns, or until job_wake() of that key on this thread. ECANCELED. */
int job_wait(const void *key, uint64_t ns);
/* The same for something that a job of any thread will end soon. */
int job_await(const void *key);
void job_wake(const void *key);
/* The same for a thread that runs no jobs: it passes job_worker() of the waiting job, which waits
 * for that key. */
void *job_worker(void);
void job_kick(void *worker);
/* Give such a thread its own table of descriptors, which has only those for job_kick() and the nr
 * further ones. False: it still shares the table. */
bool descriptors_unshare(const struct dfuse *d, const int *further, uint32_t nr);
/* Return the index of the running job's thread. */
uint32_t job_thread_idx(void);
/* Return the node in the header of the running request. It is valid until the answer. */
struct node *request_node(void);
/* Return the opcode of the running job's request, or 0 outside of one. */
uint32_t request_opcode(void);
/* The body of the running job's request, as the kernel sent it. */
const void *request_body(void);
/*
 * Keep the end of the running job's request, size bytes at data, until request_release(). The
 * caller may then write room bytes at data. NULL: the data is elsewhere, or has no such room.
 */
struct request_buffer *request_hold(const char *data, size_t size, size_t room);
void request_release(struct request_buffer *buffer);
uint64_t request_began_ns(void);
/* May the running request take one of the DFUSE_BACKGROUND_NR places? */
bool request_may_be_async(void);
/* Wait until all that the kernel has sent is read, and each writeback has called
 * writeback_arrived(). */
void writebacks_await(struct dfuse *d);
/* Has the kernel sent a request that has yet to begin, or to call writeback_arrived()? */
bool requests_are_arriving(const struct dfuse *d);
void writeback_arrived(void);
/* Tell whether the request may be one of several that the kernel sends at once for one write. Such
 * a request also calls writeback_arrived(). */
bool request_is_write_part(void);
/* Wait until the earlier ones for the same file have done that. */
int arrivals_await(struct dfuse *d);
/* What it has noted of its change, in this process or a predecessor. */
struct intent *request_intent(void);
bool request_is_repeated(void);
/* Serve a short request that a predecessor has read. */
void request_replay(const struct fuse_in_header *in);
/* The thread that has sent it; -1: one that dfuse cannot see. */
pid_t request_tid(void);
/* The result of caller_to_charge() for this request. */
uid_t request_charged_uid(void);
/* Is that a thread of dfuse? Only a mount that dfuse has made itself can tell. */
bool request_is_own(void);
/* What its answer lets the kernel keep (kernel_cache.h). */
struct cache_entry **request_cache_entries(void);
/* What session_admit() has found for the running request. NULL outside of one. */
struct admission *request_admission(void);
/* From here on the request must be finished, whoever waits. */
void request_insist(void);
/* Give the request so long from its start, even if its program has been killed. */
void request_grace(uint64_t ns);
/* While this is on, any signal to the program cancels the request's calls at once. */
void request_interruptible(bool on);
bool request_is_interrupted(void);

/* --- ending.c --- */

/* The mount is gone. End the process if it still waits for servers after a while, unless it has
 * delayed changes to store. */
void ending_watch(const struct dfuse *d);
/* Call before d is freed. */
void ending_unwatch(void);

/* --- kernel_features.c --- */

void init_amend(struct dfuse *d, const struct fuse_in_header *in, struct fuse_init_out *out);
void open_amend(const struct dfuse *d, const struct iovec *body);

/* --- caller.c --- */

/* For dfuse.sees_callers. */
bool callers_are_visible(const struct dfuse_conf *conf);
/* The id in /proc of a thread that the kernel has named, or 0. The functions below take these. */
static inline pid_t
caller_id(const struct dfuse *d, pid_t tid)
{
	return d->sees_callers && tid > 0 ? tid : 0;
}

/* Has the thread that waits for a request since began_ns been killed, or asked to end?
 * interrupted: the kernel has reported a signal. */
bool caller_has_left(pid_t tid, bool interrupted, uint64_t began_ns);
bool caller_is_gone(pid_t tid);
/* 1 or 0, and -1 if the groups of the requesting thread cannot be known. */
int caller_in_group(fuse_req_t req, gid_t gid);
/* False if the thread is asleep or gone. Its times in ticks are set if they are known. */
bool caller_may_run(pid_t tid, long *ret_user_ticks, long *ret_system_ticks);
/* The same for a thread of dfuse, by its id in dfuse's own PID namespace. */
bool own_thread_may_run(const struct dfuse *d, pid_t tid);
/* The id in /proc of the thread that calls this, or 0. */
pid_t own_thread_id(void);
/* Is the thread in a sleep that no signal ends, as for a lock of the kernel? */
bool thread_is_blocked(pid_t tid);
/* The process of a thread, and then its ancestors. Returns how many, or 0 if unknown. */
uint32_t caller_lineage(pid_t tid, pid_t ret_pids[LINEAGE_MAX]);
/* The inode numbers of the descriptors of a process, on any file system. They may be a second
 * old, and are valid until the next call. There are none before Linux 5.14. */
uint32_t caller_inodes(pid_t pid, const uint64_t **ret_inos);
/* The inode number and the position of a descriptor. */
bool caller_descriptor(pid_t tid, int fd, uint64_t *ret_ino, off_t *ret_position);
/* The system call in which a thread sleeps: its number, or one of these. */
enum { SYSCALL_UNKNOWN = -1, SYSCALL_RUNNING = -2 };
long caller_syscall(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR]);
/* Outside of jobs: the same, once the thread has begun to wait for its answer. */
long caller_syscall_await(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR]);
/* The same in a job. */
long caller_syscall_settled(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR]);
/* In a job: 1 if the thread is in ftruncate(), 0 if it is not, and -1 if that is unknown. */
int caller_in_ftruncate(pid_t tid);
/* One of the two paths of a rename, in the caller's memory. */
struct rename_name {
	int dir_fd;
	unsigned long address;
	bool may_exist;
};
/* Outside of jobs: 1 if the thread is in a rename, 0 if it is not, and -1 if that is unknown. */
int caller_rename_names(pid_t tid, struct rename_name ret_names[2]);
/* What a thread waits for that has sent a request for a lock. */
enum lock_call { CALL_UNKNOWN, CALL_RUNNING, CALL_OF_PROCESS, CALL_OF_DESCRIPTION };
enum lock_call caller_lock_call(pid_t tid);

/* --- session.c: what the mount holds, and what it has lost --- */

/* The keys that may have this value. */
static inline struct list *
holders_of(struct dfuse *d, uint64_t value)
{
	return &d->holders[value % HOLDER_BUCKET_NR];
}

/* The handle has locks in this session now, or with 0 none. It needs the mount's lock and the
 * node's, as holder_resume_locked() does. */
void holder_set_locked(struct handle *h, uint64_t session, pid_t pid);
/* The process pid has taken a lock that belongs to the open file description. */
void holder_add_opener(struct handle *h, pid_t pid);
/* A lock of the handle has outlasted the close of a descriptor. */
void holder_inherited(struct handle *h);
void holder_resume_locked(struct handle *h, const struct saved_handle *s);
/* Forget a handle that has left the tables. */
void holder_end(struct handle *h);
/* Return the session in which a lock of the volume was last taken, or 0 if no handle has any. */
uint64_t locks_session(struct volume *vol);
/* Has the session ended? Then the handles that held something in it fail from now on. ask: as in
 * dc_session_ended(). */
bool session_lost(struct volume *vol, uint64_t session, bool ask);
/* Delayed changes of the file are lost. Returns whether any handle fails from now on. */
bool writes_lost(struct node *n, int err);
/* Delayed changes are lost, so no program may go on under its locks. */
void locks_abandon(struct volume *vol);
/* One line for the log, and in the background also for syslog, because there may be no log. */
void user_tell(const struct dfuse *d, const char *text);
/* Notice that without a request. */
void sessions_maintain(struct dfuse *d);

/* --- admit.c: which requests may change what --- */

/* Before a request is served: returns its error, or binds its job to the session. */
int session_admit(struct dfuse *d, const struct fuse_in_header *in,
		  struct admission *ret_admission);
/* Before mapped pages of n are stored: returns their error, or binds the job as a says. */
int pages_admit(struct node *n, struct admission *a);
/* After storing them has failed: may it be repeated, because they did not need their session? */
bool pages_readmit(struct node *n, struct admission *a);

/* --- tend.c: what has to be done now and then --- */

/* A file was opened, or with sweep may have become an orphan. */
void tend_soon(struct dfuse *d, bool sweep);

/* Tell the servers of closed files. Returns whether some are left. */
bool closings_send(struct dfuse *d);
/* A name in the directory has changed. */
void tend_dir(struct node *dir);
/* Store now all times of directories that are still due. */
int dir_times_store(struct volume *vol);

/* --- gone.c: files that go during a system call --- */

/* The answer to a request that has found n gone: ESTALE if the kernel should repeat the call. */
int gone_error(struct node *n, int otherwise);
uint16_t name_slot(const char *name);
/* Returns ESTALE. Lookups of the name keep their files open from now on. */
int name_contest(struct dfuse *d, uint16_t slot);
bool name_is_contested(const struct dfuse *d, const char *name);
/* After such a lookup: wait until no call can need the file. */
void contested_hold(struct node *n);

/* --- delay.c: write-behind --- */

/* Call after the volume has its delegations. */
void behind_begin(struct volume *vol);
/* The session in which a file that is created with these flags has its writes delayed, or 0. */
uint64_t delay_wanted(struct node *dir, const char *name, int flags);
/* An open with these flags is about to empty the file. Delay its writes if that is possible. */
void delay_overwrite(struct node *n, dfs_obj_t *obj, int flags);
/* The error with which the handle has lost delayed writes, or 0. */
int delay_error(const struct handle *h);
void op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);

static inline int
delay_drain(struct node *n)
{
	return dfs_delay_flush(n->obj, DFS_FLUSH_DATA);
}

static inline int
delay_end(struct node *n)
{
	return dfs_delay_flush(n->obj, DFS_FLUSH_END);
}

/* --- delegation.c: dfuse as the host of the mount's delegations --- */

/* Call once the volume has its cache settings. */
void delegs_begin(struct volume *vol);

/* --- locks.c --- */

/* A process closes a descriptor; or with owner NULL, the handle ends. */
void locks_drop(struct handle *h, const uint64_t *owner);
void locks_free(struct locks *locks);
/* For a takeover, while no request runs. s NULL: the handle has lost locks that may still be
 * stored. */
int locks_save(const struct handle *h);
int lock_resume(struct handle *h, const struct saved_lock *s);
void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock);
void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock,
	      int sleep);
void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op);

/* --- ops_attr.c --- */

/* The attributes as the mount knows them. Returns how long the kernel may keep them, if the servers
 * were asked at asked_ns. */
double node_stat(struct node *n, uint64_t asked_ns, struct stat *ret_st);
/* Count a directory's subdirectories, if they may have changed. */
void node_count(struct node *n);
/* Drop the kernel's copy of the attributes. This never waits. */
void node_attrs_drop(struct node *n);
/* Get the attributes that the mount has, without a request. */
void node_stat_known(struct node *n, struct stat *st);
/* The same if they differ from what the mount knows. */
void node_attrs_check(struct node *n);
/* Read the inode again if the mount has last done so more than age_ms ago. Returns the mode. */
mode_t node_mode_within(struct node *n, uint32_t age_ms);
int node_kill_suid(fuse_req_t req, struct node *n);
void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
/* What a change of n gives if it has returned rc, which may say that n has gone meanwhile. */
int change_result(struct node *n, int rc);
void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		struct fuse_file_info *fi);
void op_statfs(fuse_req_t req, fuse_ino_t ino);

/* --- ops_name.c --- */

/* Describe n as name in dir to the kernel, which gets the caller's reference. */
void entry_fill(struct node *dir, const char *name, struct node *n, uint64_t asked_ns,
		struct fuse_entry_param *e);
/* Get the node of an object that the caller keeps. */
int node_of_obj(struct volume *vol, dfs_obj_t *obj, struct node **ret_node);
/* Create a name for the requesting user. Of the owner in what, only the umask counts. */
int node_make(fuse_req_t req, struct node *dir, const char *name, struct dfs_new *what,
	      struct node **ret_node, dfs_obj_t **ret_obj);
void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup);
void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);
void op_readlink(fuse_req_t req, fuse_ino_t ino);
void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name);
void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t newparent, const char *newname);
void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
	       struct fuse_file_info *fi);
void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
	       const char *newname, unsigned int flags);

/* --- ops_xattr.c --- */

void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size,
		 int flags);
void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);

/* --- ops_io.c --- */

/* Make a handle of an open object, which it takes, and put it into fi. */
int handle_open(fuse_req_t req, struct node *n, dfs_obj_t *obj, struct fuse_file_info *fi,
		bool delayed);
/* NULL: no memory. */
struct handle *handle_resume(struct node *n, const struct saved_handle *s);
void handle_release(struct handle *h);
/* Store what is delayed of the file. */
int handle_sync(struct handle *h);
/* For O_TRUNC. */
int node_truncate(struct node *n, dfs_obj_t *obj);
void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);
void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void op_copy_file_range(fuse_req_t req, fuse_ino_t ino_in, off_t off_in,
			struct fuse_file_info *fi_in, fuse_ino_t ino_out, off_t off_out,
			struct fuse_file_info *fi_out, size_t len, int flags);
void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
		  struct fuse_file_info *fi);
void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi);

/* --- ops_write.c --- */

/* Write on behalf of a mapping, past the page cache. */
int mapping_write(struct handle *h, char *data, size_t len, off_t off);
void op_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t off,
	      struct fuse_file_info *fi);

/* --- ops_dir.c --- */

/* NULL: no memory. */
struct listing *listing_create(struct node *dir);
/* listing NULL: no memory. Returns whether the kernel has got it. */
bool reply_opened_dir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, void *listing);
void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi);
void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

/* --- mount.c --- */

/* Connect, mount, serve until unmounted. err: one line when it fails. ready_fd as in struct dfuse.
 */
int dfuse_run(const struct dfuse_conf *conf, int ready_fd, char *err, size_t err_len);

/* --- usage.c --- */

/* Is this attribute a request about the whole mount, which any directory can answer? */
bool usage_is_of_mount(const char *name);

/* --- setgid.c --- */

/* The caller is about to set an access ACL. Returns an errno value. */
int setgid_clear(fuse_req_t req, struct node *n, bool for_acl);

#endif
