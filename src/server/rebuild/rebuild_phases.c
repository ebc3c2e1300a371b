/*
 * Runs the phases of a rebuild on one target (README.md, "Rebuilding to other targets").
 *
 * The pool map names the phase. One coroutine for each pool does what the phase asks, once for each
 * map version, and records that version in pool->move. The management service polls that record,
 * and begins the next phase when all targets are done.
 *
 * In MOVE_PURGE the target deletes its strays, which are the shards that the layout has on other
 * targets. MOVE_COPY and MOVE_SWITCH are rounds of copying, with two steps. First the target gets
 * ready, by waiting for all writes of older maps. When a poll says that all targets are ready, it
 * offers its shards to their future owners (rebuild_source.c).
 *
 * A step that fails is repeated after a pause. After a restart the target runs the phase again, but
 * skips the offers before its stored position (position.h).
 */
#define LOG_FACILITY "rebuild"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/code_probe.h"
#include "base/invariant.h"
#include "base/time_units.h"
#include "proto/object/obj_groups.h"
#include "server/rebuild/resync_pass.h"
#include "server/dtx/move.h"
#include "server/rebuild/position.h"
#include "server/rebuild/rebuild.h"
#include "store/vos/usage/vos_usage.h"
#include "server/dtx/tx/tx.h"

enum {
	FULL_TRIES = 4, /* passes in a row without space, after which the rebuild fails */
	/* the least pause between later passes, if the rebuild waits for space */
	FULL_PAUSE_MS = 5000,
	STRAY_NR = 256, /* objects that are looked at between two yields */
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

/* --- purge --- */

/* Returns true if this target was rebuilt elsewhere while it was down. Such a target deletes
 * nothing yet, because its shards may be needed after a further loss. */
static bool
is_former_owner(const struct pass *p)
{
	return (pool_map_target_find(p->pool->map, p->pool->self_id).copy & TGT_COPY_FORMER) != 0;
}

struct strays {
	const struct pass *p;
	const struct cont_shard *cont;
	uint32_t seen_nr, nr;
	struct vos_oid v[STRAY_NR];
};

/* Count the prepared transactions that write to a stray, because the purge must wait for them.
 * Those of an unavailable group stay undecided, so they do not count. Such a group moves only in a
 * later rebuild, which begins with another purge. */
static int
stray_prepared_check(const struct vos_dtx_info *info, void *arg)
{
	struct strays *s = arg;

	if (tx_awaits_group(s->cont, info))
		return 0;
	for (uint32_t i = 0; i < info->key_nr; i++) {
		struct dtx_group now;
		uint32_t member;

		s->nr += move_is_stray(s->p->svc, s->cont, &info->keys[i].oid) &&
			 move_group_now(s->cont, &info->keys[i].oid, &now, &member) == 0 &&
			 place_goes_on(&now.shape, now.members);
	}
	return s->nr > 0 ? 1 : 0;
}

/* Return whether the purge must keep a stray. A full target also purges in MOVE_WAIT. It then keeps
 * all shards that are moving to it, because the finished rounds will not copy them again. The
 * exception is a batch of an extension, which starts over after each resync
 * (state_rank_caught_up()). */
static bool
stray_is_needed(const struct strays *s, const struct vos_oid *oid)
{
	const struct map_move *move = pool_map_move(s->p->pool->map);

	if (move->phase == MOVE_WAIT && move->goal_rest == move->rest &&
	    (oid->shard == OBJ_SHARD_GROUPS ||
	     move_is_incoming(s->p->svc, s->cont, oid->id, oid->shard)))
		return true;
	return move_keeps_copy(s->cont, oid);
}

static int
stray_add(const struct vos_change *ch, void *arg)
{
	struct strays *s = arg;

	if (s->seen_nr++ == STRAY_NR)
		return 1;
	if (move_is_stray(s->p->svc, s->cont, &ch->oid) && !stray_is_needed(s, &ch->oid))
		s->v[s->nr++] = ch->oid;
	return 0;
}

/* Delete a stray shard. The container's mutex keeps aggregation out meanwhile. */
static int co_fn
stray_drop(struct pass *p, struct cont_shard *cont, struct vos_cont *vos, const struct vos_oid *oid)
{
	int rc;

	co_mutex_lock(&cont->opening);
	INVARIANT(outdated(p) || (move_is_stray(p->svc, cont, oid) && !move_keeps_copy(cont, oid) &&
				  !is_former_owner(p)));
	rc = outdated(p) ? -DER_AGAIN : vos_obj_drop(vos, oid);
	co_mutex_unlock(&cont->opening);
	return rc;
}

/* Delete the shards that the layout has on other targets. */
static int co_fn
purge_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	static const struct vos_order ignore_prepared = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes all = {
	    .kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .order = &ignore_prepared};
	struct strays *s = mem_new(struct strays);
	struct vos_dtx_id after = {{0}};
	struct vos_anchor anchor = {0};
	int rc;

	if (s == NULL)
		return -DER_NOMEM;
	s->p = p;
	s->cont = cont;
	/* A prepared transaction that commits later would create its shard again. */
	rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, stray_prepared_check, s);
	if (rc == 0 && s->nr > 0) {
		dtx_intents_there(p->svc, cont);
		rc = -DER_AGAIN;
	}
	while (rc == 0 && anchor.state != VOS_ANCHOR_END) {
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

/* Return whether a write that began under an older map is still in progress. */
static bool
has_older_writes(const struct pass *p)
{
	struct list *l;

	list_for_each (l, &p->svc->by_age) {
		const struct dtx_change *c = list_entry(l, struct dtx_change, age);

		if (c->cont->pool == p->pool && c->map_ver != 0 && c->map_ver < p->map_ver)
			return true;
	}
	return p->pool->plain_old_nr > 0;
}

/* Return -DER_AGAIN while a transaction from an older map is undecided in the container. */
static int co_fn
await_decisions(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	uint64_t settled = position_stable_epoch(p->svc, vos);

	if (settled < p->pool->move.settled)
		p->pool->move.settled = settled;
	return catch_clean(p->svc, cont, vos, p->map_ver, CLEAN_FOR_REBUILD);
}

/* Estimate the work of the first round. The service chooses the next batch from that estimate, and
 * computes the time left. */
static int co_fn
work_count(struct pass *p)
{
	struct move_stats *move = &p->pool->move;
	int rc = each_own_cont(p, move_count_cont);

	if (rc != 0 || outdated(p))
		return rc;
	move->work = 0;
	for (uint32_t i = 0; i < MAP_MARGIN_NR; i++) {
		move->margin_work[i] = p->work[i];
		move->work += p->work[i];
	}
	move->counted = true;
	return 0;
}

/* The first step of a round: recall the clients' delegations, and wait for the writes of older
 * maps. Afterwards the index has all those writes durably, so the scan cannot miss one. */
static int co_fn
get_ready(struct pass *p)
{
	uint64_t clock;
	int rc;

	snprintf(p->at, sizeof(p->at), "delegations of clients");
	rc = p->svc->hand_over(p->svc->hand_over_arg, p->pool);
	if (rc != 0)
		return rc;
	snprintf(p->at, sizeof(p->at), "changes under way");
	if (pass_is_over(p) || has_older_writes(p))
		return -DER_AGAIN;
	p->pool->move.settled = position_horizon(p->svc);
	rc = p->svc->ops->epoch(p->svc->ops_arg, &clock);
	if (rc == 0)
		rc = each_own_cont(p, await_decisions);
	if (rc == 0 && pool_map_move(p->pool->map)->copied_to == 0)
		rc = work_count(p);
	if (rc != 0 || pass_is_over(p))
		return rc != 0 ? rc : -DER_AGAIN;
	p->pool->move.ready_ver = p->map_ver;
	p->pool->move.ready_clock = clock;
	return 0;
}

/* The second step of a round: offer what has changed since the previous round. */
static int co_fn
round_copy(struct pass *p)
{
	const struct map_move *move = pool_map_move(p->pool->map);
	int rc = 0;

	/* The index has every write of older maps, and all later ones are above copied_to. */
	INVARIANT(p->pool->move.ready_ver == p->map_ver && !has_older_writes(p));
	INVARIANT(p->pool->move.ready_clock > move->copied_to ||
		  !map_role_has_shards(pool_map_target_find(p->pool->map, p->pool->self_id).role));
	p->lo = move->copied_to;
	snprintf(p->at, sizeof(p->at), "list of objects");
	/* A new owner must issue epochs above every epoch at which the present owners were read. */
	if (move->phase == MOVE_SWITCH)
		rc = p->svc->ops->floor(p->svc->ops_arg, p->pool->move.start_clock);

	if (rc == 0)
		rc = each_own_cont(p, move_offer_cont);
	return rc == 0 && p->full ? -DER_NOSPACE : rc;
}

/* --- phases --- */

enum step { STEP_NONE, STEP_PURGE, STEP_READY, STEP_COPY };

static enum step
next_step(struct dtx_svc *svc, struct pool_shard *pool)
{
	uint32_t phase = pool->map != NULL ? pool_map_move(pool->map)->phase : MOVE_NONE;

	if (svc->stopping || phase == MOVE_NONE || phase == MOVE_WAIT ||
	    pool->move.done_ver == pool->map_ver || dtx_self_of(svc, pool, NULL) != DTX_SELF_LIVE)
		return STEP_NONE;
	if (phase == MOVE_PURGE)
		return STEP_PURGE;
	if (pool->move.ready_ver != pool->map_ver)
		return STEP_READY;
	return pool->move.start_ver == pool->map_ver ? STEP_COPY : STEP_NONE;
}

static int co_fn
step_run(struct pass *p, enum step step)
{
	if (step != STEP_PURGE)
		return step == STEP_READY ? get_ready(p) : round_copy(p);
	if (is_former_owner(p))
		return 0;
	/* A copy for an earlier map may still be waiting for its source, and would store a shard
	 * after the purge. */
	snprintf(p->at, sizeof(p->at), "copies under way");
	CODE_PROBE("purge-awaits-copy", p->pool->intake != NULL);
	if (p->pool->intake != NULL)
		return -DER_AGAIN;
	snprintf(p->at, sizeof(p->at), "deleting shards");
	return each_own_cont(p, purge_cont);
}

void co_fn
resync_make_room(struct pass *p)
{
	struct pool_shard *pool = p->pool;

	if (!outdated(p) && pool_map_move(pool->map)->phase == MOVE_WAIT &&
	    pool->move.done_ver != p->map_ver && step_run(p, STEP_PURGE) == 0) {
		CODE_PROBE("full-resync-purges", true);
		pool->move.done_ver = p->map_ver;
	}
}

/* The coroutine that runs the phases for one pool. */
struct phase_runner {
	struct dtx_svc *svc;
	struct pool_shard *pool; /* entered until the coroutine ends */
	uint32_t failed_nr;      /* failed passes in a row, under this map version */
	uint32_t full_nr;
	uint64_t since_ns; /* when the first of those passes failed */
	uint64_t begin_ns; /* when the last pass began */
};

/* Return whether the rebuild fails for good, because another pass would end in the same way. */
static bool
is_final(struct phase_runner *m, int rc)
{
	m->full_nr += rc == -DER_NOSPACE;
	return rc == -DER_DOMAIN || rc == -DER_RF ||
	       (m->full_nr == FULL_TRIES && !move_replaces_failed(m->pool->map));
}

static void co_fn
pause_after(struct phase_runner *m, const struct pass *p, int rc)
{
	uint64_t now = xs_now_ns(m->svc->xs);
	uint64_t until = now + catch_pause_ns(m->failed_nr, rc);

	/* Keep trying, because each pass also copies deletions, which free space. */
	if (rc == -DER_NOSPACE && m->full_nr >= FULL_TRIES) {
		m->pool->move.rc = rc;
		until = now + MAX(FULL_PAUSE_MS * MS_NS, 4 * (now - m->begin_ns));
	}
	if (m->failed_nr++ == 0)
		m->since_ns = now;
	if (now - m->since_ns > CATCH_LATE_MS * MS_NS)
		log_every(60000, LOG_LVL_WARN, "rebuild is held up: %s: " ERR_F, p->at, ERR_P(rc));
	else
		log_debug("pass failed: %s: " ERR_F, p->at, ERR_P(rc));
	while (!outdated(p) && xs_now_ns(m->svc->xs) < until)
		co_waitq_wait(&m->pool->changed, until);
}

static void co_fn
runner_pass(struct phase_runner *m, enum step step)
{
	struct pool_shard *pool = m->pool;
	struct pass p = {.svc = m->svc, .pool = pool, .map_ver = pool->map_ver};
	int rc;

	m->begin_ns = xs_now_ns(m->svc->xs);
	if (m->full_nr == 0)
		pool->move.rc = 0;
	rc = step_run(&p, step);
	if (!outdated(&p) && rc != 0 && !is_final(m, rc)) {
		pause_after(m, &p, rc);
	} else if (!outdated(&p) && (rc != 0 || step != STEP_READY)) {
		pool->move.done_ver = p.map_ver;
		pool->move.rc = rc;
	}
	if (pool->map_ver != p.map_ver)
		m->failed_nr = m->full_nr = 0;
}

static int co_fn
runner_main(void *arg)
{
	struct phase_runner *m = arg;
	enum step step;

	while (m->pool->state == POOL_SHARD_OPEN &&
	       (step = next_step(m->svc, m->pool)) != STEP_NONE)
		runner_pass(m, step);
	m->pool->moving = false;
	pool_shard_leave(m->pool);
	free(m);
	return 0;
}

/* Copies count toward the quotas only once the layout has them here, so VOS must know the layout's
 * version. */
static void
quota_strays_update(struct pool_shard *pool)
{
	if (pool->state != POOL_SHARD_OPEN || pool->map == NULL)
		return;
	if (pool_map_move(pool->map)->phase == MOVE_NONE)
		vos_strays_forget(pool->vos);
	else
		vos_strays_follow(pool->vos, pool_map_move(pool->map)->layout_ver);
}

/* Start a pool's coroutine if it has work. Each pool has its own, because the last round of one
 * must not wait for a long copy in another. */
static void
pool_poll(struct pool_shard *pool, void *arg)
{
	struct dtx_svc *svc = arg;
	struct phase_runner *m;

	quota_strays_update(pool);
	if (pool->moving || next_step(svc, pool) == STEP_NONE || pool_shard_reenter(pool) != 0)
		return;
	m = mem_new(struct phase_runner);
	if (m != NULL) {
		*m = (struct phase_runner){.svc = svc, .pool = pool};
		pool->moving = co_group_spawn(&svc->background, runner_main, m) == 0;
	}
	if (!pool->moving) { /* the next poll tries again */
		free(m);
		pool_shard_leave(pool);
	}
}

void
move_poll(struct dtx_svc *svc)
{
	pool_tab_walk(svc->conts->pools, pool_poll, svc);
}
