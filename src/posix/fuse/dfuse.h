/*
 * dfuse: POSIX containers as a mounted file system, on libfuse's low-level API and libdfs.
 *
 * Each request runs as a job of libdaos (serve/), so code here reads as if it blocked,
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
#include "base/time_units.h"
#include "client/dfs/delayed/host.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/export/export.h"
#include "client/dfs/core/space.h"
#include "client/dfs/delegation/host.h"
#include "client/lib/append_hold.h"
#include "posix/fuse/bypass/bypass.h"
#include "posix/fuse/kernel/kernel.h"
#include "posix/fuse/names/notify.h"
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

struct cache_entry;
struct handle;
struct node;
struct volume;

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
	_Atomic int found_fds[THREAD_SLOT_NR];          /* see pages/size/lower.c */
	_Atomic uint32_t loss_nr;                       /* how often delayed changes were lost */
	uint64_t accesses_ns; /* when the access times of long-open files were last noted */
	_Atomic bool tending, tend_due, sweeping, sweep_due, renewing, renew_due, checking;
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

/* May several direct writes of a file be under way at once? See open_amend(). */
static inline bool
has_parallel_writes(const struct dfuse *d)
{
	return !d->direct_maps || d->conf.parallel_writes;
}

/* Answer with what libdfs returned. ERESTART is the end of a mounted snapshot, which somebody
 * destroyed: no repetition helps. */
static inline void
reply_rc(fuse_req_t req, int rc)
{
	fuse_reply_err(req, rc == ERESTART ? ESTALE : rc);
}

/* --- node.c --- */

/* The present, as libdfs would store it in a file's times. */
struct timespec dfuse_file_time(void);

/* --- cache.c --- */

/* WB_ON, WB_OFF, WB_ALL, or -1. */
int write_behind_parse(const char *text);
/* The same for an attribute or a running mount, which may have a former name of WB_ON. */
int write_behind_parse_stored(const char *text);
int cache_read(const struct dfuse_conf *conf, daos_handle_t coh, struct dfuse_cache *ret_cache,
	       char *err, size_t err_len);

/* --- ending.c --- */

/* The mount is gone. End the process if it still waits for servers after a while, unless it has
 * delayed changes to store. */
void ending_watch(const struct dfuse *d);
/* Call before d is freed. */
void ending_unwatch(void);

/* --- kernel_features.c --- */

void init_amend(struct dfuse *d, const struct fuse_in_header *in, struct fuse_init_out *out);
void open_amend(const struct dfuse *d, const struct iovec *body);

/* --- mount.c --- */

/* Create a mount without a container and without a session. NULL: no memory. */
struct dfuse *dfuse_create(const struct dfuse_conf *conf, int ready_fd);
/* Set dfuse.session, which has no device yet. It stays NULL after a failure. */
void session_create(struct dfuse *d);
/* Connect, mount, serve until unmounted. err: one line when it fails. ready_fd as in struct dfuse.
 */
int dfuse_run(const struct dfuse_conf *conf, int ready_fd, char *err, size_t err_len);

/* --- usage.c --- */

/* Is this attribute a request about the whole mount, which any directory can answer? */
bool usage_is_of_mount(const char *name);

#endif
