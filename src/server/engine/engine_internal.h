/* What the files of the engine share. */
#ifndef SERVER_ENGINE_INTERNAL_H
#define SERVER_ENGINE_INTERNAL_H

#include <stdatomic.h>

#include "client/core/ms.h"
#include "proto/engine.pb-c.h"
#include "proto/feature.h"
#include "proto/mgmt.pb-c.h"
#include "runtime/system_clock.h"
#include "server/engine/crawl.h"
#include "server/engine/engine.h"
#include "server/engine/heard.h"
#include "server/engine/storage/superblock.h"
#include "server/mgmt/mgmt.h"
#include "server/ec/ec_svc.h"
#include "server/object/obj_svc.h"
#include "server/quota/quota.h"
#include "server/share/buckets.h"
#include "server/share/steps.h"
#include "store/dev/watch.h"

enum {
	/* When the persisted ceiling of epochs, which runs CEILING_AHEAD_MS ahead of the clock, is
	 * moved on. A restarted engine waits until the clock has come near the ceiling. */
	CEILING_RENEW_MS = 300,
	AGG_PERIOD_MS =
	    10000, /* after a write, aggregation looks at the container this much later */
	CEILING_ALIVE_MS = 10000, /* it is moved on this often even if nothing is written */
	AGG_TELL_MS = 3600000,    /* the log says this often how free space is cut up */
	AGG_BUDGET_US = 1000,
	AGG_BUSY_NR = 1000,    /* so many changes between two rounds make a container busy */
	AGG_LATE_MS = 60000,   /* a round that takes longer does not keep pace */
	AGG_PRESSURE_PCT = 25, /* space is scarce if less than this of a tier is free */
	MAP_ASK_MS = 500,      /* between two questions for a newer map of one pool */
};

struct engine;

struct target {
	struct engine *engine;
	uint32_t idx;
	struct xs *xs;
	struct rpc_ep *ep;
	struct dev_watch watch; /* of the devices of its pools */
	struct dev_queue queues[DEV_TIER_NR];
	struct dev_gauge page_gauge; /* in use for the first target on each drive of metadata */
	struct share_steps steps;
	struct dev_drive drive;          /* in use for the first target of each: target_drive() */
	struct dev_watch_stats replaced; /* of its bulk tier, when it got a new device */
	struct tier_seen {               /* what health.c saw there last; system xstream only */
		uint64_t oldest, quick_nr, slow_nr, backlog_ns;
		uint32_t same_nr, sluggish_nr; /* looks in a row */
		uint32_t failing_nr;
	} seen[DEV_TIER_NR];
	struct pool_tab pools;
	struct cont_tab conts;
	struct obj_svc objs;
	struct dtx_svc dtx;
	struct ec_svc ec;
	struct quota_target quota;
	/* aggregation (target.c) */
	struct co_waitq agg_wake;
	bool agg_wanted;
	bool agg_urgent;       /* it is not to sleep */
	uint64_t agg_round_ns; /* monotonic: when the present round began; 0: there is none */
	bool stopping;
	struct co_future agg_done;
};

enum { ENGINE_DESTROYED_NR = 64, ENGINE_DOUBT_NR = 16 };

/* Its copy of the management service's state (copy.c). */
struct engine_copy {
	uint64_t term, index;  /* of the stored image */
	uint64_t version;      /* of the system, in that image */
	uint64_t news_version; /* the highest in the stored news */
	struct list news;      /* all that is newer than the image */
	struct htable news_by_id;
	bool copy_due, news_due;
	bool map_due;             /* the news that is due has a map */
	uint64_t news_after_ns;   /* monotonic: much news is not written again before this */
	bool renews, writes_news; /* the two coroutines run */
};

/* Mgmt.NewsPos, between two heartbeats. */
struct news_pos {
	uint64_t version, tomb_at;
	uint32_t stage;
	uuid_t pool, id;
};

/* As in Mgmt.AbsenceConfirmReq. */
struct confirmation {
	uuid_t pool;
	uint32_t map_ver, tolerated;
	uint64_t epoch;
};

struct engine {
	struct engine_conf conf; /* its strings are copies */
	char **uris;             /* conf.ms_uris */
	struct system_clock clock;
	struct env *env;     /* that of the clock */
	struct dev_dir *dir; /* both tiers: conf.dir, or a directory that routes to conf.bulk_dir */
	struct dev_dir *tiers;    /* to be closed, or NULL */
	struct engine_keys *keys; /* NULL: the storage is plain */
	struct xs *sys;
	struct rpc_ep *ep;
	struct target *targets;
	uint32_t target_nr; /* that have an xstream */
	char uri[RPC_URI_MAX];

	/* read by targets */
	struct dev_drive meta_drive;
	struct share_limits limits;
	_Atomic uint64_t lease_until_ns; /* monotonic */
	struct heard heard;
	struct crawl crawl; /* only for the system xstream */
	struct {            /* likewise: the last OPC_MS_ABSENCE_CONFIRM */
		struct co_mutex lock;
		struct confirmation asked;
		uint32_t nr;
		int rc;
		uint32_t wide_nr;            /* requests OPC_MS_CONT_WIDE that have succeeded */
		uuid_t wide_pool, wide_cont; /* of the last one */
	} absence;
	_Atomic uint64_t epoch_ceiling;
	_Atomic uint64_t time_asked_ns; /* monotonic: the request whose answer last set the clock */
	_Atomic bool ceiling_asked;     /* a renewal is under way */
	_Atomic bool wrote;             /* since the last mark */
	_Atomic bool user_wrote;        /* since the last stored ceiling */
	_Atomic uint64_t wrote_ns;      /* monotonic, coarse: the last write */
	_Atomic bool usage_changed;     /* since the last report (usage.c) */
	_Atomic bool ending;            /* as stopping */
	_Atomic bool telling_mark;      /* with telling_msg (marks.c) */
	atomic_uint stamp_msg_nr;       /* on their way from the targets */
	struct xs_msg ceiling_msg, telling_msg;
	_Atomic uint32_t rank;
	_Atomic bool has_joined;                  /* since its start */
	_Atomic bool barred;                      /* by the service, for failing probes */
	_Atomic uint64_t doubts[ENGINE_DOUBT_NR]; /* written by targets: whom reach.c is to probe */
	_Atomic uint64_t features;                /* engine_features() */

	/* system xstream only */
	struct superblock *sb;
	bool filing_stamps;
	struct dev_watch watch; /* of its device */
	struct tier_seen seen;
	struct engine_checks *checks;
	struct engine_mirror *mirror; /* NULL: it keeps none */
	struct engine_bench *bench;
	/* life_join() sleeps until the service has an address. */
	bool awaits_uri;
	struct ms_conn *ms;
	struct mgmt *mgmt;        /* NULL: no replica here */
	uint32_t member_start_nr; /* requests of the leader to start a replica */
	uint64_t ms_revive_ns;    /* one that failed may be started again; 0: none did */
	struct mgmt_hints hints;  /* where else to ask */
	struct reach *reach;
	struct answers *answers; /* of the service (relay.c) */
	struct engine_usage *usage;
	uint64_t bar_id; /* while it is barred: as in Mgmt.JoinReq */
	uint64_t incarnation;
	uint64_t sys_version;
	uint64_t revoked_version; /* of the latest revocation, which may come before that news */
	uint64_t ended_nr; /* grows when a pool or a container is destroyed, likewise (relay.c) */
	struct news_pos news_pos;
	struct pool_map **maps; /* maps.c */
	uint32_t map_nr, map_cap;
	uint64_t whole_to;         /* epoch: as told when it joins */
	uint64_t ceiling_due_ns;   /* when it is next stored with a lease */
	uint64_t periods_ns;       /* life_next_period_ns() counts from it */
	bool down;                 /* a map has this rank as away */
	bool missing;              /* it leads the service, and a rank is away */
	bool searching;            /* its last heartbeat got no answer */
	bool has_peers;            /* one of its pools has other ranks */
	bool withdrawn;            /* for a device: it neither joins nor sends heartbeats */
	bool end_planned;          /* it hands over, or the whole service stops */
	bool left;                 /* it has handed over, and takes no lease any more */
	bool service_needs_server; /* as the last heartbeat's answer said */
	bool snaps_complete;       /* the targets know all snapshots */
	uint64_t hold_ns;   /* monotonic: last step of taking a snapshot; 0 = no hold is left */
	uint64_t stored_to; /* epoch: the highest that its pools had at the start */
	bool time_is_final; /* the system time will not go back, so the ceiling may follow it */
	/* marks.c */
	uint64_t mark, first_mark; /* of this run; 0: none yet */
	uint64_t marked_version;   /* sys_version at the last mark */
	bool storage_passed; /* the service has let it join since its start, and since that mark: */
	uint64_t outdated_mark;  /* the service has said that the storage is older than this */
	struct vetting *vetting; /* of the replica that it found at its start, or NULL */
	bool replica_outdated;   /* so the one that is stored here was not started */
	uint8_t cap_key[CAP_KEY_BYTES];
	bool has_key;
	struct co_mutex pool_ops;              /* one creation or destruction of a pool at a time */
	uuid_t destroyed[ENGINE_DESTROYED_NR]; /* a ring of the last pools that were */
	uint64_t destroyed_nr;
	uuid_t releasing;            /* the pool whose space it is giving back, or zeros */
	struct co_mutex ceiling_ops; /* one renewal at a time */
	struct co_mutex ms_start;
	struct engine_copy copy;
	struct co_mutex device_ops; /* one change of a device at a time */
	char **device_paths;        /* conf.device_nr of them */
	bool ms_tried;              /* to start a replica that is stored here */
	struct co_waitq wake;       /* woken when stopping, and by a new address of the service */
	struct co_future life_done;
	uint32_t helper_nr; /* short coroutines under way */
	struct co_waitq helper_idle;
	bool stopping;
};

/* Those that are enabled in the system. The superblock has them before any xstream sees them. */
static inline uint64_t
engine_features(const struct engine *e)
{
	return atomic_load_explicit(&e->features, memory_order_relaxed);
}

/* --- target.c --- */
int target_open(struct target *t); /* on its xstream */
int co_fn target_close(struct target *t);

/* --- reach.c --- */
void target_reach_open(struct target *t);

/* --- scrub.c --- */
/* A pool was opened or its settings changed: begin scrubbing if they ask for it. */
void scrub_look(struct target *t, const uuid_t pool);
/* A damaged value was found. */
void scrub_found(struct target *t, struct pool_shard *shard, const struct vos_csum_event *ev);

/* --- engine.c --- */
/* Run fn on the xstream of every target at once; the first error, after all have ended. Called on
 * the system xstream. */
int co_fn engine_each_target(struct engine *e, int co_fn (*fn)(struct target *t, void *arg),
			     void *arg);
/* A short coroutine on the system xstream that engine_stop() waits for; or a part of one, from
 * begin to end. */
int engine_helper(struct engine *e, void (*fn)(void *arg), void *arg);
int engine_helper_begin(struct engine *e);
void engine_helper_end(struct engine *e);

/* --- life.c, clock.c, heartbeat.c, ask.c --- */
void co_fn engine_life(void *arg);
/* Persist a higher ceiling; on the system xstream. -DER_AGAIN: the service has yet to judge the
 * storage by it. */
int co_fn engine_ceiling_raise(struct engine *e, uint64_t epoch);
void engine_ceiling_msg(struct xs_msg *msg);
uint64_t engine_whole_to(const struct engine *e);
/* hlc_recv() on a target. A stamp that is too far ahead waits for the engine's next heartbeat,
 * because the system time may have made a step. -DER_AGAIN: that got no answer. */
int co_fn target_clock_recv(struct target *t, uint64_t stamp);
/* Take over what the management service told. */
/* Something changed that aggregation should look at. */
void target_agg_wake(struct target *t);
/* For struct pool_return_ops (marks.c). */
int target_may_stamp(void *arg);
/* The target has stored something, so a new mark is due. */
void target_mark_soon(struct target *t);
void target_stamped(const struct pool_shard *shard, void *arg);
/* -DER_STALE: one is a difference to a map that the engine lacks. */
int co_fn engine_take_maps(struct engine *e, Mgmt__PoolMap *const *maps, size_t nr);
int co_fn engine_take_dead(struct engine *e, const ProtobufCBinaryData *dead, size_t nr);
/* -DER_BUSY: all are taken, but a fenced session still has updates under way here. */
int co_fn engine_take_revoked(struct engine *e, Mgmt__Revocation *const *revoked, size_t nr);
/* Ask for a newer map of a pool. */
void co_fn engine_refresh_map(struct engine *e, const uuid_t pool, uint32_t known);
/* A target has caught up in a pool: if all have, the management service is told. */
int co_fn engine_caught_up(struct engine *e, const uuid_t pool, uint32_t up_ver, bool blocked);
int co_fn engine_absence_confirm(struct engine *e, const struct confirmation *c);
int co_fn engine_cont_wide(struct engine *e, const uuid_t pool, const uuid_t cont, bool widened);
/* What a target had of a pool is lost. 0: from *ret_version on the maps say so, and the targets
 * have been given one. -DER_NO_PERM: not all of it is elsewhere. */
enum anew_how { ANEW_IF_SAFE, ANEW_ONLY_ASK, ANEW_FAILED }; /* as in Mgmt.TargetAnewReq */
int co_fn engine_target_anew(struct engine *e, const uuid_t pool, uint32_t index, enum anew_how how,
			     uint32_t *ret_version);
/* What the management service knows of a container. */
struct cont_conf {
	/* as its capabilities tell it */
	struct vos_cont_conf vos;
	uint32_t place_flags;
	uint32_t ec_cell;
	bool scrub_disabled;
};
/* -DER_NO_HDL: there is no such container (any more); -DER_AGAIN: the service does not answer.
 * losses: NULL, or empty and to be filled; the caller frees it whatever the result. */
int co_fn engine_cont_conf(struct engine *e, const uuid_t pool, const uuid_t cont,
			   struct cont_conf *ret_conf, struct cont_losses *losses);
/* The same from a target's xstream, without the losses. */
int co_fn target_cont_conf(struct target *t, const uuid_t pool, const uuid_t cont,
			   struct cont_conf *ret_conf);
void co_fn engine_end_mgmt(struct engine *e);
int co_fn engine_start_member(struct engine *e, uint64_t raft_id, char *const *uris, size_t nr);
/* Free and total bytes of the tiers, less what pools have taken (checks.c). Asks no file system. */
void engine_space(struct engine *e, uint64_t *scm_total, uint64_t *scm_free, uint64_t *nvme_total,
		  uint64_t *nvme_free);

/* --- ctl.c: requests of the management service --- */
int engine_ctl_register(struct engine *e);
/* The caller holds pool_ops. */
int co_fn engine_pool_destroy_locked(struct engine *e, const uuid_t uuid);
/* The pool has these sizes on each target. If it is smaller here, it grows in the background. */
int engine_take_sizes(struct engine *e, const uuid_t pool, uint64_t scm_bytes, uint64_t nvme_bytes);
/* If the map says that this rank gives its space back, it does so in the background. */
int engine_take_release(struct engine *e, const Mgmt__PoolMap *map);
void engine_reply_msg(struct rpc_in *in, int status, const ProtobufCMessage *msg);

/* --- top.c --- */
int engine_top_register(struct engine *e);

/* --- relay.c --- */
int engine_relay_register(struct engine *e);
/* As ms_call(), but equal requests about the pool share an answer of up to that age. */
int co_fn engine_ask_shared(struct engine *e, uint32_t opc, const ProtobufCMessage *req,
			    const uuid_t pool, uint32_t max_age_ms,
			    const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep);

/* --- metrics.c: requests of daos_server --- */
int engine_metrics_register(struct engine *e);

/* --- copy.c --- */
int engine_copy_register(struct engine *e);
void co_fn engine_copy_load(struct engine *e);
void engine_copy_fini(struct engine *e);
/* Store what is due, in the background. */
void engine_copy_poll(struct engine *e);
/* The engine acts on this from now on. map is the whole of msg. */
void engine_copy_note_map(struct engine *e, const Mgmt__PoolMap *msg, const struct pool_map *map);
void engine_copy_note_snaps(struct engine *e, const Mgmt__ContSnaps *list);
/* The highest version of the system that it has stored. */
uint64_t engine_copy_version(const struct engine *e);
/* Stop a replica of an earlier generation of the service; for_good: and delete it. */
void co_fn engine_retire_replica(struct engine *e, uint64_t generation, bool for_good);

/* --- maps.c --- */
/* 0: the engine has no map of the pool. */
uint32_t engine_map_version(struct engine *e, const uuid_t pool);
/* pool_map_update() of the engine's map, which is replaced if the result is newer. */
int engine_map_update(struct engine *e, const Mgmt__PoolMap *msg, struct pool_map **ret_map);
/* Return the newest map, or NULL. It lasts until the next yield. */
const struct pool_map *engine_map(struct engine *e, const uuid_t pool);
void engine_map_forget(struct engine *e, const uuid_t pool);
void engine_maps_fini(struct engine *e);

/* --- snap.c --- */
int engine_snap_register(struct engine *e);
/* probe.c: for the endpoint of the system, or that of a target */
int engine_probe_register(struct rpc_ep *ep);
int co_fn engine_take_snaps(struct engine *e, Mgmt__ContSnaps *const *lists, size_t nr);
/* A heartbeat sent at sent_ns was answered, and there is nothing more to fetch. busy: a snapshot is
 * being taken somewhere. */
int co_fn engine_snaps_current(struct engine *e, uint64_t sent_ns, bool busy);

#endif
