/*
 * The recovery state of one target of a pool. README.md in this folder draws the states.
 *
 * Only st_target_on() changes the fields from `state` to `exclusion`, by the table in target.c.
 */
#ifndef MGMT_STATE_TARGET_H
#define MGMT_STATE_TARGET_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/map/absence.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "server/mgmt/mscmd.pb-c.h"

/* The target's part of the pool on its device. */
enum target_storage {
	TGT_STORAGE_VALID,
	TGT_STORAGE_BLANK,  /* nothing that it stores counts, so its engine may create it anew */
	TGT_STORAGE_FAILED, /* its engine runs, but cannot use it */
	TGT_STORAGE_FAILED_BLANK, /* failed, and an administrator lets it be formatted or it never
				   * existed
				   */
	TGT_STORAGE_RELEASED,     /* it has left the layout, and has given its space back */
};

/* Where an administrator wants the target. Only queries tell a drain from an exclusion. */
enum target_admin {
	ADMIN_IN,
	ADMIN_DRAINED,
	ADMIN_EXCLUDED,
	ADMIN_EXCLUDE_CANCELED, /* as ADMIN_IN, after an exclusion whose rebuild has failed */
};

/* Its place in the order of resyncs (state_resync_order.c). */
enum target_order {
	ORDER_NORMAL,
	ORDER_OVERTAKES, /* it resyncs without the targets that went down after it */
	ORDER_WAITS,     /* it waits for one of the failures up to decided_fseq */
};

/* Where the copy of an absent target comes from (state_cost.c). */
enum target_copy {
	COPY_OWN,      /* it is what the target had when it went down */
	COPY_REVERTED, /* it is storage from the past */
	COPY_FORMER,   /* it is from before the target was rebuilt elsewhere */
	COPY_RECALLED, /* a former copy that stands in for lost members, and counts as reverted */
};

/* What a loss has made of that copy. */
enum target_loss {
	TGT_LOSS_NONE,
	TGT_LOSS_LAST_COPY, /* it is the last copy of some groups, and has not resynced since */
	TGT_LOSS_GIVEN_UP,  /* an older copy has taken its place, so it must not serve again */
	TGT_LOSS_GIVEN_UP_LAST_COPY, /* before level 7: given up, then accepted as storage from the
					past */
};

/* A forced exclusion that can be taken back (state_exclusion.h). Stored. */
enum target_exclusion {
	EXCLUSION_NONE,
	EXCLUSION_PENDING,  /* it is down, and keeps the shards that would be lost */
	EXCLUSION_RETURNED, /* it serves those again, until it is reintegrated or drained */
};

struct st_target {
	uint32_t id;
	uint32_t rank;
	uint32_t index;
	uint32_t gap; /* as in struct map_target */

	enum target_state state; /* UPIN, DOWN or UP */
	enum target_storage storage;
	enum target_admin admin;
	enum target_order order;
	enum target_copy copy;
	enum target_loss loss;
	enum target_exclusion exclusion;

	/* Its place in the layout. state_rebuild.c derives the goal from the other fields. */
	enum target_role role, goal;
	enum target_role leave;    /* not 0: it is no longer waited for, and is to get this role */
	enum target_role recalled; /* not 0: its role in the map, while the service counts it IN */
	uint32_t in_ver, in_seq, out_seq; /* as in Mgmt.Target */
	bool entering;                    /* TGT_COPY_ENTERING */

	/* Its absence. */
	uint32_t fseq;          /* map version at which it went DOWN first since it was whole */
	uint32_t up_ver;        /* map version at which its resync began */
	uint32_t decided_fseq;  /* the failures up to this one are settled for its resync */
	uint64_t lacks_from;    /* as in Mgmt.Target */
	bool lacks_unsure;      /* that is an estimate: the rank knows better when it comes back */
	uint64_t copy_to;       /* its copy has all writes up to this epoch; 0: it has no copy */
	uint64_t first_down_ms; /* wall clock: when it went DOWN with that copy; 0: unknown */
	uint64_t down_ms;       /* when it went DOWN last */
	struct absence absence;

	bool illegal_event; /* it has got an event without a transition; not stored */
	bool selected;      /* the command that is being applied has chosen it */
};

enum target_event {
	EV_DOWN,               /* its rank has lost its lease, or its storage was given up */
	EV_RESYNC,             /* it runs, and lacks writes */
	EV_UP_TO_DATE,         /* it runs, and lacks nothing that its role needs */
	EV_STORAGE_USED,       /* its part has begun to count */
	EV_STORAGE_ERASED,     /* its part was formatted or discarded */
	EV_STORAGE_FAILED,     /* its engine cannot use the part */
	EV_STORAGE_REPAIRED,   /* its device works again, which ends a consent to format it */
	EV_STORAGE_RETRY,      /* the same, but a part that never existed is still to be created */
	EV_ALLOW_FORMAT,       /* an administrator consents to formatting the part */
	EV_RELEASE,            /* ... gives its space back */
	EV_REALLOCATE,         /* ... wants it to have a part again */
	EV_INCLUDE,            /* ... reintegrates it, or extends the pool by it */
	EV_DRAIN,              /* ... drains it */
	EV_EXCLUDE,            /* ... excludes it */
	EV_CANCEL_ENTRY,       /* its entry has failed, or its data was given up */
	EV_CANCEL_DEPARTURE,   /* its departure has failed */
	EV_OVERTAKE,           /* its resync goes ahead of later failures */
	EV_OVERTAKE_END,       /* ... no longer */
	EV_WAIT,               /* its resync needs a later failure */
	EV_WAIT_END,           /* ... no longer */
	EV_FORMER_BEGIN,       /* it was rebuilt elsewhere while it was down */
	EV_FORMER_END,         /* the layout of its former copy cannot be restored any more */
	EV_REVERT,             /* the pool falls back on its older storage */
	EV_LAST_COPY,          /* a newer copy was lost */
	EV_LAST_COPY_END,      /* it has resynced, or its copy was lost too */
	EV_GIVE_UP,            /* the pool goes on with an older copy than this one */
	EV_FORGET_COPY,        /* its copy is gone, or is up to date again */
	EV_EXCLUSION_PENDING,  /* a forced exclusion leaves its data in place */
	EV_EXCLUSION_RETURNED, /* it has returned with that data */
	EV_EXCLUSION_END,      /* the exclusion is complete, or was taken back */
	EV_NR
};

/* Make the transitions that the table has for the event. If it has none, the event is illegal: the
 * target keeps its state, and st_target_check() fails from then on. */
void st_target_on(struct st_target *t, enum target_event event);

/* --- a new record --- */

/* Return the record of a target with which a pool is created. */
struct st_target st_target_initial(uint32_t id, uint32_t rank, uint32_t index);
/* Return the record of a target that an extension adds in this map version. */
struct st_target st_target_added(uint32_t id, uint32_t rank, uint32_t index, uint32_t in_ver);
/* Return a copy of the record as the gap with this number (cluster/map/rule.h). */
struct st_target st_target_gap(const struct st_target *t, uint32_t gap, uint32_t in_seq);
/* Return the record of target n of a run in an engine's pool map, for a recovery of the service.
 * What the map does not say comes from the older record, which may be NULL. */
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
/* Record that no group has written without it yet; that some may; and that nothing is known. */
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

/* Stop waiting for it, so that the next rebuild gives it this role; and take that back. */
void st_target_leave(struct st_target *t, enum target_role role);
void st_target_stay(struct st_target *t);
void st_target_set_goal(struct st_target *t, enum target_role goal);
void st_target_set_entering(struct st_target *t, bool entering);
/* A rebuild has replaced this member. It lacks nothing now, so nobody keeps history for it. */
void st_target_depart(struct st_target *t, uint32_t out_seq);
void st_target_reach_goal(struct st_target *t, uint32_t in_seq);

/* --- storing, checking and asking --- */

/* Convert to and from the stored form, which has flags for the enums. *m points into *t. */
void st_target_store(const struct st_target *t, Ms__SnapTarget *m);
struct st_target st_target_load(const Ms__SnapTarget *m);

/* Return the invariant that the record breaks between two commands, or NULL. */
const char *st_target_check(const struct st_target *t, uint32_t map_version);

/* Tell whether it should have a part, but cannot use one. */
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

/* Tell whether its part may be formatted. */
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

/* Tell whether it is wanted out of the layout. */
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
