/*
 * Adds the management service's counters for each pool, such as its connections and opened
 * containers, to its engine's reply when somebody asks that engine for metrics.
 */
#include "server/mgmt/counts.h"

#include "base/mem.h"
#include "server/mgmt/leader/leader.h"

/* Closes are not counted. Every handle that is no longer open was closed, by its owner, an eviction
 * or the end of a lease. */
static void
pool_describe(struct st_pool *pool, Met__PoolCounts *msg)
{
	met__pool_counts__init(msg);
	msg->pool = (ProtobufCBinaryData){sizeof(uuid_t), pool->uuid};
	msg->connects = pool->connect_nr;
	msg->disconnects = pool->connect_nr - pool->handle_nr;
	msg->cont_opens = msg->cont_closes = pool->cont_open_nr;
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		msg->cont_closes -= ((const struct st_cont *)pool->conts.v[i])->handle_nr;
	msg->cont_destroys = pool->cont_destroy_nr;
}

void *
mgmt_counts_describe(const struct mgmt *mgmt, Met__Reply *rep)
{
	uint32_t nr = mgmt != NULL && mgmt->leading ? mgmt->st->pools.nr : 0;
	Met__PoolCounts *msgs = nr > 0 ? mem_calloc(nr, sizeof(*msgs) + sizeof(void *)) : NULL;

	rep->dead_ranks = mgmt != NULL ? mgmt->dead_rank_nr : 0;
	if (msgs == NULL)
		return NULL;
	rep->pool_counts = (Met__PoolCounts **)(msgs + nr);
	for (uint32_t i = 0; i < nr; i++) {
		pool_describe(mgmt->st->pools.v[i], &msgs[i]);
		rep->pool_counts[rep->n_pool_counts++] = &msgs[i];
	}
	return msgs;
}
