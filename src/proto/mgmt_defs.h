/* Numbers used inside control messages. */
#ifndef PROTO_MGMT_DEFS_H
#define PROTO_MGMT_DEFS_H

#include <stdint.h>

#include "proto/leases.h"

/* Of a pool on one target; the store addresses no more. */
#define MS_SCM_MAX  (1ull << 40)
#define MS_NVME_MAX (512ull << 40)

enum sys_rank_state { /* of a rank in the system, as shown by dmg */
		      SYS_ST_UNKNOWN = 0,
		      SYS_ST_AWAIT_FORMAT = 1,
		      SYS_ST_STARTING = 2,
		      SYS_ST_READY = 3,
		      SYS_ST_JOINED = 4,
		      SYS_ST_STOPPING = 5,
		      SYS_ST_STOPPED = 6,
		      SYS_ST_EXCLUDED = 7,
		      SYS_ST_ERRORED = 8,
		      SYS_ST_UNRESPONSIVE = 9,
		      SYS_ST_ADMIN_EXCLUDED = 10,
		      SYS_ST_REMOVED = 11, /* for good; only pool maps still name it */
};
enum pool_state {
	POOL_ST_CREATING = 0,
	POOL_ST_READY = 1,
	POOL_ST_DESTROYING = 2,
	POOL_ST_TARGETS_EXCLUDED = 3,
};
enum target_state { /* of a target in a pool map */
		    TGT_ST_NEW = 1,
		    TGT_ST_UP = 2,
		    TGT_ST_UPIN = 4,
		    TGT_ST_DOWN = 8,
		    TGT_ST_DOWNOUT = 16,
		    TGT_ST_DRAIN = 32,
};
/* Which shards placement gives a target. Stored. */
enum target_role {
	TGT_ROLE_IN = 0,
	TGT_ROLE_EXCLUDED = 1, /* only those of classes without redundancy */
	TGT_ROLE_OUT = 2,      /* none any more */
	TGT_ROLE_NEW = 3,      /* none yet */
	TGT_ROLE_PARTIAL = 4,  /* only those that their groups cannot do without */
};
/* What the targets of a pool do for its rebuild (server/rebuild/README.md). Stored. */
enum move_phase {
	MOVE_NONE = 0,
	MOVE_PURGE = 1,  /* delete shards that the layout has elsewhere */
	MOVE_COPY = 2,   /* fetch the shards that the goal has here */
	MOVE_SWITCH = 3, /* the same, while the groups that move take no requests */
	MOVE_WAIT = 4,   /* nothing: a target is missing, or the rebuild was stopped */
};
/* In dae_reserv of an entry that an administrator has put into a container's ACL. Stored. */
enum { ACE_BY_ADMIN = 1 };
enum targets_op { /* of a PoolTargetsReq. Stored. */
		  TARGETS_EXCLUDE = 1,
		  TARGETS_DRAIN = 2,
		  TARGETS_REINTEGRATE = 3,
		  TARGETS_EXTEND = 4,
		  TARGETS_REPLACE = 5, /* shards that cannot be opened may be formatted */
		  TARGETS_REBUILD_START = 6,
		  TARGETS_REBUILD_STOP = 7,
		  TARGETS_RELEASE = 8,     /* drained ranks give their space back */
		  TARGETS_ACCEPT_LOSS = 9, /* level 11: pending exclusions become final */
};
/* What an engine is to do with storage that is older than what its rank has had. */
enum outdated_verdict {
	OUTDATED_WAIT = 0,
	OUTDATED_DISCARD = 1, /* everything with redundancy; the pool maps say that it lacks that */
	OUTDATED_SPARE = 3,   /* discard, except the shards that the last recorded loss needs */
};
enum { CEILING_AHEAD_MS = 600 }; /* an engine's epoch ceiling, when it is stored */
enum { REBUILD_DELAY_DEFAULT_S = 60, REBUILD_DELAY_MAX_S = 30 * 86400 };
enum prop_kind { PROP_KIND_NUM = 1, PROP_KIND_STR = 2, PROP_KIND_BLOB = 3 };
/* What a property that is an ACL does to the one that is there. */
enum acl_how {
	ACL_REPLACE, /* as any property */
	ACL_UPDATE,  /* its entries are added, or replace those of the same principals */
	ACL_REMOVE,  /* the entries of its principals go */
};
enum agent_method {
	AGENT_ATTACH_INFO = 1,
	AGENT_CREDENTIAL = 2,
	AGENT_HOLD = 3,
	/* Get the offer under a key, unless it is of the given handle. -DER_AGAIN: another process
	 * is connecting. -DER_NONEXIST: the caller connects, and then makes an offer. */
	AGENT_SHARE_FIND = 20,
	AGENT_SHARE_OFFER = 21, /* the caller becomes the handle's only user */
	AGENT_SHARE_ENTER = 22, /* it becomes one more user; this fails if none is left */
	/* 0: it was the last user. -DER_NONEXIST: the others have died. -DER_BUSY: they go on.
	 * The key is the node of the caller's hold. -DER_NO_HDL: this agent has other holds. */
	AGENT_SHARE_LEAVE = 23,
};
enum {
	SHARE_OPEN_MS = 3000,  /* the others wait so long for the first process */
	SHARE_LIFE_MS = 60000, /* of an offer, whose pool map grows old */
	SHARE_HEAD_BYTES =
	    32, /* an offer has both handles' uuids, and then the exported pool handle */
	SHARE_OFFER_MAX = 124 << 10,
};

/* Leases of client nodes. */
enum {
	NODE_LEASE_DEFAULT_S = 300,
	NODE_LEASE_MIN_S = 2,
	NODE_LEASE_MAX_S = 7 * 86400,
	NODE_HANDLES_PAGE = 2048, /* handles in one message */
};

/* While the system has this attribute, a rebuild waits at least ROLLING_RESTART_S for a rank. */
#define ROLLING_RESTART_ATTR "rolling_restart"
enum { ROLLING_RESTART_S = 600 };

enum { UNREACHED_MAX = 16 }; /* in one heartbeat, which must stay smaller than a frame */

#define MGMT_RANK_NONE UINT32_MAX
/* From the first step of taking a snapshot the leader records it within this, or not at all. */
#define SNAP_TAKE_MS 15000

/* An element of JoinReq.unopened. */
struct mgmt_unopened {
	uint8_t pool[16];
	uint8_t index[2]; /* of the target, the low byte first */
};

#endif
