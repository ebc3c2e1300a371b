/*
 * Shards whose device failed.
 *
 * After a write that failed nobody knows what is on the device, so VOS makes no more changes. What
 * the log, the pages and the data hold is whole all the same, as after a crash. So the shard is
 * treated as if its engine had crashed, without the engine: those inside end with errors, the VOS
 * pool is closed, and opened again after a pause, which recovers it. It serves when something could
 * be written to each of its devices. Until then every attempt is followed by a longer pause.
 *
 * What survives, other than after a crash, is what this process knows beside VOS: pool map,
 * snapshots, clock. Read timestamps do not: all epochs up to the clock's count as read.
 *
 * A shard that damage keeps from being opened has lost everything, as with a disk that was
 * replaced. It is made anew, empty, once the pool's map says that this target lacks everything and
 * the shard has that map: so nobody reads here, and what it had promised before does not count.
 * Then it fetches all of it from the others (server/dtx/catch_run.c). A crash in between leaves one
 * that cannot be opened, and it begins again.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_shard.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "runtime/xs.h"

enum {
	PAUSE_MIN_MS = 100,
	PAUSE_MAX_MS = 30000,
	STEADY_MS = 2 * PAUSE_MAX_MS, /* after serving for so long the pauses begin anew */
};

/* Errors of devices, and what an administrator changes without stopping the engine. Damage does not
 * pass; -DER_SHUTDOWN means that the engine itself is at its end. */
static bool
may_pass(int rc)
{
	return rc == -DER_IO || rc == -DER_NOSPACE || rc == -DER_NOMEM;
}

static int co_fn
shard_open(struct pool_shard *shard)
{
	const struct pool_tab *tab = shard->tab;
	struct pool_shard_conf conf = shard->conf;
	uint64_t floor = tab->return_ops->read_floor(tab->return_arg);

	if (floor > conf.read_floor)
		conf.read_floor = floor;
	return pool_shard_vos_open(shard, &conf);
}

static int co_fn
shard_try(struct pool_shard *shard)
{
	int rc = shard_open(shard);

	/* After want of memory the devices need not prove anything: a full one can be read. */
	if (rc == 0 && shard->open_rc != -DER_NOMEM)
		rc = vos_pool_probe(shard->vos);
	if (rc != 0 && rc != -DER_NOMEM)
		shard->open_rc = rc;
	if (rc != 0)
		pool_shard_vos_close(shard);
	return rc;
}

/* False: it is being closed. */
static bool co_fn
shard_pause(struct pool_shard *shard)
{
	uint64_t until = xs_now_ns(shard->tab->xs) + shard->pause_ms * 1000000ull;

	while (shard->state != POOL_SHARD_CLOSING && xs_now_ns(shard->tab->xs) < until)
		co_waitq_wait(&shard->changed, until);
	shard->pause_ms *= 2;
	if (shard->pause_ms > PAUSE_MAX_MS)
		shard->pause_ms = PAUSE_MAX_MS;
	return shard->state != POOL_SHARD_CLOSING;
}

/* The end of it, one way or the other. */
static void
shard_back(struct pool_shard *shard, uint64_t lost_ns, int rc)
{
	const struct pool_tab *tab = shard->tab;
	char text[37];

	uuid_unparse_lower(shard->uuid, text);
	if (rc != 0) {
		pool_shard_failed(shard, rc);
		return;
	}
	shard->back_ns = xs_now_ns(tab->xs);
	log_note("pool %s: shard of target %u serves again, after %.1f s", text, tab->target_idx,
		 (double)(shard->back_ns - lost_ns) / 1e9);
	pool_shard_opened(shard);
	tab->return_ops->back(shard, tab->return_arg);
}

static void co_fn
return_run(void *arg)
{
	struct pool_shard *shard = arg;
	const struct pool_tab *tab = shard->tab;
	uint64_t lost_ns = xs_now_ns(tab->xs);
	int rc = -DER_IO;

	while (shard->user_nr > 0)
		co_waitq_wait(&shard->idle, 0);
	tab->return_ops->let_go(shard, tab->return_arg);
	pool_shard_vos_close(shard);
	while (may_pass(rc) && shard_pause(shard))
		rc = shard_try(shard);
	shard->returning = false;
	if (shard->state == POOL_SHARD_LOST)
		shard_back(shard, lost_ns, rc);
	co_waitq_wake_all(&shard->idle);
	pool_shard_put(shard);
}

bool
pool_shard_lost(struct pool_shard *shard, int rc)
{
	const struct pool_tab *tab = shard->tab;
	uint64_t now = xs_now_ns(tab->xs);
	char text[37];

	if (!may_pass(rc) || tab->return_ops == NULL || co_spawn(tab->xs, return_run, shard) != 0)
		return false;
	uuid_unparse_lower(shard->uuid, text);
	log_err("pool %s: shard of target %u is out of service: " ERR_F
		"; it is opened again when that works",
		text, tab->target_idx, ERR_P(rc));
	shard->state = POOL_SHARD_LOST;
	shard->open_rc = rc;
	shard->returning = true;
	pool_shard_ref(shard);
	if (shard->pause_ms == 0 || now - shard->back_ns > STEADY_MS * 1000000ull)
		shard->pause_ms = PAUSE_MIN_MS;
	co_waitq_wake_all(&shard->changed);
	return true;
}

/* --- from nothing --- */

static bool
is_damage(int rc)
{
	return rc == -DER_CSUM || rc == -DER_DF_INVAL || rc == -DER_NONEXIST;
}

static void co_fn
anew_run(void *arg)
{
	struct pool_shard *shard = arg;
	struct pool_tab *tab = shard->tab;
	uint64_t lost_ns = xs_now_ns(tab->xs);
	int rc;

	do
		rc = tab->return_ops->anew(shard, tab->return_arg);
	while (rc != 0 && rc != -DER_NO_PERM && shard_pause(shard));
	while (rc == 0 && shard->state == POOL_SHARD_FAILED) {
		rc = pool_shard_format(tab, shard->uuid, &shard->conf);
		if (rc == 0)
			rc = shard_open(shard);
		if (rc == 0)
			break;
		log_every(60000, LOG_LVL_ERR, "a shard cannot be made anew: " ERR_F, ERR_P(rc));
		rc = shard_pause(shard) ? 0 : rc;
	}
	shard->returning = false;
	if (rc == 0 && shard->state == POOL_SHARD_FAILED)
		shard_back(shard, lost_ns, 0);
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
	pool_shard_ref(shard);
	shard->pause_ms = PAUSE_MIN_MS;
}
