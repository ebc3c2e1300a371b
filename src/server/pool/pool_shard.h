/*
 * Pools of one target: a table of shards, each a VOS pool with the newest pool map this engine has.
 * Belongs to the target's xstream; everything is called from its coroutines.
 */
#ifndef SERVER_POOL_SHARD_H
#define SERVER_POOL_SHARD_H

#include <stdatomic.h>
#include <stdint.h>
#include <uuid/uuid.h>

#include "base/htable.h"
#include "cluster/map/map.h"
#include "proto/metrics/op_stats.h"
#include "runtime/co.h"
#include "server/pool/cont_list.h"
#include "server/pool/owners.h"
#include "runtime/xs.h"
#include "store/budget/budget.h"
#include "store/dev/dev.h"
#include "store/vos/vos.h"
#include "cluster/map/rule.h"

enum pool_shard_state {
	POOL_SHARD_OPENING,
	POOL_SHARD_OPEN,
	POOL_SHARD_FAILED,  /* cannot be opened: open_rc */
	POOL_SHARD_LOST,    /* for a device, memory or damage; it comes back (pool_return.c) */
	POOL_SHARD_CLOSING, /* no new users */
	POOL_SHARD_ASLEEP,  /* closed to make room for others (pool_sleep.c) */
};

struct pool_shard;

struct pool_shard_conf {
	uint64_t scm_bytes;
	uint64_t nvme_bytes;
	uint32_t data_thresh;
	uint64_t cache_bytes; /* 0 = VOS's default */
	uint64_t read_floor;  /* open: no read before was at an epoch above it */
	uint64_t stamp;       /* the last one (pool_stamp.c): older files do not open */
	bool discard;         /* open: freed space of the NVMe tier is given back */
	bool spare_log_room;  /* create: VOS_LOG_SPARE */
};

enum shard_work {
	SHARD_NO_WORK,
	SHARD_WORK,
	SHARD_URGENT_WORK, /* redundancy or quotas wait for it */
};

/* What others do for a shard that is lost and comes back. */
struct pool_return_ops {
	/* Nobody is inside: close all that is open of its VOS pool. What else is known stays. */
	void (*let_go)(struct pool_shard *shard, void *arg);
	/* No read here was at an epoch above it. */
	uint64_t (*read_floor)(void *arg);
	/* It serves again. Must not yield. */
	void (*back)(struct pool_shard *shard, void *arg);
	/* It is damaged, and closed. 0: all of it is elsewhere, the shard's map says that it has
	 * nothing, and it may begin anew. -DER_NO_PERM: it never may; -DER_BUSY: not now. only_ask:
	 * what the answer would be. */
	int co_fn (*anew)(struct pool_shard *shard, bool only_ask, void *arg);
	/* It cannot be opened, and the pool shall go on without it; sets written_off once it does.
	 * 0: as above, because an administrator has given up what it had. */
	int co_fn (*failed)(struct pool_shard *shard, void *arg);
	/* Ask the system to take the target out for its device, and in again. Only 0 from in() is
	 * sure: the shard then has a map by which it may serve.
	 */
	void co_fn (*out)(struct pool_shard *shard, void *arg);
	int co_fn (*in)(struct pool_shard *shard, void *arg);
	/* Is the target DOWN in the shard's map? */
	bool (*is_down)(const struct pool_shard *shard, void *arg);
	/* stuck_nr has left or reached zero. */
	void (*stuck)(bool yes, void *arg);
	/* -DER_NOTSUPPORTED: the system has no stamps. -DER_AGAIN: the engine has not joined yet,
	 * so the storage may be another system's. */
	int (*may_stamp)(void *arg);
	/* The shard's conf has a new stamp, which its next open must get. Must not yield. */
	void (*stamped)(const struct pool_shard *shard, void *arg);
	/* Does the target hold a lease? */
	bool (*may_serve)(void *arg);
	/* Does background work need it open now? It is OPEN or ASLEEP. */
	enum shard_work (*work)(struct pool_shard *shard, void *arg);
};

/* Which shards are open; kept by pool_sleep.c. */
struct pool_room {
	uint32_t open_max; /* 0 = no bound, and no shard sleeps */
	uint32_t open_nr;
	uint32_t waiting_nr; /* for room */
	struct list waiters; /* in the order in which they came */
	struct co_waitq freed;
	struct xs_timer timer;
	uint32_t look_ms;
};

struct pool_tab {
	struct xs *xs;
	struct dev_dir *dir;
	uint32_t target_idx;        /* part of the device names */
	enum vos_log_room log_room; /* of its shards */
	uint64_t log_bytes;         /* of new ones; 0 = by their size */
	struct htable shards;
	/* Of server/dtx/dtx.c: one allocation, which is dropped when any shard gets a map. */
	struct dtx_placed *placed;
	struct pool_room room;
	struct budget budget; /* of their caches; without a bound at first */
	/* Called, when set, for each damaged value found; must not yield. */
	void (*csum_found)(struct pool_shard *shard, const struct vos_csum_event *ev, void *arg);
	void *csum_arg;
	/* NULL: shards that are lost stay so. */
	const struct pool_return_ops *return_ops;
	void *return_arg;
	_Atomic uint32_t lost_nr;    /* likewise, from their first failure on */
	_Atomic uint32_t damaged_nr; /* likewise, shards that wait to be created again */
	uint32_t stuck_nr;           /* shards with requests that do not end: no shard may answer */
};

/* What the pool's properties say to its shards. */
struct pool_settings {
	uint64_t version;     /* newer ones replace older ones; 0 = none came yet */
	uint32_t data_thresh; /* property data_thresh: 0 = nothing goes to the NVMe tier */
	uint32_t reclaim;     /* DAOS_RECLAIM_* */
	uint32_t scrub;       /* DAOS_SCRUB_MODE_* */
	uint32_t scrub_freq;  /* seconds from the beginning of a pass to that of the next */
	/* bad values found in a pass that are too many; 0 = any number is not */
	uint32_t scrub_thresh;
	uint32_t checkpoint;        /* DAOS_CHECKPOINT_* */
	uint32_t checkpoint_freq;   /* seconds */
	uint32_t checkpoint_thresh; /* percent of the log */
	uint32_t space_rb;          /* percent that writers leave free for a rebuild */
	uint64_t quota_version;     /* of the pool's limits; 0 = it never had any */
};

/* What scrubbing did since the shard was opened; kept by server/engine/scrub.c. */
struct scrub_stats {
	uint64_t pass_nr;  /* completed */
	uint64_t begin_ns; /* monotonic: of the pass under way, or of the last one */
	uint64_t prev_ns;  /* how long the last one took */
	uint64_t busy_ns;  /* waited for a target that is not idle */
	/* checksums compared, the bytes under them, and those that did not agree: of this pass, of
	 * the one before, of all. What stays bad is found again in every pass. */
	uint64_t sum_nr, total_sum_nr;
	uint64_t bytes, prev_bytes, total_bytes;
	uint64_t bad_nr, total_bad_nr;
	/* Not 0: it has values without a good copy, unless so many more passes end without meeting
	 * any. This is stored with the position. */
	uint32_t lost;
	uint64_t due_ns;        /* monotonic: of its next step or pass; 0 = at once */
	bool passed;            /* the last pass has ended */
	bool interrupted;       /* the shard fell asleep during the pass */
	uint64_t resumed_bytes; /* that the pass had compared before a restart */
	bool urgent;       /* a reader has met damage, and the rest has not been looked at yet */
	uint64_t quiet_ns; /* monotonic: until then further damage does not make it urgent again */
};

/* What this target has done for the pool's rebuild; kept by server/rebuild/rebuild_phases.c. */
struct move_stats {
	uint32_t
	    ready_ver; /* it has no write from before this map version under way or undecided */
	uint64_t ready_clock;           /* above every epoch at which it had been read by then */
	uint64_t settled;               /* every later version here is above this epoch */
	uint32_t start_ver;             /* the management service says that of all targets, */
	uint64_t start_clock;           /* and this is the highest of their clocks */
	float leave_free;               /* as Eng.PoolQueryReq.move_leave_free */
	uint32_t done_ver;              /* it has done its part of the phase of this map version */
	int rc;                         /* not 0: why it cannot, by that version */
	uint64_t obj_nr, rec_nr, bytes; /* copied to it since the rebuild began */
	uint32_t width; /* of its widest group that the goal has too few fault domains for */
	/* By this map version, in units of move_work(): */
	bool counted;                        /* it knows ... */
	uint64_t work;                       /* ... how much it will give in the first round */
	uint64_t work_done;                  /* what it has copied, or has found that it had */
	uint64_t margin_work[MAP_MARGIN_NR]; /* work, by the margin of the groups */
	uint32_t held[64], held_nr;          /* as Eng.TargetSpace.move_held */
};

/* How far a resync has come; kept by server/rebuild/resync_sources.c. */
struct resync_pos {
	uint32_t map_ver; /* another map may choose other sources */
	uint32_t up_ver;
	uint32_t step;
	uint64_t return_hash;          /* the bounds of the sources hold while it stays the same */
	struct resync_source *sources; /* one for each target, in the order of the map */
	uint32_t source_nr;
	struct catch_conts conts; /* those that the sources have named */
	uint64_t settled; /* every version that a source gets after step 1 is above this epoch */
	bool from_empty;  /* it copies everything, and counts that as a rebuild */
	bool coded;       /* it has copied erasure-coded objects */
	bool full;        /* the last attempt at this step has found no room */
	struct move_stats copied;
};
void resync_pos_free(struct resync_pos *pos);

/* A shard that is lost for its device; kept by pool_out.c. Times are monotonic. */
struct shard_out {
	uint64_t lost_ns;
	bool urgent;    /* there is no hope that it comes back at once */
	bool overtaken; /* it was taken out again during this attempt to open it */
	bool reporting; /* a coroutine is at it, */
	bool ended;     /* and is to end */
	bool reported;  /* since it served last */
	bool named;     /* the same, in a request to join */
	bool stuck;     /* it counts in stuck_nr */
	uint32_t away_ms;
	uint64_t away_until_ns; /* if it is DOWN, it does not come back earlier */
};

/* Kept by pool_sleep.c. Times are monotonic. */
struct shard_sleep {
	uint64_t used_ns;  /* of the last request */
	uint64_t since_ns; /* it has been open, or closed */
	bool wanted;       /* a request has found it asleep */
	bool waking;
	bool unfinished; /* its containers have work that only a survey finds again */
	/* What it had when it was closed: */
	struct vos_space space;
	bool undersized;
	bool conts_known;
	struct sleep_cont *conts; /* by uuid */
	uint32_t cont_nr, cont_cap;
};

struct pool_shard {
	struct hnode node;
	struct pool_tab *tab;
	uuid_t uuid;
	enum pool_shard_state state;
	int open_rc;      /* why it is FAILED or LOST */
	uint32_t refs;    /* memory: the table has one */
	uint32_t user_nr; /* operations under way; the pool is closed only without any */
	struct co_waitq idle;
	struct pool_shard_conf conf;
	struct vos_pool *vos; /* while OPEN; CLOSING, LOST: until it is being closed */
	/* pool_return.c */
	bool returning;    /* a coroutine is at it; FAILED: it may still come back */
	uint32_t pause_ms; /* before the next attempt */
	uint64_t back_ns;  /* when it came back last; monotonic */
	bool hurried;      /* the next attempt is not to wait */
	struct shard_out out;
	struct shard_sleep sleep;
	uint32_t queued_nr;    /* entries of its containers in the queues of background work */
	bool usage_noted;      /* server/quota knows the shard, */
	uint32_t usage_ver;    /* and has read its usage by this map version */
	uint64_t stamp_due_ns; /* monotonic */
	uint64_t unstamped_from, unstamped_to; /* the epochs that no stamp covered at its open */
	/* pool_anew.c */
	bool written_off;     /* FAILED or LOST, and DOWN by its map */
	bool damage_met;      /* since it was examined */
	bool examining;       /* a coroutine is at it */
	bool doubted;         /* it may be made anew: what its damage refuses can be done then */
	uint32_t examine_ms;  /* between two examinations */
	uint64_t examined_ns; /* monotonic */
	struct pool_map *map; /* NULL until the first one came */
	uint32_t map_ver;     /* 0 without a map */
	/* Changes that begin here by this map version have higher epochs; 0: not known. */
	uint64_t map_clock;
	/* An epoch above all changes that began before that map version (server/ec/request). */
	uint64_t stream_from;
	uint32_t stream_ver;
	uint64_t map_ns; /* when the map came, monotonic; 0 for the first map of a new shard */
	bool is_new;     /* this run of the engine created it */
	/* changes of objects without redundancy under way: admitted by this map, by older ones */
	uint32_t plain_nr, plain_old_nr;
	bool moving; /* a coroutine works for the rebuild */
	struct move_stats move;
	struct pool_owners owners;
	struct move_intake *intake; /* while it copies what sources have offered */
	struct pool_settings settings;
	struct co_waitq changed; /* woken by new settings and before the pool is closed */
	bool scrubbing;          /* a coroutine is at it */
	struct scrub_stats scrub;
	/* what this target is in the map of version self_ver (server/dtx) */
	uint32_t self_ver;
	uint32_t self_id;
	uint32_t self_state;
	uint32_t self_up_ver;
	/* it has caught up with what it lacked when it came back by this one */
	uint32_t caught_ver;
	/* By this map version the service knows that groups which tolerate so many failures, or
	 * more, go on without members (server/dtx/dtx_absence.c). */
	uint32_t confirmed_ver, confirmed_tolerated;
	struct resync_pos resync;
	uint32_t folded_ver;   /* by this map all stripes led here were looked at (server/ec) */
	uint32_t unpinned_ver; /* by this map the search for pinned cells was requested */
	uint64_t piled_bytes;  /* of replicas that wait for that scan, on each parity member */
	struct ec_shortage *shortage; /* of server/ec/ec_room.c: one allocation, or NULL */
	bool unnoted;          /* since that scan began, something was written that nobody noted */
	bool format_raised;    /* its store has been told to use the present formats */
	bool surveyed;         /* aggregation knows what was left to do when it was opened */
	uint64_t settled_ns;   /* monotonic: when EC aggregation last heard what is settled */
	uint64_t frag_told_ns; /* monotonic: the log said how its free space is cut up; 0 = never */
	uint64_t map_asked_ns; /* when a newer map was last asked for */
	uint32_t map_asked_ver;          /* and for which version */
	struct op_stats ops[OP_KIND_NR]; /* kept by server/object/obj_count.c */
};

void pool_tab_init(struct pool_tab *tab, struct xs *xs, struct dev_dir *dir, uint32_t target_idx);
/* Every shard must have been closed. */
void pool_tab_fini(struct pool_tab *tab);

/* Make the storage and open it. -DER_EXIST when the shard is in the table. Leaves nothing behind on
 * error. */
int co_fn pool_shard_create(struct pool_tab *tab, const uuid_t uuid,
			    const struct pool_shard_conf *conf);
/* Open existing storage. On failure the shard stays in the table: as LOST when that may pass, else
 * as FAILED. */
int co_fn pool_shard_open(struct pool_tab *tab, const uuid_t uuid,
			  const struct pool_shard_conf *conf);
/*
 * Let nobody in any more, wake those who wait for `changed`, wait for those inside, call
 * before_close (which gives back what it holds of the pool), close. The shard leaves the table.
 * -DER_NONEXIST.
 */
int co_fn pool_shard_close(struct pool_tab *tab, const uuid_t uuid,
			   void (*before_close)(struct pool_shard *, void *), void *arg);
/* Make its devices so large, but no smaller than what it uses. 0 also when it is not open. */
int co_fn pool_shard_reserve(struct pool_tab *tab, const uuid_t uuid, uint64_t scm_bytes,
			     uint64_t nvme_bytes);
/* Close it, and open it again with these sizes, unless it has them. -DER_AGAIN: it is not open, and
 * grows when it is opened. After another error it serves with its old size. */
int co_fn pool_shard_grow(struct pool_tab *tab, const uuid_t uuid, uint64_t scm_bytes,
			  uint64_t nvme_bytes);
/* Is it LOST only for that? */
bool pool_shard_grows(const struct pool_shard *shard);
/* Remove the storage of a shard that is not in the table. 0 when there is none. */
int co_fn pool_shard_unlink(struct pool_tab *tab, const uuid_t uuid);

/* For an operation: 0 and the pool stays open until pool_shard_leave(). -DER_NO_HDL not here,
 * -DER_AGAIN not yet; a shard that is asleep wakes then. */
int pool_shard_try_enter(struct pool_tab *tab, const uuid_t uuid, struct pool_shard **ret_shard);
/* The same, but it first waits for a shard that is asleep. It yields only for that. */
int co_fn pool_shard_enter(struct pool_tab *tab, const uuid_t uuid, struct pool_shard **ret_shard);
/* The same for a shard already known, but it sleeps on. */
int pool_shard_reenter(struct pool_shard *shard);
/* A request needs the shard: it wakes, or stays open in preference to others. */
void pool_shard_use(struct pool_shard *shard);
/* The same, and wait some seconds at most while it is asleep. The pool need not be here. */
void co_fn pool_shard_await(struct pool_tab *tab, const uuid_t uuid);
/* A shard that is asleep may have got work. */
void pool_tab_poll_soon(struct pool_tab *tab);
/* Of a shard that is OPEN or ASLEEP; else false. ret_undersized may be NULL. */
bool pool_shard_space(const struct pool_shard *shard, struct vos_space *ret_space,
		      bool *ret_undersized);
/* vos_cont_newest() without waking the shard. False: only the open shard knows it. */
bool pool_shard_slept_newest(const struct pool_shard *shard, const uuid_t cont,
			     uint64_t *ret_epoch);
/* At the start: close the shard again if enough others are open. */
void co_fn pool_shard_sleep_if_crowded(struct pool_shard *shard);
void pool_shard_leave(struct pool_shard *shard);
/* NULL when not in the table. No reference. */
struct pool_shard *pool_shard_find(struct pool_tab *tab, const uuid_t uuid);
void pool_shard_ref(struct pool_shard *shard);
void pool_shard_put(struct pool_shard *shard);

/* Count a change of an object without redundancy, so that a rebuild can wait for it. map_ver is the
 * shard's version at the beginning. */
uint32_t pool_plain_begin(struct pool_shard *shard);
void pool_plain_end(struct pool_shard *shard, uint32_t map_ver);

/* Take a map if it is newer than the shard's; ignored when the shard is not here. clock: the
 * target's, at this moment. */
void pool_tab_set_map(struct pool_tab *tab, struct pool_map *map, uint64_t clock);
void pool_tab_set_settings(struct pool_tab *tab, const uuid_t uuid,
			   const struct pool_settings *settings);
/* A device hangs, is slow, cannot be read or is detached: the shards are lost until it works. */
void pool_tab_take_out(struct pool_tab *tab, bool bulk_only);
/* A device was attached: the shards that are lost try at once. */
void pool_tab_retry(struct pool_tab *tab);
/* Is the pool here, and has the pool not been told to go on without this shard? */
bool pool_tab_counted_on(struct pool_tab *tab, const uuid_t uuid);
/* Shall a request to join name this shard as unopened? It then reports its return. */
bool pool_shard_name_unopened(struct pool_shard *shard);
/* Some shard of the table, NULL when it is empty. */
struct hnode *pool_tab_first(struct pool_tab *tab);
/* Calls fn for each shard; fn must not yield. */
void pool_tab_walk_all(struct pool_tab *tab, void (*fn)(struct pool_shard *shard, void *arg),
		       void *arg);
/* The same without those that are asleep, which background work meets when they have woken. */
void pool_tab_walk(struct pool_tab *tab, void (*fn)(struct pool_shard *shard, void *arg),
		   void *arg);

/* Take what space_rb keeps for a rebuild off the free space of the tier for large values. Returns
 * whether that much is free. */
bool pool_shard_spare(const struct pool_shard *shard, struct vos_space *space);

#endif
