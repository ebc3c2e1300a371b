/* Ranks that do not serve, and for which no other finding gives a cause. */
#include "server/mgmt/health/health.h"

void
health_rank_states(struct health *h)
{
	struct arena *a = h->findings->arena;
	Health__RankState *states = arena_alloc(a, h->st->rank_nr * sizeof(*states));
	Health__RankState **list = arena_alloc(a, h->st->rank_nr * sizeof(Health__RankState *));
	uint32_t nr = 0;

	if (states == NULL || list == NULL) {
		h->findings->failed = true;
		return;
	}
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		if (r->state == SYS_ST_JOINED || r->explained)
			continue;
		states[nr] = (Health__RankState){.rank = r->rank->rank, .state = r->state};
		list[nr] = &states[nr];
		nr++;
		for (uint32_t p = 0; p < h->pool_nr; p++)
			h->troubled[p] |=
			    u32s_has(h->pools[p]->ranks, h->pools[p]->rank_nr, r->rank->rank);
	}
	findings_add_states(h->findings, list, nr);
}
