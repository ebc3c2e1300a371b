/*
 * Warns when the management service's records near their size limit, or a pool or an owner nears
 * its share of it (leader/record_limit.c). judge.c calls it.
 */
#include "server/mgmt/health/health.h"

enum { WARNING_PCT = 80 };

static void
warn(struct health *h, const struct st_pool *pool, const char *subject)
{
	health_say(h,
		   (struct finding){.kind = "service_records_full",
				    .severity = HEALTH_WARNING,
				    .pool = pool,
				    .command = pool != NULL
						   ? health_text(h, "dmg pool list-quotas %s",
								 health_pool_name(h, pool))
						   : NULL},
		   "%s has used over %d %% of its room for records in the management service, "
		   "beyond which it gets no new containers, snapshots or attributes. Destroy some, "
		   "or shorten a snap_schedule.",
		   subject, WARNING_PCT);
}

/* Everybody can read the status page, so a finding names a container instead of its owner. */
static void
pool_judge(struct health *h, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		if (ms_room_share_pct(h->mgmt, pool, pool->conts.v[i]) < WARNING_PCT)
			continue;
		warn(h, pool,
		     health_text(h, "The owner of container %s in pool %s",
				 health_cont_name(h, pool->conts.v[i]), health_pool_name(h, pool)));
		return;
	}
	if (ms_room_share_pct(h->mgmt, pool, NULL) >= WARNING_PCT)
		warn(h, pool, health_text(h, "Pool %s", health_pool_name(h, pool)));
}

void
health_records(struct health *h)
{
	uint32_t pct = ms_room_used_pct(h->mgmt);

	if (pct >= WARNING_PCT)
		warn(h, NULL, "The system");
	for (uint32_t i = 0; pct >= 50 && i < h->pool_nr; i++)
		pool_judge(h, h->pools[i]);
}
