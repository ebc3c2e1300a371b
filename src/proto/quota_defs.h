/*
 * The constants of the messages about usage and quotas (quota.proto), and helpers for their
 * amounts.
 */
#ifndef PROTO_QUOTA_DEFS_H
#define PROTO_QUOTA_DEFS_H

#include <stdint.h>

#include "proto/mgmt_defs.h"
#include "proto/quota.pb-c.h"

/* What a limit applies to. These numbers are stored. */
enum quota_kind {
	QUOTA_CONTAINER = 1,
	QUOTA_PROJECT = 2,
	QUOTA_USER = 3,
	QUOTA_GROUP = 4,
	QUOTA_DEFAULT_USER = 5, /* for every user who has no limit of that unit */
};

/* What a quota limits. */
enum quota_unit { QUOTA_BYTES, QUOTA_FILES, QUOTA_UNIT_NR };

#define QUOTA_UNLIMITED UINT64_MAX
#define QUOTA_MAX       (1ull << 62)

enum {
	QUOTA_NAME_MAX = 1024,
	QUOTA_LIMIT_NR_MAX = 16384,  /* of one pool's owners, or of one container's projects */
	QUOTA_USER_LEASE_MS = 30000, /* how long a client may remember a user's project */
	HANDLE_JOB_MAX = 64,
	ROUND_TERM_SHIFT = 40, /* a round's number has the leader's term from this bit on */
};

static inline const char *
quota_kind_name(uint32_t kind)
{
	static const char *const names[] = {"unknown", "container", "directory",
					    "user",    "group",     "default"};

	return names[kind <= QUOTA_DEFAULT_USER ? kind : 0];
}

/* Tell whether a target's data counts as usage. It does not if the target has left the layout and
 * serves nothing. */
static inline bool
quota_target_counts(uint32_t role, uint32_t state)
{
	return role == TGT_ROLE_IN ||
	       ((role == TGT_ROLE_EXCLUDED || role == TGT_ROLE_PARTIAL) && state != TGT_ST_DOWN);
}

/* Return the bytes or files of an amount, or 0 if it is NULL. */
static inline uint64_t
quota_amount_get(const Quota__Amount *amount, enum quota_unit unit)
{
	return amount == NULL ? 0 : unit == QUOTA_BYTES ? amount->bytes : amount->files;
}

static inline Quota__Amount *
quota_amount_set(Quota__Amount *amount, const uint64_t of[QUOTA_UNIT_NR])
{
	quota__amount__init(amount);
	amount->bytes = of[QUOTA_BYTES];
	amount->files = of[QUOTA_FILES];
	return amount;
}

#endif
