/*
 * State of the management service: what every replica holds in memory, changed only by applying
 * commands of the log in order. Pure: no clock, no randomness, no I/O; the same commands give the
 * same state and the same snapshot bytes on every replica.
 */
#ifndef MGMT_STATE_H
#define MGMT_STATE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <uuid/uuid.h>

#include <daos_prop.h>

#include "base/htable.h"
#include "base/list.h"
#include "cluster/map/absence.h"
#include "proto/deleg_defs.h"
#include "proto/security/capability.h"
#include "proto/feature.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "cluster/map/rule.h"
#include "cluster/map/seat.h"
#include "server/mgmt/state/pools/move.h"
#include "server/mgmt/state/pools/target.h"

enum ms_cmd_kind { /* part of the log's format: never reused */
		   MS_CMD_INIT = 1,
		   MS_CMD_JOIN = 2,
		   MS_CMD_RANK_STATE = 3,
		   MS_CMD_REPLICA_ADD = 4,
		   MS_CMD_REPLICA_DEL = 5,
		   MS_CMD_SYS_ATTR_SET = 6,
		   MS_CMD_SYS_CHANGED = 7,
		   MS_CMD_RANK_DOWN = 8,
		   MS_CMD_CAUGHT_UP = 9,
		   MS_CMD_TARGET_ANEW = 10,
		   MS_CMD_SYS_UPGRADE = 11,
		   MS_CMD_TARGET_FAILED = 16,
		   MS_CMD_TARGETS_LEAVE = 17,
		   MS_CMD_MOVE_STEP = 18,

		   MS_CMD_TARGET_OUT = 90,
		   MS_CMD_TARGET_BACK = 91,
		   MS_CMD_ABSENCE_CONFIRM = 95,
		   MS_CMD_CONT_WIDE = 96,
		   MS_CMD_LOSS_RESET = 156,
		   MS_CMD_LOSS_PROGRAMS = 157,
		   MS_CMD_LOSS_PARTED = 158,

		   MS_CMD_POOL_BEGIN = 20,
		   MS_CMD_POOL_READY = 21,
		   MS_CMD_POOL_FAILED = 22,
		   MS_CMD_POOL_DESTROY = 23,
		   MS_CMD_POOL_REAPED = 24,
		   MS_CMD_POOL_CONNECT = 25,
		   MS_CMD_POOL_DISCONNECT = 26,
		   MS_CMD_POOL_EVICT = 27,
		   MS_CMD_POOL_PROP_SET = 28,
		   MS_CMD_POOL_ATTR_SET = 29,
		   MS_CMD_POOL_ATTR_DEL = 30,
		   MS_CMD_POOL_TARGETS = 31,
		   MS_CMD_POOL_UPGRADE = 32,

		   MS_CMD_CONT_CREATE = 40,
		   MS_CMD_CONT_DESTROY = 41,
		   MS_CMD_CONT_REAPED = 42,
		   MS_CMD_CONT_FORGET = 43,
		   MS_CMD_CONT_OPEN = 44,
		   MS_CMD_CONT_CLOSE = 45,
		   MS_CMD_CONT_PROP_SET = 46,
		   MS_CMD_CONT_ATTR_SET = 47,
		   MS_CMD_CONT_ATTR_DEL = 48,
		   MS_CMD_CONT_ALLOC_OIDS = 49,
		   MS_CMD_CONT_UNDELETE = 220,
		   MS_CMD_CONT_PURGE = 221,
		   MS_CMD_CONT_WEAKEN = 50,
		   MS_CMD_CONT_RESTORE = 51,
		   MS_CMD_CONT_RD_FAC_FIX = 52,
		   MS_CMD_CONT_ROLLBACK = 53,

		   MS_CMD_HISTORY_ADD = 222,

		   MS_CMD_KEY_USED = 230,
		   MS_CMD_KEYS_SET = 231,
		   MS_CMD_SYS_KEY_CHANGED = 232,

		   MS_CMD_NODE_HOLD = 60,
		   MS_CMD_NODE_EXPIRE = 61,
		   MS_CMD_ORPHANS_CLOSE = 62,

		   MS_CMD_SESSION_OPEN = 70,
		   MS_CMD_SESSION_FENCE = 71,
		   MS_CMD_FENCE_CONFIRMED = 72,
		   MS_CMD_SESSIONS_END = 73,
		   MS_CMD_ENDED_FORGET = 74,
		   MS_CMD_SESSION_IDLE = 75,

		   MS_CMD_POOL_RESIZE = 110,
		   MS_CMD_RANK_REMOVE = 111,
		   MS_CMD_STORAGE_MARKS = 80,
		   MS_CMD_STORAGE_OUTDATED = 81,
		   MS_CMD_STORAGE_ACCEPT = 82,

		   MS_CMD_QUOTA_SET = 190,

		   MS_CMD_CONT_SNAP_CREATE = 140,
		   MS_CMD_CONT_SNAP_DESTROY = 141,
		   MS_CMD_CONT_SNAP_SCHEDULED = 215,
};

enum {
	ST_SESSION_MAX = 16384,              /* clients whose results are remembered */
	ST_SESSION_LIFE_MS = 60 * 60 * 1000, /* since their last command */
	ST_RESULT_MAX = 1024,                /* of one client */
	ST_ATTR_NAME_MAX = 511,
	ST_ATTR_VALUE_MAX = 32 << 10, /* an answer must fit into a message */
	ST_ATTRS_BYTES_MAX = 256 << 10,
	ST_SNAP_MAX = 2048, /* of one container: engines get them in one message */
};

/* Packed protobuf bytes. */
struct blob {
	uint8_t *data;
	size_t len;
};

/* Pointers to things that begin with a uuid, sorted by it. */
struct uvec {
	void **v;
	uint32_t nr;
	uint32_t cap;
};

/* Declare `var` and point it to each of them. */
#define uvec_for_each(var, type, vec)                                                              \
	for (uint32_t var##_idx_ = 0, var##_once_ = 1; var##_once_; var##_once_ = 0)               \
		for (type * var; var##_idx_ < (vec)->nr && (var = (vec)->v[var##_idx_], true);     \
		     var##_idx_++)

/* What was decided about a rank's storage. They hold until its next mark. Stored. */
enum mark_flags {
	MARK_DISCARDING = 1,   /* it is outdated, and its engine may have begun to discard it */
	MARK_ACCEPTED = 2,     /* it may join although it is outdated */
	MARK_MAY_BE_NEWER = 4, /* it may join although it knows of a later state of the service */
	MARK_SPARING = 8,      /* with MARK_DISCARDING: except what the other ranks may not have */
	MARK_UNSEEN = 16, /* as MARK_MAY_BE_NEWER, unless it contradicts the recovery's witness */
};

/* A mark that the last recovery has found. Every rank that has run in the same history after that
 * epoch knows it. */
struct st_witness {
	uint32_t rank;
	uint64_t mark, after;
};

struct st_rank {
	uint32_t rank;
	uuid_t uuid; /* of its storage */
	char *uri;
	char *fault_domain;
	char *control_addr;
	uint32_t target_nr;
	uint32_t state; /* enum sys_rank_state */
	uint64_t incarnation;
	uint64_t scm_total;
	uint64_t nvme_total;
	uint64_t raft_id; /* 0: no replica here */
	uint64_t mark;    /* storage with a lower epoch ceiling is outdated (leader/marks.c) */
	uint32_t mark_flags;
	uint64_t diverged_at; /* not 0: from this epoch on, its storage is of another history */
	uint64_t parted_at;   /* not 0: users have written in that history, above this epoch */
	bool handed_over;     /* it is down, and had no delegations when it stopped; not stored */
};

/* The quotas of a pool's owners, or of a container and its projects (records/limits.h). */
struct st_limits {
	struct st_limit *v; /* by kind, and then by name or project */
	uint32_t nr, cap;
	uint32_t last_project;
	uint64_t version; /* as in Quota.Limits */
};

/* Bytes of the metadata tier and of the bulk tier. */
struct tiers {
	uint64_t scm, nvme;
};

struct st_pool {
	uuid_t uuid; /* first: uvec */
	struct hnode label_node;
	bool labeled; /* in the table of labels */
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	uint32_t state;    /* enum pool_state */
	struct tiers size; /* of each target */
	uint32_t map_version;
	uint64_t features;   /* that are enabled (proto/feature.h) */
	uint64_t changed_at; /* sys_version of the last change of its map */
	/* When targets may last have lost delegations. It is not stored, so a replica that has
	 * loaded a snapshot knows only a later time. */
	uint64_t unsettled_ms;
	uint64_t revoked_at; /* as changed_at, of the last revocation of all capabilities in it */
	struct st_target *targets; /* by id, and then their gaps; planning may move them */
	uint32_t target_nr;
	uint32_t gap_nr;
	struct map_rule *rules;
	uint32_t rule_nr;
	struct map_seats seats, next_seats; /* state_seats.h */
	uint32_t seats_changes;             /* counts the changes of those; not stored */
	bool rows_by_node;                  /* as in Mgmt.PoolMap */
	bool keeps_placement; /* it was converted, and its seats do not change until its upgrade */
	uint32_t target_id_next;
	struct st_move move;
	uint32_t *ranks; /* ascending */
	uint32_t rank_nr;
	uint32_t *pending; /* destroying: ranks that may still have it, ascending */
	uint32_t pending_nr;
	struct blob props;    /* Mgmt.PropGetRep, by type */
	struct blob attrs;    /* Mgmt.AttrRep, by name */
	uuid_t create_client; /* the command that created it: a repetition of it joins in */
	uint64_t create_seq;
	struct uvec conts;
	struct htable cont_labels;
	struct st_limits limits;
	struct list handles; /* st_handle.link of pool handles */
	uint32_t handle_nr;
	uint64_t connect_nr, cont_open_nr, cont_destroy_nr; /* for metrics; not stored */
};

/* Recovery treats a gap like a target, so it looks at the records of both. */
static inline uint32_t
st_record_nr(const struct st_pool *pool)
{
	return pool->target_nr + pool->gap_nr;
}

static inline struct st_target *
st_records_end(const struct st_pool *pool)
{
	return pool->targets + st_record_nr(pool);
}

struct st_snap {
	uint64_t epoch;
	char *name;     /* "": none */
	char *taker;    /* its user; NULL: a schedule, or it is from before level 10 */
	bool scheduled; /* a schedule has taken it, and may remove it */
};

struct st_cont {
	uuid_t uuid; /* first: uvec */
	struct st_pool *pool;
	struct hnode label_node;
	bool labeled;
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	struct blob props;
	struct blob attrs;
	struct blob losses;    /* Mgmt.Losses, oldest first */
	uint32_t loss_ver;     /* map version of the last one */
	uint32_t accepted_ver; /* of the last one that an administrator has accepted */
	bool wide;             /* it may have objects of a wide class (cluster/map/racks.h) */
	bool widened;          /* it became so by a change of the pool, and not by its owner */
	uint64_t oid_next;     /* next to be given out by alloc_oids */
	struct blob id_use;    /* packed Mgmt__IdUse */
	uint64_t revoked_at;   /* sys_version of the last revocation of its capabilities, or 0 */
	struct st_limits limits;
	uint64_t open_hlc;
	uint64_t modify_hlc;
	/* Not 0: what it has without redundancy on older_rank went back to this epoch. */
	uint64_t older_epoch;
	uint32_t older_rank;
	struct st_snap *snaps; /* by epoch */
	uint32_t snap_nr;
	uint64_t snaps_at;    /* sys_version of their last change; 0 = never had one */
	struct list sessions; /* st_handle.link */
	/* These three are not stored, and only a leader sets them (clients/svc_session.c). */
	uint32_t claimed_ver; /* all its sessions have claimed by this map, or are fenced */
	uint32_t batch_nr;    /* of fences in close succession, */
	uint64_t batch_ns;    /* and when the last one ended */
	struct list handles;  /* st_handle.link */
	uint32_t handle_nr;
	/* Not 0: it is destroyed, and label is only its former one (undelete/README.md). */
	uint64_t kept_until_ms;
	uint64_t destroyed_ms;
	char *destroyed_by;
};

static inline bool
st_cont_is_destroyed(const struct st_cont *cont)
{
	return cont->kept_until_ms != 0;
}

struct st_handle {   /* of a pool, or of a container (cont != NULL) */
	uuid_t uuid; /* first: uvec */
	struct hnode node;
	struct st_pool *pool;
	struct st_cont *cont;
	struct list link; /* pool->handles or cont->handles */
	/* container: the pool handle it was opened by, NULL if that is gone */
	struct st_handle *up;
	struct list children; /* pool handle: container handles opened by it */
	struct list child_link;
	uint64_t flags;
	uint64_t rights; /* DAOS_ACL_PERM_* */
	uint64_t opened_ms;
	uint64_t features; /* of its client; may be missing (requests/svc_upgrade.c) */
	char *user;        /* pool handles only */
	char *group;
	char **groups;
	uint32_t group_nr;
	char *machine;
	char *job;      /* may be NULL */
	uint32_t *keys; /* the serials of the keys that have opened or held it, ascending */
	uint32_t key_nr;
	/* Either nodes hold it, or it is an orphan, or it was opened without a lease. */
	struct uvec nodes;   /* st_node */
	uint64_t orphan_seq; /* state.orphan_seq when the last node released it; 0 = no orphan */
	struct list orphan_link; /* state.orphans */
	bool lapsed;             /* a node has lost it because the node's lease expired */
	bool is_session;         /* state_fence.h; up is then a container handle */
	bool idle;               /* a session that is known to use no delegation */
	/* A session's last report. Only the leader has it (clients/svc_holders.c). */
	struct st_report {
		uint64_t heard_ns, ticket;
		uint64_t renewed_ns; /* its mount has renewed all open files since then */
		uint64_t stalled_ns; /* for how long it had made no progress, without an excuse */
		uint32_t confirmed_ver, claimed_ver;
		struct deleg_unreached unreached;
		bool storing; /* a command is under way that sets or clears idle */
	} report;
};

/* A client node. The record exists while the node holds at least one handle. */
struct st_node {
	uuid_t uuid;         /* first: uvec */
	struct uvec handles; /* st_handle */
};

struct st_tomb {          /* a destroyed container */
	struct list link; /* by changed_at */
	uuid_t pool;
	uuid_t cont;
	uint64_t died_ms;
	uint64_t changed_at;
	uint32_t *pending;
	uint32_t pending_nr;
};

struct st_result {
	struct list link; /* by seq */
	uint64_t seq;
	int rc;
	struct blob reply;
};

struct st_session { /* a client incarnation */
	uint8_t client[16];
	struct hnode node;
	struct list link; /* least recently used first */
	uint64_t low_seq;
	uint64_t last_ms;
	struct list results;
	uint32_t result_nr;
};

struct st_history {          /* records/history.h */
	struct list changes; /* the oldest first */
	struct uvec queues;
	uint32_t nr, bytes;
};

struct state {
	bool inited;
	uuid_t uuid;
	char *name;
	uint8_t cap_key[CAP_KEY_BYTES];
	uint64_t key_check;   /* of the system key under which the handles were opened */
	uint64_t sys_version; /* raised by every change that ranks must hear of */
	uint64_t features; /* that are enabled; a pool's feature here is one that new pools get */
	uint64_t recovered_version; /* the highest that the last recovery knew of; 0: none was */
	struct st_witness witness;
	uint64_t changed_ms; /* of the last command that changed what users store */
	uint64_t raft_id_next;
	uint64_t boot_raft_id; /* of the first replica, whose rank becomes known when it joins */
	char *boot_uri;
	uint64_t now_ms; /* highest of all commands */
	struct blob attrs;

	struct st_rank **ranks; /* by number; no gaps in the array, but in the numbers */
	uint32_t rank_nr;
	/* Likewise, those in SYS_ST_REMOVED. The maps of pools still name them, and their numbers
	 * and storage stay refused, so they are found by number and by uuid. */
	struct st_rank **removed;
	uint32_t removed_nr;

	struct uvec pools;
	struct htable pool_labels;
	struct htable handles; /* by uuid: st_handle.node */
	struct uvec nodes;     /* st_node */
	struct list orphans;   /* st_handle.orphan_link, in no order */
	uint64_t orphan_seq;   /* how often a handle became an orphan */
	struct uvec fences;    /* st_fence */
	struct uvec lapsed;    /* st_lapsed */
	struct uvec keys;      /* st_key (keys/keys.h) */
	struct list tombs;
	uint32_t tomb_nr;
	uint64_t purge_due_ms; /* no kept container expires earlier; not stored */
	struct st_history history;
	struct htable sessions;
	struct list session_lru;
	uint32_t session_nr;
};

int state_create(struct state **ret_st);
void state_destroy(struct state *st); /* NULL is fine */

/* One command (packed Ms.Cmd). Returns its result; *ret_reply as told in apply.c, from malloc. */
int state_apply(struct state *st, const void *cmd, size_t len, void **ret_reply, size_t *ret_len);
/* Check the targets of the pools that have changed after that sys_version. False: the log says
 * which one breaks an invariant. */
bool state_check(const struct state *st, uint64_t after_version);
int state_snapshot(const struct state *st, void **ret_buf, size_t *ret_len);
/* *ret_st is a new state. */
int state_restore(const void *buf, size_t len, struct state **ret_st);

/* --- looking things up; NULL when there is none ---------------------------------------------- */
struct st_rank *state_rank(const struct state *st, uint32_t rank);
/* The same, but NULL for one that was removed. */
struct st_rank *state_member(const struct state *st, uint32_t rank);
bool state_rank_is_removed(const struct state *st, uint32_t rank);
int state_rank_remove(struct state *st, struct st_rank *rank);
/* Take the removed ones out of a list. */
void state_drop_removed(const struct state *st, uint32_t *ranks, uint32_t *nr);
/* Does the pool have shards on the rank, or is it about to? */
bool state_pool_needs(const struct st_pool *pool, uint32_t rank);
struct st_rank *state_rank_by_uuid(const struct state *st, const uuid_t uuid);
/* The rank that an engine with empty storage stands in for: the one that it asks to be, or else the
 * one that had its address. */
struct st_rank *state_rank_replaced_by(const struct state *st, const Mgmt__JoinReq *req);
struct st_rank *state_rank_by_raft_id(const struct state *st, uint64_t raft_id);
struct st_pool *state_pool(const struct state *st, const uuid_t uuid);
struct st_pool *state_pool_by_label(const struct state *st, const char *label);
/* By label or uuid text. */
struct st_pool *state_pool_by_name(const struct state *st, const char *name);
/* Also finds a destroyed container that is kept, which the next two do not. */
struct st_cont *state_cont(const struct st_pool *pool, const uuid_t uuid);
struct st_cont *state_cont_by_label(const struct st_pool *pool, const char *label);
struct st_cont *state_cont_by_name(const struct st_pool *pool, const char *name);
struct st_handle *state_handle(const struct state *st, const uuid_t uuid);
struct st_handle *state_handle_or_session(const struct state *st, const uuid_t uuid);
struct st_target *state_target(const struct st_pool *pool, uint32_t rank, uint32_t index);
/* Was the command with this identity applied before? id may be NULL. */
bool state_result_known(const struct state *st, const Mgmt__CmdId *id);

/* --- ranks that are away (away.c) ------------------------------------------------------------ */
/* How many fault domains of the pool may be away: the largest rd_fac in it, and at least 1. */
uint64_t state_pool_tolerated(const struct st_pool *pool);
/* May this rank be put DOWN in some pool in which it is not DOWN yet? */
bool state_rank_may_go(const struct state *st, uint32_t rank);
/* May every pool that counts on some of these ranks put all of them DOWN? */
bool state_ranks_may_go(const struct state *st, const uint32_t *ranks, uint32_t nr);
/* Put it DOWN wherever that may be; it lacks changes from this epoch on. Returns how many maps
 * changed. */
uint32_t state_rank_down(struct state *st, const struct st_rank *rank, uint64_t lacks_from,
			 bool unsure);
/* The same just before state_rank_up(), wherever it can resync without the absent ranks. */
void state_rank_doubt(struct state *st, const struct st_rank *rank, uint64_t lacks_from,
		      bool unsure, const uint32_t *absent, uint32_t absent_nr);
/* It is back: UP wherever it is DOWN. whole_to: what it says itself, 0 = nothing. */
uint32_t state_rank_up(struct state *st, const struct st_rank *rank, uint64_t whole_to);
/* Its engine has started again, and may be able to open what it could not. */
void state_rank_restarted(struct state *st, const struct st_rank *rank);
/* The engine cannot open the target's part of the pool: DOWN as well, where that may be. */
void state_target_failed(struct state *st, struct st_pool *pool, struct st_target *t,
			 uint64_t lacks_from);
/* Would that change anything? */
bool state_target_may_fail(const struct state *st, const struct st_pool *pool,
			   const struct st_target *t);
bool state_rank_is_down(const struct state *st, uint32_t rank);
/* Does some map count on it? */
bool state_rank_is_in(const struct state *st, uint32_t rank);
/* What a target had of the pool is lost: from the next map version on it is UP and lacks
 * everything. -DER_NO_PERM: there may be no copy of that; -DER_BUSY: not while others are down, or
 * too many catch up. */
int state_target_anew(struct state *st, struct st_pool *pool, uint32_t rank, uint32_t index);
/* What that would return. */
int state_target_may_anew(const struct state *st, const struct st_pool *pool, uint32_t rank,
			  uint32_t index);
/* Those of its targets that went last have all that they lacked in the pool. -DER_STALE: that was
 * another time. */
int state_rank_caught_up(struct state *st, struct st_pool *pool, uint32_t rank, uint32_t up_ver);

/* --- client nodes and the handles they hold (state_node.c) ----------------------------------- */
struct st_node *state_node(const struct state *st, const uuid_t uuid);
bool state_handle_leased(const struct st_handle *h);
bool state_handle_held_by(const struct st_handle *h, const uuid_t node);
/* The node holds the handle, which is no orphan any more. -DER_NOMEM. */
int state_handle_hold(struct state *st, struct st_handle *h, const uuid_t node);
/* If this was the last node that held it, the handle becomes an orphan. May free the node, and
 * frees a session. */
void state_handle_release(struct state *st, struct st_handle *h, struct st_node *node);
/* For state_handle_free(): no node holds it, and it is no orphan. */
void state_handle_unlease(struct state *st, struct st_handle *h);

/* --- inside of state*.c and apply*.c --------------------------------------------------------- */
uint32_t uvec_pos(const struct uvec *v, const uuid_t uuid, bool *ret_found);
void *uvec_find(const struct uvec *v, const uuid_t uuid); /* NULL if it is absent */
int uvec_insert(struct uvec *v, void *item);
void uvec_remove(struct uvec *v, const uuid_t uuid);
int blob_set(struct blob *b, const void *data, size_t len);
void blob_fini(struct blob *b);
uint64_t state_label_hash(const char *label);
struct st_pool *state_pool_new(const uuid_t uuid);
void state_pool_free(struct state *st, struct st_pool *pool); /* with everything in it */
void state_pool_map_fini(struct st_pool *pool); /* frees only its targets, ranks, rules and seats */
int state_pool_link(struct state *st, struct st_pool *pool);
void state_pool_set_label(struct state *st, struct st_pool *pool, const char *label); /* "": none */
struct st_cont *state_cont_new(struct st_pool *pool, const uuid_t uuid);
int state_cont_link(struct st_cont *cont);
void state_cont_free(struct state *st, struct st_cont *cont);
void state_cont_set_label(struct st_cont *cont, const char *label);
/* A snapshot of a name that no other one has, above all others; sys_version is that of the change.
 * -DER_EXIST, -DER_INVAL, -DER_NOSPACE (limit). */
int state_snap_add(struct st_cont *cont, uint64_t epoch, const char *name, uint64_t limit);
/* Tell whether the user may destroy all those in lo .. hi without the permission d. */
bool state_snaps_are_own(const struct st_cont *cont, uint64_t lo, uint64_t hi, const char *user);
/* Remove those in lo .. hi; returns how many. */
uint32_t state_snap_del(struct st_cont *cont, uint64_t lo, uint64_t hi);
/* state_snap_add() for a schedule. With the new one, the scheduled ones among expired go. */
int state_snap_add_scheduled(struct st_cont *cont, uint64_t epoch, const char *name, uint64_t limit,
			     const uint64_t *expired, size_t expired_nr);
/* Do so many leave no room for another? limit: max_snapshot. */
bool state_snaps_full(uint32_t nr, uint64_t limit);
void state_snaps_free(struct st_cont *cont);
struct st_handle *state_handle_new(const uuid_t uuid);
void state_handle_link(struct state *st, struct st_handle *h);
void state_handle_free(struct state *st, struct st_handle *h);
void state_handles_free(struct state *st, struct list *handles);
int state_rank_add(struct state *st, struct st_rank *rank);
void state_rank_free(struct st_rank *rank);
void state_tomb_free(struct state *st, struct st_tomb *tomb);
struct st_session *state_session(const struct state *st, const uint8_t client[16]);
struct st_session *state_session_new(struct state *st, const uint8_t client[16]);
void state_session_free(struct state *st, struct st_session *s);
int state_session_add(struct st_session *s, uint64_t seq, int rc, const void *reply, size_t len);
int u32s_copy(uint32_t **dst, uint32_t *dst_nr, const uint32_t *src, size_t nr);
bool u32s_has(const uint32_t *v, uint32_t nr, uint32_t x);
bool u32s_remove(uint32_t *v, uint32_t *nr, uint32_t x);

/* Read a uuid from a field of a message. Returns false if the field has another length. */
static inline bool
uuid_of(const ProtobufCBinaryData *b, uuid_t ret_uuid)
{
	if (b->len != sizeof(uuid_t))
		return false;
	memcpy(ret_uuid, b->data, sizeof(uuid_t));
	return true;
}

#endif
