/* The stored locks of a file (client/dfs/FORMAT.md): what libdfs and the targets both know. */
#ifndef PROTO_LOCK_DEFS_H
#define PROTO_LOCK_DEFS_H

#include <assert.h>
#include <endian.h>
#include <stdint.h>

#include <daos_types.h>

#include "base/hash.h"

#define LOCK_INODE_AKEY   "DFS_INODE"
#define LOCK_RECORDS_AKEY "DFS_LOCKS"

enum {
	LOCK_INODE_BYTES = 128,
	LOCK_INODE_OID_OFF = 4,
	LOCK_INODE_FLAGS_OFF = 88,
	LOCK_INODE_FLAG = 1 << 4,      /* the entry may have locks */
	LOCK_INODE_ELSEWHERE = 3 << 6, /* the entry only points to the inode, which is elsewhere */

	LOCKS_MAX = 16384,
	LOCK_RECORDS_MAX = 4 * LOCKS_MAX, /* a release can split a lock */
	/* The limits for a holder that may not write, or has no space: */
	READER_LOCKS_MAX = 1024, /* on one file */
	/* On one file, counting all holders' locks. */
	READERS_LOCKS_MAX = LOCKS_MAX - READER_LOCKS_MAX,
	READER_TARGET_LOCKS_MAX = 65536, /* on one target */
};

enum lock_flags {
	LOCK_F_EXCLUSIVE = 1,
	LOCK_F_FLOCK = 2,
	LOCK_F_CLOSING = 4,
	LOCK_F_KEPT = 8, /* held in advance; its mount gives it back when another one wants it */
};

/* One lock on the bytes from `first` to `last`. It is stored and sent in little-endian order. */
struct lock_record {
	uint64_t session, mount;
	uint64_t first, last;
	uint32_t pid, flags;
};
static_assert(sizeof(struct lock_record) == 40, "format");

static inline bool
lock_same_holder(const struct lock_record *a, const struct lock_record *b)
{
	return a->session == b->session && a->mount == b->mount;
}

static inline bool
lock_is_kept(const struct lock_record *r)
{
	return r != NULL && (le32toh(r->flags) & LOCK_F_KEPT) != 0;
}

static inline bool
lock_conflict(const struct lock_record *a, const struct lock_record *b)
{
	return !lock_same_holder(a, b) && (le32toh(a->flags ^ b->flags) & LOCK_F_FLOCK) == 0 &&
	       (le32toh(a->flags | b->flags) & LOCK_F_EXCLUSIVE) != 0 &&
	       le64toh(a->first) <= le64toh(b->last) && le64toh(b->first) <= le64toh(a->last);
}

/* Return the hash of a lock. The digest of a holder's locks is the sum of these. */
static inline uint64_t
lock_digest(const struct lock_record *r)
{
	return hash_combine(hash_combine(le64toh(r->first) + 1, le64toh(r->last)),
			    le32toh(r->flags));
}

enum lock_op {
	LOCK_OP_TAKE,    /* replace the holder's locks, unless `wanted` conflicts with another's */
	LOCK_OP_RELEASE, /* replace them in any case */
	LOCK_OP_WAIT,    /* wait until it is the holder's turn to take `wanted` */
	LOCK_OP_RECALL,  /* wait while only kept locks are in the way of `wanted` */
	LOCK_OP_WATCH,   /* wait until the holder has to give its kept lock back (LOCK_HELD) */
	LOCK_OP_NR,
};

struct lock_req {
	uint8_t op;
	daos_obj_id_t file;
	struct lock_record wanted; /* it always names the holder */
	uint64_t digest;           /* of the locks that are to be replaced */
	uint64_t fenced;           /* a session whose locks are removed too, or 0 */
	uint32_t waited_ms;        /* for LOCK_OP_WAIT: the wait so far, which orders the queue */
	uint32_t record_nr;
	const struct lock_record *records;
};

enum lock_result {
	LOCK_DONE,
	LOCK_HELD,      /* `other` is in the way, and its session was alive a moment ago */
	LOCK_HELD_ASK,  /* the same, but the caller has to find out whether it is alive */
	LOCK_DIFFERENT, /* the holder's stored locks have another digest */
	LOCK_TOO_MANY,  /* the file has too many locks, or this target too many waiters */
	LOCK_RESULT_NR,
};

struct lock_rep {
	uint8_t result;
	uint64_t digest;
	struct lock_record other;
};

#endif
