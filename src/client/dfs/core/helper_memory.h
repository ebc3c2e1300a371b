/*
 * The memory that a mount shares with its helpers (../delegation/helper/README.md). A helper is a
 * process with an interception library. It reads the mount's cached entries here, and announces its
 * own changes of names. The mount then follows those: it applies them to its cache. The functions
 * here need no libdfs, so a process can read cached names without connecting to anything.
 */
#ifndef CLIENT_DFS_CORE_HELPER_MEMORY_H
#define CLIENT_DFS_CORE_HELPER_MEMORY_H

#include "client/dfs/dfs_types.h"

enum {
	SHARED_VERSION = 2, /* of this layout, which includes struct dfs_entry */
	SHARED_CHANGE_NR = 1024,
	SHARED_LEASE_NR = 1 << 14,
	SHARED_TICKET_NR = 1 << 15,
	SHARED_OPEN_NR = 1 << 16,
	SHARED_NAME_NR = 1 << 16,
	SHARED_LEASE_MS = 1000, /* no published lease is longer */
};

/* Two hashes of a name in a directory. With the name "", they stand for the object itself. */
struct shared_key {
	uint64_t index;
	uint64_t check; /* it is odd for the object itself */
};

/* What stat() shows of a small file. For a directory, only the first three fields are set. */
struct shared_attrs {
	daos_obj_id_t oid;
	uint64_t serial;
	uint32_t mode, uid, gid, size, block_bytes;
	uint32_t atime_until_s; /* monotonic: the mount may then have to read the access time */
	struct timespec atime, mtime, ctime;
};

/* The state of a struct shared_name is its seq modulo SEQ_STEP. seq only grows. */
enum { SEQ_EMPTY, SEQ_WRITING, SEQ_VALID, SEQ_STEP = 4 };

/* An entry of the mount's cache. Only the mount writes it. */
struct shared_name {
	_Alignas(64) _Atomic uint32_t seq;
	uint64_t lease; /* shared_key.index of the delegation that covers the entry */
	struct shared_key key;
	struct shared_attrs attrs;
};

/* A proof that an entry has not changed since it was read. */
struct shared_proof {
	uint64_t index, lease;
	uint32_t seq;
};

enum shared_state { SHARED_FREE, SHARED_BEGUN, SHARED_ENDED, SHARED_IN_DOUBT };
enum shared_outcome { OUTCOME_SAME, OUTCOME_ABSENT, OUTCOME_PRESENT };

/* One call of a helper that changes one or two entries. */
struct shared_change {
	pthread_mutex_t owner;  /* robust; the helper holds it until the call has ended */
	_Atomic uint32_t state; /* only the mount sets SHARED_FREE */
	/* The values of dfs_shared.event_nr at its beginning and end. */
	uint64_t begun_nr, ended_nr;
	uint32_t nr;
	bool of_files; /* none of the names is that of a directory, before or afterwards */
	struct shared_slot {
		daos_obj_id_t dir;
		uint8_t outcome;
		uint64_t time_ns; /* the directory's time after the change, or 0 */
		uint64_t born_ns; /* monotonic: when the helper began to create it, or 0 */
		struct dfs_entry e;
		char name[DFS_MAX_NAME + 1];
	} slots[2];
};

struct dfs_shared {
	_Atomic uint64_t holder; /* the session of the mount's delegations, or 0 */
	/* The mount has applied all that was posted up to this posted_nr. */
	_Atomic uint64_t followed_nr;
	/* Helpers write these, so they share no cache line with what every stat() reads. */
	_Alignas(64) _Atomic uint64_t posted_nr; /* how often a change has got a new state */
	_Atomic uint64_t event_nr;               /* orders the beginnings and ends of the changes */
	_Atomic uint32_t next_idx;
	/* A bit for each of `changes` with a new state. */
	_Atomic uint64_t posted[SHARED_CHANGE_NR / 64];
	/* These tables are indexed by shared_key.index. A collision only sends a call to the
	 * mount. */
	_Alignas(64) _Atomic uint64_t leases[SHARED_LEASE_NR]; /* half of the index, and the end */
	/* posted_nr when a change of the name last began. */
	_Atomic uint64_t tickets[SHARED_TICKET_NR];
	_Atomic uint32_t open_nr[SHARED_OPEN_NR]; /* the mount's open files, by id and by name */
	struct shared_change changes[SHARED_CHANGE_NR];
	struct shared_name names[SHARED_NAME_NR];
};

static inline uint64_t
shared_mix(uint64_t hash, uint64_t word, uint64_t factor)
{
	hash = (hash ^ word) * factor;
	return hash ^ hash >> 29;
}

static inline struct shared_key
shared_key_of(daos_obj_id_t dir, const char *name)
{
	const uint64_t first = 0x9e3779b97f4a7c15ULL, second = 0xff51afd7ed558ccdULL;
	const bool itself = name[0] == '\0';
	struct shared_key key = {shared_mix(shared_mix(1, dir.lo, first), dir.hi, first),
				 shared_mix(shared_mix(2, dir.hi, second), dir.lo, second)};

	do {
		key.index = shared_mix(key.index, (uint8_t)*name, first);
		key.check = shared_mix(key.check, (uint8_t)*name, second);
	} while (*name++ != '\0');
	key.check = (key.check & ~1ULL) | itself;
	return key;
}

/* Does the mount hold this delegation? now_ms is the monotonic clock, which may wrap around. */
static inline bool
shared_lease_holds(const struct dfs_shared *s, uint64_t lease, uint32_t now_ms)
{
	const uint64_t word = s->leases[lease % SHARED_LEASE_NR];

	return word != 0 && word >> 32 == lease >> 32 &&
	       (uint32_t)word - now_ms - 1 < SHARED_LEASE_MS;
}

/* Is the proof still valid? The entry's seq is checked last, because the mount withdraws the entry
 * before it advances followed_nr or the lease. */
static inline bool
shared_proof_holds(const struct dfs_shared *s, const struct shared_proof *p, uint32_t now_ms)
{
	return s->tickets[p->index % SHARED_TICKET_NR] <= s->followed_nr &&
	       shared_lease_holds(s, p->lease, now_ms) &&
	       s->names[p->index % SHARED_NAME_NR].seq == p->seq;
}

/* Read an entry from the mount's cache. False: no delegation covers it, or it is not published. */
static inline bool
shared_name_read(const struct dfs_shared *s, struct shared_key key, uint32_t now_ms,
		 struct shared_attrs *ret_attrs, struct shared_proof *ret_proof)
{
	const struct shared_name *name = &s->names[key.index % SHARED_NAME_NR];
	const uint32_t seq = name->seq;

	if (seq % SEQ_STEP != SEQ_VALID || name->key.index != key.index ||
	    name->key.check != key.check)
		return false;
	*ret_attrs = name->attrs;
	*ret_proof = (struct shared_proof){.index = key.index, .lease = name->lease, .seq = seq};
	atomic_thread_fence(memory_order_acquire);
	return shared_proof_holds(s, ret_proof, now_ms);
}

/* May the mount have the file of this key open? */
static inline bool
shared_is_open(const struct dfs_shared *s, struct shared_key key)
{
	return s->open_nr[key.index % SHARED_OPEN_NR] != 0;
}

/* Raise a word that several processes write to at least this value. */
static inline void
shared_raise(_Atomic uint64_t *word, uint64_t value)
{
	uint64_t old = *word;

	while (old < value && !atomic_compare_exchange_weak(word, &old, value))
		;
}

/* Give a change a new state, and make the mount notice that. Returns the new posted_nr. */
static inline uint64_t
shared_post(struct dfs_shared *s, struct shared_change *c, enum shared_state state)
{
	const size_t idx = c - s->changes;

	*(state == SHARED_BEGUN ? &c->begun_nr : &c->ended_nr) = ++s->event_nr;
	c->state = state;
	s->posted[idx / 64] |= 1ULL << idx % 64;
	return ++s->posted_nr;
}

/* Take the mutex of a change, unless a living thread has it. */
static inline bool
shared_change_lock(struct shared_change *c)
{
	const int rc = pthread_mutex_trylock(&c->owner);

	return rc == 0 || (rc == EOWNERDEAD && pthread_mutex_consistent(&c->owner) == 0);
}

#endif
