/*
 * The part of the protocol between dfuse and the interception libraries (intercept.h) that serves
 * calls by name, such as stat() and unlink(). preload/names/README.md has the design. It has a
 * version of its own, so a library and a dfuse that differ only here still share the reads and
 * writes.
 */
#ifndef POSIX_INTERCEPT_NAMES_H
#define POSIX_INTERCEPT_NAMES_H

#include "client/dfs/core/helper_memory.h"
#include "posix/intercept.h"

enum {
	IL_NAMES_VERSION = 100 + SHARED_VERSION,
	IL_KEPT_NR = 1 << 17,
	IL_CREATOR_NR = 1 << 12,
	IL_DEPTH_MAX = 24,
	IL_DIRECTORY_MS = 1000, /* a library asks again for a directory after this time */
	/* A margin for the kernel's caches. The kernel starts the timeout of an answer only when
	 * the thread that has asked runs again. */
	IL_LATE_MS = 5000,
	IL_TAG_BITS = 24,
};

/* Requests by getxattr() on a directory. Before each, dfuse applies the libraries' changes to its
 * cache. */
#define IL_XATTR_NAMES     IL_XATTR "names"     /* struct il_names_info */
#define IL_XATTR_DIRECTORY IL_XATTR "directory" /* struct il_directory */
#define IL_XATTR_UNCACHE   IL_XATTR "uncache"   /* make the kernel drop its attributes */
#define IL_XATTR_DROP                                                                              \
	IL_XATTR "drop " /* + the name of a closed file: make the kernel drop it; gives the inode  \
			    number of the directory */
#define IL_XATTR_CLOSINGS IL_XATTR "closings" /* tell the servers of the closed files now */
#define IL_XATTR_FINISH   IL_XATTR "finish"   /* + IL_FINISH_FORMAT */

/* The arguments of IL_XATTR_FINISH: the id of a directory, the time of its change, and the id of a
 * file that has lost a name. */
#define IL_FINISH_FORMAT " %lx %lx %lx %lx %lx"

struct il_names_info {
	uint32_t version;
	int32_t shm_id;
	/* dfuse's clock; a library in another time namespace cannot use its deadlines. */
	uint64_t now_ms;
};

struct il_directory {
	uint64_t cookie; /* il_names.cookie */
	struct il_object object;
	daos_obj_id_t oid;
	uint32_t mode, uid, gid;
	bool may_change;  /* the mount is writable */
	bool stores_time; /* the request of a change also stores the directory's time */
	/* The directory and its ancestors, as far as delegations cover their entries. */
	uint32_t step_nr;
	struct il_step {
		daos_obj_id_t oid;
		uint32_t mode, uid;
		struct shared_proof proof;
	} steps[IL_DEPTH_MAX];
};

/* The shared memory. Only the mount's owner and root get it, and each dfuse process has its own. */
struct il_names {
	uint64_t cookie;
	uint32_t generation; /* as in il_shared, while this process serves the mount */
	/* Until then the kernel may cache what an earlier dfuse has given it. */
	uint64_t inherited_ms;
	/* Indexed by il_kept_idx(). The high bits of a word have the time until which the kernel
	 * may cache a name, or the attributes of a directory. The low bits have il_tag(), or 0 if
	 * several keys share the word. */
	_Atomic uint64_t kept[IL_KEPT_NR];
	_Atomic uint64_t creators[IL_CREATOR_NR]; /* see preload/names/create.c */
	struct dfs_shared dfs;
};

/* Return the clock of il_now_ms(), without wrapping around. */
static inline uint64_t
il_clock_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC_COARSE, &ts);
	return ns_of_time(ts) / MS_NS;
}

/* Return the index in il_names.kept for a key. Directories have words of their own, so that they do
 * not collide with the many names. */
static inline uint32_t
il_kept_idx(struct shared_key key)
{
	return (key.index << 1 | (key.check & 1)) % IL_KEPT_NR;
}

static inline uint64_t
il_tag(struct shared_key key)
{
	return key.check >> (64 - IL_TAG_BITS) | 1;
}

static inline uint64_t
il_kept_tag(uint64_t word)
{
	return word & ((1 << IL_TAG_BITS) - 1);
}

/* May the kernel answer for this key without asking dfuse? */
static inline bool
il_kernel_keeps(const struct il_names *names, struct shared_key key)
{
	const uint64_t word = names->kept[il_kept_idx(key)], now_ms = il_clock_ms();

	return now_ms < names->inherited_ms ||
	       (now_ms < word >> IL_TAG_BITS &&
		(il_kept_tag(word) == 0 || il_kept_tag(word) == il_tag(key)));
}

/* Guess whether the kernel does answer for this key, as it does just after a listing. */
static inline bool
il_kernel_answers(const struct il_names *names, struct shared_key key)
{
	const uint64_t word = names->kept[il_kept_idx(key)];

	return (il_kept_tag(word) == 0 || il_kept_tag(word) == il_tag(key)) &&
	       il_clock_ms() + IL_LATE_MS < word >> IL_TAG_BITS;
}

#endif
