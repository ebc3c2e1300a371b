/*
 * The epoch ceiling. No target gives out an epoch above the persisted ceiling, which is moved on in
 * steps while something is written. After a crash the ceiling bounds every epoch given out before:
 * the new clocks start above it. As it may lie a little ahead of the wall clock, and stamps from
 * the future are refused elsewhere, the start waits until it does not.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"

enum { CLOCK_WAIT_MAX_MS = 2000, CLOCK_WAIT_SLACK_MS = 100 };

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

int co_fn
life_set_clock(struct engine *e)
{
	uint64_t ceiling = e->sb->epoch_ceiling;
	uint64_t begin = xs_now_ns(e->sys);

	while (!e->stopping && xs_now_ns(e->sys) - begin < CLOCK_WAIT_MAX_MS * 1000000ull) {
		uint64_t clock = hlc_from_ns(env_real_ns(e->env));

		if (ceiling <= clock + ms_to_hlc(CLOCK_WAIT_SLACK_MS))
			break;
		life_sleep(e, xs_now_ns(e->sys) + 10 * 1000000ull);
	}
	if (ceiling > hlc_from_ns(env_real_ns(e->env)) + ms_to_hlc(CLOCK_WAIT_SLACK_MS))
		log_err("the clock is behind what it was before the restart; going on from there");
	atomic_store(&e->epoch_ceiling, ceiling);
	/* It was there when it moved the ceiling. */
	e->whole_to = life_epoch_before(ceiling, CEILING_AHEAD_MS + WHOLE_BEFORE_MS);
	return engine_each_target(e, floor_there, &ceiling);
}

int co_fn
engine_ceiling_raise(struct engine *e, uint64_t epoch)
{
	uint64_t clock, want, was;
	int rc = 0;

	co_mutex_lock(&e->ceiling_ops);
	was = atomic_load(&e->epoch_ceiling);
	clock = hlc_from_ns(env_real_ns(e->env));
	want = (epoch > clock ? epoch : clock) + ms_to_hlc(CEILING_AHEAD_MS);
	if (e->sb == NULL) {
		rc = -DER_SHUTDOWN;
	} else if (epoch > was || want > was + ms_to_hlc(CEILING_AHEAD_MS - CEILING_RENEW_MS) / 2) {
		uint64_t stored = e->sb->epoch_ceiling;

		e->sb->epoch_ceiling = want;
		rc = sb_write(e->sb);
		if (rc == 0) {
			atomic_store(&e->epoch_ceiling, want);
			e->ceiling_ns = xs_now_ns(e->sys);
		} else {
			e->sb->epoch_ceiling = stored;
		}
	}
	co_mutex_unlock(&e->ceiling_ops);
	return rc;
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
