/*
 * Findings about ranks that fail repeatedly or run too slowly (leader/stability.c), and about ranks
 * that do not serve although no other finding gives a cause. judge.c calls it. The file also builds
 * the command that starts ranks, which other findings advise.
 */
#include "server/mgmt/health/health.h"

void
health_unstable_ranks(struct health *h)
{
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		enum stability verdict = ms_stability(h->mgmt, r->rank->rank);
		struct finding f = {
		    .severity = HEALTH_WARNING, .ranks = &r->rank->rank, .rank_nr = 1};

		if (verdict == RANK_STABLE || r->explained ||
		    (r->state != SYS_ST_JOINED && r->state != SYS_ST_UNRESPONSIVE))
			continue;
		f.kind = verdict == RANK_FLAPS ? "rank_flapping" : "rank_slow";
		f.explains_ranks = ms_beat(h->mgmt, r->rank->rank, false)->stability.kept_out;
		health_say(
		    h, f,
		    "Rank %u %s. %s. Check its log, and its server's memory, load and network.",
		    r->rank->rank,
		    verdict == RANK_FLAPS ? "fails again and again" : "runs too slowly",
		    f.explains_ranks ? "It is kept out of service until it runs steadily"
				     : "It stays in service because some data needs it");
	}
}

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

static bool
needs_start(struct health *h, const struct health_rank *r)
{
	return r != NULL && !r->explained &&
	       ms_storage_age(h->mgmt, r->rank->rank) != STORAGE_OUTDATED &&
	       (r->state == SYS_ST_UNRESPONSIVE || r->state == SYS_ST_EXCLUDED ||
		r->state == SYS_ST_STOPPING || r->state == SYS_ST_STOPPED ||
		r->state == SYS_ST_ERRORED);
}

const char *
health_start_command(struct health *h, const uint32_t *ranks, uint32_t nr)
{
	uint32_t *down = arena_alloc(h->findings->arena, nr * sizeof(*down)), down_nr = 0;

	h->findings->failed |= down == NULL;
	for (uint32_t i = 0; down != NULL && i < nr; i++)
		if (needs_start(h, health_rank(h, ranks[i])))
			down[down_nr++] = ranks[i];
	if (down_nr == 0)
		return NULL;
	return health_text(h, "dmg system start --ranks=%s", health_ranks_text(h, down, down_nr));
}
