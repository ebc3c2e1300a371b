/*
 * Findings about the servers' kernels and drives, such as a crowded neighbour table, a large write
 * unit, or mirrors on too few drives. judge.c calls it, and the facts come from the engines'
 * answers to the survey (sources.c).
 */
#include "server/mgmt/health/health.h"

static bool
has_crowded_neighbours(const struct health_rank *r)
{
	return r->engine != NULL && r->engine->checks != NULL &&
	       r->engine->checks->neighbours_crowded;
}

static bool
has_large_write_unit(const struct health_rank *r)
{
	return r->engine != NULL && r->engine->checks != NULL &&
	       r->engine->checks->log_write_bytes > DEV_BLOCK;
}

static void
mirrors_judge(struct health *h, const struct health_rank *r, const Met__Checks *checks)
{
	struct finding f = {.kind = "drives_not_enough",
			    .severity = HEALTH_NOTICE,
			    .ranks = &r->rank->rank,
			    .rank_nr = 1};

	if (checks->unmirrored[0] != '\0') {
		health_say(h, f,
			   "Rank %u may not return from its drives if its server is reinstalled: "
			   "%s. Keep the engine's directory.",
			   r->rank->rank, checks->unmirrored);
	}
	f.kind = "device_has_old_keys";
	f.severity = HEALTH_WARNING;
	for (size_t i = 0; i < checks->n_old_keys; i++) {
		if (checks->old_keys[i] >= r->engine->n_devices)
			continue;
		health_say(h, f,
			   "Device %s of rank %u has missed a change of the keys, so it may hold "
			   "those of destroyed pools, or open with an earlier master key. Take it "
			   "back, or erase it before it leaves.",
			   r->engine->devices[checks->old_keys[i]], r->rank->rank);
	}
}

void
health_machines(struct health *h)
{
	health_add_ranks(h, has_crowded_neighbours,
			 (struct finding){.kind = "neighbour_table", .severity = HEALTH_NOTICE},
			 "has a neighbour table that is over half full, and a full one loses "
			 "packets. Raise the sysctl gc_thresh3 on its server.",
			 "have neighbour tables that are over half full, and a full one loses "
			 "packets. Raise the sysctl gc_thresh3 on their servers.");
	health_add_ranks(h, has_large_write_unit,
			 (struct finding){.kind = "large_write_unit", .severity = HEALTH_NOTICE},
			 "has its logs on drives that prefer writes above 4 KiB, which wears "
			 "those drives faster. Watch their wear with 'nvme smart-log'.",
			 "have their logs on drives that prefer writes above 4 KiB, which wears "
			 "those drives faster. Watch their wear with 'nvme smart-log'.");
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++)
		if (r->engine != NULL && r->engine->checks != NULL)
			mirrors_judge(h, r, r->engine->checks);
}
