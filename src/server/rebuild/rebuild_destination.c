/*
 * The destination's side of a round of a rebuild. A destination is the future owner of a shard. It
 * receives offers, which are lists of objects, from the sources (rebuild_source.c). It pulls their
 * versions as a resync does (resync_fetch.c), and replies when the copies are durable.
 *
 * Copying can take longer than a request may, so each offer runs as a job in its own coroutine. The
 * handler waits for the job for a second, and otherwise replies -DER_INPROGRESS. The source then
 * repeats the offer, and the handler finds the same job by the offer's contents. If a job ends
 * while no handler waits, its result is dropped, and the repeated offer runs it again.
 */
#define LOG_FACILITY "rebuild"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/invariant.h"
#include "base/time_units.h"
#include "proto/object/obj_groups.h"
#include "server/rebuild/resync_pass.h"
#include "server/dtx/move.h"
#include "store/vos/usage/vos_usage.h"

enum {
	JOB_MAX = 32, /* jobs of one pool; further sources get -DER_AGAIN */
	JOB_WAIT_MS = 1000,
};

/* What the jobs of a pool share. It exists while there are any. */
struct move_intake {
	struct list jobs;
	uint32_t job_nr;
	struct catch_budget budget;
	struct co_mutex dkey_locks[CATCH_LOCK_NR];
};

struct job {
	struct list link;
	uint32_t refs; /* its coroutine, and the handlers that wait */
	int rc;        /* -DER_INPROGRESS until it ends */
	struct co_waitq ended;
	struct pass p;
	struct cont_shard *cont; /* entered until the job ends */
	uint32_t source_id;
	uint32_t objs_len;
	uint8_t objs[];
};

/* --- copying --- */

/* Find this target's future shard that is to be copied from the shard `from` on target_id. Return
 * 1, or an error if the goal has no such shard here. */
static int
wants(const struct pass *p, const struct cont_shard *cont, uint32_t target_id,
      const struct vos_oid *from, uint32_t *ret_shard, uint32_t *ret_member)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;
	uint32_t member;
	int rc = move_group_now(cont, from, &now, &member);

	if (rc == 0)
		rc = move_group_goal(cont, from->id, &now, goal);
	if (rc != 0)
		return rc;
	for (uint32_t self = 0; self < now.shape.group_size; self++) {
		if (goal[self].target_id != p->pool->self_id)
			continue;
		*ret_member = self;
		*ret_shard = from->shard == OBJ_SHARD_GROUPS ? OBJ_SHARD_GROUPS : now.first + self;
		/* The copy must not overwrite a shard that is in use. */
		if (now.members[member].target_id == target_id &&
		    now.members[self].target_id != p->pool->self_id)
			return 1;
	}
	return -DER_PROTO; /* impossible while both targets have the same map */
}

/* Copy the source's request ids; an offer without objects asks for that. Then restart aggregation,
 * because the copied versions may lie below the epoch that aggregation had reached here. */
static int co_fn
request_ids_copy(struct job *job, struct vos_cont *vos)
{
	struct dtx_svc *svc = job->p.svc;
	int rc = resync_ids(&job->p, job->source_id, job->cont);

	if (rc != 0)
		return rc;
	co_mutex_lock(&job->cont->opening);
	rc = vos_aggregate_again(vos);
	co_mutex_unlock(&job->cont->opening);
	svc->ops->wrote(svc->ops_arg, job->cont);
	return rc;
}

static bool
is_stray_shard(void *arg, const struct vos_pool *vos, const uuid_t uuid, const struct vos_oid *oid)
{
	const struct dtx_svc *svc = arg;
	const struct cont_shard *cont;
	uuid_t pool;

	vos_pool_uuid(vos, pool);
	cont = cont_find(svc->conts, pool, uuid);
	return cont != NULL && cont->known && cont->pool->map != NULL &&
	       move_is_stray(svc, cont, oid);
}

static int co_fn
offer_copy(struct job *job)
{
	struct pool_shard *pool = job->p.pool;
	struct vos_cont *vos = NULL;
	int rc = cont_vos(job->cont, true, &vos);

	/* The present owners count these shards toward the quotas, so this target must not. */
	if (rc == 0 && !pass_is_over(&job->p))
		rc = vos_strays_watch(pool->vos, pool_map_move(pool->map)->layout_ver,
				      is_stray_shard, job->p.svc);
	if (rc == 0 && job->objs_len == 0)
		rc = request_ids_copy(job, vos);
	else if (rc == 0)
		rc = resync_listed(&job->p, job->source_id, job->cont, job->objs, job->objs_len);
	return rc != 0 ? rc : vos_dtx_sync(vos);
}

/* --- jobs --- */

static void
job_put(struct job *job)
{
	assert(job->refs > 1 || job->rc != -DER_INPROGRESS); /* its coroutine holds one */
	if (--job->refs == 0)
		free(job);
}

static int
intake_add(struct pool_shard *pool, struct job *job)
{
	if (pool->intake == NULL) {
		pool->intake = mem_new(struct move_intake);
		if (pool->intake == NULL)
			return -DER_NOMEM;
		list_init(&pool->intake->jobs);
		resync_budget_init(&pool->intake->budget, CATCH_MOVE_WIDTH);
		pool->intake->budget.dkey_locks = pool->intake->dkey_locks;
		for (uint32_t i = 0; i < CATCH_LOCK_NR; i++)
			co_mutex_init(&pool->intake->dkey_locks[i]);
	}
	if (pool->intake->job_nr == JOB_MAX)
		return -DER_AGAIN;
	pool->intake->job_nr++;
	list_push_back(&pool->intake->jobs, &job->link);
	return 0;
}

static void
intake_remove(struct pool_shard *pool, struct job *job)
{
	list_del(&job->link);
	if (--pool->intake->job_nr == 0) {
		free(pool->intake);
		pool->intake = NULL;
	}
}

static int co_fn
job_run(void *arg)
{
	struct job *job = arg;
	int rc = offer_copy(job);

	if (rc != 0 && rc != -DER_NOSPACE && !pass_is_over(&job->p))
		log_debug("offer of target %u: %s: " ERR_F, job->source_id, job->p.at, ERR_P(rc));
	/* Two codes must not reach the source, which would read them as "the container is
	 * destroyed" and "the job is still running". */
	job->rc =
	    pass_is_over(&job->p) || rc == -DER_NO_HDL || rc == -DER_INPROGRESS ? -DER_AGAIN : rc;
	intake_remove(job->p.pool, job);
	cont_leave(job->cont);
	co_waitq_wake_all(&job->ended);
	job_put(job);
	return 0;
}

static struct job *
job_find(const struct cont_shard *cont, const struct move_offer *m)
{
	struct list *l;

	if (cont->pool->intake == NULL)
		return NULL;
	list_for_each (l, &cont->pool->intake->jobs) {
		struct job *job = list_entry(l, struct job, link);

		if (job->cont == cont && job->p.map_ver == m->map_ver &&
		    job->source_id == m->source_id && job->objs_len == m->objs_len &&
		    (m->objs_len == 0 || memcmp(job->objs, m->objs, m->objs_len) == 0))
			return job;
	}
	return NULL;
}

/* Set up the pass of a job. The caller has checked that the pool's map is that of the offer. */
static void
job_pass_init(struct pass *p, struct dtx_svc *svc, struct pool_shard *pool)
{
	const struct map_move *move = pool_map_move(pool->map);

	*p = (struct pass){.svc = svc,
			   .pool = pool,
			   .map_ver = pool->map_ver,
			   .up_ver = pool->map_ver,
			   .lo = move->copied_to,
			   .wants = wants,
			   .budget = &pool->intake->budget,
			   .stats = &pool->move};
	/* Shards are copied only towards a goal, and never while old ones are purged. */
	INVARIANT(pool_map_goal(pool->map) != NULL &&
		  (move->phase == MOVE_COPY || move->phase == MOVE_SWITCH));
	/* A batch of an extension soon frees more than it takes, so it leaves only what the service
	 * asks for. */
	p->leaves_room = move->phase == MOVE_COPY &&
			 (move->goal_rest == move->rest || pool->move.leave_free > 0);
}

static int
job_start(struct dtx_svc *svc, struct pool_shard *pool, const struct move_offer *m,
	  struct job **ret_job)
{
	struct job *job = mem_calloc(1, sizeof(*job) + m->objs_len);
	int rc = job == NULL ? -DER_NOMEM : intake_add(pool, job);

	if (rc != 0) {
		free(job);
		return rc;
	}
	job->refs = 1;
	job->rc = -DER_INPROGRESS;
	job->source_id = m->source_id;
	job->objs_len = m->objs_len;
	if (m->objs_len > 0)
		memcpy(job->objs, m->objs, m->objs_len);
	co_waitq_init(&job->ended);
	job_pass_init(&job->p, svc, pool);
	rc = cont_enter_known(svc->conts, m->pool, m->cont, &job->cont);
	if (rc == 0) {
		rc = co_group_spawn(&svc->background, job_run, job);
		if (rc != 0)
			cont_leave(job->cont);
	}
	if (rc != 0) {
		intake_remove(pool, job);
		free(job);
		return rc;
	}
	*ret_job = job;
	return 0;
}

/* --- requests --- */

static bool
may_accept(struct dtx_svc *svc, struct pool_shard *pool, uint32_t map_ver)
{
	struct pass p = {.svc = svc, .pool = pool, .map_ver = map_ver};
	uint32_t phase;

	if (pool->map_ver < map_ver)
		svc->ops->map_behind(svc->ops_arg, pool, map_ver);
	if (pool->map == NULL || pass_is_over(&p) || dtx_self_of(svc, pool, NULL) != DTX_SELF_LIVE)
		return false;
	phase = pool_map_move(pool->map)->phase;
	/* The start of a round says how much space to leave, and a source may hear it first. */
	return pool_map_goal(pool->map) != NULL &&
	       (phase == MOVE_SWITCH || (phase == MOVE_COPY && pool->move.start_ver == map_ver));
}

static int co_fn
offer_serve(struct dtx_svc *svc, struct cont_shard *cont, const struct move_offer *m)
{
	uint64_t until = xs_now_ns(svc->xs) + JOB_WAIT_MS * MS_NS;
	struct job *job;
	int rc = dtx_know(svc, cont);

	if (rc != 0 || !may_accept(svc, cont->pool, m->map_ver))
		return rc != 0 ? rc : -DER_AGAIN;
	job = job_find(cont, m);
	if (job == NULL)
		rc = job_start(svc, cont->pool, m, &job);
	if (rc != 0)
		return rc;
	job->refs++;
	while (job->rc == -DER_INPROGRESS && xs_now_ns(svc->xs) < until)
		co_waitq_wait(&job->ended, until);
	rc = job->rc;
	job_put(job);
	return rc;
}

static int co_fn
offer_enter(struct dtx_svc *svc, const struct move_offer *m)
{
	struct pool_shard *pool;
	struct cont_shard *cont;
	int rc = pool_shard_enter(svc->conts->pools, m->pool, &pool);

	if (rc != 0) /* -DER_NO_HDL would make the source skip the container */
		return rc == -DER_NO_HDL ? -DER_AGAIN : rc;
	rc = cont_enter_known(svc->conts, m->pool, m->cont, &cont);
	if (rc == 0) {
		rc = offer_serve(svc, cont, m);
		cont_leave(cont);
	}
	pool_shard_leave(pool);
	return rc;
}

void
move_offer_handle(struct rpc_in *in, void *arg)
{
	struct move_offer m;
	int rc = move_offer_decode(in->body, in->body_len, &m);

	rpc_reply(in, rc != 0 ? rc : offer_enter(arg, &m), NULL, 0);
}
