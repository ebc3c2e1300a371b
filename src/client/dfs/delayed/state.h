/*
 * The state of a mount's write-behind (../behind/README.md). The buffers in ../behind share it with
 * the log of delayed changes in ../delegation. The terms are:
 *
 * - The host is the program that runs the mount and its background jobs, such as dfuse (host.h).
 * - A delay is the period in which a new file's changes are buffered, and the struct for that file.
 * - A buffer is open while it accepts changes. It is then sealed, and waits to be stored.
 * - A grant is space that the servers have reserved for the mount. Room is a change's share of it.
 * - A loss is the failure to store changes whose calls have already returned.
 *
 * The lock of a file's shard guards its delay and buffers. behind.lock guards the grants and
 * losses. Neither is held across a call that waits, or one that takes another lock of libdfs.
 */
#ifndef CLIENT_DFS_DELAYED_STATE_H
#define CLIENT_DFS_DELAYED_STATE_H

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/list.h"
#include "client/dfs/delayed/host.h"
#include "client/dfs/entry/inode_table.h"
#include "client/dfs/stream/extents.h"
#include "client/lib/delegation.h"

/* A linked list of reservations, each from one grant. NULL is the empty list. */
struct room;

/* Writes of one file, and then changes of its attributes, that are stored together. */
struct buffer {
	struct list link; /* in delay->sealed */
	struct delay *delay;
	uint64_t began_ns;
	struct room *room;
	off_t reserved_to; /* writes that continue the last range have room up to here */

	struct extents writes;
	struct request_buffer *held; /* the host's memory with the data; NULL: it was copied */

	bool sets; /* storing the buffer also sets the attributes */
	bool ends; /* it is the last buffer, and ends the delay */
	/* The file when the buffer was sealed: */
	struct stat st;
	int flags;
};

/* A new file whose changes are delayed. Its last job frees it, when it has ended. */
struct delay {
	struct behind *behind;
	struct delay_shard *shard;
	struct list link;
	daos_obj_id_t oid;
	struct dfs_inode *inode;
	dfs_obj_t *obj;
	uint64_t session;
	const struct obj_caller *caller; /* who wrote last, and is charged; may be NULL */
	size_t buffer_bytes;             /* the capacity of a buffer; usually the chunk size */
	struct room *room;               /* for the inode */
	struct buffer *open;             /* the open buffer, or NULL */
	struct list sealed;              /* the oldest first */
	uint32_t sealed_nr;
	bool passing; /* a job is moving the sealed buffers to the log */
	bool seen;    /* a program has seen attributes from calls that have not returned yet */
	bool is_read; /* a program reads the file */
	uint32_t direct_nr; /* writes that bypass the log for speed, and have yet to set the size */
	uint32_t user_nr;   /* calls that still use the delay, but have dropped the lock */
	bool counted;       /* it has unstored changes, and counts in behind->unstored_nr */
	uint32_t job_nr;
	/* The delegation that other clients recall to end the delay, or NULL. A call that counts in
	 * user_nr may change this field without the lock. */
	struct cached *home;
	uint64_t hidden_seq; /* the file is invisible until the log is stored up to here */
	bool recalled;       /* a job has been started to end the delay */
	bool failed, ending, ended;
	uint64_t ending_ns;
	_Atomic uint64_t progress_ns; /* when the end began, or a buffer was last stored */
	uint64_t watched_ns;          /* when the mount last found no reason to end the delay */
	bool written;
	uint64_t written_bytes, changed_ns;
	uint64_t set_ns; /* when attributes were set that are still unstored, or 0 */
	struct stat st;  /* the size, the times, and the attributes that flags names */
	int flags;       /* DFS_SET_ATTR_*: what has been set */
};

/* Callbacks into ../behind, for the log and for loss.c, which are in lower layers. */
struct buffer_ops {
	/* Without the lock: move the buffered changes of open files to the log. */
	int (*pass)(struct behind *b);
	/* With the file's lock: discard its delayed changes. Returns whether it had any. */
	bool (*drop)(struct delay *dl);
	/* Make the delay end soon, because dl->home has been recalled. The caller holds
	 * the lock of the delegations, but not that of write-behind. */
	void (*recalled)(struct delay *dl);
};

enum { LOG_BATCH_BYTES = 3 << 20 }; /* so that a batch fits the credit of net/rpc/rpc_credit.h */
enum { VERDICT_NR = 64, DELAY_SHARD_NR = 256 };

struct delay_shard {
	_Alignas(64) pthread_mutex_t lock;
	struct behind *behind;
	struct list delays;
};

struct behind {
	dfs_t *dfs;
	const struct buffer_ops *buffers;
	const struct dfs_behind_host *ops;
	void *host;
	bool ordered; /* the mode is `all`: the log stores changes in the order of their calls */
	_Atomic bool ending;
	struct delay_shard shards[DELAY_SHARD_NR];

	_Atomic uint32_t unstored_nr; /* 0: all changes are stored; see behind_count() */
	_Atomic uint32_t delay_nr, job_nr;
	_Atomic size_t bytes;
	_Atomic uint64_t session; /* of the newest delay; those of earlier ones have failed */
	/* Only for an ordered mount (../behind/buffer.c). These pointers hold no references. */
	struct dfs_inode *_Atomic owner;  /* the only file whose buffers outlast their calls */
	struct dfs_inode *_Atomic writer; /* of the last write, until it is closed */
	_Atomic uint32_t seen_nr;         /* delays with `seen` set; later changes wait for them */
	/* Above 0 while several files are being written in turn. Each further write to the same
	 * file counts it down. */
	_Atomic int shared_nr;

	pthread_mutex_t lock;
	struct htable grants;
	struct list all_grants;
	uint64_t grant_seq;
	bool tending; /* the job that maintains the grants is running */
	/* A cache of the targets' answers to whether a user has a rate limit. */
	struct verdict {
		const struct obj_caller *caller;
		uint64_t until_ns;
		bool limited; /* such a user's changes are never delayed */
	} verdicts[VERDICT_NR];
	struct htable losses;
	struct list losses_by_age;
	_Atomic bool has_lost;
};

static inline void
behind_lock(struct behind *b)
{
	pthread_mutex_lock(&b->lock);
}

static inline void
behind_unlock(struct behind *b)
{
	pthread_mutex_unlock(&b->lock);
}

/* This only hashes the address, so the inode may have been freed. */
static inline struct delay_shard *
delay_shard(struct behind *b, const struct dfs_inode *inode)
{
	return &b->shards[hash_u64((uintptr_t)inode) % DELAY_SHARD_NR];
}

static inline void
delays_lock(struct delay_shard *s)
{
	pthread_mutex_lock(&s->lock);
}

static inline void
delays_unlock(struct delay_shard *s)
{
	pthread_mutex_unlock(&s->lock);
}

/* Wait until key is woken or the time has passed. The caller holds the lock, which is released
 * meanwhile. */
static inline int
delays_wait(struct delay_shard *s, const void *key, uint64_t ns)
{
	int rc;

	delays_unlock(s);
	rc = s->behind->ops->wait(key, ns);
	delays_lock(s);
	return rc;
}

/* --- calls.c --- */

/* Add delta to b->unstored_nr, and to the host's copy of that count. */
void behind_count(struct behind *b, int delta);
/* Return the session that the running job is bound to, or 0. */
uint64_t job_session(void);
/* Is the running job storing what a buffer has delayed? */
bool job_stores(const struct behind *b);
/* Has the session been fenced? It asks the service if the node may have been silent. The caller
 * must not hold the lock. */
bool session_is_fenced(const struct behind *b, uint64_t session);
/* Return the error with which the running call must fail because of an earlier loss, or 0. */
int call_refusal(const struct behind *b);
/* May the running call be delayed? It takes no lock of libdfs. */
bool call_may_delay(const struct behind *b);
/* Must a direct change call behind_settle() first? */
bool behind_is_ahead(const dfs_t *dfs);
/* Move the buffered changes of open files to the log. Call it before any other change, so that the
 * log keeps the order of the calls. */
int behind_pass(dfs_t *dfs);

/* --- grant.c; without the lock --- */

/* Reserve space for one update, and add it to *room. bytes is the size of the update's values, and
 * inserts tells whether it adds a name. If room is NULL, it only checks. Returns false if the
 * servers grant no space or, in a pool without grants, if the pool or a quota is nearly full. */
bool room_take(struct behind *b, uint64_t session, daos_obj_id_t oid, const daos_key_t *dkey,
	       size_t bytes, bool inserts, struct room **room);
/* The same, with a name as the dkey. */
bool room_take_slot(struct behind *b, uint64_t session, daos_obj_id_t oid, const char *name,
		    size_t bytes, bool inserts, struct room **room);
/* Was room refused because the running call's user has a rate limit? */
bool caller_is_limited(struct behind *b);
/* Move all of *from to *to. It needs no lock of its own. */
void room_move(struct room **to, struct room **from);
void room_put(struct behind *b, struct room *first);

/* --- loss.c; without the lock --- */

/* The report of one loss. Call loss_of_*() for each lost change, and then loss_end(). */
struct losing {
	struct behind *behind;
	int err;
	uint32_t name_nr;
};

/* Report that a file's delayed changes are lost. born: they include its creation. */
void loss_of_file(struct losing *l, daos_obj_id_t oid, bool born);
/* Report that a delayed change of a name is lost. dir may be NULL. */
void loss_of_name(struct losing *l, struct dfs_inode *dir, const char *name);
void loss_of_inode(struct losing *l, struct dfs_inode *inode);
void loss_end(struct losing *l);
/* Return the unreported error of an inode's lost changes, or 0. With takes, it then counts as
 * reported. b may be NULL. */
int loss_get(struct behind *b, daos_obj_id_t oid, bool takes);

#endif
