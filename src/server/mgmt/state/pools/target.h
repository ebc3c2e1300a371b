/*
 * The service's record of one target of a pool: whether it is up, whether it has shards, and which
 * writes it may have missed. server/rebuild/README.md defines the terms.
 *
 * Only target.c writes the recovery fields. The enums from `state` to `exclusion` change by events
 * (st_target_on()), and the other fields by the functions below. The other files of this folder
 * decide when that happens.
 */
#ifndef MGMT_STATE_TARGET_H
#define MGMT_STATE_TARGET_H

#include <stdint.h>

#include "cluster/map/absence.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "server/mgmt/mscmd.pb-c.h"

/* The condition of the storage that the target has for this pool. */
enum target_storage {
	TGT_STORAGE_VALID,
	TGT_STORAGE_BLANK,  /* it has no valid data, so its engine may format it */
	TGT_STORAGE_FAILED, /* its engine runs, but cannot use the storage */
	/* It has failed and may be formatted, because an administrator allows that or because it
	 * was never created. */
	TGT_STORAGE_FAILED_BLANK,
	TGT_STORAGE_RELEASED, /* the target has no shards, and has freed its space */
};

/* What an administrator has last asked for. A drain and an exclusion both take the target out of
 * the layout, and only queries tell them apart. */
enum target_admin {
	ADMIN_IN,
	ADMIN_DRAINED,
	ADMIN_EXCLUDED,
	ADMIN_EXCLUDE_CANCELED, /* it stays in, because the rebuild of its exclusion has failed */
};

/* When the target may resync. Normally the one that went down last resyncs first
 * (state_resync_order.c). */
enum target_order {
	ORDER_NORMAL,
	ORDER_OVERTAKES, /* it resyncs although targets that went down later are still absent */
	ORDER_WAITS,     /* it waits for a later failure, up to decided_fseq */
};

/* Where the data that an absent target still stores comes from (state_cost.c). */
enum target_copy {
	COPY_OWN,      /* it is what the target had when it went down */
	COPY_REVERTED, /* it is reverted storage, such as a restored disk image */
	COPY_FORMER,   /* it is from before the target was rebuilt elsewhere */
	COPY_RECALLED, /* a former copy that replaces lost members; it counts as reverted */
};

/* What a recorded loss of data means for that copy. */
enum target_loss {
	TGT_LOSS_NONE,
	TGT_LOSS_LAST_COPY, /* some groups have no other copy, until it has resynced */
	TGT_LOSS_GIVEN_UP,  /* the pool was rolled back to an older copy than this one */
	/* Only before level 7: it was given up, and later accepted as reverted storage. */
	TGT_LOSS_GIVEN_UP_LAST_COPY,
};

/* The progress of a forced exclusion that can still be taken back (state_exclusion.h). The values
 * are stored. */
enum target_exclusion {
	EXCLUSION_NONE,
	EXCLUSION_PENDING,  /* it is down, and keeps the shards that would be lost */
	EXCLUSION_RETURNED, /* it serves those shards, until it is reintegrated or drained */
};

struct st_target {
	uint32_t id;
	uint32_t rank;
	uint32_t index;
	/* If not 0, this is the number of a gap: a further record of the target, for the groups
	 * whose resync has to wait. */
	uint32_t gap;

	enum target_state state; /* UPIN, DOWN or UP */
	enum target_storage storage;
	enum target_admin admin;
	enum target_order order;
	enum target_copy copy;
	enum target_loss loss;
	enum target_exclusion exclusion;

	/* The role says which shards the target has now, and the goal which ones it has after the
	 * rebuild. state_rebuild.c derives the goal from the other fields. */
	enum target_role role, goal;
	enum target_role leave; /* not 0: the next rebuild replaces it, and gives it this role */
	/* Not 0: it is a recalled former owner. The map shows this role, while `role` is IN. */
	enum target_role recalled;
	uint32_t in_ver, in_seq, out_seq; /* when it was added and left, as in Mgmt.Target */
	/* An extension has given it only some of its groups so far. */
	bool entering;

	/* The other fields describe the time for which it is absent. */
	uint32_t fseq;   /* its place in the order of failures: a map version */
	uint32_t up_ver; /* map version at which its resync began */
	/* The latest failure (an fseq) that was taken into account when its turn to resync was
	 * decided. */
	uint32_t decided_fseq;
	uint64_t lacks_from;    /* the first epoch that it may have missed; 0: none; 1: all */
	bool lacks_unsure;      /* lacks_from is an estimate, which the rank corrects on return */
	uint64_t copy_to;       /* its copy has all writes up to this epoch; 0: it has no copy */
	uint64_t first_down_ms; /* wall clock: when it went DOWN with that copy; 0: unknown */
	uint64_t down_ms;       /* when it went DOWN last */
	struct absence absence;

	bool illegal_event; /* it has got an event that has no transition; not stored */
	bool selected;      /* scratch flag of the command that is being applied */
};

enum target_event {
	EV_DOWN,               /* its rank has lost its lease, or its storage was given up */
	EV_RETURN,             /* it runs again, and lacks nothing that its role needs */
	EV_RETURN_BEHIND,      /* it runs again, and lacks writes */
	EV_RESYNC,             /* it has been running, and now turns out to lack writes */
	EV_UP_TO_DATE,         /* it has resynced, or has left the layout meanwhile */
	EV_STORAGE_USED,       /* its storage has valid data from now on */
	EV_STORAGE_ERASED,     /* its storage was formatted or discarded */
	EV_STORAGE_FAILED,     /* its engine cannot use the storage */
	EV_STORAGE_REPAIRED,   /* the device works again, and must not be formatted */
	EV_STORAGE_RETRY,      /* the same, but storage that was never created stays blank */
	EV_ALLOW_FORMAT,       /* an administrator allows formatting the failed storage */
	EV_RELEASE,            /* an administrator frees its space */
	EV_REALLOCATE,         /* an administrator brings a released target back */
	EV_INCLUDE,            /* an administrator reintegrates it, or extends the pool by it */
	EV_DRAIN,              /* an administrator drains it */
	EV_EXCLUDE,            /* an administrator excludes it */
	EV_CANCEL_ENTRY,       /* the rebuild to bring it in has failed, or it was given up */
	EV_CANCEL_DEPARTURE,   /* the rebuild to take it out has failed */
	EV_OVERTAKE,           /* it may resync before targets that failed later */
	EV_OVERTAKE_END,       /* it no longer overtakes them */
	EV_WAIT,               /* its resync needs a target that failed later */
	EV_WAIT_END,           /* it no longer waits for that target */
	EV_FORMER_BEGIN,       /* it was rebuilt elsewhere while it was down */
	EV_FORMER_END,         /* the layout of its former copy cannot be computed any more */
	EV_REVERT,             /* the pool accepts its older storage as a copy */
	EV_LAST_COPY,          /* the newer copies of some groups were lost */
	EV_LAST_COPY_END,      /* it has resynced, or its copy was lost too */
	EV_GIVE_UP,            /* the pool is rolled back to an older copy than this one */
	EV_FORGET_COPY,        /* its copy is gone, or is up to date again */
	EV_EXCLUSION_PENDING,  /* a forced exclusion leaves its data in place */
	EV_EXCLUSION_RETURNED, /* it has returned while its exclusion was pending */
	EV_EXCLUSION_END,      /* the exclusion is complete, or was taken back */
	EV_NR
};

/* Make the transitions that the table has for the event. If it has none, the event is illegal: the
 * target keeps its state, and st_target_check() fails from then on. */
void st_target_on(struct st_target *t, enum target_event event);
/* Send the event that leads from the present state to that one, if they differ. It is for a target
 * whose storage or record is replaced, which can happen in any state. */
void st_target_bring_to(struct st_target *t, enum target_state state);

/* --- a new record --- */

/* Return the record of a target with which a pool is created. */
struct st_target st_target_initial(uint32_t id, uint32_t rank, uint32_t index);
/* Return the record of a target that an extension adds in this map version. */
struct st_target st_target_added(uint32_t id, uint32_t rank, uint32_t index, uint32_t in_ver);
/* Return a copy of the record as the gap with this number (cluster/map/rule.h). */
struct st_target st_target_gap(const struct st_target *t, uint32_t gap, uint32_t in_seq);
/* Return the record of target n in a run of targets of an engine's pool map, for a recovery of the
 * service. What the map does not say comes from the older record, which may be NULL. */
struct st_target st_target_from_map(const struct st_target *old, const Mgmt__Target *run,
				    uint32_t n, uint64_t now_ms);

/* --- going down and returning --- */

void st_target_down(struct st_target *t, uint64_t now_ms);
/* Give the target this place in the order of failures, and the first epoch that it lacks. */
void st_target_absence_begin(struct st_target *t, uint32_t fseq, uint64_t lacks_from, bool unsure);
/* Make its resync begin at this epoch. With 1, it compares everything. */
void st_target_lack_from(struct st_target *t, uint64_t epoch);
/* Replace an estimated lacks_from by the epoch up to which the rank says that it has all writes. */
void st_target_correct_estimate(struct st_target *t, uint64_t complete_to);
/* Its rank has joined again. It resyncs if it is a member, or has the last copy of some group. */
void st_target_return(struct st_target *t, uint32_t map_version);
/* Treat it as if it had not run since the failure that its fseq names. */
void st_target_forget_return(struct st_target *t);
/* Make its resync begin again in this map version, so that earlier reports are stale. */
void st_target_restart_resync(struct st_target *t, uint32_t map_version);
void st_target_resynced(struct st_target *t);

/* --- the order of resyncs --- */

/* Give it another place in the order of failures. */
void st_target_reorder(struct st_target *t, uint32_t fseq);
void st_target_set_decided(struct st_target *t, uint32_t fseq);
/* End its wait for later failures, if it waits, and have its place decided again. */
void st_target_wake(struct st_target *t);
/* These three record the confirmations of the target's absence, which say that groups may have
 * written without it (cluster/map/absence.h). After _begin(), no group has. After _forget(), it may
 * have missed any write. */
void st_target_confirmations_begin(struct st_target *t);
void st_target_confirm(struct st_target *t, uint32_t tolerated, uint32_t map_version);
void st_target_confirmations_forget(struct st_target *t);

/* --- the copy that an absent target has --- */

/* Record that it is absent from now on, with a copy that has all writes up to this epoch. */
void st_target_copy_begin(struct st_target *t, uint64_t copy_to, uint64_t now_ms);
void st_target_set_copy(struct st_target *t, uint64_t copy_to);
/* Record that the copy is gone, or that the target is up to date again. */
void st_target_forget_copy(struct st_target *t);
/* Make a former owner a member again, with the oldest copy of all. */
void st_target_recall(struct st_target *t);

/* --- its place in the layout --- */

/* Stop waiting for it, so that the next rebuild replaces it and gives it this role.
 * st_target_stay() takes that back. */
void st_target_leave(struct st_target *t, enum target_role role);
void st_target_stay(struct st_target *t);
void st_target_set_goal(struct st_target *t, enum target_role goal);
void st_target_set_entering(struct st_target *t, bool entering);
/* A rebuild has replaced this member. It lacks nothing now, so nobody keeps history for it. */
void st_target_depart(struct st_target *t, uint32_t out_seq);
void st_target_reach_goal(struct st_target *t, uint32_t in_seq);
/* Make a target that has lost its seat NEW, as if this map version had added it. */
void st_target_readmit(struct st_target *t, uint32_t in_ver);

/* --- storing, checking and asking --- */

/* Convert to and from the stored form, which has flags in place of the enums. *m points into *t. */
void st_target_store(const struct st_target *t, Ms__SnapTarget *m);
struct st_target st_target_load(const Ms__SnapTarget *m);

/* Return the invariant that the record breaks between two commands, or NULL. */
const char *st_target_check(const struct st_target *t, uint32_t map_version);

/* Tell whether it should have storage, but cannot use it. */
static inline bool
st_target_broken(const struct st_target *t)
{
	return t->storage == TGT_STORAGE_FAILED || t->storage == TGT_STORAGE_FAILED_BLANK;
}

/* Tell whether it answers nobody, even while its rank runs. */
static inline bool
st_target_failed(const struct st_target *t)
{
	return st_target_broken(t) || t->storage == TGT_STORAGE_RELEASED;
}

/* Tell whether its storage may be formatted. */
static inline bool
st_target_blank(const struct st_target *t)
{
	return t->storage == TGT_STORAGE_BLANK || t->storage == TGT_STORAGE_FAILED_BLANK;
}

/* Tell whether it answers, and is up to date. */
static inline bool
st_target_works(const struct st_target *t)
{
	return t->state == TGT_ST_UPIN && !st_target_failed(t);
}

/* Tell whether an administrator has drained or excluded it. */
static inline bool
st_target_wanted_out(const struct st_target *t)
{
	return t->admin == ADMIN_DRAINED || t->admin == ADMIN_EXCLUDED;
}

static inline bool
st_target_reverted(const struct st_target *t)
{
	return t->copy == COPY_REVERTED || t->copy == COPY_RECALLED;
}

static inline bool
st_target_former(const struct st_target *t)
{
	return t->copy == COPY_FORMER || t->copy == COPY_RECALLED;
}

static inline bool
st_target_has_last_copy(const struct st_target *t)
{
	return t->loss == TGT_LOSS_LAST_COPY || t->loss == TGT_LOSS_GIVEN_UP_LAST_COPY;
}

static inline bool
st_target_given_up(const struct st_target *t)
{
	return t->loss == TGT_LOSS_GIVEN_UP || t->loss == TGT_LOSS_GIVEN_UP_LAST_COPY;
}

#endif
