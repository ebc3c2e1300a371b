/* Devices that fail, and data that they have corrupted. The engines' answers tell of both. */
#include "server/mgmt/health/health.h"

static bool
is_withdrawn(const struct health_rank *r)
{
	return r->engine != NULL && r->engine->withdrawn;
}

void
health_device_faults(struct health *h)
{
	health_add_ranks(
	    h, is_withdrawn,
	    (struct finding){.kind = "device_fault",
			     .severity = HEALTH_WARNING,
			     .explains_ranks = true,
			     .command = "dmg system stop --ranks="},
	    "has a device that hangs or keeps failing. To replace the device, stop the rank.",
	    "have devices that hang or keep failing. To replace the devices, stop the ranks.");
}

static bool
has_failed_target(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && !r->explained && t < r->engine->n_targets; t++)
		for (size_t s = 0; s < r->engine->targets[t]->n_shards; s++)
			if (r->engine->targets[t]->shards[s]->failed)
				return true;
	return false;
}

void
health_failed_targets(struct health *h)
{
	health_add_ranks(h, has_failed_target,
			 (struct finding){.kind = "target_failed",
					  .severity = HEALTH_WARNING,
					  .command = "dmg storage format --replace"},
			 "cannot open its part of a pool. Restore the files that its log names, or "
			 "replace them.",
			 "cannot open their parts of a pool. Restore the files that their logs "
			 "name, or replace them.");
}

static bool
has_lost_values(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && t < r->engine->n_targets; t++)
		if (r->engine->targets[t]->csum_lost > 0)
			return true;
	return false;
}

void
health_lost_values(struct health *h)
{
	health_add_ranks(h, has_lost_values,
			 (struct finding){.kind = "data_lost",
					  .severity = HEALTH_WARNING,
					  .command = "daos container check POOL CONTAINER"},
			 "has found corrupt data without a good copy since it started. Its log "
			 "names the objects.",
			 "have found corrupt data without a good copy since they started. Their "
			 "logs name the objects.");
}
