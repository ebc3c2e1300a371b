/*
 * An engine whose device hangs or keeps failing stops its heartbeats.
 *
 * Its lease then expires, and the system treats it like an engine that has died: the pools go on
 * without it, and rebuild its data after rebuild_delay. It joins again when the device works.
 * Taking out only the target would not be safe for a hang, because requests that are stuck in the
 * device may still end and be answered; without a lease they are not.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include "base/log.h"
#include "net/rpc/rpc_stuck.h"

enum {
	LOOK_MS = 2000,
	/* Counted in looks, so that a process that was suspended blames no device. It must stay
	 * well below MS_LACKS_MS (server/mgmt): the others cannot decide an update without this
	 * rank if it is older than that when the heartbeats end. */
	HANG_LOOK_NR = 12000 / LOOK_MS,
	/* The time away doubles with each relapse, so that it soon exceeds rebuild_delay. */
	AWAY_MIN_MS = 10000,
	AWAY_MAX_MS = 3600000,
	RELAPSE_MS = 600000,
};

/* What is wrong with a device of the target, or NULL. */
static const char *
target_look(struct target *t)
{
	uint64_t oldest = atomic_load(&t->watch.oldest);
	uint32_t failing_nr = atomic_load(&t->watch.failing_nr);
	bool unreadable = failing_nr != t->seen.failing_nr;

	t->seen.same_nr = oldest != 0 && oldest == t->seen.oldest ? t->seen.same_nr + 1 : 0;
	t->seen.oldest = oldest;
	t->seen.failing_nr = failing_nr;
	if (t->seen.same_nr >= HANG_LOOK_NR)
		return "hangs";
	return unreadable || atomic_load(&t->pools.failing_nr) > 0 ? "keeps failing" : NULL;
}

static const char *
look(struct engine *e, uint32_t *ret_idx)
{
	const char *trouble = NULL;

	for (uint32_t i = 0; i < e->target_nr; i++) {
		const char *found = target_look(&e->targets[i]);

		if (found != NULL) {
			trouble = found;
			*ret_idx = i;
		}
	}
	return trouble;
}

/* After a hang, other requests may be as old as the one that has ended. */
static bool
any_request_waits(const struct engine *e)
{
	for (uint32_t i = 0; i < e->target_nr; i++)
		if (e->targets[i].seen.oldest != 0 && e->targets[i].seen.same_nr > 0)
			return true;
	return false;
}

static int co_fn
stuck_there(struct target *t, void *arg)
{
	rpc_ep_set_stuck(t->ep, *(const bool *)arg);
	return 0;
}

static void co_fn
set_withdrawn(struct engine *e, bool yes)
{
	e->withdrawn = yes;
	(void)engine_each_target(e, stuck_there, &yes);
}

static void co_fn
await_look(struct engine *e)
{
	life_sleep(e, life_next_period_ns(e, xs_now_ns(e->sys), LOOK_MS));
}

static void co_fn
stay_away(struct engine *e, uint32_t least_ms)
{
	uint64_t until = xs_now_ns(e->sys) + least_ms * 1000000ull;
	bool well = false;
	uint32_t idx;

	set_withdrawn(e, true);
	while (!e->stopping && (!well || xs_now_ns(e->sys) < until)) {
		await_look(e);
		well = look(e, &idx) == NULL && !any_request_waits(e);
	}
	if (e->stopping)
		return;
	log_note("no device fails any more; this rank returns to service");
	set_withdrawn(e, false);
}

void co_fn
life_watch_devices(void *arg)
{
	struct engine *e = arg;
	uint64_t back_ns = 0;
	uint32_t away_ms = 0, idx = 0;

	for (await_look(e); !e->stopping; await_look(e)) {
		const char *trouble = look(e, &idx);

		/* Without other ranks nobody takes over, and errors serve programs better. */
		if (trouble == NULL || !e->has_peers)
			continue;
		if (back_ns == 0 || xs_now_ns(e->sys) - back_ns > RELAPSE_MS * 1000000ull)
			away_ms = AWAY_MIN_MS;
		else
			away_ms = away_ms < AWAY_MAX_MS / 2 ? 2 * away_ms : AWAY_MAX_MS;
		log_err(
		    "a device of target %u %s; this rank is out of service until the device works, "
		    "and for at least %u s",
		    idx, trouble, away_ms / 1000);
		stay_away(e, away_ms);
		back_ns = xs_now_ns(e->sys);
	}
	engine_helper_end(e);
}
