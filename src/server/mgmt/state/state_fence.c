/*
 * Adds, finds, expires and stores two kinds of records (state_fence.h): the fence of each session,
 * and the handles that were closed because their node's lease expired. The commands in
 * apply_session.c and apply_node.c add and remove them. Both lists are sorted by uuid.
 */
#include "server/mgmt/state/state_fence.h"
#include "server/mgmt/state/old_hooks.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "proto/session.h"

struct st_handle *
state_cont_session(const struct state *st, const struct st_cont *cont, uint64_t session)
{
	struct st_handle *h;
	uuid_t uuid;

	session_uuid(cont->uuid, session, uuid);
	h = state_handle_or_session(st, uuid);
	return h != NULL && h->is_session && h->cont == cont ? h : NULL;
}

struct st_fence *
state_fence(const struct state *st, const uuid_t uuid)
{
	return uvec_find(&st->fences, uuid);
}

struct st_lapsed *
state_lapsed(const struct state *st, const uuid_t uuid)
{
	return uvec_find(&st->lapsed, uuid);
}

int
state_fence_add(struct state *st, const struct st_fence *fence)
{
	struct st_fence *copy = mem_dup(fence, sizeof(*fence));
	int rc = copy == NULL ? -DER_NOMEM : uvec_insert(&st->fences, copy);

	if (rc != 0)
		free(copy);
	return rc;
}

static void
lapsed_free(struct st_lapsed *l)
{
	free(l->user);
	free(l->machine);
	free(l->keys);
	free(l);
}

int
state_lapsed_add(struct state *st, const struct st_lapsed *lapsed)
{
	struct st_lapsed *copy = mem_dup(lapsed, sizeof(*lapsed));
	int rc;

	if (copy == NULL)
		return -DER_NOMEM;
	copy->user = mem_strdup(lapsed->user);
	copy->machine = mem_strdup(lapsed->machine);
	copy->keys = NULL;
	rc = u32s_copy(&copy->keys, &copy->key_nr, lapsed->keys, lapsed->key_nr);
	if (rc == 0)
		rc = copy->user == NULL || copy->machine == NULL ? -DER_NOMEM
								 : uvec_insert(&st->lapsed, copy);
	if (rc != 0)
		lapsed_free(copy);
	return rc;
}

void
state_fence_note_end(struct state *st, const struct st_handle *session)
{
	struct st_fence *fence = state_fence(st, session->uuid);

	if (fence == NULL)
		return;
	fence->ended = true;
	fence->ended_ms = st->now_ms;
}

void
state_fence_note_restart(struct state *st, uint32_t rank)
{
	const uint64_t before = st->sys_version;

	uvec_for_each (fence, const struct st_fence, &st->fences) {
		struct st_pool *pool = state_pool(st, fence->pool);

		if (fence->confirmed || (session_of_uuid(fence->uuid) & SESSION_MAY_DELAY) == 0 ||
		    pool == NULL || pool->state != POOL_ST_READY || pool->changed_at > before ||
		    old_pool_rule(pool, OLD_POOL_OF_RELEASE_9) ||
		    !u32s_has(pool->ranks, pool->rank_nr, rank))
			continue;
		pool->map_version++;
		pool->changed_at = ++st->sys_version;
	}
}

/* --- forgetting --- */

void
state_lapsed_drop(struct state *st, bool (*match)(const struct st_lapsed *l, const void *arg),
		  const void *arg)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < st->lapsed.nr; i++) {
		if (match(st->lapsed.v[i], arg))
			lapsed_free(st->lapsed.v[i]);
		else
			st->lapsed.v[kept++] = st->lapsed.v[i];
	}
	st->lapsed.nr = kept;
}

static bool
closed_before(const struct st_lapsed *l, const void *arg)
{
	return l->closed_ms < *(const uint64_t *)arg;
}

static bool
ended_before(const struct st_fence *fence, uint64_t ms)
{
	return fence->ended && fence->ended_ms < ms;
}

void
state_ended_forget(struct state *st, uint64_t sessions_ms, uint64_t handles_ms)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < st->fences.nr; i++) {
		if (ended_before(st->fences.v[i], sessions_ms))
			free(st->fences.v[i]);
		else
			st->fences.v[kept++] = st->fences.v[i];
	}
	st->fences.nr = kept;
	state_lapsed_drop(st, closed_before, &handles_ms);
}

bool
state_ended_due(const struct state *st, uint64_t sessions_ms, uint64_t handles_ms)
{
	for (uint32_t i = 0; i < st->fences.nr; i++)
		if (ended_before(st->fences.v[i], sessions_ms))
			return true;
	for (uint32_t i = 0; i < st->lapsed.nr; i++)
		if (closed_before(st->lapsed.v[i], &handles_ms))
			return true;
	return false;
}

void
state_ended_fini(struct state *st)
{
	for (uint32_t i = 0; i < st->fences.nr; i++)
		free(st->fences.v[i]);
	for (uint32_t i = 0; i < st->lapsed.nr; i++)
		lapsed_free(st->lapsed.v[i]);
	free(st->fences.v);
	free(st->lapsed.v);
}

/* --- snapshots --- */

Ms__SnapFence
state_fence_msg(const struct st_fence *fence)
{
	Ms__SnapFence m = MS__SNAP_FENCE__INIT;

	m.uuid = msg_uuid(fence->uuid);
	m.pool = msg_uuid(fence->pool);
	m.cont = msg_uuid(fence->cont);
	m.ended = fence->ended;
	m.ended_ms = fence->ended_ms;
	m.fenced_at = fence->fenced_at;
	m.confirmed = fence->confirmed;
	return m;
}

Ms__SnapLapsed
state_lapsed_msg(const struct st_lapsed *lapsed)
{
	Ms__SnapLapsed m = MS__SNAP_LAPSED__INIT;

	m.uuid = msg_uuid(lapsed->uuid);
	m.pool = msg_uuid(lapsed->pool);
	m.cont = msg_uuid(lapsed->cont);
	m.pool_handle = msg_uuid(lapsed->pool_handle);
	m.user = lapsed->user;
	m.machine = lapsed->machine;
	m.closed_ms = lapsed->closed_ms;
	m.keys = lapsed->keys;
	m.n_keys = lapsed->key_nr;
	return m;
}

int
state_fence_restore(struct state *st, const Ms__SnapFence *m)
{
	struct st_fence fence = {.ended = m->ended,
				 .ended_ms = m->ended_ms,
				 .fenced_at = m->fenced_at,
				 .confirmed = m->confirmed};

	if (!uuid_of(&m->uuid, fence.uuid) || !uuid_of(&m->pool, fence.pool) ||
	    !uuid_of(&m->cont, fence.cont) || state_fence(st, fence.uuid) != NULL)
		return -DER_PROTO;
	return state_fence_add(st, &fence);
}

int
state_lapsed_restore(struct state *st, const Ms__SnapLapsed *m)
{
	struct st_lapsed l = {.user = m->user,
			      .machine = m->machine,
			      .closed_ms = m->closed_ms,
			      .keys = m->keys,
			      .key_nr = m->n_keys};

	if (!uuid_of(&m->uuid, l.uuid) || !uuid_of(&m->pool, l.pool) ||
	    !uuid_of(&m->cont, l.cont) || !uuid_of(&m->pool_handle, l.pool_handle) ||
	    state_lapsed(st, l.uuid) != NULL)
		return -DER_PROTO;
	return state_lapsed_add(st, &l);
}
