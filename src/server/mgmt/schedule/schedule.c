/*
 * Takes the snapshots that the containers' schedules ask for. The leader has one plan for each
 * container with a schedule, which says when to look at it next. Worker coroutines serve the plans
 * that are due, and take a snapshot unless the period has one or nothing has changed. Plans are not
 * replicated: a new leader makes them from the properties, and looks at each at once.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/schedule/schedule.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "server/mgmt/leader/snapshots.h"
#include "server/mgmt/schedule/periods.h"
#include "server/mgmt/state/prop.h"

enum {
	WORKER_MAX = 32, /* containers at a time */
	/* the longest delay after the start of a period, which spreads the load */
	SPREAD_MAX_S = 600,
	SPREAD_DIVISOR = 12, /* the delay is also within this fraction of the period */
	RETRY_S = 10,
	FAILURES_REPORTED =
	    6, /* so many in a row are reported; that outlasts the restart of a rank */
};

struct plan {
	uuid_t cont; /* first: uvec */
	uuid_t pool;
	struct list link;       /* in the queue while it is due */
	uint64_t made_s, due_s; /* by the system time */
	uint32_t failure_nr;
	int failure;
	bool running; /* a worker has it, and only that one frees it */
	bool changed; /* its schedule has changed since the worker began */
};

struct schedules {
	struct uvec plans;
	uint64_t epoch; /* of the leadership for which the plans are complete */
	uint32_t worker_nr;
	struct list queue;
	uint64_t queued_s; /* when all plans were looked at */
};

static uint64_t
now_s(const struct mgmt *mgmt)
{
	return env_real_ns(xs_env(mgmt->xs)) / SECOND_NS;
}

static const struct st_cont *
cont_of(const struct mgmt *mgmt, const struct plan *plan)
{
	const struct st_pool *pool = state_pool(mgmt->st, plan->pool);
	const struct st_cont *cont = pool != NULL ? state_cont(pool, plan->cont) : NULL;

	return cont != NULL && !st_cont_is_destroyed(cont) ? cont : NULL;
}

/* -DER_NONEXIST: the container is gone, or has no schedule. */
static int
schedule_of(const struct st_cont *cont, uint64_t *ret_schedule)
{
	*ret_schedule = cont != NULL ? prop_num(&cont->props, PROP_CO_SNAP_SCHEDULE, 0) : 0;
	return *ret_schedule != 0 ? 0 : -DER_NONEXIST;
}

/* --- one container --- */

/* The command that adds the snapshot also removes those that expire, so none goes without a newer
 * one. */
static int co_fn
record(struct mgmt *mgmt, uint64_t epoch, void *arg)
{
	struct plan *plan = arg;
	const struct st_cont *cont = cont_of(mgmt, plan);
	time_t time = (time_t)epoch_time_s(epoch);
	uint64_t schedule = 0;
	char name[64];
	struct tm tm;
	Ms__Cmd cmd;
	int rc = schedule_of(cont, &schedule);

	if (rc != 0)
		return rc;
	strftime(name, sizeof(name), "auto-%Y-%m-%dT%H%M%SZ", gmtime_r(&time, &tm));
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_SNAP_SCHEDULED);
	cmd.pool = msg_uuid(plan->pool);
	cmd.cont = msg_uuid(plan->cont);
	snap_create_args_set(&cmd, (struct snap_create_args){.epoch = epoch});
	cmd.name = name;
	cmd.expired = mem_calloc(cont->snap_nr + 1, sizeof(*cmd.expired));
	if (cmd.expired == NULL)
		return -DER_NOMEM;
	cmd.n_expired = schedule_expired(cont, schedule, epoch, cmd.expired);
	rc = ms_commit(mgmt, &cmd, NULL);
	free(cmd.expired);
	return rc;
}

/* Return -DER_OVERFLOW if the container has no room for another snapshot, before the engines do any
 * work for it. */
static int
room_check(struct mgmt *mgmt, const struct st_cont *cont, uint64_t schedule)
{
	uint64_t *expired = mem_calloc(cont->snap_nr + 1, sizeof(*expired));
	uint64_t limit = prop_num(&cont->props, DAOS_PROP_CO_SNAPSHOT_MAX, 0);
	uint64_t epoch = hlc_from_ns(env_real_ns(xs_env(mgmt->xs)));
	uint32_t left_nr;

	if (expired == NULL)
		return -DER_NOMEM;
	left_nr = cont->snap_nr - schedule_expired(cont, schedule, epoch, expired);
	free(expired);
	return state_snaps_full(left_nr, limit) ? -DER_OVERFLOW : 0;
}

/* Take the snapshot of this period, unless that exists or nothing has changed since the last one.
 */
static int co_fn
period_serve(struct mgmt *mgmt, struct plan *plan, uint64_t schedule, uint64_t time_s)
{
	uint64_t newest = schedule_newest(cont_of(mgmt, plan)), changed = 0;
	int rc;

	if (cont_rollback_epoch(cont_of(mgmt, plan)) != 0 ||
	    (newest != 0 &&
	     epoch_time_s(newest) >= period_begin_s(schedule_unit(schedule), time_s)))
		return 0;
	rc = ms_snap_newest_change(mgmt, plan->pool, plan->cont, newest, &changed);
	if (rc != 0 || changed <= newest)
		return rc;
	if (cont_of(mgmt, plan) == NULL)
		return -DER_NONEXIST;
	rc = room_check(mgmt, cont_of(mgmt, plan), schedule);
	return rc != 0 ? rc : ms_snap_take(mgmt, plan->pool, plan->cont, record, plan);
}

static uint64_t
next_due_s(const struct plan *plan, uint64_t schedule, uint64_t time_s)
{
	uint32_t unit = schedule_unit(schedule), random;
	uint64_t end_s = period_end_s(unit, time_s);
	uint64_t spread_s = (end_s - period_begin_s(unit, time_s)) / SPREAD_DIVISOR;

	memcpy(&random, plan->cont, sizeof(random));
	return end_s + random % (spread_s < SPREAD_MAX_S ? spread_s : SPREAD_MAX_S);
}

static void co_fn
plan_run(struct mgmt *mgmt, struct plan *plan)
{
	uint64_t time_s = now_s(mgmt), schedule = 0;
	int rc = schedule_of(cont_of(mgmt, plan), &schedule);

	if (rc == -DER_NONEXIST) {
		uvec_remove(&mgmt->schedules->plans, plan->cont);
		free(plan);
		return;
	}
	plan->running = true;
	plan->changed = false;
	if (rc == 0)
		rc = period_serve(mgmt, plan, schedule, time_s);
	plan->running = false;
	plan->failure = rc;
	plan->failure_nr = rc != 0 ? plan->failure_nr + 1 : 0;
	plan->made_s = now_s(mgmt);
	if (plan->changed)
		plan->due_s = 0;
	else
		plan->due_s = rc == 0 ? next_due_s(plan, schedule, time_s) : plan->made_s + RETRY_S;
	if (plan->failure_nr == FAILURES_REPORTED)
		log_warn("container " UUID_F ": its scheduled snapshot cannot be taken: " ERR_F,
			 UUID_P(plan->cont), ERR_P(rc));
}

/* --- all containers --- */

static void
plan_queue(struct schedules *s, struct plan *plan)
{
	if (!plan->running && list_empty(&plan->link))
		list_push_back(&s->queue, &plan->link);
}

/* A plan is also due if the system time has gone back since it was made. */
static struct plan *
plan_due(struct mgmt *mgmt)
{
	struct schedules *s = mgmt->schedules;
	uint64_t time_s = now_s(mgmt);

	for (uint32_t i = 0; s->queued_s != time_s && i < s->plans.nr; i++) {
		struct plan *plan = s->plans.v[i];

		if (time_s >= plan->due_s || time_s < plan->made_s)
			plan_queue(s, plan);
	}
	s->queued_s = time_s;
	return list_first(&s->queue, struct plan, link);
}

static void co_fn work(void *arg);

static void
worker_add(struct mgmt *mgmt)
{
	if (mgmt->schedules->worker_nr < WORKER_MAX && ms_spawn(mgmt, work, mgmt) == 0)
		mgmt->schedules->worker_nr++;
}

static void co_fn
work(void *arg)
{
	struct mgmt *mgmt = arg;
	struct plan *plan;

	while (mgmt->leading && !mgmt->stopping && (plan = plan_due(mgmt)) != NULL) {
		list_del(&plan->link);
		worker_add(mgmt); /* it ends at once if nothing else is due */
		plan_run(mgmt, plan);
		co_yield();
	}
	mgmt->schedules->worker_nr--;
	ms_leave(mgmt);
}

static struct plan *
plan_find(const struct schedules *s, const uuid_t cont)
{
	return s != NULL ? uvec_find(&s->plans, cont) : NULL;
}

static int
plan_make_due(struct schedules *s, const uuid_t pool, const uuid_t cont)
{
	struct plan *plan = plan_find(s, cont);

	if (plan != NULL) {
		plan->due_s = 0;
		plan->changed = true;
		plan_queue(s, plan);
		return 0;
	}
	plan = mem_new(struct plan);
	if (plan == NULL)
		return -DER_NOMEM;
	uuid_copy(plan->cont, cont);
	uuid_copy(plan->pool, pool);
	if (uvec_insert(&s->plans, plan) == 0) {
		list_push_back(&s->queue, &plan->link);
		return 0;
	}
	free(plan);
	return -DER_NOMEM;
}

static int
plans_make(struct mgmt *mgmt)
{
	int rc = 0;

	for (uint32_t p = 0; rc == 0 && p < mgmt->st->pools.nr; p++) {
		const struct st_pool *pool = mgmt->st->pools.v[p];

		for (uint32_t c = 0; rc == 0 && c < pool->conts.nr; c++) {
			const struct st_cont *cont = pool->conts.v[c];
			uint64_t schedule;

			if (schedule_of(cont, &schedule) != -DER_NONEXIST)
				rc = plan_make_due(mgmt->schedules, pool->uuid, cont->uuid);
		}
	}
	return rc;
}

void
ms_schedules_poll(struct mgmt *mgmt)
{
	if (mgmt->schedules == NULL) {
		mgmt->schedules = mem_new(struct schedules);
		if (mgmt->schedules == NULL)
			return;
		list_init(&mgmt->schedules->queue);
	}
	if (mgmt->schedules->epoch != mgmt->epoch && plans_make(mgmt) == 0)
		mgmt->schedules->epoch = mgmt->epoch;
	if (plan_due(mgmt) != NULL)
		worker_add(mgmt);
}

void
ms_schedule_changed(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont,
		    Mgmt__Prop *const *props, size_t nr)
{
	if (prop_find(props, nr, PROP_CO_SNAP_SCHEDULE) != NULL)
		ms_schedule_resume(mgmt, pool, cont);
}

void
ms_schedule_resume(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont)
{
	if (mgmt->schedules == NULL)
		ms_kick(mgmt);
	else if (plan_make_due(mgmt->schedules, pool, cont) == 0)
		worker_add(mgmt);
	else
		mgmt->schedules->epoch = 0;
}

int
ms_schedule_failure(const struct mgmt *mgmt, const struct st_cont *cont)
{
	const struct plan *plan =
	    st_cont_is_destroyed(cont) ? NULL : plan_find(mgmt->schedules, cont->uuid);

	return plan != NULL &&
		       (plan->failure == -DER_OVERFLOW || plan->failure_nr >= FAILURES_REPORTED)
		   ? plan->failure
		   : 0;
}

void
ms_schedules_forget(struct mgmt *mgmt)
{
	struct schedules *s = mgmt->schedules;

	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->plans.nr; i++)
		free(s->plans.v[i]);
	free(s->plans.v);
	free(s);
}
