/*
 * Ranks that are gone.
 *
 * With the map the service says of which ranks of the pool it has not heard for some seconds. Most
 * are back soon, and who needs one waits for it. One that is silent for a minute
 * (client_patience_ns()) is gone: it is back when somebody has started it. What the service says
 * holds for a second. While it cannot be asked nobody is gone but the service itself, when its
 * minute is over (client_service_gone()).
 */
#define LOG_FACILITY "pool"

#include <stdlib.h>
#include <string.h>

#include "client/pool/pool_internal.h"
#include "base/mem.h"

#define TOLD_NS 1000000000ull

bool
pool_gone_has(const struct pool_gone *gone, uint32_t rank)
{
	for (uint32_t i = 0; gone != NULL && i < gone->nr; i++)
		if (gone->ranks[i] == rank)
			return true;
	return false;
}

void
pool_note_silent(struct pool *pool, uint64_t now_ns, Mgmt__SilentRank *const *silent, size_t nr)
{
	uint64_t after_ns = client_patience_ns(pool->client);
	struct pool_gone *gone = mem_calloc(1, sizeof(*gone) + nr * sizeof(gone->ranks[0])), *old;

	for (size_t i = 0; gone != NULL && i < nr; i++)
		if (silent[i]->silent_s * 1000000000ull >= after_ns)
			gone->ranks[gone->nr++] = silent[i]->rank;
	if (gone != NULL)
		gone->after_ns = after_ns;
	pthread_mutex_lock(pool->lock);
	old = pool->gone;
	pool->gone = gone;
	pool->told_ns = now_ns;
	atomic_store(&pool->some_gone, gone != NULL && gone->nr > 0);
	pthread_mutex_unlock(pool->lock);
	free(old);
}

/* What the service said within the last second. False: nothing. *ret_gone may be NULL then too. */
static bool
told(struct pool *pool, uint64_t now_ns, struct pool_gone **ret_gone)
{
	bool lately;

	pthread_mutex_lock(pool->lock);
	lately = pool->told_ns != 0 && now_ns < pool->told_ns + TOLD_NS;
	if (lately && pool->gone != NULL && pool->gone->nr > 0)
		*ret_gone = mem_dup(pool->gone, sizeof(*pool->gone) +
						    pool->gone->nr * sizeof(pool->gone->ranks[0]));
	pthread_mutex_unlock(pool->lock);
	if (*ret_gone != NULL)
		(*ret_gone)->now_ns = now_ns;
	return lately;
}

int co_fn
pool_find_gone(struct op *op, struct pool *pool, struct pool_gone **ret_gone)
{
	int rc;

	*ret_gone = NULL;
	if (told(pool, xs_now_ns(op->ctx->xs), ret_gone))
		return 0;
	rc = pool_refresh(op, pool, atomic_load(&pool->map_ver));
	if (rc == 0)
		(void)told(pool, xs_now_ns(op->ctx->xs), ret_gone);
	return rc;
}

bool co_fn
pool_rank_gone(struct op *op, struct pool *pool, uint32_t rank)
{
	struct pool_gone *gone;
	bool is;

	if (!atomic_load_explicit(&pool->some_gone, memory_order_relaxed))
		return false;
	pthread_mutex_lock(pool->lock);
	is = pool_gone_has(pool->gone, rank);
	pthread_mutex_unlock(pool->lock);
	if (!is)
		return false;
	is = pool_find_gone(op, pool, &gone) == 0 && pool_gone_has(gone, rank);
	free(gone);
	return is;
}
