/*
 * Every remote procedure: opcode, who serves it, what its bodies are.
 *
 * Tag 0 of a rank is its system xstream (management service replicas, pool control); tags 1..n are
 * its targets 0..n-1. Control bodies are protobuf messages of the files in messages/;
 * object bodies use the compact codec of proto/object/obj_proto.h. Opcodes are
 * never reused. Each needs a row in senders.c.
 */
#ifndef PROTO_OPCODES_H
#define PROTO_OPCODES_H

enum proto_opc {
	/* management service: tag 0 of the replicas; not the leader: status -DER_NOTLEADER, body
	   Mgmt__LeaderHint */
	OPC_MS_JOIN = 0x0101,
	OPC_MS_HEARTBEAT,
	OPC_MS_SYSTEM_QUERY,
	OPC_MS_SYSTEM_STOP,
	OPC_MS_ATTACH_INFO,
	OPC_MS_SYSTEM_SET_ATTR,
	OPC_MS_SYSTEM_GET_ATTR,
	OPC_MS_CAUGHT_UP, /* a rank that was away has what it lacked */
	OPC_MS_RANK_DIED,
	OPC_MS_TARGET_ANEW, /* a target's part of a pool is lost, and to be fetched anew */
	OPC_MS_NODE_RENEW,  /* the lease of a client node */
	OPC_MS_NODE_HOLD,   /* which handles it holds */

	OPC_MS_SESSION_OPEN = 0x0110, /* proto/session.h */
	OPC_MS_SESSION_RENEW,
	OPC_MS_SESSION_FENCE,
	OPC_MS_CONT_SESSIONS, /* a target asks about the holders of rights */

	/* Release 750b0af9 knows no opcode from here up to OPC_MS_POOL_CREATE. */
	OPC_MS_STORAGE_ACCEPT = 0x0118,
	OPC_MS_STORAGE_MARK = 0x0119, /* a HeartbeatReq with only the rank and its storage */
	OPC_MS_UPGRADE = 0x0140,

	OPC_MS_TARGET_OUT = 0x0120,      /* the device of a target has failed, or works again */
	OPC_MS_ABSENCE_CONFIRM = 0x0124, /* a group is about to go on without a member */
	OPC_MS_CONT_WIDE = 0x0125, /* a class that would not survive a rack is about to be stored */
	OPC_MS_CONT_WEAKEN = 0x0126, /* may a target store a class below the default rd_fac? */

	OPC_MS_HEALTH = 0x0128,        /* health.proto */
	OPC_MS_SERVER_REPORT = 0x0129, /* likewise */

	OPC_MS_COPY_GET = 0x0138, /* recovery.proto */

	OPC_MS_RELAYED = 0x0170, /* relay.proto */

	OPC_MS_LOSS_RESET = 0x0136, /* proto/object/reset_defs.h */
	OPC_MS_LOSS_PARTED = 0x0137,

	OPC_MS_POOL_RESIZE = 0x0130,
	OPC_MS_SYSTEM_REMOVE = 0x0131,

	OPC_MS_USAGE_REPORT = 0x0150, /* quota.proto */
	OPC_MS_USAGE_QUERY,
	OPC_MS_QUOTA_SET,
	OPC_MS_CONT_HANDLES,

	OPC_MS_TOP = 0x0158, /* share.proto */
	OPC_MS_LIMITS,
	OPC_MS_EVICT_JOB,

	OPC_MS_CONT_LIST_KEPT = 0x015b, /* undelete.proto */
	OPC_MS_CONT_UNDELETE,
	OPC_MS_CONT_PURGE,
	OPC_MS_HISTORY_ADD, /* history.proto */
	OPC_MS_HISTORY_LIST,

	OPC_MS_KEYS_LIST = 0x0168,
	OPC_MS_KEYS_SET,

	OPC_MS_POOL_CREATE = 0x0181,
	OPC_MS_POOL_DESTROY,
	OPC_MS_POOL_LIST,
	OPC_MS_POOL_CONNECT,
	OPC_MS_POOL_DISCONNECT,
	OPC_MS_POOL_QUERY,
	OPC_MS_POOL_MAP_GET,
	OPC_MS_POOL_GET_PROP,
	OPC_MS_POOL_SET_PROP,
	OPC_MS_POOL_ATTR_SET,
	OPC_MS_POOL_ATTR_GET,
	OPC_MS_POOL_ATTR_LIST,
	OPC_MS_POOL_ATTR_DEL,
	OPC_MS_POOL_EVICT,
	OPC_MS_POOL_TARGETS, /* exclude, drain, reintegrate, extend */
	OPC_MS_SYSTEM_EXCLUDE,

	OPC_MS_POOL_RANK_SPACE = 0x01c1, /* the reply is that of OPC_ENG_POOL_QUERY */

	OPC_MS_CONT_CREATE = 0x0201,
	OPC_MS_CONT_DESTROY,
	OPC_MS_CONT_OPEN,
	OPC_MS_CONT_CLOSE,
	OPC_MS_CONT_QUERY,
	OPC_MS_CONT_LIST,
	OPC_MS_CONT_GET_PROP,
	OPC_MS_CONT_SET_PROP,
	OPC_MS_CONT_ATTR_SET,
	OPC_MS_CONT_ATTR_GET,
	OPC_MS_CONT_ATTR_LIST,
	OPC_MS_CONT_ATTR_DEL,
	OPC_MS_CONT_ALLOC_OIDS,
	OPC_MS_CONT_RENEW, /* a fresh capability for an open handle */
	OPC_MS_CONT_SNAP_CREATE = 0x0241,
	OPC_MS_CONT_SNAP_LIST = 0x0242,
	OPC_MS_CONT_SNAP_DESTROY = 0x0243,
	OPC_MS_CONT_CONF = 0x0244,
	OPC_MS_CONT_CLIENTS = 0x0245,  /* which clients of a container are alive */
	OPC_MS_CONT_ROLLBACK = 0x0246, /* proto/rollback.h */

	/* raft between replicas: tag 0; bodies of cluster/raft */
	OPC_RAFT_MSG = 0x0281,

	/* engine control: tag 0 of any rank */
	OPC_ENG_POOL_CREATE = 0x0301,
	OPC_ENG_POOL_DESTROY,
	OPC_ENG_POOL_QUERY,
	OPC_ENG_CONT_DESTROY,
	OPC_ENG_MAP_PUSH,
	OPC_ENG_STOP,
	OPC_ENG_PING,
	OPC_ENG_START_MS, /* become a management service replica */

	OPC_ENG_POOL_RESIZE = 0x0330,

	OPC_ENG_DEVICE = 0x0320, /* from its daos_server: detach or attach a device */

	OPC_ENG_COPY_DUE = 0x0338, /* recovery.proto */

	OPC_ENG_SNAP_HOLD = 0x0341, /* a step of taking a snapshot */
	OPC_ENG_SNAP_SET = 0x0342,  /* the snapshots of a container */

	/* 0x0348 is the search of release 9 for weaker objects, which no engine may answer. */
	OPC_ENG_WIDEST = 0x0349,

	OPC_ENG_RELAY = 0x03a0, /* from clients: relay.proto */

	OPC_ENG_REVOKE = 0x0351, /* Mgmt__Revocation */

	OPC_ENG_USAGE_DUE = 0x0378, /* quota.proto */
	OPC_ENG_OVERHEAD,

	OPC_ENG_TOP = 0x0388, /* share.proto */

	OPC_ENG_BENCH_START = 0x0368, /* bench.proto */
	OPC_ENG_BENCH_RESULT = 0x0369,

	/* probes: any tag of any rank */
	OPC_ENG_ECHO = 0x0361,     /* the reply is the request */
	OPC_ENG_VERSION = 0x0362,  /* the reply is text, as in 2.8.0 */
	OPC_ENG_TRANSFER = 0x0363, /* transfer.proto */

	/* monitoring (metrics.proto): tag 0 of any rank */
	OPC_ENG_METRICS = 0x0381,
	OPC_ENG_LOG_MASK = 0x0382,

	/* object I/O: tags of targets */
	OPC_OBJ_UPDATE = 0x0401,
	OPC_OBJ_FETCH,
	OPC_OBJ_PUNCH,
	OPC_OBJ_LIST,
	OPC_OBJ_QUERY_KEY,
	OPC_OBJ_GROUPS, /* enter groups of an object at its home group */
	OPC_OBJ_ANCHOR, /* struct obj_query: the position of its last key; reply OBJ_ANCHOR_BYTES */
	OPC_OBJ_AGGREGATE, /* struct obj_query: aggregate the container up to the head's epoch */
	/* 0x0409 was a request of release 9. */

	OPC_OBJ_PIPELINE = 0x0418, /* proto/pipeline/pipeline_proto.h */
	OPC_OBJ_LOCK = 0x0428,     /* proto/object/lock_proto.h */
	OPC_OBJ_RESERVE = 0x0424,  /* proto/object/reserve_proto.h */
	OPC_OBJ_DIFF = 0x0420,     /* proto/object/diff_proto.h */
	OPC_OBJ_DELEG = 0x0410,    /* proto/deleg_proto.h */

	OPC_OBJ_MULTI_GET = 0x0470, /* proto/object/multi_get.h */
	OPC_OBJ_MULTI_SIZE,         /* proto/object/multi_size.h */

	OPC_OBJ_SUMMARY = 0x0430, /* proto/object/wide_proto.h */
	OPC_OBJ_APPEND_LOCK,
	OPC_OBJ_SPREAD,
	OPC_OBJ_PIECE,  /* only leaders of release 10 send it, and it is refused */
	OPC_OBJ_STAGED, /* proto/object/window_proto.h */

	OPC_OBJ_EXECUTED = 0x0460, /* proto/object/executed.h */
	OPC_OBJ_RESET = 0x0468,    /* proto/object/reset_defs.h */

	/* between the members of a redundancy group (proto/object/dtx_proto.h): tags of targets */
	OPC_DTX_UPDATE = 0x0481,
	OPC_DTX_PUNCH,
	OPC_DTX_RESOLVE,
	OPC_DTX_STAGE, /* only leaders of release 10 send it, and it is refused */

	/* transactions (proto/object/tx_proto.h): tags of targets */
	OPC_TX_COMMIT = 0x0501, /* client to coordinator */
	OPC_TX_PREPARE,         /* coordinator to participant */
	OPC_DTX_END = 0x0500,   /* the range of these */

	/* what another member of the group has, asked without a capability: pool and container (16
	   bytes each), then */
	OPC_OBJ_COPY = 0x0581, /* struct obj_rw; reply struct obj_rw_rep */
	OPC_OBJ_COPY_LIST,     /* a key to begin behind (length, 4 bytes; 0: none), struct obj_list;
				  reply struct obj_list_rep */
	OPC_OBJ_FENCE, /* struct obj_query: nothing is undecided at the head's epoch, or comes there
			*/

	/* between the members of a group of an erasure-coded object (proto/object/ec_proto.h): tags
	   of targets */
	OPC_EC_READ = 0x05c1,
	OPC_EC_RELEASE,
	OPC_EC_FOLD,
	OPC_EC_HOLD,
	OPC_EC_AGREE,
	OPC_EC_GIVE,
	OPC_EC_VOID,
	OPC_EC_PIN,
	OPC_EC_HURRY,

	/* a target that catches up asks another (proto/object/catch_proto.h): tags of targets */
	OPC_CATCH = 0x0601,
	OPC_MOVE_OFFER, /* a source in a rebuild tells a future owner what to copy */
};

#endif
