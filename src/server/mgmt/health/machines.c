/* Limits of the servers' kernels and drives. The engines' answers tell of them. */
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
}
