/*
 * One target's part in a rebuild. The pool map names a phase; the target does what the phase asks
 * once for each map version, and notes that version for the management service, which polls it.
 * Nothing of this is stored: after a restart the target does the current phase again.
 */
#define LOG_FACILITY "rebuild"

#include <stdio.h>
#include <stdlib.h>

#include "proto/obj_groups.h"
#include "server/rebuild/catch.h"
#include "server/rebuild/move.h"

enum {
	AGAIN_MIN_MS = 5, /* after a pass that failed; doubled up to CATCH_AGAIN_MS */
	FULL_TRIES = 4,   /* passes in a row without room, after which the rebuild fails */
	STRAY_NR = 256,   /* objects that are looked at between two yields */
};

static bool
stopped(const struct pass *p)
{
	return p->svc->stopping || p->pool->state != POOL_SHARD_OPEN;
}

static bool
outdated(const struct pass *p)
{
	return stopped(p) || p->pool->map_ver != p->map_ver;
}

/* fn for every container that is stored here. */
static int co_fn
each_own_cont(struct pass *p,
	      int co_fn (*fn)(struct pass *p, struct cont_shard *cont, struct vos_cont *vos))
{
	struct catch_conts conts = {0};
	int rc = vos_cont_list(p->pool->vos, catch_conts_add, &conts);

	for (uint32_t i = 0; rc == 0 && i < conts.nr; i++) {
		struct cont_shard *cont;
		struct vos_cont *vos = NULL;

		rc = cont_enter_known(p->svc->conts, p->pool->uuid, conts.v[i], &cont);
		if (rc == 0) {
			rc = dtx_know(p->svc, cont);
			if (rc == 0)
				rc = cont_vos(cont, false, &vos);
			if (rc == 0 && vos != NULL)
				rc = fn(p, cont, vos);
			cont_leave(cont);
		}
		if (rc == -DER_NO_HDL) /* destroyed */
			rc = 0;
	}
	free(conts.v);
	return rc;
}

/* --- purge --- */

struct strays {
	const struct pass *p;
	const struct cont_shard *cont;
	uint32_t seen_nr, nr;
	struct vos_oid v[STRAY_NR];
};

static int
stray_intent(const struct vos_dtx_info *info, void *arg)
{
	struct strays *s = arg;

	for (uint32_t i = 0; i < info->key_nr; i++)
		s->nr += move_is_stray(s->p->svc, s->cont, &info->keys[i].oid);
	return s->nr > 0 ? 1 : 0;
}

static int
stray_add(const struct vos_change *ch, void *arg)
{
	struct strays *s = arg;

	if (s->seen_nr++ == STRAY_NR)
		return 1;
	if (move_is_stray(s->p->svc, s->cont, &ch->oid))
		s->v[s->nr++] = ch->oid;
	return 0;
}

/* The container's mutex keeps aggregation out. */
static int co_fn
stray_drop(struct pass *p, struct cont_shard *cont, struct vos_cont *vos, const struct vos_oid *oid)
{
	int rc;

	co_mutex_lock(&cont->opening);
	rc = outdated(p) ? -DER_AGAIN : vos_obj_drop(vos, oid);
	co_mutex_unlock(&cont->opening);
	return rc;
}

/* Delete the shards that the layout has on other targets. */
static int co_fn
purge_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes all = {.kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .order = &blind};
	struct strays *s = mem_new(struct strays);
	struct vos_dtx_id after = {{0}};
	struct vos_anchor anchor = {0};
	int rc;

	if (s == NULL)
		return -DER_NOMEM;
	s->p = p;
	s->cont = cont;
	/* An intent that is committed later would bring its shard back. */
	rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, stray_intent, s);
	if (rc == 0 && s->nr > 0) {
		dtx_intents_there(p->svc, cont);
		rc = -DER_AGAIN;
	}
	while (rc == 0 && anchor.state != 2) {
		s->seen_nr = s->nr = 0;
		rc = outdated(p) ? -DER_AGAIN : vos_changes(vos, &all, &anchor, stray_add, s);
		for (uint32_t i = 0; rc == 0 && i < s->nr; i++)
			rc = stray_drop(p, cont, vos, &s->v[i]);
		co_yield();
	}
	free(s);
	return rc != 0 ? rc : vos_dtx_sync(vos);
}

/* --- copy --- */

/* The present owner gives if it can. Of coded data only members with parity know every change. */
static uint32_t
giver_of(const struct dtx_group *g, uint32_t member)
{
	bool knows_all = g->shape.parity_nr == 0 || member >= g->shape.data_nr;

	if (knows_all && !g->members[member].absent)
		return member;
	return catch_giver_after(g, member, member);
}

static int
wants(const struct pass *p, const struct cont_shard *cont, uint32_t target_id,
      const struct vos_oid *from, uint32_t *ret_shard, uint32_t *ret_member)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	uint32_t member, self = PLACE_NONE, giver;
	struct dtx_group now;
	int rc;

	if (move_group_now(cont, from, &now, &member) != 0 ||
	    now.members[member].target_id != target_id)
		return 0;
	rc = move_group_goal(cont, from->id, &now, goal);
	if (rc != 0)
		return rc;
	for (uint32_t m = 0; m < now.shape.group_size; m++)
		if (goal[m].target_id != now.members[m].target_id &&
		    dtx_is_self(p->svc, cont, goal[m].target_id))
			self = m;
	if (self == PLACE_NONE)
		return 0;
	rc = move_check_loss(cont, from->id, now.first);
	if (rc != 0)
		return rc == -DER_DATA_LOSS ? 0 : rc;
	giver = giver_of(&now, self);
	/* The service starts no rebuild in which that happens; never end with a shard missing. */
	if (!place_goes_on(&now.shape, now.members) ||
	    (giver == PLACE_NONE && self < now.shape.data_nr))
		return -DER_DATA_LOSS;
	*ret_member = self;
	*ret_shard = from->shard == OBJ_SHARD_GROUPS ? OBJ_SHARD_GROUPS : now.first + self;
	return giver == member || giver == PLACE_NONE;
}

static int co_fn
sync_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	return vos_dtx_sync(vos);
}

static int co_fn
take_over_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	int rc;

	co_mutex_lock(&cont->opening);
	rc = vos_aggregate_again(vos);
	co_mutex_unlock(&cont->opening);
	p->svc->ops->wrote(p->svc->ops_arg, cont);
	return rc != 0 ? rc : vos_dtx_sync(vos);
}

/* What a new owner needs beside the data: the identities of operations that clients may repeat,
 * and a clock above everything that was read from the former owners. */
static int co_fn
take_over(struct pass *p, uint64_t clock)
{
	const struct dtx_svc_ops *ops = p->svc->ops;
	int rc = catch_all_ids(p);

	if (rc == 0)
		rc = ops->floor(p->svc->ops_arg, clock);
	return rc != 0 ? rc : each_own_cont(p, take_over_cont);
}

static int co_fn
copy(struct pass *p, bool last)
{
	uint64_t clock;
	int rc;

	snprintf(p->at, sizeof(p->at), "changes under way");
	rc = catch_all_quiet(p, &clock);
	if (rc == 0)
		rc = catch_all_clean(p);
	if (rc != 0)
		return rc;
	snprintf(p->at, sizeof(p->at), "list of objects");
	rc = catch_all_objects(p);
	if (rc != 0)
		return rc;
	return last ? take_over(p, clock) : each_own_cont(p, sync_cont);
}

/* --- phases --- */

static bool
has_work(struct dtx_svc *svc, struct pool_shard *pool)
{
	uint32_t phase = pool->map != NULL ? pool_map_move(pool->map)->phase : MOVE_NONE;

	return phase != MOVE_NONE && phase != MOVE_WAIT && pool->move.done_ver != pool->map_ver &&
	       dtx_self_of(svc, pool, NULL) == DTX_SELF_LIVE;
}

static int co_fn
phase_run(struct pass *p)
{
	const struct map_move *move = pool_map_move(p->pool->map);

	if (move->phase == MOVE_PURGE) {
		snprintf(p->at, sizeof(p->at), "deleting shards");
		return each_own_cont(p, purge_cont);
	}
	p->lo = move->copied_to;
	/* Later rounds must outrun the writers, or the last one blocks them for long. */
	if (move->copied_to != 0 || move->phase == MOVE_SWITCH)
		p->throttle = NULL;
	return copy(p, move->phase == MOVE_SWITCH);
}

struct mover {
	struct dtx_svc *svc;
	struct pool_shard *pool; /* entered */
	uint32_t failed_nr;      /* passes in a row, by this map version */
	uint32_t full_nr;
	uint64_t since_ns; /* of the first of them */
};

/* Would another pass by the same map fail in the same way? */
static bool
is_final(struct mover *m, int rc)
{
	m->full_nr += rc == -DER_NOSPACE;
	return rc == -DER_DOMAIN || m->full_nr == FULL_TRIES;
}

static void co_fn
pause_after(struct mover *m, const struct pass *p, int rc)
{
	uint64_t now = xs_now_ns(m->svc->xs);
	uint64_t ms = m->failed_nr < 8 ? (uint64_t)AGAIN_MIN_MS << m->failed_nr : CATCH_AGAIN_MS;
	uint64_t until = now + (rc == -DER_NOSPACE ? CATCH_AGAIN_MS : ms) * 1000000;

	if (m->failed_nr++ == 0)
		m->since_ns = now;
	if (now - m->since_ns > CATCH_LATE_MS * 1000000ull)
		log_every(60000, LOG_LVL_WARN, "rebuild is held up: %s: " ERR_F, p->at, ERR_P(rc));
	else
		log_debug("pass failed: %s: " ERR_F, p->at, ERR_P(rc));
	while (!outdated(p) && xs_now_ns(m->svc->xs) < until)
		co_waitq_wait(&m->pool->changed, until);
}

static void co_fn
mover_pass(struct mover *m)
{
	struct pool_shard *pool = m->pool;
	struct co_mutex throttle;
	struct pass p = {.svc = m->svc,
			 .pool = pool,
			 .map_ver = pool->map_ver,
			 .up_ver = pool->map_ver,
			 .wants = wants,
			 .throttle = &throttle,
			 .stats = &pool->move};
	int rc;

	co_mutex_init(&throttle);
	rc = phase_run(&p);
	if (!outdated(&p) && rc != 0 && !is_final(m, rc)) {
		pause_after(m, &p, rc);
	} else if (!outdated(&p)) {
		pool->move.done_ver = p.map_ver;
		pool->move.rc = rc;
	}
	if (pool->map_ver != p.map_ver)
		m->failed_nr = m->full_nr = 0;
}

static int co_fn
mover_run(void *arg)
{
	struct mover *m = arg;

	while (!m->svc->stopping && m->pool->state == POOL_SHARD_OPEN && has_work(m->svc, m->pool))
		mover_pass(m);
	m->pool->moving = false;
	pool_shard_leave(m->pool);
	free(m);
	return 0;
}

/* Each pool has its own coroutine: the last round of one must not wait for a long copy in another.
 */
static void
look_at(struct pool_shard *pool, void *arg)
{
	struct dtx_svc *svc = arg;
	struct mover *m;

	if (svc->stopping || pool->moving || !has_work(svc, pool) || pool_shard_reenter(pool) != 0)
		return;
	m = mem_new(struct mover);
	if (m != NULL) {
		*m = (struct mover){.svc = svc, .pool = pool};
		pool->moving = co_group_spawn(&svc->background, mover_run, m) == 0;
	}
	if (!pool->moving) { /* the next poll tries again */
		free(m);
		pool_shard_leave(pool);
	}
}

void
move_look(struct dtx_svc *svc)
{
	pool_tab_walk(svc->conts->pools, look_at, svc);
}
