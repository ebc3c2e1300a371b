/*
 * Polls the engine's devices, to find those that hang, are too slow, or keep failing.
 *
 * The targets of such a device take their shards out of service, as they do by themselves when a
 * write stops the store (server/pool).
 *
 * A slow device still has its data. It is taken out only with the consent of the management
 * service, which knows whether every container can do without it.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include "base/log.h"
#include "server/engine/storage/devices.h"

enum {
	POLL_MS = 2000,
	/* After this many polls, a request counts as hung. It is counted in polls and not in time,
	 * so that a process that was suspended blames no device. It must stay well below
	 * MS_LACKS_MS (proto/leases.h): the other ranks cannot decide an update without this one if
	 * it is older than that when the heartbeats end. */
	HANG_POLL_NR = 12000 / POLL_MS,
};

static const char too_slow[] = "is too slow";

/* Tell whether the drive is only working off a queue: since the last poll, it has completed
 * requests that came before the tier's oldest one. */
static bool
works_off_backlog(struct dev_watch_tier *tier, const struct tier_seen *before,
		  const struct tier_seen *now)
{
	return now->backlog_ns != before->backlog_ns &&
	       now->backlog_ns <= atomic_load(&tier->oldest_ns);
}

/* Return what is wrong with the tier's device, or NULL. */
static const char *
tier_poll(struct dev_watch_tier *tier, struct tier_seen *seen)
{
	struct tier_seen now = {
	    .oldest = atomic_load(&tier->oldest),
	    .quick_nr = atomic_load(&tier->quick_nr),
	    .slow_nr = atomic_load(&tier->slow_nr),
	    .backlog_ns = atomic_load(&tier->drive->backlog_ns),
	    .failing_nr = atomic_load(&tier->failing_nr),
	};
	bool unreadable = now.failing_nr != seen->failing_nr;

	if (now.oldest != 0 && now.oldest == seen->oldest && !works_off_backlog(tier, seen, &now))
		now.same_nr = seen->same_nr + 1;
	/* One quick request resets the count, because a device that is merely busy serves some at
	 * once. */
	if (now.quick_nr == seen->quick_nr && (now.same_nr > 0 || now.slow_nr != seen->slow_nr))
		now.sluggish_nr = seen->sluggish_nr + 1;
	else if (now.quick_nr == seen->quick_nr && seen->sluggish_nr > 0)
		now.sluggish_nr = seen->sluggish_nr - (now.oldest == 0);
	*seen = now;
	if (now.same_nr >= HANG_POLL_NR)
		return "hangs";
	if (unreadable)
		return "keeps failing";
	if (now.sluggish_nr >= HANG_POLL_NR)
		return too_slow;
	return NULL;
}

static const char *
worse_of(const char *a, const char *b)
{
	return a == NULL || (a == too_slow && b != NULL) ? b : a;
}

/* The service's consent to take out a slow device. It is asked at most once in each poll. */
enum consent { UNASKED, GIVEN, REFUSED };

static bool co_fn
has_to_go(struct engine *e, const char *trouble, enum consent *consent)
{
	/* Without other ranks nobody takes over, and errors serve programs better. */
	if (trouble == NULL || !e->has_peers)
		return false;
	if (trouble != too_slow)
		return true;
	if (*consent == UNASKED)
		*consent = engine_may_drop_slow(e) ? GIVEN : REFUSED;
	if (*consent == REFUSED)
		log_every(60000, LOG_LVL_WARN,
			  "a device is too slow, but stays in service because pools may need it");
	return *consent == GIVEN;
}

/* Return what is wrong with the superblock's device, or NULL. It concerns all targets, because none
 * can issue epochs while the superblock cannot be written. */
static const char *
superblock_poll(struct engine *e)
{
	return tier_poll(&e->watch.tiers[DEV_TIER_META], &e->seen);
}

void
target_device_changed(struct target *t)
{
	for (enum dev_tier tier = 0; tier < DEV_TIER_NR; tier++) {
		(void)tier_poll(&t->watch.tiers[tier], &t->seen[tier]);
		t->seen[tier].same_nr = t->seen[tier].sluggish_nr = 0;
	}
}

struct take_out {
	struct target *target;
	enum dev_tier tier;
};

static int co_fn
take_out_there(void *arg)
{
	const struct take_out *out = arg;

	dev_watch_blame(&out->target->watch, out->tier);
	pool_tab_take_out(&out->target->pools, out->tier == DEV_TIER_BULK);
	return 0;
}

static void co_fn
take_out_troubled(struct target *t, const char *of_superblock, enum consent *consent)
{
	bool out = false; /* if both tiers have trouble, blame the metadata tier */

	for (enum dev_tier tier = 0; tier < DEV_TIER_NR; tier++) {
		const char *trouble = tier_poll(&t->watch.tiers[tier], &t->seen[tier]);

		if (tier == DEV_TIER_META)
			trouble = worse_of(trouble, of_superblock);
		if (out || !has_to_go(t->engine, trouble, consent))
			continue;
		out = true;
		log_every(60000, LOG_LVL_ERR, "the %s device of target %u %s",
			  tier == DEV_TIER_BULK ? "bulk" : "metadata", t->idx, trouble);
		/* An older kernel can block the target's thread in io_uring, and then this call
		 * blocks too. */
		t->engine->withdrawn = true;
		(void)xs_call_remote(t->xs, take_out_there, &(struct take_out){t, tier});
		t->engine->withdrawn = false;
	}
}

static void co_fn
await_poll(struct engine *e)
{
	life_sleep(e, life_next_period_ns(e, xs_now_ns(e->sys), POLL_MS));
}

void co_fn
life_watch_devices(void *arg)
{
	struct engine *e = arg;

	for (await_poll(e); !e->stopping; await_poll(e)) {
		const char *trouble = superblock_poll(e);
		enum consent consent = UNASKED;

		for (uint32_t i = 0; i < e->target_nr; i++)
			take_out_troubled(&e->targets[i], trouble, &consent);
	}
	engine_helper_end(e);
}
