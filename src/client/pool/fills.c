/*
 * The client's table of how full a pool's targets are (fills.h). A pool gets the table only when a
 * target has reached FILL_LOW.
 */
#include "client/pool/fills.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/mem.h"
#include "proto/fill_defs.h"

struct pool_fills {
	uint32_t nr;
	uint32_t known_nr, sum;
	uint32_t counts[FILL_FULL + 1]; /* of targets, by their fill */
	uint8_t of_target[];
};

/* Return the pool's table, or NULL if memory runs out. It starts empty again after the pool was
 * extended. */
static struct pool_fills *
table_get_locked(struct pool *pool)
{
	const uint32_t nr = pool_map_target(pool->map, pool_map_target_nr(pool->map) - 1).id + 1;
	struct pool_fills *t = pool->fills;

	if (t != NULL && t->nr == nr)
		return t;
	free(t);
	t = mem_calloc(1, sizeof(*t) + nr);
	if (t != NULL)
		t->nr = nr;
	pool->fills = t;
	return t;
}

static void
fill_set(struct pool_fills *t, uint32_t id, uint32_t fill)
{
	if (t == NULL || id >= t->nr || fill == FILL_UNKNOWN || fill > FILL_FULL)
		return;
	t->known_nr += t->of_target[id] == FILL_UNKNOWN;
	t->sum += fill - t->of_target[id];
	t->counts[t->of_target[id]] -= t->of_target[id] != FILL_UNKNOWN;
	t->counts[fill]++;
	t->of_target[id] = (uint8_t)fill;
}

void
pool_fill_note(struct pool *pool, uint32_t target_id, uint32_t fill)
{
	if (fill == FILL_UNKNOWN || (fill < FILL_LOW && pool->fills == NULL))
		return;
	pthread_mutex_lock(pool->lock);
	fill_set(table_get_locked(pool), target_id, fill);
	pthread_mutex_unlock(pool->lock);
}

void
pool_fills_take(struct pool *pool, const Mgmt__Fills *msg)
{
	struct pool_fills *t;

	if (msg == NULL || (msg->n_ids == 0 && msg->others < FILL_LOW && pool->fills == NULL))
		return;
	pthread_mutex_lock(pool->lock);
	t = table_get_locked(pool);
	for (uint32_t id = 0; t != NULL && id < t->nr; id++)
		fill_set(t, id, msg->others);
	for (size_t i = 0; i < MIN(msg->n_ids, msg->fills.len); i++)
		fill_set(t, msg->ids[i], msg->fills.data[i]);
	pthread_mutex_unlock(pool->lock);
}

bool
pool_fills_differ(struct pool *pool)
{
	const struct pool_fills *t;
	uint32_t most = FILL_FULL;
	bool differ = false;

	if (pool->fills == NULL)
		return false;
	pthread_mutex_lock(pool->lock);
	t = pool->fills;
	if (t != NULL && t->known_nr > 0) {
		while (t->counts[most] == 0)
			most--;
		differ = fill_excess(most, t->sum / t->known_nr) > 0;
	}
	pthread_mutex_unlock(pool->lock);
	return differ;
}

uint32_t
pool_fills_excess(struct pool *pool, const struct place_shard *members, uint32_t nr)
{
	const struct pool_fills *t;
	uint32_t sum = 0;

	pthread_mutex_lock(pool->lock);
	t = pool->fills;
	for (uint32_t m = 0; t != NULL && t->known_nr > 0 && m < nr; m++) {
		const uint32_t id = members[m].target_id;
		const uint32_t excess =
		    id < t->nr ? fill_excess(t->of_target[id], t->sum / t->known_nr) : 0;

		sum += excess * excess;
	}
	pthread_mutex_unlock(pool->lock);
	return sum;
}
