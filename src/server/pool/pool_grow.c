/*
 * Grows the shards of a pool. A shard's devices are enlarged while it serves. VOS takes the new
 * space only when it is opened. The shard is therefore closed and opened again, like one whose
 * device has failed (pool_return.c). Requests are told to try again meanwhile.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_internal.h"

#include <daos_errno.h>

#include "base/time_units.h"
#include "runtime/xs.h"

#define GROW_WAIT_NS (60 * SECOND_NS)

int co_fn
pool_shard_reserve(struct pool_tab *tab, const uuid_t uuid, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	struct pool_shard *shard;
	int rc;

	pool_shard_await(tab, uuid);
	if (pool_shard_enter(tab, uuid, &shard) != 0)
		return 0;
	rc = vos_pool_reserve(shard->vos, scm_bytes, nvme_bytes);
	pool_shard_leave(shard);
	return rc;
}

bool
pool_shard_grows(const struct pool_shard *shard)
{
	return shard->state == POOL_SHARD_LOST && shard->open_rc == -DER_AGAIN;
}

/* Return 0 if the shard is open with the size that it should have, -DER_NOSPACE if it is open and
 * smaller, and -DER_AGAIN if it is not open. */
static int
outcome(const struct pool_shard *shard)
{
	if (shard->state != POOL_SHARD_OPEN)
		return -DER_AGAIN;
	return vos_pool_is_smaller(shard->vos, shard->conf.scm_bytes, shard->conf.nvme_bytes)
		   ? -DER_NOSPACE
		   : 0;
}

static int co_fn
grow(struct pool_shard *shard)
{
	uint64_t until;
	int rc = outcome(shard);

	if (rc != -DER_NOSPACE)
		return rc;
	rc = pool_shard_reserve(shard->tab, shard->uuid, shard->conf.scm_bytes,
				shard->conf.nvme_bytes);
	if (rc != 0)
		return rc;
	if (shard->state != POOL_SHARD_OPEN || !pool_shard_take_out(shard, -DER_AGAIN))
		return -DER_AGAIN;
	shard->pause_ms = 0;
	until = xs_now_ns(shard->tab->xs) + GROW_WAIT_NS;
	while (pool_shard_grows(shard) && xs_now_ns(shard->tab->xs) < until)
		co_waitq_wait(&shard->idle, until);
	return outcome(shard);
}

int co_fn
pool_shard_grow(struct pool_tab *tab, const uuid_t uuid, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	struct pool_shard *shard = pool_shard_find(tab, uuid);
	int rc;

	if (shard == NULL)
		return -DER_AGAIN;
	shard->conf.scm_bytes = scm_bytes;
	shard->conf.nvme_bytes = nvme_bytes;
	pool_shard_ref(shard);
	pool_shard_await(tab, uuid);
	rc = grow(shard);
	pool_shard_put(shard);
	return rc;
}
