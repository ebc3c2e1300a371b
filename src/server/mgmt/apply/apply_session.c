/*
 * Applies the commands about sessions. A session owns a client's locks and delayed writes in one
 * container, and fencing it makes all engines refuse its updates (../README.md, "Sessions"). Like
 * all commands, these must be deterministic (apply.c).
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "base/invariant.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/state_fence.h"
#include "proto/session.h"

int
apply_session_open(struct ap *a)
{
	struct st_fence fence = {0};
	struct st_handle *up, *h;
	uuid_t uuid;

	up = uuid_of(&a->cmd->handle, uuid) ? state_handle(a->st, uuid) : NULL;
	if (up == NULL || up->cont == NULL)
		return -DER_NO_HDL;
	session_uuid(up->cont->uuid, session_open_args_get(a->cmd).session, fence.uuid);
	h = state_handle_or_session(a->st, fence.uuid);
	if (h != NULL)
		return h->up == up ? 0 : -DER_EXIST;
	if (state_fence(a->st, fence.uuid) != NULL)
		return -DER_NONEXIST; /* a late request must not revive an ended session */
	uuid_copy(fence.pool, up->pool->uuid);
	uuid_copy(fence.cont, up->cont->uuid);
	must0(state_fence_add(a->st, &fence));
	h = must(state_handle_new(fence.uuid));
	h->is_session = true;
	h->pool = up->pool;
	h->cont = up->cont;
	h->up = up;
	h->rights = up->rights;
	h->opened_ms = a->cmd->now_ms;
	state_handle_link(a->st, h);
	ap_handle_lease(a, h);
	return 0;
}

/* Both commands of a fence have the uuids of their sessions in cmd->handle. */
int
apply_session_fence(struct ap *a)
{
	const uint64_t version = a->st->sys_version + 1;

	for (size_t i = 0; i < a->cmd->handle.len / sizeof(uuid_t); i++) {
		struct st_fence *fence =
		    state_fence(a->st, a->cmd->handle.data + i * sizeof(uuid_t));

		if (fence == NULL || fence->fenced_at != 0)
			continue;
		if (!fence->ended)
			state_handle_free(a->st, state_handle_or_session(a->st, fence->uuid));
		fence->fenced_at = a->st->sys_version = version;
	}
	return 0;
}

int
apply_fence_confirmed(struct ap *a)
{
	for (size_t i = 0; i < a->cmd->handle.len / sizeof(uuid_t); i++) {
		struct st_fence *fence =
		    state_fence(a->st, a->cmd->handle.data + i * sizeof(uuid_t));

		if (fence != NULL && fence->fenced_at != 0)
			fence->confirmed = true;
		INVARIANT(fence == NULL || !fence->confirmed || fence->ended);
	}
	return 0;
}

int
apply_sessions_end(struct ap *a)
{
	struct st_cont *cont = cont_of(a);

	if (cont == NULL)
		return -DER_NO_HDL;
	while (!list_empty(&cont->sessions))
		state_handle_free(a->st, list_first(&cont->sessions, struct st_handle, link));
	cont->revoked_at = ++a->st->sys_version;
	return 0;
}

int
apply_ended_forget(struct ap *a)
{
	state_ended_forget(a->st, ended_forget_args_get(a->cmd).ended_before_ms,
			   a->cmd->lapsed_before_ms);
	return 0;
}

/* Record whether the session uses no delegation, so that a new leader need not wait for its
 * report. */
int
apply_session_idle(struct ap *a)
{
	uuid_t uuid;
	struct st_handle *h =
	    uuid_of(&a->cmd->handle, uuid) ? state_handle_or_session(a->st, uuid) : NULL;

	if (h == NULL || !h->is_session)
		return -DER_NONEXIST;
	h->idle = session_idle_args_get(a->cmd).idle;
	return 0;
}
