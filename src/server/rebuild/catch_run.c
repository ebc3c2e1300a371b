/*
 * Catching up: a target that was away fetches what it missed. README.md, "The steps of a resync".
 *
 * A pass is for one pool and one map. After a failure the next pass continues at its position
 * (struct resync_pos, and position.h after a restart). What only finds no room is passed over, and
 * the step then starts over: what the others removed goes here too, and makes room.
 *
 * Versions come with their epochs and are entered as such, so all of this may be done twice, and
 * beside the changes that this target takes part in meanwhile.
 */
#define LOG_FACILITY "dtx"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/rebuild/resync_pass.h"
#include "server/rebuild/position.h"
#include "store/vos/vos_reserve.h"

static bool
pass_begin(struct pass *p, struct dtx_svc *svc, struct pool_shard *pool)
{
	*p = (struct pass){.svc = svc, .pool = pool, .map_ver = pool->map_ver};
	if (pool->map == NULL)
		return false;
	p->own = dtx_resyncing(svc, pool);
	p->up_ver = p->own.up_ver;
	p->lo = p->own.lacks_from - 1;
	return map_target_resyncs(&p->own);
}

static struct pass *
at(struct pass *p, const char *step)
{
	snprintf(p->at, sizeof(p->at), "%s", step);
	return p;
}

typedef int co_fn own_cont_fn(struct pass *p, struct cont_shard *cont, struct vos_cont *vos);

/* Learning a container's settings may take a request to the service. */
static int co_fn
own_cont_visit(struct pass *p, struct cont_shard *cont, own_cont_fn *fn, bool only_prepared)
{
	struct vos_cont *vos = NULL;
	bool wanted = true;
	int rc = cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL && only_prepared)
		rc = catch_has_prepared(vos, &wanted);
	if (rc != 0 || vos == NULL || !wanted)
		return rc;
	rc = dtx_know(p->svc, cont);
	if (rc == 0)
		rc = cont_vos(cont, false, &vos);
	return rc != 0 ? rc : fn(p, cont, vos);
}

static int co_fn
own_conts_visit(struct pass *p, own_cont_fn *fn, bool only_prepared)
{
	struct catch_conts conts = {0};
	int rc = vos_cont_list(p->pool->vos, catch_conts_add, &conts);

	for (uint32_t i = 0; rc == 0 && i < conts.nr; i++) {
		struct cont_shard *cont;

		rc = cont_enter_known(p->svc->conts, p->pool->uuid, conts.v[i], &cont);
		if (rc == 0) {
			rc = own_cont_visit(p, cont, fn, only_prepared);
			cont_leave(cont);
		}
		if (rc == -DER_NO_HDL) /* destroyed */
			rc = 0;
		if (i % CONT_TURN_NR == CONT_TURN_NR - 1)
			co_yield();
	}
	free(conts.v);
	return rc;
}

int co_fn
each_own_cont(struct pass *p, own_cont_fn *fn)
{
	return own_conts_visit(p, fn, false);
}

int co_fn
each_prepared_cont(struct pass *p, own_cont_fn *fn)
{
	return own_conts_visit(p, fn, true);
}

/* A full target has no room for both a prepared write and its copy, so it asks for the outcome. */
static int co_fn
copy_objects(struct pass *p)
{
	int rc = resync_all_objects(p);

	if (rc == -DER_NOSPACE) {
		(void)resync_resolve_uncopied(p);
		resync_make_room(p);
	}
	return rc;
}

static int co_fn
steps_run(struct pass *p)
{
	enum { SURVEY_STEP = 3, COPY_STEP };
	static const struct {
		const char *name;
		int co_fn (*run)(struct pass *p);
	} steps[] = {
	    {"undecided changes of others", resync_await_decisions},
	    {"undecided changes here", resync_resolve_old},
	    {"half-filled shards", resync_discard_incomplete},
	    [SURVEY_STEP] = {"list of containers", resync_list_containers},
	    {"list of objects", copy_objects},
	    {"later writes of older copies", resync_copy_diverged},
	    {"undecided changes here", resync_resolve_all},
	    {"identities of operations", resync_all_ids},
	};
	struct resync_pos *pos = &p->pool->resync;
	int rc = 0;

	/* A copy of everything counts as a rebuild. */
	p->stats = p->lo == 0 ? &p->pool->move : &pos->copied;
	if (pos->map_ver != p->map_ver) {
		rc = resync_begin(p);
		p->stats->work_done = position_load(p, VOS_COPY_RESYNC).work;
	}
	while (rc == 0 && pos->step < sizeof(steps) / sizeof(steps[0])) {
		rc = steps[pos->step].run(at(p, steps[pos->step].name));
		if (rc == 0) {
			INVARIANT(!p->full); /* no step ends with a version left out */
			pos->full &= pos->step == SURVEY_STEP;
			pos->step++;
			resync_rewind(p, false);
		} else if (p->full && pos->step == COPY_STEP) {
			/* A parity member makes room by encoding the writes since its return. */
			pos->step = SURVEY_STEP;
			resync_rewind(p, true);
		}
		pos->full |= p->full || rc == -DER_NOSPACE;
	}
	if (rc == 0)
		resync_pos_free(pos);
	return rc;
}

static int co_fn
pass_run(struct pass *p)
{
	uint64_t begin = xs_now_ns(p->svc->xs);
	int rc;

	if (pass_is_over(at(p, "no lease")) ||
	    dtx_others_first(p->svc, at(p, "ranks that went later come first")->pool))
		return -DER_AGAIN;
	if (p->pool->caught_ver != p->up_ver) {
		rc = steps_run(p);
		if (rc == -DER_TX_BUSY && !pass_is_over(p))
			(void)p->svc->ops->caught_up(p->svc->ops_arg, p->pool, p->up_ver, true);
		if (rc == 0)
			rc = p->svc->ops->clock(p->svc->ops_arg, vos_pool_max_epoch(p->pool->vos));
		if (rc != 0)
			return rc;
		log_note("resynced: %lu objects, %lu bytes in %lu ms", p->stats->obj_nr,
			 p->stats->bytes, (xs_now_ns(p->svc->xs) - begin) / 1000000);
		p->pool->caught_ver = p->up_ver;
	}
	return p->svc->ops->caught_up(p->svc->ops_arg, at(p, "management service")->pool, p->up_ver,
				      false);
}

/* Passes fail while maps change; an operator needs to know when they go on failing. */
static void
pass_failed(const struct pass *p, int rc, bool late)
{
	char pool[UUID_STR_LEN];

	uuid_unparse_lower(p->pool->uuid, pool);
	if (rc == -DER_TX_RESTART)
		log_every(
		    60000, LOG_LVL_ERR,
		    "pool %s: cannot resync: the other ranks no longer keep the changes since %lx",
		    pool, p->lo);
	else if (rc == -DER_NOSPACE)
		log_every(60000, LOG_LVL_WARN, "pool %s: cannot resync: this target is full", pool);
	else if (late)
		log_every(60000, LOG_LVL_WARN,
			  "pool %s: the resync is still incomplete: %s: " ERR_F, pool, p->at,
			  ERR_P(rc));
	else
		log_debug("pool %s: not caught up yet: %s: " ERR_F, pool, p->at, ERR_P(rc));
}

struct pick {
	struct dtx_svc *svc;
	struct pool_shard *pool;
	uint32_t skip;
};

static void
pick_behind(struct pool_shard *pool, void *arg)
{
	struct pick *pick = arg;
	struct pass p;

	if (pick->pool != NULL || pool->state != POOL_SHARD_OPEN ||
	    !pass_begin(&p, pick->svc, pool) || pick->skip-- > 0)
		return;
	if (pool_shard_reenter(pool) == 0)
		pick->pool = pool;
}

/* The first passes of a map fail until it has reached all targets, which takes milliseconds. */
uint64_t
catch_pause_ns(uint32_t failed_nr, int rc)
{
	return (rc == -DER_NOSPACE || failed_nr > 8 ? CATCH_AGAIN_MS : 1 << failed_nr) * 1000000ull;
}

/* One attempt at each pool that is behind. Returns the pause before the next, or 0 if none was. */
static uint64_t co_fn
catch_round(struct dtx_svc *svc, bool late, uint32_t round_nr)
{
	uint64_t pause_ns = 0;

	for (uint32_t n = 0; !svc->stopping; n++) {
		struct pick pick = {.svc = svc, .skip = n};
		struct pass p;
		int rc;

		pool_tab_walk(svc->conts->pools, pick_behind, &pick);
		if (pick.pool == NULL)
			break;
		/* By now, deletions and aggregation have made what room they can. */
		vos_pool_overflow_set(pick.pool->vos, late && pick.pool->resync.full);
		rc = pass_begin(&p, svc, pick.pool) ? pass_run(&p) : 0;
		vos_pool_overflow_set(pick.pool->vos, false);
		if (rc != 0)
			pass_failed(&p, rc, late);
		pool_shard_leave(pick.pool);
		pause_ns = MAX(pause_ns, catch_pause_ns(round_nr, rc));
	}
	return pause_ns;
}

void co_fn
dtx_catch_run(struct dtx_svc *svc)
{
	uint64_t since = xs_now_ns(svc->xs); /* the map is the same */
	uint32_t round_nr = 0;

	while (!svc->stopping) {
		uint64_t pause_ns;

		if (svc->map_changed) {
			since = xs_now_ns(svc->xs);
			round_nr = 0;
		}
		svc->map_changed = false;
		pause_ns = catch_round(svc, xs_now_ns(svc->xs) - since > CATCH_LATE_MS * 1000000ull,
				       round_nr++);
		if (pause_ns != 0) {
			uint64_t until = xs_now_ns(svc->xs) + pause_ns;

			while (!svc->stopping && !svc->map_changed && xs_now_ns(svc->xs) < until)
				co_waitq_wait(&svc->catch_wake, until);
		} else if (!svc->map_changed && !svc->stopping) {
			co_waitq_wait(&svc->catch_wake, 0);
		}
	}
}
