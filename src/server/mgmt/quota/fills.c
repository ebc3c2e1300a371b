/*
 * Passes on to clients how full a pool's targets are (client/pool/fills.h). The engines send that
 * with their reports of usage, the leader keeps it in the ledger, and svc_cont.c asks for it.
 */
#include <sys/param.h>

#include "base/mem.h"
#include "proto/fill_defs.h"
#include "server/mgmt/quota/ledger.h"
#include "server/mgmt/state/pools/census.h"

enum { NAMED_MAX = 2048 }; /* a reply names at most so many of the fullest targets */

void
ledger_fills_take(struct ledger *l, const struct state *st, const Quota__ReportReq *msg)
{
	for (size_t i = 0; i < msg->n_fills; i++) {
		const Quota__RankFills *m = msg->fills[i];
		const struct st_pool *pool =
		    m->pool.len == sizeof(uuid_t) ? state_pool(st, m->pool.data) : NULL;
		struct ledger_pool *p = pool != NULL ? uvec_find(&l->pools, pool->uuid) : NULL;
		struct target_span span;

		if (p == NULL)
			continue;
		if (p->fill_nr < pool->target_id_next) {
			uint8_t *more = mem_realloc(p->fills, pool->target_id_next, 1);

			if (more == NULL)
				continue;
			memset(more + p->fill_nr, FILL_UNKNOWN, pool->target_id_next - p->fill_nr);
			p->fills = more;
			p->fill_nr = pool->target_id_next;
		}
		span = state_rank_targets(pool, msg->rank);
		for (const struct st_target *t = span.first; t < span.end; t++)
			if (t->index < m->fills.len && t->id < p->fill_nr &&
			    m->fills.data[t->index] != FILL_UNKNOWN)
				p->fills[t->id] = MIN(m->fills.data[t->index], FILL_FULL);
	}
}

/* Return how full a target is, or FILL_UNKNOWN if it is not a member of the pool. A target that has
 * never reported stores nothing of the pool, and gets the lowest value. */
static uint32_t
fill_of(const struct ledger_pool *p, const struct st_target *t)
{
	if (t->role != TGT_ROLE_IN)
		return FILL_UNKNOWN;
	return t->id < p->fill_nr ? MAX(p->fills[t->id], 1) : 1;
}

Mgmt__Fills *
ms_fills_msg(struct mgmt *mgmt, struct arena *a, const uuid_t pool_uuid)
{
	const struct ledger *l = ledger_of(mgmt);
	const struct ledger_pool *p = l != NULL ? uvec_find(&l->pools, pool_uuid) : NULL;
	const struct st_pool *pool = state_pool(mgmt->st, pool_uuid);
	uint32_t counts[FILL_FULL + 1] = {0}, sum = 0, nr, mean, named_nr = 0, least;
	Mgmt__Fills *m;

	if (p == NULL || p->fills == NULL || pool == NULL)
		return NULL;
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		counts[fill_of(p, &pool->targets[i])]++;
		sum += fill_of(p, &pool->targets[i]);
	}
	nr = pool->target_nr - counts[FILL_UNKNOWN];
	mean = sum / MAX(nr, 1);
	for (least = FILL_FULL + 1; named_nr < NAMED_MAX && fill_excess(least - 1, mean) > 0;)
		named_nr += counts[--least];
	m = arena_alloc(a, sizeof(*m) + named_nr * (sizeof(uint32_t) + 1));
	if (m == NULL)
		return NULL;
	mgmt__fills__init(m);
	m->ids = (uint32_t *)(m + 1);
	m->fills.data = (uint8_t *)(m->ids + named_nr);
	for (uint32_t i = 0; m->n_ids < MIN(named_nr, NAMED_MAX) && i < pool->target_nr; i++) {
		const uint32_t fill = fill_of(p, &pool->targets[i]);

		if (fill < least)
			continue;
		m->ids[m->n_ids++] = pool->targets[i].id;
		m->fills.data[m->fills.len++] = (uint8_t)fill;
		sum -= fill;
	}
	m->others = sum / MAX(nr - (uint32_t)m->n_ids, 1);
	return m;
}
