/*
 * What the service keeps for clients that may come back: their sessions, the fences of those, and
 * the handles that they lost with their lease.
 *
 * An open session is an st_handle with is_session, held by one node. It ends with the container
 * handle that opened it, when its node releases it or loses its lease, or by a fence.
 * state_handle() does not find it, so its uuid gives no access.
 */
#ifndef MGMT_STATE_FENCE_H
#define MGMT_STATE_FENCE_H

#include "server/mgmt/mscmd.pb-c.h"
#include "server/mgmt/state/state.h"

enum { ST_LAPSED_MAX = 1 << 18 };

/* The record by which a session can be fenced, which makes all engines refuse its updates. It
 * exists from the opening of the session until no capability of the session can be valid. */
struct st_fence {
	uuid_t uuid; /* of the session; first, as the key of a uvec */
	uuid_t pool, cont;
	bool ended;
	uint64_t ended_ms;
	uint64_t fenced_at; /* the sys_version of the fence; 0: it has not been fenced */
	bool confirmed;     /* no engine executes an update of the session any more */
	uint64_t wanted_ns; /* when the leader last chose it for a fence; not stored */
};

/* A handle that was closed because a lease expired. Its user may open it again. */
struct st_lapsed {
	uuid_t uuid;        /* first, as the key of a uvec */
	uuid_t pool, cont;  /* cont is zero for a pool handle */
	uuid_t pool_handle; /* the pool handle that opened it, or its own uuid */
	char *user, *machine;
	uint32_t *keys; /* as in st_handle */
	uint32_t key_nr;
	uint64_t closed_ms;
};

/* Return the open session of this container, or NULL. */
struct st_handle *state_cont_session(const struct state *st, const struct st_cont *cont,
				     uint64_t session);
struct st_fence *state_fence(const struct state *st, const uuid_t uuid);
struct st_lapsed *state_lapsed(const struct state *st, const uuid_t uuid);

/* Add a copy of a record whose uuid must be new. Fails with -DER_NOMEM. */
int state_fence_add(struct state *st, const struct st_fence *fence);
int state_lapsed_add(struct state *st, const struct st_lapsed *lapsed);
/* Record the end of a fenced session. state_handle_free() calls it. */
void state_fence_note_end(struct state *st, const struct st_handle *session);
/* Call this when a rank restarts. It raises the map version of those of its pools in which a
 * session may have delayed changes. The sessions can then reclaim their delegations under a map
 * version that the rank has not seen before its restart. */
void state_fence_note_restart(struct state *st, uint32_t rank);
void state_lapsed_drop(struct state *st, bool (*match)(const struct st_lapsed *l, const void *arg),
		       const void *arg);
/* Forget the sessions that ended, and the handles that were closed, before these times. */
void state_ended_forget(struct state *st, uint64_t sessions_ms, uint64_t handles_ms);
/* Tell whether state_ended_forget() would remove anything. */
bool state_ended_due(const struct state *st, uint64_t sessions_ms, uint64_t handles_ms);
void state_ended_fini(struct state *st);

/* Convert to and from the snapshot of the state. The messages point into their arguments. */
Ms__SnapFence state_fence_msg(const struct st_fence *fence);
Ms__SnapLapsed state_lapsed_msg(const struct st_lapsed *lapsed);
int state_fence_restore(struct state *st, const Ms__SnapFence *m);
int state_lapsed_restore(struct state *st, const Ms__SnapLapsed *m);

#endif
