/*
 * Takes a target out of its pool while the device of its shard stays out of order, and brings it
 * back.
 *
 * No update of a group commits while one of its members is lost. So a shard that has not come back
 * within a moment has its target marked DOWN in the pool's map, and the pool goes on without it.
 * The engine and its other targets are not affected.
 *
 * Such a target holds its engine's lease, and may not know the new map. It is therefore reported
 * only while it can answer nobody: either its shard is empty of requests, or these are stuck in a
 * device and the whole target has stopped serving. Once it has been reported, whatever the answer,
 * it serves again only by a map that says that it is back. That map also voids every report that is
 * still on its way.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_internal.h"

#include <daos_errno.h>

#include "base/code_probe.h"
#include "base/log.h"
#include "base/time_units.h"
#include "runtime/xs.h"

enum {
	GRACE_MS = 1000, /* before a report; time for three attempts to open the shard */
	/* Requests count as stuck after this long. Until then they may just be waiting for a silent
	 * peer. */
	STUCK_MS = 5000,
	URGENT_STUCK_MS = 1000,
	POLL_MS = 50,
	ASK_MAX_MS = 2000,
	/* A target that has gone out stays away for at least AWAY_MIN_MS. That time doubles
	 * whenever it fails again within RELAPSE_MS, so that it soon exceeds rebuild_delay. */
	AWAY_MIN_MS = 10000,
	AWAY_MAX_MS = 3600000,
	RELAPSE_MS = 600000,
};

static bool
is_lost(const struct pool_shard *shard)
{
	return shard->state == POOL_SHARD_LOST;
}

/* Return whether the shard is lost for a reason that is worth reporting. The other reasons pass
 * within a moment, or take the whole engine out. */
static bool
cannot_write(const struct pool_shard *shard)
{
	return shard->open_rc == -DER_IO || shard->open_rc == -DER_NOSPACE;
}

/* --- requests that are stuck --- */

static void
become_stuck(struct pool_shard *shard)
{
	struct pool_tab *tab = shard->tab;

	shard->out.stuck = true;
	CODE_PROBE("hung-log-given-up", shard->vos != NULL);
	/* A write that hangs holds back the log, and with it whoever only changes metadata. That
	 * may be the engine's heartbeat, which destroys containers and stores fences. */
	if (shard->vos != NULL)
		vos_pool_give_up(shard->vos);
	if (tab->stuck_nr++ > 0)
		return;
	log_err("target %u has requests that do not end, and serves no pool until they do",
		tab->target_idx);
	tab->return_ops->stuck(true, tab->return_arg);
	pool_tab_take_out(tab, false);
}

void
pool_out_drained(struct pool_shard *shard)
{
	struct pool_tab *tab = shard->tab;

	if (shard->out.stuck && --tab->stuck_nr == 0)
		tab->return_ops->stuck(false, tab->return_arg);
	shard->out.stuck = false;
}

/* --- going out --- */

static void
hold_away(struct pool_shard *shard)
{
	struct shard_out *out = &shard->out;
	uint64_t now = xs_now_ns(shard->tab->xs);

	if (out->away_ms == 0 || now - shard->back_ns > RELAPSE_MS * MS_NS)
		out->away_ms = AWAY_MIN_MS;
	else
		out->away_ms = out->away_ms < AWAY_MAX_MS / 2 ? 2 * out->away_ms : AWAY_MAX_MS;
	out->away_until_ns = now + out->away_ms * MS_NS;
}

static void co_fn
report(struct pool_shard *shard)
{
	struct pool_tab *tab = shard->tab;

	if (!shard->out.reported)
		hold_away(shard);
	shard->out.reported = true;
	tab->return_ops->out(shard, tab->return_arg);
	shard->written_off = tab->return_ops->is_down(shard, tab->return_arg);
}

/* Report the lost shard if that is due. Returns when to look again, or 0 to wait until the map has
 * changed. */
static uint64_t co_fn
look(struct pool_shard *shard, uint32_t *ask_ms)
{
	const struct pool_tab *tab = shard->tab;
	const struct shard_out *out = &shard->out;
	uint64_t now = xs_now_ns(tab->xs), since = out->lost_ns;

	if (shard->written_off)
		return 0;
	if (!out->urgent && now < since + GRACE_MS * MS_NS)
		return since + GRACE_MS * MS_NS;
	if (!cannot_write(shard))
		return now + ASK_MAX_MS * MS_NS;
	if (shard->user_nr > 0 && !out->stuck) {
		if (now < since + (out->urgent ? URGENT_STUCK_MS : STUCK_MS) * MS_NS)
			return now + POLL_MS * MS_NS;
		become_stuck(shard);
	}
	if (shard->map != NULL)
		report(shard);
	*ask_ms = *ask_ms < ASK_MAX_MS / 2 ? 2 * *ask_ms : ASK_MAX_MS;
	return xs_now_ns(tab->xs) + *ask_ms * MS_NS;
}

static void co_fn
report_run(void *arg)
{
	struct pool_shard *shard = arg;
	uint32_t ask_ms = POLL_MS;

	atomic_fetch_add(&shard->tab->lost_nr, 1);
	while (is_lost(shard) && !shard->out.ended) {
		uint64_t until = look(shard, &ask_ms);

		if (is_lost(shard) && !shard->out.ended)
			co_waitq_wait(&shard->changed, until);
	}
	atomic_fetch_sub(&shard->tab->lost_nr, 1);
	shard->out.reporting = false;
	co_waitq_wake_all(&shard->idle);
}

void
pool_out_begin(struct pool_shard *shard)
{
	struct shard_out *out = &shard->out;

	if (out->reporting || !cannot_write(shard))
		return;
	out->lost_ns = xs_now_ns(shard->tab->xs);
	out->reporting = co_spawn(shard->tab->xs, report_run, shard) == 0;
}

static void
take_out_one(struct pool_shard *shard, void *arg)
{
	bool bulk_only = *(const bool *)arg;

	if (bulk_only && shard->conf.nvme_bytes == 0)
		return;
	if (shard->state == POOL_SHARD_ASLEEP && shard->returning) {
		shard->state = POOL_SHARD_LOST; /* its coroutine goes on with the return */
		shard->open_rc = -DER_IO;
	}
	if ((shard->state == POOL_SHARD_OPEN || shard->state == POOL_SHARD_ASLEEP) &&
	    !pool_shard_lost(shard, -DER_IO))
		return;
	if (is_lost(shard) && shard->open_rc == -DER_NOSPACE)
		shard->open_rc = -DER_IO;
	if (is_lost(shard)) {
		if (!shard->out.ended)
			pool_out_begin(shard);
		shard->out.urgent = shard->out.overtaken = true;
		co_waitq_wake_all(&shard->changed);
	}
}

void
pool_tab_take_out(struct pool_tab *tab, bool bulk_only)
{
	pool_tab_walk_all(tab, take_out_one, &bulk_only);
}

bool
pool_shard_name_unopened(struct pool_shard *shard)
{
	bool unopened =
	    shard->returning && !shard->out.ended &&
	    (shard->state == POOL_SHARD_FAILED || (is_lost(shard) && shard->open_rc == -DER_IO));

	shard->out.named |= unopened;
	return unopened;
}

/* --- coming back --- */

/* May a group be waiting for this target, because it lacks another member too? */
static bool
may_be_awaited(const struct pool_shard *shard)
{
	struct map_target self = pool_map_target_find(shard->map, shard->self_id);

	for (uint32_t i = 0; self.role == TGT_ROLE_IN && i < pool_map_record_nr(shard->map); i++) {
		struct map_target t = pool_map_record(shard->map, i);

		if (t.rank != self.rank && (t.lacks_from != 0 || t.role == TGT_ROLE_PARTIAL))
			return true;
	}
	return self.role == TGT_ROLE_PARTIAL;
}

bool
pool_out_is_awaited(const struct pool_shard *shard)
{
	return shard->map != NULL && (!shard->written_off || may_be_awaited(shard));
}

bool
pool_out_holds(const struct pool_shard *shard)
{
	uint64_t now = xs_now_ns(shard->tab->xs);

	if (shard->tab->stuck_nr > 0)
		return true;
	return shard->written_off && now < shard->out.away_until_ns &&
	       (now < shard->out.lost_ns + AWAY_MIN_MS * MS_NS || !may_be_awaited(shard));
}

static void
retry_one(struct pool_shard *shard, void *arg)
{
	if (!is_lost(shard))
		return;
	shard->out.away_ms = 0;
	shard->out.away_until_ns = 0;
	shard->hurried = true;
	co_waitq_wake_all(&shard->changed);
}

void
pool_tab_retry(struct pool_tab *tab)
{
	pool_tab_walk(tab, retry_one, NULL);
}

/* Tell the management service that the target is back, and return whether that is settled. For a
 * shard that was never reported, -DER_NONEXIST settles it too, because the service has ignored the
 * name of a shard that it does not know. */
static bool co_fn
return_tell(struct pool_shard *shard)
{
	int rc = shard->tab->return_ops->in(shard, shard->tab->return_arg);

	return rc == 0 || (rc == -DER_NONEXIST && !shard->out.reported);
}

void co_fn
pool_out_end(struct pool_shard *shard, bool works)
{
	const struct pool_tab *tab = shard->tab;
	struct shard_out *out = &shard->out;

	out->ended = true;
	co_waitq_wake_all(&shard->changed);
	while (out->reporting)
		co_waitq_wait(&shard->idle, 0);
	while (works && (out->reported || out->named) && is_lost(shard) && !return_tell(shard) &&
	       is_lost(shard))
		co_waitq_wait(&shard->changed, xs_now_ns(tab->xs) + GRACE_MS * MS_NS);
	out->ended = out->urgent = false;
}
