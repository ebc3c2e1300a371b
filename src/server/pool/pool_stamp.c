/*
 * Stamps the shards of pools. A stamp is a number that is written into each of a shard's files, so
 * that a file that was restored alone is recognized (store/vos/integrity/vos_stamp.h). A shard is
 * stamped when it is open and its engine has joined, a second after it has changed, and when it is
 * closed before that second has passed. The engine keeps the stamps in its superblock.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_internal.h"

#include "base/err.h"
#include "base/hlc.h"
#include "base/log.h"
#include "base/time_units.h"
#include "runtime/xs.h"
#include "store/vos/integrity/vos_stamp.h"

enum {
	STAMP_DELAY_MS = 1000,
	WRITE_MS = 500, /* from the epoch of an update until its data is on the device */
};

void
pool_stamp_note_gap(struct pool_shard *shard)
{
	uint64_t stamp_ms = vos_pool_last_stamp(shard->vos);

	if (stamp_ms <= WRITE_MS)
		return;
	shard->unstamped_from = hlc_from_ns((stamp_ms - WRITE_MS) * MS_NS);
	shard->unstamped_to = shard->conf.nvme_bytes != 0 ? vos_pool_max_epoch(shard->vos) : 0;
}

/* Stamp the shard, and return whether another stamp is due. The stamp depends on the time, so that
 * two copies of a shard that have both run get different ones. */
static bool co_fn
stamp(struct pool_shard *shard)
{
	const struct pool_tab *tab = shard->tab;
	uint64_t now_ms = env_real_ns(xs_env(tab->xs)) / MS_NS, stamp;
	bool behind;
	int rc = tab->return_ops->may_stamp(tab->return_arg);

	if (rc != 0)
		return rc == -DER_AGAIN;
	rc = vos_pool_stamp(shard->vos, now_ms, &stamp, &behind);
	if (rc != 0) {
		log_debug("a shard cannot be stamped: " ERR_F, ERR_P(rc));
		return false;
	}
	shard->conf.stamp = stamp;
	tab->return_ops->stamped(shard, tab->return_arg);
	return behind;
}

static void
changed(void *arg)
{
	pool_stamp_begin(arg, STAMP_DELAY_MS);
}

static void co_fn
stamp_run(void *arg)
{
	struct pool_shard *shard = arg;
	struct xs *xs = shard->tab->xs;
	bool again;

	do {
		while (shard->state == POOL_SHARD_OPEN && xs_now_ns(xs) < shard->stamp_due_ns)
			co_waitq_wait(&shard->changed, shard->stamp_due_ns);
		again = shard->state != POOL_SHARD_LOST && stamp(shard);
		shard->stamp_due_ns = xs_now_ns(xs) + STAMP_DELAY_MS * MS_NS;
	} while (again && shard->state == POOL_SHARD_OPEN);
	vos_pool_on_change(shard->vos, changed, shard);
	pool_shard_leave(shard);
}

void
pool_stamp_begin(struct pool_shard *shard, uint32_t delay_ms)
{
	if (shard->tab->return_ops == NULL || pool_shard_reenter(shard) != 0)
		return;
	shard->stamp_due_ns = xs_now_ns(shard->tab->xs) + delay_ms * MS_NS;
	if (co_spawn(shard->tab->xs, stamp_run, shard) == 0)
		return;
	vos_pool_on_change(shard->vos, changed, shard);
	pool_shard_leave(shard);
}
