/*
 * The state of a mount's write-behind, for ../behind and the log. A file's delay and buffers are
 * under the lock of its shard, and the grants and losses under behind.lock. Neither is held across
 * a call that waits, or one that takes another lock of libdfs.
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

/* Parts of grants, in a chain. NULL: none. */
struct room;

/* Writes of one file, and then changes of its attributes, that are stored together. */
struct buffer {
	struct list link; /* of its file, once it is sealed */
	struct delay *delay;
	uint64_t began_ns;
	struct room *room;
	off_t reserved_to; /* writes that continue the last range have room up to here */

	struct extents writes;
	struct request_buffer *held; /* their data is in this; NULL: it is the buffer's own */

	bool sets, ends; /* the attributes; the delay */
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
	size_t buffer_bytes;             /* the chunk size, if that is sensible */
	struct room *room;               /* for the inode */
	struct buffer *open;             /* it takes further changes */
	struct list sealed;              /* the oldest first */
	uint32_t sealed_nr;
	bool passing; /* a job is passing those to the log */
	bool seen;    /* their attributes have been read, although their calls have not returned */
	bool is_read; /* a program reads the file */
	uint32_t direct_nr; /* writes that bypass the log for speed, and have yet to set the size */
	uint32_t user_nr;   /* calls that have released the lock, and will go on */
	bool counted;       /* by the host */
	uint32_t job_nr;
	struct cached *home; /* whose delegation others recall, or NULL; changed by its users */
	uint64_t hidden_seq; /* no other client meets the file before the log has stored this */
	bool recalled;       /* a job is to end it */
	bool failed, ending, ended;
	uint64_t ending_ns;
	_Atomic uint64_t progress_ns; /* when the end began, or a buffer was last stored */
	uint64_t watched_ns;          /* when nobody wanted the file, for all the mount knew */
	bool written;
	uint64_t written_bytes, changed_ns;
	uint64_t set_ns; /* since when attributes have been waiting for the end, or 0 */
	struct stat st;  /* the size, the times, and the attributes that flags names */
	int flags;       /* DFS_SET_ATTR_*: what has been set */
};

/* What the log and the reports of losses need of the buffers in ../behind. */
struct buffer_ops {
	/* Without the lock: pass on what open files have delayed. */
	int (*pass)(struct behind *b);
	/* With the file's lock: drop all that the file delays. Returns whether there was anything.
	 */
	bool (*drop)(struct delay *dl);
	/* Make the delay end soon, because the delegation of its home is recalled. The caller holds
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
	bool ordered; /* it has the log: changes are stored in the order of their calls */
	_Atomic bool ending;
	struct delay_shard shards[DELAY_SHARD_NR];

	_Atomic uint32_t unstored_nr; /* as the host counts */
	_Atomic uint32_t delay_nr, job_nr;
	_Atomic size_t bytes;
	_Atomic uint64_t session; /* of the newest delay; those of earlier ones have failed */
	/* If it is ordered (../behind/buffer.c). The inodes are only compared. */
	struct dfs_inode *_Atomic owner;  /* the only file whose buffers outlast their calls */
	struct dfs_inode *_Atomic writer; /* of the last write, until it is closed */
	_Atomic uint32_t seen_nr;         /* files that later changes wait for, as for the owner */
	_Atomic int shared_nr;            /* writes for which the mount still counts as shared */

	pthread_mutex_t lock;
	struct htable grants;
	struct list all_grants;
	uint64_t grant_seq;
	bool tending;
	/* What the targets last said about some of the mount's users. */
	struct verdict {
		const struct obj_caller *caller;
		uint64_t until_ns;
		bool limited; /* the user has a limit of rates, and so may delay nothing */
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

/* The inode may have been freed. */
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

void behind_count(struct behind *b, int delta);
/* Return the session that the running job is bound to, or 0. */
uint64_t job_session(void);
/* Is the running job storing what a buffer has delayed? */
bool job_stores(const struct behind *b);
/* Has the session been fenced? It asks the service if the node may have been silent. The caller
 * must not hold the lock. */
bool session_is_fenced(const struct behind *b, uint64_t session);
/* Return the error for the running call, if a loss has come in between. */
int call_refusal(const struct behind *b);
/* May the running call be delayed? It takes no lock of libdfs. */
bool call_may_delay(const struct behind *b);
/* Must a direct change call behind_settle() first? */
bool behind_is_ahead(const dfs_t *dfs);
/* Pass on what open files have delayed. Call it before a change of another kind. */
int behind_pass(dfs_t *dfs);

/* --- grant.c; without the lock --- */

/* Add room for one update to *room. False: the servers grant none. In a pool that lacks the
 * feature: the pool or a quota is nearly full. bytes are those of its values, and with inserts it
 * adds a name. If room is NULL, it only checks. */
bool room_take(struct behind *b, uint64_t session, daos_obj_id_t oid, const daos_key_t *dkey,
	       size_t bytes, bool inserts, struct room **room);
bool room_take_slot(struct behind *b, uint64_t session, daos_obj_id_t oid, const char *name,
		    size_t bytes, bool inserts, struct room **room);
/* Was room refused because the running call's user has a limit of rates? */
bool caller_is_limited(struct behind *b);
/* Move all of *from to *to. It needs no lock of its own. */
void room_move(struct room **to, struct room **from);
void room_put(struct behind *b, struct room *first);

/* --- loss.c; without the lock --- */

/* One loss, of any number of changes. */
struct losing {
	struct behind *behind;
	int err;
	uint32_t name_nr;
};

void loss_of_file(struct losing *l, daos_obj_id_t oid, bool born);
/* Report that a delayed change of a name is lost. dir may be NULL. */
void loss_of_name(struct losing *l, struct dfs_inode *dir, const char *name);
void loss_of_inode(struct losing *l, struct dfs_inode *inode);
void loss_end(struct losing *l);
/* Return the error of an inode's lost changes, until a call takes it. b may be NULL. */
int loss_get(struct behind *b, daos_obj_id_t oid, bool takes);

#endif
