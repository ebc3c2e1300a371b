/*
 * Superblock: what an engine must know of itself before it can ask anybody. Belongs to the system
 * xstream.
 */
#ifndef SERVER_ENGINE_SUPERBLOCK_H
#define SERVER_ENGINE_SUPERBLOCK_H

#include <stdint.h>
#include <uuid/uuid.h>

#include "net/rpc/rpc.h"
#include "runtime/co.h"
#include "store/dev/dev.h"

enum {
	SB_POOL_MAX = 1024,
	SB_URI_MAX = 16,
	SB_MARK_MAX = 16,
	SB_NAME_MAX = 64,
};
#define SB_DEV_NAME "engine.sb"
#define STAMPS_FILE "engine.stamps" /* Rec.Stamps, sealed */

struct sb_pool { /* sizes per target */
	uuid_t uuid;
	uint64_t scm_bytes;
	uint64_t nvme_bytes;
	uint32_t data_thresh;
};
struct sb_mark {
	uint32_t rank;
	uint64_t mark;
};
struct sb_stamp { /* of a pool's shard (server/pool/pool_stamp.c) */
	uuid_t pool;
	uint32_t target;
	uint64_t stamp;
	bool filed; /* it is in STAMPS_FILE, and left out here */
};
struct superblock {
	/* content */
	uuid_t uuid;        /* identity of this storage */
	uuid_t system_uuid; /* null before the first join */
	char system_name[SB_NAME_MAX];
	uint32_t rank; /* MGMT_RANK_NONE before the first join */
	uint32_t target_nr;
	uint64_t epoch_ceiling; /* no epoch above it was ever given out */
	struct sb_pool *pools;
	uint32_t pool_nr;
	char uris[SB_URI_MAX][RPC_URI_MAX]; /* replicas of the management service */
	uint32_t uri_nr;
	uint64_t features; /* of the system (proto/feature.h) */
	/* stored only with SB_HAS_MARKS (marks.c) */
	uint64_t whole_to;                 /* as in Mgmt.JoinReq; 0: it follows from the ceiling */
	uint64_t recorded;                 /* as in Mgmt.StorageReport */
	uint64_t changed;                  /* the first ceiling after a user's last write */
	struct sb_mark marks[SB_MARK_MAX]; /* of the ranks with a replica */
	uint32_t mark_nr;
	struct sb_stamp *stamps; /* by pool and target */
	uint32_t stamp_nr;
	/* state */
	struct dev *dev;
	uint64_t seq;
	bool pools_doubtful; /* when opened: the newest state may be lost, with a pool in it */
	bool was_closed;     /* when opened: it had SB_CLOSED */
	bool closing;        /* it is written with SB_CLOSED */
	uint32_t pool_cap;
	struct co_mutex lock; /* held during a write */
};

/*
 * Load, or make a new one: *ret_new. The caller fills a new one and writes it. -DER_CSUM: neither
 * copy is readable; -DER_DF_INCOMPT: written by a later version.
 */
int co_fn sb_open(struct dev_dir *dir, struct xs *xs, struct superblock **ret_sb, bool *ret_new);
/* Durable in both slots on return. After an error this state or the one before is stored. */
[[nodiscard]] int co_fn sb_write(struct superblock *sb);
void sb_close(struct superblock *sb); /* NULL is fine */

/* Copy the marks into two arrays, as messages have them, and return their number. */
uint32_t sb_marks_list(const struct superblock *sb, uint32_t ranks[SB_MARK_MAX],
		       uint64_t marks[SB_MARK_MAX]);

struct sb_pool *sb_pool_find(struct superblock *sb, const uuid_t uuid);
/* In memory only. -DER_EXIST, -DER_NOSPACE. */
int sb_pool_add(struct superblock *sb, const struct sb_pool *pool);
void sb_pool_del(struct superblock *sb, const uuid_t uuid);
/* In memory only. A stamp for a pool that is not there is ignored. -DER_NOMEM. */
int sb_stamp_set(struct superblock *sb, const struct sb_stamp *stamp);
/* In such an array; NULL when there is none. */
struct sb_stamp *sb_stamp_find(struct sb_stamp *all, uint32_t nr, const uuid_t pool,
			       uint32_t target);
/* Replace the list; true when it changed. Addresses that are too long are left out. */
bool sb_set_uris(struct superblock *sb, char *const *uris, size_t nr);

#endif
