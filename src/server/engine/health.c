/*
 * Looking for devices that hang, are too slow, or keep failing.
 *
 * The targets of such a device take their shards out of service, as they do by themselves when a
 * write stops the store (server/pool). A system that has not been upgraded cannot take a target in
 * again, so there the whole engine withdraws: it stops its heartbeats, and joins again when the
 * device works.
 *
 * A slow device still has its data. It leaves only with the consent of the management service,
 * which knows whether every container can do without it.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include "base/log.h"
#include "net/rpc/rpc_stuck.h"
#include "proto/feature.h"
#include "server/engine/storage/devices.h"

enum {
	POLL_MS = 2000,
	/* Counted in looks, so that a process that was suspended blames no device. It must stay
	 * well below MS_LACKS_MS (server/mgmt): the others cannot decide an update without this
	 * rank if it is older than that when the heartbeats end. */
	HANG_POLL_NR = 12000 / POLL_MS,
	/* The time away doubles with each relapse, so that it soon exceeds rebuild_delay. */
	AWAY_MIN_MS = 10000,
	AWAY_MAX_MS = 3600000,
	RELAPSE_MS = 600000,
};

static const char too_slow[] = "is too slow";

/* Has the drive completed requests that stood in its queue before the tier's oldest one? */
static bool
works_off_backlog(struct dev_watch_tier *tier, const struct tier_seen *before,
		  const struct tier_seen *now)
{
	return now->backlog_ns != before->backlog_ns &&
	       now->backlog_ns <= atomic_load(&tier->oldest_ns);
}

/* What is wrong with the tier's device, or NULL. */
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
	/* One quick request clears it: a device that is merely busy serves some at once. */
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

/* The service is asked at most once in a look. */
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

/* No target can issue epochs while the superblock cannot be written. */
static const char *
superblock_poll(struct engine *e)
{
	return tier_poll(&e->watch.tiers[DEV_TIER_META], &e->seen);
}

/* --- one target --- */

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
	bool out = false; /* the metadata tier comes first, and keeps the blame */

	for (enum dev_tier tier = 0; tier < DEV_TIER_NR; tier++) {
		const char *trouble = tier_poll(&t->watch.tiers[tier], &t->seen[tier]);

		if (tier == DEV_TIER_META)
			trouble = worse_of(trouble, of_superblock);
		if (out || !has_to_go(t->engine, trouble, consent))
			continue;
		out = true;
		log_every(60000, LOG_LVL_ERR, "the %s device of target %u %s",
			  tier == DEV_TIER_BULK ? "bulk" : "metadata", t->idx, trouble);
		/* An older kernel can hold the target's thread in io_uring, and this call too. */
		t->engine->withdrawn = true;
		(void)xs_call_remote(t->xs, take_out_there, &(struct take_out){t, tier});
		t->engine->withdrawn = false;
	}
}

/* --- the whole engine --- */

static const char *
target_poll(struct target *t)
{
	const char *trouble = atomic_load(&t->pools.failing_nr) > 0 ? "keeps failing" : NULL;

	for (int tier = 0; tier < DEV_TIER_NR; tier++) {
		const char *found = tier_poll(&t->watch.tiers[tier], &t->seen[tier]);

		trouble = worse_of(found, trouble);
	}
	return trouble;
}

static const char *
look(struct engine *e, uint32_t *ret_idx)
{
	const char *trouble = superblock_poll(e);

	for (uint32_t i = 0; i < e->target_nr; i++) {
		const char *found = target_poll(&e->targets[i]);

		if (worse_of(trouble, found) != trouble) {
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
		if (e->targets[i].seen[DEV_TIER_META].same_nr > 0 ||
		    e->targets[i].seen[DEV_TIER_BULK].same_nr > 0)
			return true;
	return e->seen.same_nr > 0;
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
await_poll(struct engine *e)
{
	life_sleep(e, life_next_period_ns(e, xs_now_ns(e->sys), POLL_MS));
}

static void co_fn
stay_away(struct engine *e, uint32_t least_ms)
{
	uint64_t until = xs_now_ns(e->sys) + least_ms * 1000000ull;
	bool well = false;
	uint32_t idx;

	set_withdrawn(e, true);
	while (!e->stopping && (!well || xs_now_ns(e->sys) < until)) {
		await_poll(e);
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

	for (await_poll(e); !e->stopping; await_poll(e)) {
		bool alone = (engine_features(e) & FEAT_TARGET_OUT) != 0;
		const char *trouble = alone ? superblock_poll(e) : look(e, &idx);
		enum consent consent = UNASKED;

		for (uint32_t i = 0; alone && i < e->target_nr; i++)
			take_out_troubled(&e->targets[i], trouble, &consent);
		if (alone || !has_to_go(e, trouble, &consent))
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
