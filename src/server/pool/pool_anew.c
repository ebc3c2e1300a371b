/*
 * Shards that are made anew.
 *
 * A shard that damage keeps from being opened has lost everything, as with a disk that was
 * replaced. It is made anew, empty, once the pool's map says that this target lacks everything and
 * the shard has that map: so nobody reads here, and what it had promised before does not count.
 * Then it fetches all of it from the others (server/rebuild/catch_run.c). A crash in between leaves
 * one that cannot be opened, and it begins again.
 *
 * That happens by itself as soon as the others have everything. It never does when a file is
 * missing or its device was out of service, because the right device may not be mounted. The pool
 * then goes on without the shard until the engine restarts or an administrator has it formatted.
 *
 * So it goes with one that can be opened, but is damaged in what its objects have in common: it
 * would refuse changes for good. Whenever a damaged page is met, that is looked at. The shard goes
 * on serving, as far as it can, until the management service says that it would let it begin anew;
 * only then it is closed, and asks for that. Should the answer be another by then, it is opened
 * again as it is. After a crash in between the damage is met again.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_anew.h"
#include "server/pool/pool_internal.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "runtime/xs.h"

#define DAMAGED "pool %s: shard of target %u has damaged metadata that many objects need; "

static bool
is_damage(int rc)
{
	return rc == -DER_CSUM || rc == -DER_DF_INVAL || rc == -DER_NONEXIST;
}

int
pool_shard_blocked_by(const struct pool_shard *shard)
{
	if (shard->state == POOL_SHARD_LOST)
		return shard->open_rc == -DER_NOMEM ? -DER_NOMEM : 0;
	return shard->state == POOL_SHARD_FAILED && !is_damage(shard->open_rc) ? shard->open_rc : 0;
}

/* A drive that returned garbage may now be dead. Its groups would wait for the shard for ever. */
static void
report_device(struct pool_shard *shard)
{
	if (shard->state == POOL_SHARD_CLOSING || shard->out.reporting)
		return;
	shard->state = POOL_SHARD_LOST;
	shard->open_rc = -DER_IO;
	shard->written_off = false;
	pool_out_begin(shard);
}

/* The map says that it has nothing. */
static int co_fn
begin_anew(struct pool_shard *shard)
{
	int rc;

	do {
		rc = pool_shard_format(shard->tab, shard->uuid, &shard->conf);
		if (rc == 0)
			rc = pool_shard_reopen(shard);
		if (rc != 0)
			log_every(60000, LOG_LVL_ERR, "a shard cannot be created again: " ERR_F,
				  ERR_P(rc));
		if (rc == -DER_IO)
			report_device(shard);
	} while (rc != 0 && pool_shard_pause(shard));
	return rc;
}

/* --- it cannot be opened --- */

static int co_fn
ask_anew(struct pool_shard *shard)
{
	const struct pool_tab *tab = shard->tab;
	char text[37];
	int rc = -DER_NO_PERM;

	if (shard->open_rc != -DER_NONEXIST && !(shard->out.reported && shard->written_off))
		rc = tab->return_ops->anew(shard, false, tab->return_arg);
	if (rc != -DER_NO_PERM && rc != -DER_BUSY)
		return rc;
	rc = tab->return_ops->failed(shard, tab->return_arg);
	uuid_unparse_lower(shard->uuid, text);
	if (rc == -DER_BUSY)
		log_every(
		    600000, LOG_LVL_ERR,
		    "pool %s: a file of target %u is %s; put it back and restart the engine, or "
		    "give up what the target stored with 'dmg storage format --replace'",
		    text, tab->target_idx,
		    shard->open_rc == -DER_NONEXIST ? "missing" : "damaged, or from another time");
	return rc;
}

/* Until the pause is over, or the pool's settings, which come with every map, are newer. */
static bool co_fn
await_news(struct pool_shard *shard, uint64_t version)
{
	uint64_t until = xs_now_ns(shard->tab->xs) + shard->pause_ms * 1000000ull;

	while (shard->state != POOL_SHARD_CLOSING && shard->settings.version == version &&
	       xs_now_ns(shard->tab->xs) < until)
		co_waitq_wait(&shard->changed, until);
	shard->pause_ms = pool_pause_after(shard->pause_ms);
	return shard->state != POOL_SHARD_CLOSING;
}

static void co_fn
anew_run(void *arg)
{
	struct pool_shard *shard = arg;
	uint64_t lost_ns = xs_now_ns(shard->tab->xs), version;
	int rc;

	do {
		version = shard->settings.version;
		rc = ask_anew(shard);
	} while (rc != 0 && await_news(shard, version));
	if (rc == 0 && shard->state == POOL_SHARD_FAILED)
		rc = begin_anew(shard);
	pool_out_end(shard, rc == 0);
	shard->returning = false;
	shard->tab->damaged_nr--;
	if (rc == 0 && shard->state != POOL_SHARD_CLOSING)
		pool_shard_back(shard, lost_ns);
	co_waitq_wake_all(&shard->idle);
	pool_shard_put(shard);
}

void
pool_shard_failed(struct pool_shard *shard, int rc)
{
	const struct pool_tab *tab = shard->tab;
	char text[37];

	uuid_unparse_lower(shard->uuid, text);
	log_err("pool %s: shard of target %u cannot be opened: " ERR_F, text, tab->target_idx,
		ERR_P(rc));
	shard->state = POOL_SHARD_FAILED;
	shard->open_rc = rc;
	if (!is_damage(rc) || tab->return_ops == NULL || co_spawn(tab->xs, anew_run, shard) != 0)
		return;
	shard->returning = true;
	shard->tab->damaged_nr++;
	pool_shard_ref(shard);
	shard->pause_ms = POOL_PAUSE_MIN_MS;
}

/* --- what its objects have in common is damaged --- */

bool co_fn
pool_shard_give_up(struct pool_shard *shard)
{
	const struct pool_tab *tab = shard->tab;
	int rc;

	do
		rc = tab->return_ops->anew(shard, false, tab->return_arg);
	while (rc != 0 && rc != -DER_NO_PERM && rc != -DER_BUSY && pool_shard_pause(shard));
	return rc == 0 && shard->state == POOL_SHARD_LOST && begin_anew(shard) == 0;
}

static bool
is_open(void *arg)
{
	const struct pool_shard *shard = arg;

	return shard->state == POOL_SHARD_OPEN;
}

bool
pool_shard_stays_corrupt(const struct pool_shard *shard)
{
	return (shard->state == POOL_SHARD_OPEN || shard->state == POOL_SHARD_ASLEEP) &&
	       shard->open_rc == -DER_CSUM;
}

/* 0: nothing more can be done, until damage is met again. */
static int co_fn
examine(struct pool_shard *shard)
{
	const struct pool_tab *tab = shard->tab;
	char text[37];
	int rc;

	shard->doubted = true;
	rc = vos_common_check(shard->vos, is_open, shard);
	shard->damage_met = false;
	if (rc == 0 && is_open(shard))
		shard->open_rc = 0;
	if (rc != -DER_CSUM) {
		shard->doubted = false;
		return rc;
	}
	rc = tab->return_ops->anew(shard, true, tab->return_arg);
	shard->doubted = rc != -DER_NO_PERM;
	if (!is_open(shard))
		return 0;
	if (rc == -DER_BUSY || rc == -DER_NO_PERM)
		shard->open_rc = -DER_CSUM;
	uuid_unparse_lower(shard->uuid, text);
	if (rc == 0 && pool_shard_take_out(shard, -DER_CSUM)) {
		log_err(DAMAGED "it is resynced from the other ranks", text, tab->target_idx);
		return 0;
	}
	log_every(
	    60000, LOG_LVL_ERR, DAMAGED "%s", text, tab->target_idx,
	    rc == -DER_NO_PERM
		? "it is not resynced, because a container has rd_fac 0 or the pool's "
		  "self_heal lacks \"exclude\": copy what can be read to another pool"
		: "it is resynced when the management service answers and other ranks are back");
	return rc == -DER_NO_PERM ? 0 : -DER_AGAIN;
}

/* The pauses grow as long as damage is met, so that who waits for the outcome gets one. */
static void co_fn
examine_run(void *arg)
{
	struct pool_shard *shard = arg;
	struct xs *xs = shard->tab->xs;
	int rc = 0;

	while (is_open(shard) && (rc != 0 || shard->damage_met)) {
		uint64_t until;

		rc = examine(shard);
		shard->examined_ns = xs_now_ns(xs);
		until = shard->examined_ns + shard->examine_ms * 1000000ull;
		while (is_open(shard) && xs_now_ns(xs) < until)
			co_waitq_wait(&shard->changed, until);
		shard->examine_ms = pool_pause_after(shard->examine_ms);
	}
	shard->examining = false;
	pool_shard_leave(shard);
}

void
pool_shard_damaged(void *arg)
{
	struct pool_shard *shard = arg;

	shard->damage_met = true;
	if (shard->examining || shard->tab->return_ops == NULL || pool_shard_reenter(shard) != 0)
		return;
	shard->examining = co_spawn(shard->tab->xs, examine_run, shard) == 0;
	shard->doubted = shard->examining;
	if (!shard->examining)
		pool_shard_leave(shard);
	if (shard->examine_ms == 0 ||
	    xs_now_ns(shard->tab->xs) - shard->examined_ns > POOL_STEADY_MS * 1000000ull)
		shard->examine_ms = POOL_PAUSE_MIN_MS;
}
