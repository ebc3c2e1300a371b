/* A running replica, and what this folder offers to those above it. */
#ifndef MGMT_LEADER_H
#define MGMT_LEADER_H

#include "base/hlc.h"
#include "base/list.h"
#include "cluster/rdb/rdb.h"
#include "proto/engine.pb-c.h"
#include "proto/leases.h"
#include "proto/mgmt.pb-c.h"
#include "proto/silence.h"
#include "runtime/xs.h"
#include "server/mgmt/apply/args.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/leader/clock.h"
#include "server/mgmt/leader/marks.h"
#include "server/mgmt/leader/record_limit.h"
#include "server/mgmt/leader/stability.h"
#include "server/mgmt/mgmt.h"
#include "server/mgmt/mscmd.pb-c.h"
#include "server/mgmt/state/rights.h"
#include "server/mgmt/state/state.h"

enum {
	MS_REPLY_MAX = 40 << 10,   /* bytes of lists in one reply; more comes in pages */
	MS_LOOK_AFTER_MS = 2000,   /* the leader looks for work this often, besides being kicked */
	MS_STILL_MS = 3000,        /* without a look: it stood still */
	MS_ENGINE_CALL_MS = 10000, /* one request to an engine */
	MS_POOL_CREATE_CALL_MS = 120000,
	MS_POOL_CREATE_WAIT_MS = 10000, /* for engines that do not answer */
	MS_POOL_CREATE_PAUSE_MS = 300,
	MS_POOL_QUERY_CALL_MS = 2000,
	MS_BARRIER_MS = 3000,
	MS_REPLICA_SILENT_MS = 10000, /* a replica this long without answers is looked at */
	MS_GROW_AGAIN_MS = 10000,     /* after a new replica could not be made */
	MS_REPLICAS_3_FROM = 3,       /* ranks */
	MS_REPLICAS_5_FROM = 8,       /* ranks, in as many fault domains */
	MS_FANOUT_MAX = 64,           /* engines asked at a time */
};

/* What the leader knows from heartbeats; not replicated, empty after a change of leaders. */
struct beat {
	uint32_t rank;
	uint64_t heard_ns; /* 0 = not since this replica leads */
	uint64_t scm_free;
	uint64_t nvme_free;
	uint64_t slow_ns; /* when it was last allowed to take slow targets out; 0 = never */
	bool device_failed;
	bool lost_files;
	bool has_heartbeat; /* in this leadership; a join does not tell the next three fields */
	bool listed;
	bool unfit_for_replica; /* with its neighbours as in Mgmt.HeartbeatReq */
	uint64_t damaged_raft_id;
	uint64_t replica_failed_ns; /* when its replica last failed, or did not start; 0 = never */
	uint64_t features;          /* of its release */
	char release[RELEASE_NAME_LEN]; /* "": not heard yet */
	uint64_t seen_ns;               /* as heard_ns, but 0 until it was really heard of */
	uint64_t served_ns;             /* the same, of a heartbeat that it sent with a lease */
	uint64_t seen_hlc;              /* the same moment */
	uint64_t died_ns;               /* its process is known to have ended; 0 = no */
	uint64_t incarnation;           /* ... this one, the last that was heard of */
	uint64_t copy_index;            /* of the last image that it was told of */
	uint64_t lost_raft_id; /* the replica that was on the storage which the rank has replaced */
	bool barred;           /* it gets no lease (leader/reach.c) */
	bool yielded;          /* barred, and it has ended its lease itself */
	bool left;             /* with died_ns: it was stopped, and has said so itself */
	bool responds;         /* it was heard, or has answered, since the last push of a map */
	bool going;            /* about to be put DOWN: it gets no lease */
	uint32_t removal_nr;   /* requests to remove it that wait for its replica to go */
	Mgmt__Encryption encryption; /* all zero: not heard yet */
	struct rank_clock clock;
	struct rank_storage storage;
	struct rank_stability stability;
	struct rank_restart { /* the joins of its newest process (leader/restart.c) */
		uint64_t incarnation;
		uint64_t first_ns, last_ns; /* 0: it has not restarted under this leader */
	} restart;
};

/* Creation or removal of a pool under way here; those who repeat the request wait for it. */
struct pool_op {
	struct list link;
	uuid_t pool;
	struct co_future done;
	uint32_t ref;
	bool over;
};

struct mgmt;
struct ms_req;
typedef int co_fn (*ms_handler)(struct mgmt *mgmt, struct ms_req *req);

enum ms_row_flags {
	MS_READ = 1,   /* confirm leadership, then answer from the state */
	MS_LAZY = 2,   /* the confirmation may wait for raft's next heartbeat */
	MS_CHANGE = 4, /* the commit confirms; but so must whoever refuses before that */
};
struct ms_row {
	uint32_t opc;
	const ProtobufCMessageDescriptor *desc;
	ms_handler fn;
	uint32_t flags;
	uint64_t feature; /* without it in the system the answer is -DER_NOTSUPPORTED; 0: none */
};

/* A request being handled. */
struct ms_req {
	const struct ms_row *row;
	const void *msg;     /* unpacked, of row->desc */
	const uint8_t *body; /* packed */
	size_t body_len;
	bool from_member; /* in an insecure system, every request is */
	struct rpc_peer *peer;
	uint32_t key;        /* the serial of the agent's key behind it, or 0; ms_admit() sets it */
	uint32_t max_age_ms; /* figures from the engines may be so old */
	struct arena arena;
	const ProtobufCMessage *reply; /* in the arena; NULL = none */
	struct ms_change *change;      /* its entry of the history, or NULL */
};
/* printf helpers */
#define UUID_F    "%02x%02x%02x%02x"
#define UUID_P(u) (u)[0], (u)[1], (u)[2], (u)[3]

#define ms_new(req, type, init_fn)                                                                 \
	({                                                                                         \
		__auto_type ms_new_p_ = (type *)arena_alloc(&(req)->arena, sizeof(type));          \
		if (ms_new_p_ != NULL)                                                             \
			init_fn(ms_new_p_);                                                        \
		ms_new_p_;                                                                         \
	})

/* What the leader gives the engines to keep (copies.c). */
struct ms_image {
	uint64_t term;
	uint64_t index; /* 0: there is none */
	struct blob sealed;
};
struct ms_copies {
	struct ms_image images[2]; /* the newest first */
	uint64_t epoch;            /* of the leadership that made them */
	uint64_t sys_version;      /* of the newest */
	uint32_t cursor;           /* the ranks take turns */
	bool due;
	struct co_waitq wq;
};

/* What the engines have answered to the last survey (survey.c). */
struct ms_survey {
	struct co_mutex lock;
	uint64_t nr;               /* the number of surveys that have ended */
	uint64_t version;          /* of the system, when the last one began */
	struct ms_answer *answers; /* by rank */
	uint32_t answer_nr;
};

struct mgmt {
	/* Commands under way that exclude each other (encryption.c). */
	uint32_t newcomer_nr, encrypted_create_nr;
	struct mgmt_conf conf;
	struct xs *xs;
	char *system_name;
	char *provider;
	uint64_t key_check; /* a hash of the system key; 0 without certificates */
	struct rdb *rdb;
	struct state *st;
	bool opened;           /* rdb is valid */
	bool applying;         /* a command, which cannot do without memory: tests leave it that */
	uint64_t dead_rank_nr; /* for metrics */
	bool leading;
	bool awaits_conversion; /* it leads, but only conversion/conversion.c knows that */
	struct uvec callers;    /* of that file */
	bool stopping;
	int failed_rc;
	uint64_t epoch;
	uint64_t lead_since_ns; /* monotonic */
	uint64_t looked_ns;     /* when it was last looked who is silent */
	uint64_t grow_after_ns; /* not before: the last attempt failed */
	uint64_t survive_nr,
	    survive_index; /* failures that the pools tolerate, at this log index */
	struct hlc hlc;
	struct ms_clock clock;
	struct ms_marks marks;
	struct ms_room room;
	struct recent_name *names; /* jobs/jobs.h, like the next two */
	struct ms_limits *limits;
	struct co_mutex limits_lock;
	struct ms_bound *bound;
	uint32_t busy_nr; /* coroutines that use this struct */
	struct co_waitq idle_wq;
	struct co_waitq lead_wq;
	struct co_waitq watch_wq;
	uint64_t watch_epoch;   /* of the leadership for which beats were reset */
	struct silence {        /* leader/silence.c */
		uint64_t at_ns; /* when the rest was found; 0 = not under this leadership */
		uint64_t since_ns, others_since_ns;
		uint64_t pools[SILENT_POOLS_MAX];
		uint32_t pool_nr;
	} silence;
	struct co_mutex absence_lock; /* svc_absence.c */
	bool kicked;
	uint32_t upgrade_nr; /* upgrades of pools under way */
	struct beat *beats;  /* by rank */
	uint32_t beat_nr;
	struct list ops;         /* pool_op */
	struct list drivers;     /* of rebuilds (rebuild.c) */
	struct list long_calls;  /* fanout.c */
	struct answers *spaces;  /* of the pools (svc_pool.c, forecast.c) */
	struct list snap_ops;    /* snapshots being taken here (snapshots.c) */
	struct co_waitq snap_wq; /* woken when one ends */
	bool snap_turned_away;   /* an engine was, because of one, and has not had its turn since */
	uint64_t snap_let_in_ns; /* until then it is their turn */
	struct schedules *schedules; /* schedule/schedule.c */
	struct co_mutex members_lock;
	struct ms_copies copies;
	struct ms_survey survey;
	struct map_log *map_logs; /* map_send.c */
	uint64_t map_logs_epoch;
	uint64_t idle_paid_ns;         /* the rate of MS_CMD_SESSION_IDLE is used up until then */
	struct reach *reach;           /* leader/reach.h */
	struct health_sources *health; /* health/sources.c */
	struct ledger *ledger;         /* quota/ledger.h */
	struct uvec leases;       /* of client nodes, as this leader has heard of them (clients/) */
	uint64_t lease_tick_ns;   /* when their present tick began, or 0 */
	struct co_waitq lease_wq; /* woken when there may be nodes or orphans to watch */
	struct list fences_spreading; /* svc_session.c */
};

/* --- leader.c --------------------------------------------------------------------------------- */
/* A command with time filled in. */
void ms_cmd_start(struct mgmt *mgmt, Ms__Cmd *cmd, uint32_t kind);
void ms_cmd_ident(Ms__Cmd *cmd, const Mgmt__CmdId *id);
/* Commit it. *ret_rep (NULL: not wanted) is to be freed; it may be empty. */
[[nodiscard]] int co_fn ms_commit(struct mgmt *mgmt, const Ms__Cmd *cmd, struct blob *ret_rep);
/* The same, for commands whose reply is an Ms.CmdRep: its number. */
[[nodiscard]] int co_fn ms_commit_number(struct mgmt *mgmt, const Ms__Cmd *cmd,
					 uint64_t *ret_number);
int co_fn ms_confirm(struct mgmt *mgmt, bool lazy);
/* Something for the leader's background work. */
void ms_kick(struct mgmt *mgmt);
/* Count a coroutine of ours; false when the service is stopping. */
bool ms_enter(struct mgmt *mgmt);
void ms_leave(struct mgmt *mgmt);
int ms_spawn(struct mgmt *mgmt, void (*fn)(void *), void *arg);
struct beat *ms_beat(struct mgmt *mgmt, uint32_t rank, bool make);
bool ms_rank_alive(struct mgmt *mgmt, const struct st_rank *rank);
/* The same, and it has not been reported as stopped or dead since. */
bool ms_rank_runs(struct mgmt *mgmt, const struct st_rank *rank);
int ms_replica_ranks(struct mgmt *mgmt, struct arena *arena, uint32_t **ret_ranks, size_t *ret_nr);
uint32_t ms_leader_rank(const struct mgmt *mgmt); /* of this replica, that is */
/* NULL: no open container has this handle. */
struct st_handle *ms_cont_handle(struct mgmt *mgmt, const ProtobufCBinaryData *handle);
/* Returns the address of a field of the request, or NULL if it has none of that name. */
const void *ms_req_field(const struct ms_req *req, const char *name);
/* Is the sender a member, or is the handle one of this pool? */
bool ms_may_see_pool(struct mgmt *mgmt, const struct ms_req *req, const struct st_pool *pool,
		     const ProtobufCBinaryData *handle);
/* Uris of the replicas; strings and array in the arena. */
int ms_replica_uris(struct mgmt *mgmt, struct arena *arena, char ***ret_uris, size_t *ret_nr);

/* --- copies.c --------------------------------------------------------------------------------- */
/* The leader's background: engines keep copies of the state; ranks learn of a recovery. */
void co_fn ms_copies_watch(void *arg);
void co_fn ms_recovered_call_ranks(void *arg);
/* A command of this kind was committed. */
void ms_copies_note(struct mgmt *mgmt, uint32_t kind);
void ms_copies_note_oids(struct mgmt *mgmt, uint64_t first, uint64_t nr);
void ms_copies_forget(struct mgmt *mgmt);
/* Have several engines store the present state, and wait for them for up to a second. */
void co_fn ms_copies_flush(struct mgmt *mgmt);
/* May a rank that knows this version of the system work with this service? If it is of a later
 * generation, the replica fails. */
int ms_generation_check(struct mgmt *mgmt, uint32_t rank, uint64_t known_version, bool joining);
int co_fn svc_copy_get(struct mgmt *mgmt, struct ms_req *req);

/* --- revoke.c --------------------------------------------------------------------------------- */
/* After a command with `revoke`: returns when no engine accepts the old capabilities. cont NULL: of
 * the whole pool. */
int co_fn ms_revoke(struct mgmt *mgmt, const uuid_t pool, const uint8_t *cont);
/* Wait until these ranks hold no lease from before since_ns. ranks may point into the state. */
int co_fn ms_leases_await_expiry(struct mgmt *mgmt, const uint32_t *ranks, uint32_t nr,
				 uint64_t since_ns);
Mgmt__Revocation *ms_revocation_msg(struct arena *a, const struct st_pool *pool,
				    const struct st_cont *cont, uint64_t version);

/* --- fanout.c --------------------------------------------------------------------------------- */
/* One request to the engine of a rank. rep_desc NULL: no reply body. */
int co_fn ms_engine_call(struct mgmt *mgmt, uint32_t rank, uint32_t opc,
			 const ProtobufCMessage *msg, const ProtobufCMessageDescriptor *rep_desc,
			 ProtobufCMessage **ret_rep, uint32_t timeout_ms);
struct ms_answer {
	uint32_t rank;
	int rc;
	ProtobufCMessage *rep; /* freed by ms_answers_free() */
};
/* The same request to many; answers[i].rank is set by the caller. */
int co_fn ms_fanout(struct mgmt *mgmt, uint32_t opc, const ProtobufCMessage *msg,
		    const ProtobufCMessageDescriptor *rep_desc, struct ms_answer *answers,
		    uint32_t nr, uint32_t timeout_ms);
void ms_long_calls_cancel(struct mgmt *mgmt);
void ms_answers_free(struct ms_answer *answers, uint32_t nr);

/* --- poolop.c --------------------------------------------------------------------------------- */
/* Drive a pool that is being created or destroyed to its end, or join somebody who does. */
int co_fn ms_pool_finish(struct mgmt *mgmt, const uuid_t uuid);
/* Leader's background: pools left half way by the last leader, space to be given back. */
void co_fn ms_pools_resume(struct mgmt *mgmt);
void co_fn ms_reap(struct mgmt *mgmt);
/* What each rank is asked to create of a pool. It points into the state. */
void ms_pool_create_msg(const struct st_pool *pool, Eng__PoolCreateReq *msg);
/* Is it the answer of an engine that may just be starting again? */
bool ms_is_passing(int rc);
int co_fn ms_map_push(struct mgmt *mgmt, const uuid_t uuid);
int co_fn ms_cont_reap(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont);

/* --- watch.c ---------------------------------------------------------------------------------- */
/* Leader's background: ranks that are gone are put DOWN in the maps of their pools. */
void co_fn ms_watch(void *arg);
void ms_look_again(struct mgmt *mgmt);
/* Is it certain that the rank answers no client? */
bool ms_rank_gone(struct mgmt *mgmt, uint32_t rank);
/* Put into the command from which epoch the rank lacks changes, and whether that is an estimate. */
void ms_lack_describe(struct mgmt *mgmt, const struct beat *b, Ms__Cmd *cmd);
/* Put into the command of a join whether the rank resyncs. -DER_AGAIN: the join must wait. */
int ms_restart_plan(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank,
		    Ms__Cmd *cmd);
/* Word came from a rank. */
void ms_heard(struct mgmt *mgmt, struct beat *b);
/* Say which pools count on a silent rank, and since when. */
void ms_silence_report(struct mgmt *mgmt, struct arena *a, Mgmt__HeartbeatRep *rep);
/* Send the map of a pool to those of its ranks that are there, without waiting. */
void ms_map_spread(struct mgmt *mgmt, const uuid_t pool);
/* The same for all pools that a rank has targets in. */
void ms_maps_spread(struct mgmt *mgmt, uint32_t rank);
/* --- handlers (svc_*.c) ----------------------------------------------------------------------- */
int co_fn svc_caught_up(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_target_anew(struct mgmt *mgmt, struct ms_req *req);

/* --- handover.c ------------------------------------------------------------------------------- */
/* Would the service lose its majority if the server of this rank stopped? */
bool ms_needs_server_of(const struct mgmt *mgmt, const struct st_rank *rank);
/* Has an administrator stopped so many replicas that no majority is left? */
bool ms_has_stopped_majority(const struct mgmt *mgmt);
int co_fn svc_rank_died(struct mgmt *mgmt, struct ms_req *req);
/* A report that is meant for the leader may be about the leader. */
void ms_follower_hears_of_end(struct mgmt *mgmt, const Mgmt__RankDiedReq *msg);

/* --- rebuild.c -------------------------------------------------------------------------------- */
struct ms_progress {
	uint64_t obj_nr, rec_nr, bytes;
	uint32_t seconds_left; /* an estimate; 0: there is none */
	bool full;             /* it waits for room on a target */
};
/* Leader's background: rebuilds begin when they are due, and each has a driver. */
void co_fn ms_rebuilds_poll(struct mgmt *mgmt);
/* Is dmg restarting the ranks one after the other? That lengthens rebuild_delay. */
bool ms_rolling_restart(const struct mgmt *mgmt);
/* For how many seconds a rank of the pool may stay down before it is rebuilt. */
uint64_t ms_rebuild_delay_s(const struct mgmt *mgmt, const struct st_pool *pool);
/* Does its self_heal start a rebuild without a command? */
bool ms_heals_itself(const struct st_pool *pool);
/* Has rebuild_delay passed since then (monotonic), under this leader? */
bool ms_rebuild_due(struct mgmt *mgmt, uint64_t since_ns);
/* Stop waiting for the targets that went DOWN by then (wall clock). -DER_ALREADY: there are none;
 * -DER_RF: the pool cannot do without them. */
int co_fn ms_targets_leave(struct mgmt *mgmt, const struct st_pool *pool, uint64_t down_by_ms);
struct ms_progress ms_rebuild_progress(struct mgmt *mgmt, const struct st_pool *pool);

/* --- survey.c --------------------------------------------------------------------------------- */
/* Run a survey: ask every engine to check its storage. Callers that arrive meanwhile share the
 * answers. */
int co_fn ms_survey(struct mgmt *mgmt);
/* Tell whether the last survey has failed to show that the target's devices work. */
bool ms_device_doubted(struct mgmt *mgmt, uint32_t rank, uint32_t target);
bool ms_heard_lately(struct mgmt *mgmt, uint32_t rank);
/* Tell whether the answer says nothing about the rank's storage. An engine without a lease may be a
 * new process, on other storage. */
bool ms_lacks_evidence(const struct ms_answer *answer);

/* --- members.c -------------------------------------------------------------------------------- */
void co_fn ms_members_look_after(struct mgmt *mgmt);
/* Remove a replica from the Raft group and from the state. */
int co_fn ms_replica_drop(struct mgmt *mgmt, uint64_t id);
/* How many replicas the joined ranks should have. */
uint32_t ms_replicas_wanted(struct mgmt *mgmt);
/* Does the replica run and answer? */
bool ms_replica_answers(struct mgmt *mgmt, const struct rnode_server *s);
/* Is the rank about to be removed from the system? */
bool ms_rank_leaves(struct mgmt *mgmt, const struct st_rank *rank);

/* --- snapshots.c ------------------------------------------------------------------------------ */
/* Must this rank not be given a lease now, because it would miss a snapshot that is being taken?
 * If not, it is taken to get one. joining: a new life of it. */
bool ms_snap_blocks(struct mgmt *mgmt, uint32_t rank, bool joining);
bool ms_snap_is_being_taken(const struct mgmt *mgmt, const uuid_t cont);
Mgmt__ContSnaps *ms_cont_snaps_msg(struct arena *a, const struct st_cont *cont);

/* --- map_send.c ------------------------------------------------------------------------------- */
Mgmt__PoolMap *ms_pool_map_msg(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool);
/* For one who has this version of the map: a difference, if possible. */
Mgmt__PoolMap *ms_pool_map_since(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool,
				 uint32_t known);
/* A version of the map that every rank of the pool has at this version of the system, or 0. */
uint32_t ms_map_version_at(struct mgmt *mgmt, const struct st_pool *pool, uint64_t sys_version);
/* The newest change, for all of the pool's engines. */
int ms_map_push_msg(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool,
		    Eng__MapPushReq *msg);
/* Cheap, unless the leader has changed. */
void ms_map_logs_begin(struct mgmt *mgmt);
void ms_map_logs_forget(struct mgmt *mgmt);

#endif
