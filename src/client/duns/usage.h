/* What the commands for mounts, such as `daos filesystem query`, ask of dfuse by getxattr(). */
#ifndef CLIENT_DUNS_USAGE_H
#define CLIENT_DUNS_USAGE_H

#include <stdint.h>

#define USAGE_XATTR       "system.daos.usage."
#define USAGE_XATTR_EVICT USAGE_XATTR "evict" /* the kernel drops what it has of the path */
#define USAGE_XATTR_END   USAGE_XATTR "end"   /* dfuse unmounts and ends, if open_nr is 0 */
/* Accept the losses of delayed changes. The value has the counts from before. */
#define USAGE_XATTR_ACCEPT USAGE_XATTR "accept"
/* Its value is the command that accepts the losses, and then the lost paths. Each ends with a 0. */
#define USAGE_XATTR_LOST     USAGE_XATTR "lost"
#define USAGE_ACCEPT_COMMAND "daos filesystem accept-loss"
/* USAGE_XATTR may also be followed by an inode number, or by 0. That request, and those above that
 * name no other value, return this struct. */
struct dfuse_usage {
	uint64_t pool_nr, cont_nr, inode_nr, open_nr;
	uint64_t resident;    /* 1 if dfuse knows that inode */
	uint64_t loss_nr;     /* how often delayed changes were lost */
	uint64_t refusing_nr; /* containers that refuse changes because of a loss */
};

#define USAGE_XATTR_CALLS USAGE_XATTR "calls" /* its value is a struct dfuse_calls */
enum call_kind {
	CALL_LOOKUP,
	CALL_STAT,
	CALL_OPEN,
	CALL_CLOSE,
	CALL_READ,
	CALL_WRITE,
	CALL_SYNC,
	CALL_CREATE,
	CALL_REMOVE,
	CALL_RENAME,
	CALL_LIST,
	CALL_SETATTR,
	CALL_XATTR,
	CALL_LOCK,
	CALL_OTHER,
	CALL_KIND_NR
};
struct dfuse_call {
	uint64_t nr, bytes, ns;
	uint64_t cached_nr; /* answered without asking a server */
};
/* A dfuse of release 10 does not tell it. */
enum usage_delay : uint64_t { DELAYS_UNKNOWN, DELAYS_NOTHING, DELAYS_WRITES, DELAYS_ALL };
/* Sums since the process began to serve. Calls that overlap each count their whole time. */
struct dfuse_calls {
	uint64_t id; /* identifies that process */
	uint64_t age_ns;
	uint64_t recall_ns, limit_ns, absence_ns; /* as in struct dc_waits */
	struct dfuse_call of[CALL_KIND_NR];
	uint64_t small_write_ns; /* of the small writes whose programs have not asked for O_SYNC */
	enum usage_delay delay;  /* the mount's write-behind */
};

#endif
