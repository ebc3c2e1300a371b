/*
 * Containers of one target, and who may use them: capabilities that were verified here, containers
 * in use, and containers destroyed lately. Belongs to the target's xstream.
 */
#ifndef SERVER_CONT_SHARD_H
#define SERVER_CONT_SHARD_H

#include <stdint.h>
#include <uuid/uuid.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/list.h"
#include "proto/object/reset_defs.h"
#include "proto/security/capability.h"
#include "runtime/co.h"
#include "server/cont/cont_revoked.h"
#include "server/pool/pool_shard.h"

enum {
	CONT_CAP_MAX = 65536, /* capabilities remembered; beyond it the oldest is forgotten */
	CONT_KEPT_NR = 1024,  /* containers that stay in the table although nobody uses them */
	CONT_TURN_NR = 64,    /* containers that a loop looks at between two yields */
};

/* Background work that a container can wait for. */
enum cont_job {
	CONT_DIRTY,   /* it was written: aggregation has to look at it */
	CONT_INTENTS, /* there may be changes whose fate is not known */
	CONT_WORK_NR,
};

struct cont_tab {
	struct xs *xs;
	struct pool_tab *pools;
	struct htable conts;
	struct list conts_by_age; /* the next to be looked at for closing comes first */
	struct {
		struct list now, next; /* containers that wait: in this round, and in the next */
		uint32_t round;
	} work[CONT_WORK_NR];
	struct htable caps;
	struct list caps_by_age; /* oldest first */
	uint32_t cap_nr;
	struct htable dead;
	struct list dead_by_age;
	struct cont_revoked revoked;
	struct list session_updates; /* cont_update */
	struct htable snaps;         /* cont_snaps.c */
	bool snaps_known;            /* every list of snapshots has come */
	uint8_t key[CAP_KEY_BYTES];
	bool has_key;
	/* Called, when set, for a container that was found to have intents. */
	void (*intents_found)(void *arg);
	void *intents_arg;
};

/* An update of a session, from the check of its capability until its handler ends. */
struct cont_update {
	struct list link; /* empty: it is not of a session */
	uint64_t session;
	struct rpc_in *in;
	bool is_fenced; /* its transfers were cancelled */
};

/* A moment at which the pool lost more targets than the container's rd_fac covers. */
struct cont_loss {
	struct pool_map *map; /* of that moment; the lost targets are DOWN in it */
	uint64_t oid_from;    /* objects whose id has at least this low word are newer */
	uint64_t to;          /* as in Mgmt.Loss */
	/* As in Mgmt.Loss. The last one, for the objects of no scope, is always 0. */
	uint64_t reset_epochs[RESET_SCOPE_NR + 1];
	/* As in Mgmt.Loss: */
	struct loss_list program_ranges, program_objects, parted_groups;
	uint64_t parted_at;
	bool parted_all;
	/* Working space of dtx/loss_outcome.c: what this loss meant for the group in question. */
	struct {
		bool spared; /* storage from the past kept its shard */
		bool older;  /* the group went on with older copies, but without these members: */
		bool absent[PLACE_SHARD_MAX];
	} group;
};
struct cont_losses {
	uint32_t loss_ver;     /* they are complete up to this map version */
	uint32_t accepted_ver; /* an administrator has accepted those up to this one */
	uint32_t nr;
	struct cont_loss *v;
};
void cont_losses_fini(struct cont_losses *losses);

enum { CONT_SETTLING_NR = 32 };

struct cont_shard {
	struct hnode node;
	struct list age;
	struct cont_tab *tab;
	struct pool_shard *pool; /* referenced */
	uuid_t uuid;
	uint32_t refs; /* table, capabilities, operations */
	bool dead;
	bool known;           /* what follows is; a capability, or cont_learn(), told it */
	uint8_t place_flags;  /* the capability's */
	uint32_t ec_cell;     /* the capability's */
	bool wide;            /* the service is known to have marked it so (dtx_wide_confirm()) */
	bool viewed;          /* history is kept for transactions (cont_snaps.c) */
	uint32_t claimed_ver; /* the map with which its last grace period has ended (delegation/) */
	uint8_t rd_fac_max;   /* the last capability's */
	uint32_t admitted_ver; /* the service has allowed weaker objects, under this map version */
	struct co_mutex admitting;
	struct list work[CONT_WORK_NR]; /* in a queue of the table while it waits for that */
	uint64_t written_ns;            /* monotonic, of the last write */
	bool user_wrote;                /* the next call of ops->wrote() is for a user's change */
	uint64_t agg_asked;         /* epoch up to which a client wants it aggregated; 0: none */
	struct cont_backlog {       /* of aggregation (server/engine/backlog.c) */
		uint64_t change_nr; /* since the last complete pass began */
		uint64_t fresh_nr;  /* since a round last came to the container */
		uint64_t late_nr;   /* in late rounds, since a round last left it */
		uint64_t busy_ns;   /* the last write while it was busy; 0: none */
		uint64_t passed_ns; /* when the last pass began, or else the first change came */
	} backlog;
	struct cont_held *held;    /* of cont_held.c; one allocation, or NULL */
	struct vos_cont_conf conf; /* for when it is created */
	struct vos_cont *vos;      /* NULL: not opened yet, or nothing was ever written here */
	struct cont_losses losses;
	struct cont_merge { /* the last step of server/object/loss/merge.c */
		struct vos_oid oid;
		uint32_t map_ver; /* 0: it has failed */
		bool runs;
	} merge;
	const struct vos_oid *replaced;         /* the shard that is being copied anew, or NULL */
	struct move_destinations *destinations; /* of rebuild_source.c; one allocation */
	/* server/object/obj_atime.c: readers' updates since the blocks were counted, and until when
	 * they are refused. */
	uint64_t atime_update_nr, atimes_full_ns;
	struct co_mutex opening;
	/* server/dtx: one, chosen by its identity, is held while an attempt that a former leader
	 * left is decided. A busy target has hundreds after a change of the map, and each waits for
	 * disks. */
	struct co_mutex settling[CONT_SETTLING_NR];
};

void cont_tab_init(struct cont_tab *tab, struct xs *xs, struct pool_tab *pools);
void cont_tab_fini(struct cont_tab *tab);
/* NULL: there is none. It is valid until the next yield. */
struct cont_shard *cont_find(struct cont_tab *tab, const uuid_t pool, const uuid_t cont);
/* The key that signs capabilities; a new one makes the engine forget those of the old one. */
void cont_tab_set_key(struct cont_tab *tab, const uint8_t key[CAP_KEY_BYTES]);

/* Refuse capabilities with a generation below version. cont NULL: in the whole pool. */
int cont_tab_revoke(struct cont_tab *tab, const uuid_t pool, const uint8_t *cont, uint64_t version,
		    uint64_t now_ms);

/* Refuse the capabilities of a session. -DER_BUSY: some of its updates are still under way. */
int cont_tab_fence(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t session,
		   uint64_t now_ms);

/*
 * Begin an operation: check the capability named by cap_id (or given whole) for the rights wanted,
 * enter the pool. On 0 the caller ends with cont_leave(). now_ms: wall clock. Codes as in
 * proto/object/obj_proto.h: -DER_NO_HDL, -DER_NO_PERM, -DER_AGAIN. update: NULL for a read; else
 * the caller unlinks it at the end.
 */
int cont_enter(struct cont_tab *tab, const uint8_t cap_id[16], const uint8_t *cap, uint32_t cap_len,
	       uint64_t rights, uint64_t now_ms, struct cont_update *update,
	       struct cont_shard **ret_cont);
/* The container of a genuine capability, valid until the next yield, and its rights. Else NULL.
 */
const struct cont_shard *cont_cap_peek(struct cont_tab *tab, const uint8_t cap_id[16],
				       const uint8_t *cap, uint32_t cap_len, uint64_t *ret_rights);
bool cont_cap_may_write(struct cont_tab *tab, const uint8_t cap_id[16]);
void cont_leave(struct cont_shard *cont);
/* The session of a capability that cont_enter() has accepted, or 0. */
uint64_t cont_cap_session(struct cont_tab *tab, const uint8_t cap_id[16]);
/* Return the owner of what is staged under a capability. That is dropped when this target forgets
 * the capability. */
static inline uint64_t
cont_cap_owner(const uint8_t cap_id[16])
{
	return hash_bytes(cap_id, 16, 0) | 1;
}
/* It, or its pool, is on the way out: long work in the background should leave. */
static inline bool
cont_closing(const struct cont_shard *cont)
{
	return cont->dead || cont->pool->state != POOL_SHARD_OPEN;
}
/* The same for messages between engines, which carry no capability. -DER_NO_HDL: destroyed, or the
 * pool is not here; -DER_AGAIN. It yields only while the shard wakes. */
int co_fn cont_enter_known(struct cont_tab *tab, const uuid_t pool, const uuid_t uuid,
			   struct cont_shard **ret_cont);

/* What a capability would have told of it. */
void cont_learn(struct cont_shard *cont, const struct vos_cont_conf *conf, uint32_t place_flags,
		uint32_t ec_cell);

/* The VOS container. create: make it if nothing was ever written here; else *ret_vos is NULL then.
 * -DER_NO_HDL: destroyed. -DER_AGAIN: it is to be made, and not `known`. */
int co_fn cont_vos(struct cont_shard *cont, bool create, struct vos_cont **ret_vos);

/* The container was destroyed: refuse its capabilities from now on, remove what is stored here.
 * Repeating it is harmless. */
int co_fn cont_tab_destroy(struct cont_tab *tab, const uuid_t pool, const uuid_t cont,
			   uint64_t now_ms);
/* Give back everything that refers to a pool about to be closed (nobody is inside). */
void cont_tab_drop_pool(struct cont_tab *tab, struct pool_shard *pool);
/* Close what is open of its VOS pool, and forget what was concluded from it (nobody is inside):
 * capabilities and snapshots are still known when it is opened again. */
void cont_tab_let_go(struct cont_tab *tab, struct pool_shard *pool);
/* Mark those containers of a pool dirty in which something is left to aggregate; the pool is
 * entered. */
int co_fn cont_tab_survey(struct cont_tab *tab, struct pool_shard *pool);
/* Let the container wait for that work, or not any more. */
static inline void
cont_work_set(struct cont_shard *cont, enum cont_job work, bool waits)
{
	if (waits != list_empty(&cont->work[work]))
		return;
	if (waits) {
		list_push_back(&cont->tab->work[work].next, &cont->work[work]);
		cont->pool->queued_nr++;
	} else {
		list_del(&cont->work[work]);
		cont->pool->queued_nr--;
	}
}
/* A container that waits for that work and has not had its turn in this round, entered; NULL when
 * there is none. It goes on waiting. */
struct cont_shard *co_fn cont_tab_next(struct cont_tab *tab, enum cont_job work, uint32_t round);

#endif
