/*
 * The engine's time: its system clock, and the epoch ceiling.
 *
 * The system clock starts at the time that the storage shows, never at the machine's. Each answer
 * of the management service then sets it, before that answer grants a lease.
 *
 * No target gives out an epoch above the persisted ceiling, which is moved on in steps while
 * something is written. After a crash the ceiling bounds every epoch given out before: the new
 * clocks start above it. It may lie a little ahead of the time, and stamps from the future are
 * refused elsewhere, so the start waits until it does not.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "server/engine/storage/mirror.h"
#include "store/vos/dtx/vos_ts_floor.h"

enum { CLOCK_WAIT_MAX_MS = 2000, CLOCK_WAIT_SLACK_MS = 100, CLOCK_POLL_MS = 20 };

static uint64_t
ms_to_hlc(uint64_t ms)
{
	return ms * 1000000 * HLC_UNITS_PER_NS;
}

static int co_fn
floor_there(struct target *t, void *arg)
{
	uint64_t floor = *(const uint64_t *)arg;

	obj_svc_floor(&t->objs, floor);
	return 0;
}

uint64_t
life_epoch_before(uint64_t epoch, uint64_t ms)
{
	return epoch > ms_to_hlc(ms) ? epoch - ms_to_hlc(ms) : 1;
}

/* The system time has been at least this late. */
static uint64_t
stored_ns(const struct engine *e)
{
	uint64_t epoch = e->sb->epoch_ceiling > e->stored_to ? e->sb->epoch_ceiling : e->stored_to;

	return hlc_to_ns(life_epoch_before(epoch, CEILING_AHEAD_MS));
}

static void
not_before(struct engine *e, uint64_t time_ns)
{
	if (time_ns > system_clock_ns(&e->clock))
		system_clock_set(&e->clock, time_ns);
}

int co_fn
life_set_clock(struct engine *e)
{
	uint64_t ceiling = e->sb->epoch_ceiling;
	uint64_t machine = hlc_from_ns(env_machine_ns(e->env));
	uint64_t ahead_ms = ceiling > machine ? (ceiling - machine) / ms_to_hlc(1) : 0;

	/* With a larger difference, waiting for the machine's clock would not help. */
	if (ahead_ms > CLOCK_WAIT_SLACK_MS && ahead_ms <= CLOCK_WAIT_MAX_MS)
		life_sleep(e, xs_now_ns(e->sys) + (ahead_ms - CLOCK_WAIT_SLACK_MS) * 1000000);
	not_before(e, stored_ns(e));
	atomic_store(&e->epoch_ceiling, ceiling);
	/* It was there when it moved the ceiling. */
	if (e->sb->whole_to == 0)
		e->sb->whole_to = life_epoch_before(ceiling, CEILING_AHEAD_MS + WHOLE_BEFORE_MS);
	e->whole_to = e->sb->whole_to;
	return engine_each_target(e, floor_there, &ceiling);
}

static void
shard_reads_end(struct pool_shard *shard, void *arg)
{
	if (shard->vos != NULL)
		vos_pool_ts_floor(shard->vos, *(const uint64_t *)arg);
}

static int co_fn
reads_end_there(struct target *t, void *arg)
{
	pool_tab_walk(&t->pools, shard_reads_end, arg);
	return floor_there(t, arg);
}

int co_fn
life_assume_all_read(struct engine *e)
{
	uint64_t now = hlc_from_ns(env_real_ns(e->env));

	return engine_each_target(e, reads_end_there, &now);
}

static int co_fn
highest_there(struct target *t, void *arg)
{
	_Atomic uint64_t *highest = arg;
	uint64_t seen = atomic_load(highest);

	while (t->objs.hlc.last > seen &&
	       !atomic_compare_exchange_weak(highest, &seen, t->objs.hlc.last))
		;
	return 0;
}

int co_fn
life_note_stored(struct engine *e)
{
	_Atomic uint64_t highest = 0;
	int rc = engine_each_target(e, highest_there, (void *)&highest);

	e->stored_to = highest;
	return rc;
}

void
life_clock_report(struct engine *e, Mgmt__ClockReport *ret_report)
{
	mgmt__clock_report__init(ret_report);
	ret_report->wall_ns = env_machine_ns(e->env);
	ret_report->stored_ns = stored_ns(e);
	ret_report->has_lease = xs_now_ns(e->sys) < atomic_load(&e->lease_until_ns);
	if (e->clock.mode != SYSTEM_CLOCK_UNSET)
		ret_report->time_ns = system_clock_ns(&e->clock);
}

static void
take_steps(struct engine *e, const Mgmt__SystemTime *time)
{
	struct clock_step steps[SYSTEM_CLOCK_STEPS];
	uint32_t nr = 0;

	for (; nr < SYSTEM_CLOCK_STEPS && nr < time->n_step_ns && nr < time->n_step_ago_ms; nr++)
		steps[nr] = (struct clock_step){time->step_ago_ms[nr], time->step_ns[nr]};
	/* A leader that has just started knows of none. */
	if (nr > 0)
		system_clock_set_steps(&e->clock, steps, nr);
}

/* The answer was made at some moment of the call. A clock that fits that stays as it is. */
static void
follow(struct engine *e, const Mgmt__SystemTime *time, uint64_t took_ns)
{
	uint64_t own = system_clock_ns(&e->clock), machine = env_machine_ns(e->env);
	uint64_t earliest = time->time_ns, latest = earliest + took_ns;

	take_steps(e, time);
	if (time->unset) {
		not_before(e, earliest);
		return;
	}
	system_clock_set_mode(&e->clock, SYSTEM_CLOCK_SET);
	if (machine >= earliest && machine <= latest)
		system_clock_set(&e->clock, machine);
	else if (own < earliest || own > latest)
		system_clock_set(&e->clock, own < earliest ? earliest : latest);
}

void
life_take_time(struct engine *e, const Mgmt__SystemTime *time, uint64_t sent_ns)
{
	/* The leader's clock is the reference, and may have moved on since the answer. */
	bool leads = e->mgmt != NULL && mgmt_is_leader(e->mgmt);

	if (time != NULL && !leads)
		follow(e, time, xs_now_fresh_ns(e->sys) - sent_ns);
	e->time_is_final = time == NULL || !time->provisional;
	atomic_store(&e->time_asked_ns, sent_ns);
}

int co_fn
target_clock_recv(struct target *t, uint64_t stamp)
{
	uint64_t since_ns = 0;

	for (;;) {
		uint64_t asked_ns = atomic_load(&t->engine->time_asked_ns);
		int rc = hlc_recv(&t->objs.hlc, env_real_ns(t->engine->env), stamp);

		if (rc == 0 || (since_ns != 0 && asked_ns > since_ns))
			return rc;
		if (since_ns == 0)
			since_ns = xs_now_fresh_ns(t->xs);
		if (t->stopping || xs_now_ns(t->xs) - since_ns > CLOCK_WAIT_MAX_MS * 1000000ull)
			return -DER_AGAIN;
		co_sleep_ns(CLOCK_POLL_MS * 1000000ull);
	}
}

/* Until when it has missed nothing, if it has a lease now. */
uint64_t
engine_whole_to(const struct engine *e)
{
	return life_epoch_before(hlc_from_ns(env_unstepped_ns(e->env, WHOLE_BEFORE_MS)),
				 WHOLE_BEFORE_MS);
}

bool
life_ceiling_is_due(const struct engine *e)
{
	uint64_t now = xs_now_ns(e->sys);

	return e->time_is_final && now > e->ceiling_due_ns && now < atomic_load(&e->lease_until_ns);
}

static int co_fn
ceiling_store_locked(struct engine *e, uint64_t ceiling)
{
	uint64_t stored = e->sb->epoch_ceiling;
	bool leased = xs_now_ns(e->sys) < atomic_load(&e->lease_until_ns);
	int rc;

	if (leased)
		e->sb->whole_to = engine_whole_to(e);
	if (atomic_exchange(&e->user_wrote, false))
		e->sb->changed = ceiling;
	e->sb->epoch_ceiling = ceiling;
	rc = sb_write(e->sb);
	if (rc != 0) {
		e->sb->epoch_ceiling = stored;
		return rc;
	}
	atomic_store(&e->epoch_ceiling, ceiling);
	if (leased)
		e->ceiling_due_ns = xs_now_ns(e->sys) + CEILING_ALIVE_MS * 1000000ull;
	return 0;
}

int co_fn
engine_ceiling_raise(struct engine *e, uint64_t epoch)
{
	uint64_t clock, want, was;
	bool marks;
	int rc = 0;

	co_mutex_lock(&e->ceiling_ops);
	was = atomic_load(&e->epoch_ceiling);
	/* One write serves all updates that have waited for it. */
	if (epoch != 0 && epoch <= was) {
		co_mutex_unlock(&e->ceiling_ops);
		return 0;
	}
	clock = hlc_from_ns(env_real_ns(e->env));
	want = (epoch > clock ? epoch : clock) + ms_to_hlc(CEILING_AHEAD_MS);
	/* A mark is above the ceiling of every copy that was made before the write. */
	marks = atomic_exchange(&e->wrote, false);
	if (e->sb == NULL)
		rc = -DER_SHUTDOWN;
	else if (!e->storage_passed)
		rc = -DER_AGAIN;
	else if (marks || epoch > was || life_ceiling_is_due(e) ||
		 want > was + ms_to_hlc(CEILING_AHEAD_MS - CEILING_RENEW_MS) / 2)
		rc = ceiling_store_locked(e, want > was ? want : was + 1);
	if (marks && rc == 0) {
		e->mark = atomic_load(&e->epoch_ceiling);
		engine_mirror_changed(e, MIRROR_ENGINE);
	} else if (marks) {
		atomic_store(&e->wrote, true);
	}
	co_mutex_unlock(&e->ceiling_ops);
	return rc;
}

int co_fn
life_ceiling_restore(struct engine *e, uint64_t mark)
{
	int rc;

	co_mutex_lock(&e->ceiling_ops);
	rc = ceiling_store_locked(e, mark);
	co_mutex_unlock(&e->ceiling_ops);
	e->mark = e->first_mark = 0; /* as in a new run */
	return rc != 0 ? rc : engine_each_target(e, floor_there, &mark);
}

static void co_fn
life_ceiling_renew(void *arg)
{
	struct engine *e = arg;

	engine_ceiling_raise(e, 0);
	atomic_store(&e->ceiling_asked, false);
	engine_helper_end(e);
}

void
engine_ceiling_msg(struct xs_msg *msg)
{
	struct engine *e = container_of(msg, struct engine, ceiling_msg);

	if (engine_helper(e, life_ceiling_renew, e) != 0)
		atomic_store(&e->ceiling_asked, false);
}
