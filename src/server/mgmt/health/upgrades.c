/*
 * Findings about an incomplete upgrade, for judge.c: a system or a pool whose new features
 * (proto/feature.h) are not enabled, and a rolling restart that has not ended.
 */
#include "proto/mgmt_defs.h"
#include "server/mgmt/health/health.h"

void
health_system_upgrade(struct health *h)
{
	uint32_t nr = 0;

	if (h->st->features == features_supported())
		return;
	for (uint32_t i = 0; i < h->st->rank_nr; i++) {
		const struct beat *b = ms_beat(h->mgmt, h->ranks[i].rank->rank, false);

		if (h->ranks[i].state == SYS_ST_JOINED && b != NULL && b->release[0] != '\0' &&
		    (features_supported() & ~b->features) != 0)
			h->scratch[nr++] = h->ranks[i].rank->rank;
	}
	health_add(h, &(struct finding){
			  .kind = "system_not_upgraded",
			  .severity = HEALTH_NOTICE,
			  .ranks = h->scratch,
			  .rank_nr = nr,
			  .text = nr == 0 ? "The system does not use the features of "
					    "release " RELEASE_NAME " yet."
					  : health_text(h,
							"An older release than " RELEASE_NAME
							" runs on %s. Upgrade those servers, and "
							"then the system.",
							health_rank_words(h, h->scratch, nr)),
			  .command = "dmg system upgrade",
		      });
}

void
health_pool_upgrade(struct health *h, const struct st_pool *pool)
{
	uint64_t lacking = features_of(FEATURE_OF_POOL) & ~pool->features;
	const char *name;

	if (lacking == 0)
		return;
	name = health_pool_name(h, pool);
	health_say(h,
		   (struct finding){.kind = "pool_not_upgraded",
				    .severity = HEALTH_NOTICE,
				    .pool = pool,
				    .command = health_text(h, "dmg pool upgrade %s", name)},
		   "Pool %s does not use the features of release " RELEASE_NAME " yet.%s", name,
		   health_renewal_caveat(h, pool));
}

void
health_rolling_restart(struct health *h)
{
	if (!ms_rolling_restart(h->mgmt))
		return;
	health_add(h, &(struct finding){
			  .kind = "rolling_restart",
			  .severity = HEALTH_NOTICE,
			  .text =
			      "A rolling restart puts off rebuilds for ten minutes. If its dmg has "
			      "been killed, run it again.",
			  .command = "dmg system restart --rolling",
		      });
}
