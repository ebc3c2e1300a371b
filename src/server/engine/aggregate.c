/*
 * Runs aggregation on a target. Aggregation is the removal of old versions that no reader needs any
 * more. VOS does that work, and this file decides when, and up to which epoch.
 *
 * The coroutine sleeps unless something was written. Some seconds after a write it walks the
 * containers that were written, and lets VOS work a millisecond at a time. A container is looked at
 * again until it was left alone for longer than AGG_SETTLED_MS, because younger history is not
 * touched. After a start it asks once which containers have something left to do. It works beside
 * writers, within the share of its class.
 *
 * The pool's property `reclaim` says how often. With "time" it works in every round. With "lazy" it
 * does too, but in a busy container only once a minute. With "disabled" it never does. Up to an
 * epoch that a client has asked for (daos_cont_aggregate) it works whatever the property says.
 *
 * When space is scarce, the versions that snapshots and transactions have kept are removed as soon
 * as those end. That is so however young they are and whoever is absent, because they would never
 * have been kept otherwise.
 *
 * After each round, pools whose metadata tier has many holes are compacted.
 */
#define LOG_FACILITY "engine"
#include "server/engine/aggregate.h"

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/bytes.h"
#include "base/err.h"
#include "base/log.h"
#include "base/time_units.h"
#include "cluster/map/interim.h"
#include "server/cont/cont_snaps.h"
#include "server/ec/ec_unpin.h"
#include "server/engine/backlog.h"
#include "store/vos/aggregate/vos_compact.h"
#include "store/vos/dtx/vos_slot.h"

static void co_fn
agg_sleep(struct target *t, uint64_t ms)
{
	uint64_t until = xs_now_ns(t->xs) + ms * MS_NS;

	while (!t->stopping && !t->agg_urgent && xs_now_ns(t->xs) < until)
		co_waitq_wait(&t->agg_wake, until);
	t->agg_urgent = false;
}

/* Let other work run after a slice of aggregation. Aggregation gets the share of reclaiming while
 * its backlog is urgent. */
static void co_fn
agg_step(struct target *t, const struct pool_shard *pool)
{
	fair_work_as(backlog_presses(pool) || backlog_is_late(t) ? FAIR_RECLAIM : FAIR_AGGREGATION);
	share_step(&t->steps);
}

/* Return whether a target may lack changes from a time that the map does not show. That is so if a
 * rank is silent, or if an absent target alone knows from when it lacks them. */
static bool
somebody_may_lack(const struct target *t, const struct pool_shard *pool)
{
	uint64_t heard_ns = heard_all_ns(&t->engine->heard, pool->uuid);
	const struct pool_map *map = pool->map;

	/* 0 means never, also on a machine that has just booted. */
	if (heard_ns == 0 || xs_now_ns(t->xs) >= heard_ns + AGG_SILENT_MS * MS_NS)
		return true;
	for (uint32_t i = 0; i < pool_map_record_nr(map); i++)
		if (pool_map_record(map, i).lacks_unsure)
			return true;
	return false;
}

/* Return whether it is known which history must be kept. Without a lease that is not certain. */
static bool
agg_safe(const struct target *t, const struct pool_shard *pool)
{
	return target_may_serve((void *)t) && pool->map != NULL && !somebody_may_lack(t, pool);
}

/* Return whether the pool may be aggregated now. If not, *ret_later says whether aggregation has to
 * try again by itself. */
static bool
agg_allowed(const struct target *t, const struct pool_shard *pool, bool *ret_later)
{
	*ret_later = !agg_safe(t, pool); /* a change of the property wakes it anyway */
	return !*ret_later && pool->settings.reclaim != DAOS_RECLAIM_DISABLED;
}

static bool
is_rebuilt(const struct pool_shard *pool)
{
	return pool->map != NULL && pool_map_goal(pool->map) != NULL;
}

/* Return the epoch below which history may be removed. History that somebody may still ask for
 * stays: what is young, what a rebuild has not copied yet, and what an absent or resyncing target
 * lacks. If that target is this one, its own history stays too, so that what it gets can still be
 * inserted. */
static uint64_t
agg_below(const struct target *t, const struct pool_shard *pool)
{
	uint64_t below =
	    hlc_from_ns(env_unstepped_ns(xs_env(t->xs), AGG_SETTLED_MS) - AGG_SETTLED_MS * MS_NS);

	for (uint32_t i = 0; pool->map != NULL && i < pool_map_record_nr(pool->map); i++) {
		struct map_target other = pool_map_record(pool->map, i);

		if (other.lacks_from != 0 && other.lacks_from - 1 < below)
			below = other.lacks_from - 1;
	}
	if (is_rebuilt(pool) && pool_map_move(pool->map)->copied_to < below)
		below = pool_map_move(pool->map)->copied_to;
	return below;
}

static bool
somebody_lacks(const struct pool_shard *pool)
{
	for (uint32_t i = 0; pool->map != NULL && i < pool_map_record_nr(pool->map); i++)
		if (pool_map_record(pool->map, i).lacks_from != 0)
			return true;
	return is_rebuilt(pool);
}

/* Return whether versions that nobody needs any more must go at once. That is so when space is
 * short, and when a rebuild has skipped a value. A corrupt value that was deleted holds up a
 * rebuild for as long as its version is kept. */
static bool
needs_sweep(const struct pool_shard *pool)
{
	return backlog_presses(pool) || (pool->map != NULL && pool_map_has_skipped(pool->map));
}

/* If needs_sweep() says so, drop the versions that were kept for ended snapshots. The caller has
 * entered the container. Returns whether to come back for more. The time is limited, because the
 * sweep begins again with every new snapshot, and other containers need their turn. */
static bool co_fn
agg_sweep(struct target *t, struct cont_shard *cont)
{
	uint64_t until_ns = xs_now_ns(t->xs) + AGG_PERIOD_MS * MS_NS;
	struct vos_cont *vos;
	bool more = true;
	int rc;

	if (cont->pool->settings.reclaim == DAOS_RECLAIM_DISABLED || !needs_sweep(cont->pool))
		return false;
	rc = cont_vos(cont, false, &vos);
	while (rc == 0 && vos != NULL && more && !t->stopping && !cont_closing(cont)) {
		if (!target_may_serve(t) || xs_now_ns(t->xs) >= until_ns)
			return true;
		rc = cont_snaps_sweep(cont, vos, AGG_BUDGET_US * US_NS, &more);
		if (rc == 0 && more)
			agg_step(t, cont->pool);
	}
	return rc == -DER_NOMEM; /* aggregation meets any other error too, and logs it */
}

/* Aggregate one container, which the caller has entered. Returns whether it was looked at as a
 * whole. If not, *ret_later says whether aggregation has to try again by itself. */
static bool co_fn
agg_container(struct target *t, struct cont_shard *cont, bool *ret_later)
{
	uint64_t below = agg_below(t, cont->pool);
	bool on_request = cont->agg_asked != 0 && !agg_allowed(t, cont->pool, ret_later);
	struct vos_cont *vos;
	bool more, resumed;
	int rc;

	*ret_later = on_request;
	if (on_request && below > cont->agg_asked)
		below = cont->agg_asked;
	rc = cont_vos(cont, false, &vos);
	if (rc != -DER_NOMEM && (rc != 0 || vos == NULL))
		return true;
	/* Resume an unfinished pass at its own epoch. A long pass that began again after every
	 * interruption would never end. */
	resumed = rc == 0 && vos_aggregate_unfinished(vos) - 1 < below;
	if (resumed)
		below = vos_aggregate_unfinished(vos);
	more = below > 0; /* 0 means that some target lacks everything */
	while (rc == 0 && more && !t->stopping && !cont_closing(cont)) {
		if (on_request ? !agg_safe(t, cont->pool) : !agg_allowed(t, cont->pool, ret_later))
			return false;
		if (is_rebuilt(cont->pool) && agg_below(t, cont->pool) < below) {
			*ret_later = true; /* a rebuild has begun */
			return false;
		}
		rc = cont_snaps_aggregate(cont, vos, below, AGG_BUDGET_US * US_NS, &more);
		if (rc == 0 && more)
			agg_step(t, cont->pool);
	}
	if (rc != 0 && rc != -DER_NO_HDL && rc != -DER_SHUTDOWN)
		log_every(60000, LOG_LVL_WARN, "aggregation: " ERR_F, ERR_P(rc));
	if (below >= cont->agg_asked && !cont->viewed && rc != -DER_NOMEM)
		cont->agg_asked = 0;
	*ret_later = on_request || (resumed && rc == 0) || rc == -DER_NOMEM;
	return !*ret_later;
}

/* The state of agg_survey(), which finds out what is left to do in the pools that were opened since
 * its last call. It returns whether some are not open yet, or there was no memory to look. */
struct survey {
	struct pool_shard *next;
	bool opening;
};

/* Return whether the shard's format is yet to be raised. An earlier release may have left a shard
 * in an old format. Such a shard gets no map before a conversion. */
static bool
wants_index(const struct pool_shard *shard)
{
	return shard->map != NULL && !shard->format_raised;
}

static void
survey_pick(struct pool_shard *shard, void *arg)
{
	struct survey *s = arg;

	if ((shard->surveyed && !wants_index(shard)) || s->next != NULL)
		return;
	s->opening = s->opening || shard->state == POOL_SHARD_OPENING;
	if (pool_shard_reenter(shard) == 0)
		s->next = shard;
}

static bool co_fn
agg_survey(struct target *t)
{
	struct survey s = {0};
	int rc;

	while (!t->stopping) {
		s.next = NULL;
		pool_tab_walk(&t->pools, survey_pick, &s);
		if (s.next == NULL)
			break;
		if (wants_index(s.next)) {
			rc = vos_pool_add_slots(s.next->vos);
			s.next->format_raised = rc != -DER_NOMEM;
		} else {
			s.next->surveyed = true;
			rc = cont_tab_survey(&t->conts, s.next);
			if (rc == -DER_NOMEM)
				s.next->surveyed = false;
		}
		pool_shard_leave(s.next);
		if (rc == -DER_NOMEM)
			return true;
		if (rc != 0 && rc != -DER_SHUTDOWN)
			log_every(60000, LOG_LVL_WARN, "aggregation: survey: " ERR_F, ERR_P(rc));
	}
	return s.opening;
}

static void co_fn
agg_note_settled(struct target *t, struct pool_shard *pool)
{
	uint64_t now_ns = xs_now_ns(t->xs);

	if (now_ns - pool->settled_ns < AGG_PERIOD_MS / 2 * MS_NS)
		return;
	pool->settled_ns = now_ns;
	if (agg_safe(t, pool) && !somebody_lacks(pool))
		ec_scan_settled(&t->ec, pool, agg_below(t, pool));
}

/* One look at an entered container. Returns whether another look will be needed. */
static bool co_fn
agg_visit(struct target *t, struct cont_shard *cont)
{
	bool viewed = cont_snaps_view_age(cont), lacked = somebody_lacks(cont->pool);
	uint64_t written_ns = cont->written_ns, begin_ns = xs_now_ns(t->xs);
	uint64_t change_nr = cont->backlog.change_nr;
	bool pinned, again, later;

	if (backlog_gathers(t, cont) && !needs_sweep(cont->pool))
		return true;
	pinned = !lacked && agg_allowed(t, cont->pool, &later) &&
		 ec_unpin_step(&t->ec, cont, agg_below(t, cont->pool));
	again = agg_sweep(t, cont);
	if (!agg_container(t, cont, &later))
		return again || later || viewed;
	cont->backlog.passed_ns = begin_ns;
	cont->backlog.change_nr -= lacked ? 0 : change_nr;
	if (viewed || pinned || cont->written_ns != written_ns ||
	    begin_ns - written_ns <= AGG_SETTLED_MS * MS_NS)
		return true;
	/* If it stays dirty, the next map wakes aggregation. */
	cont_work_set(cont, CONT_DIRTY, lacked);
	return again;
}

/* One look at every container that was written. Returns whether another look will be needed. */
static bool co_fn
agg_round(struct target *t, uint32_t round)
{
	struct cont_shard *cont;
	bool again = agg_survey(t);

	t->agg_round_ns = xs_now_ns(t->xs);
	while (!t->stopping && (cont = cont_tab_next(&t->conts, CONT_DIRTY, round)) != NULL) {
		again = agg_visit(t, cont) || again;
		cont->backlog.late_nr = 0;
		agg_note_settled(t, cont->pool);
		cont_leave(cont);
		share_step(&t->steps);
	}
	t->agg_round_ns = 0;
	return again;
}

/* The pools take turns in the order of their UUIDs. */
struct compacting {
	uuid_t last;
	struct pool_shard *next; /* the pool to compact next; it is entered */
	bool again;
};

static void
compact_pick(struct pool_shard *shard, void *arg)
{
	struct compacting *c = arg;

	if (shard->state != POOL_SHARD_OPEN || shard->settings.reclaim == DAOS_RECLAIM_DISABLED)
		return;
	c->again = c->again || vos_pool_is_freeing(shard->vos);
	if (uuid_compare(shard->uuid, c->last) <= 0 || !vos_compact_wanted(shard->vos) ||
	    (c->next != NULL && uuid_compare(shard->uuid, c->next->uuid) > 0) ||
	    pool_shard_reenter(shard) != 0)
		return;
	if (c->next != NULL)
		pool_shard_leave(c->next);
	c->next = shard;
}

/* Compact one pool for a limited time. Compaction drops no history, so it need not wait for other
 * ranks. */
static void co_fn
compact_pool(struct target *t, struct pool_shard *pool)
{
	uint64_t until_ns = xs_now_ns(t->xs) + AGG_PERIOD_MS * MS_NS;
	bool more = true;
	int rc = 0;

	while (rc == 0 && more && !t->stopping && pool->state == POOL_SHARD_OPEN &&
	       pool->settings.reclaim != DAOS_RECLAIM_DISABLED) {
		if (xs_now_ns(t->xs) >= until_ns) {
			t->agg_urgent = true; /* go on right after the others' turn */
			break;
		}
		rc = vos_compact(pool->vos, AGG_BUDGET_US * US_NS, false, &more);
		if (rc == 0 && more)
			agg_step(t, pool);
	}
	if (rc != 0 && rc != -DER_SHUTDOWN)
		log_every(60000, LOG_LVL_WARN, "compaction: " ERR_F, ERR_P(rc));
}

/* Compact each pool that needs it. Returns whether another look will be needed. */
static bool co_fn
agg_compact(struct target *t)
{
	struct compacting c = {0};

	while (!t->stopping) {
		c.next = NULL;
		pool_tab_walk(&t->pools, compact_pick, &c);
		if (c.next == NULL)
			break;
		uuid_copy(c.last, c.next->uuid);
		compact_pool(t, c.next);
		pool_shard_leave(c.next);
		c.again = true;
	}
	return c.again;
}

/* The state of agg_tell(), which logs for the operator how fragmented a pool's free space is. It
 * does that when a pool was opened, and each hour while it is written. */
struct tell {
	uint64_t now_ns;
	struct pool_shard *next;
};

static void
tell_pick(struct pool_shard *shard, void *arg)
{
	struct tell *tell = arg;

	if (tell->next == NULL &&
	    (shard->frag_told_ns == 0 ||
	     tell->now_ns - shard->frag_told_ns >= AGG_TELL_MS * MS_NS) &&
	    pool_shard_reenter(shard) == 0)
		tell->next = shard;
}

static void co_fn
tell_frag(const struct pool_shard *shard)
{
	char uuid[37], free[BYTES_STR_LEN], longest[BYTES_STR_LEN];
	struct vos_frag frag;

	if (vos_pool_frag(shard->vos, &frag) != 0 || frag.free_bytes == 0)
		return;
	uuid_unparse_lower(shard->uuid, uuid);
	log_note("pool %s: target %u has %s of the NVMe tier free, in %lu runs, the longest %s; "
		 "%lu %% in runs below 1 MiB",
		 uuid, shard->tab->target_idx, bytes_fmt_bin(frag.free_bytes, free),
		 (unsigned long)frag.run_nr, bytes_fmt_bin(frag.longest_bytes, longest),
		 (unsigned long)(frag.small_bytes / (frag.free_bytes / 100 + 1)));
}

static void co_fn
agg_tell(struct target *t)
{
	struct tell tell;

	while (!t->stopping) {
		tell = (struct tell){.now_ns = xs_now_ns(t->xs)};
		pool_tab_walk(&t->pools, tell_pick, &tell);
		if (tell.next == NULL)
			break;
		tell.next->frag_told_ns = tell.now_ns;
		tell_frag(tell.next);
		pool_shard_leave(tell.next);
	}
}

void co_fn
target_agg_run(void *arg)
{
	struct target *t = arg;
	uint32_t round = 0;

	fair_work_as(FAIR_AGGREGATION);
	t->agg_wanted = true; /* for what was left when the engine stopped */
	while (!t->stopping) {
		if (!t->agg_wanted) {
			co_waitq_wait(&t->agg_wake, 0);
			continue;
		}
		agg_sleep(t, AGG_PERIOD_MS);
		if (t->stopping)
			break;
		if (!target_may_serve(t))
			continue;
		t->agg_wanted = false;
		if (agg_round(t, ++round))
			t->agg_wanted = true;
		if (agg_compact(t))
			t->agg_wanted = true;
		agg_tell(t);
	}
	co_future_complete(&t->agg_done, 0);
}
