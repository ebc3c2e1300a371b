/*
 * Warns of pools whose tiers are nearly full, or too full for a rebuild after a failure. One full
 * target stops the writes of all objects that use it.
 */
#include <sys/param.h>

#include "proto/object/catch_proto.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/state/state_rebuild.h"

enum { WARNING_PCT = 90, CRITICAL_PCT = 99 };

static uint32_t
used_pct(uint64_t total, uint64_t free_bytes)
{
	return total > free_bytes ? (uint32_t)((total - free_bytes) * 100 / total) : 0;
}

static void
tier_judge(struct health *h, const struct st_pool *pool, const char *tier, uint32_t pct)
{
	const char *name = health_pool_name(h, pool);

	if (pct < WARNING_PCT)
		return;
	health_add(h, &(struct finding){
			  .kind = "pool_full",
			  .severity = pct >= CRITICAL_PCT ? HEALTH_CRITICAL : HEALTH_WARNING,
			  .pool = pool,
			  .text = health_text(
			      h,
			      "The %s tier of pool %s is %u %% full on one target. "
			      "Delete files, snapshots or containers, or enlarge the pool.",
			      tier, name, pct),
			  .command = health_text(h, "dmg pool resize %s --size=SIZE", name),
		      });
}

static bool
is_member(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN;
}

/* Warn if the pool could not rebuild the loss of one fault domain. The estimate assumes that the
 * domains are equally large, and that all data is redundant. */
static void
rebuild_judge(struct health *h, const struct st_pool *pool, uint32_t pct)
{
	uint32_t nr = state_census(h->st, pool, BY_DOMAIN, is_member, NULL);
	const char *name = health_pool_name(h, pool);
	bool rebuilds = false;

	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];
		uint64_t rd_fac = prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0);

		rebuilds |= rd_fac > 0 && nr > rd_fac + 1;
	}
	if (!rebuilds || state_rebuild_has_goal(pool) ||
	    (uint64_t)pct * nr <= (100 - move_writers_reserve(100)) * (nr - 1))
		return;
	health_add(h,
		   &(struct finding){
		       .kind = "rebuild_would_not_fit",
		       .severity = HEALTH_NOTICE,
		       .pool = pool,
		       .text = health_text(h,
					   "Pool %s has too little free space to rebuild a failed "
					   "server. Delete data, or enlarge the pool.",
					   name),
		       .command = health_text(h, "dmg pool resize %s --size=SIZE", name),
		   });
}

void
health_space(struct health *h, const struct st_pool *pool)
{
	uint32_t scm_pct = 0, nvme_pct = 0, kept_pct = state_rebuild_space_pct(pool);

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		const Met__Shard *shard = t->role == TGT_ROLE_IN ? health_shard(h, pool, t) : NULL;
		uint32_t scm = shard != NULL ? used_pct(shard->scm_total, shard->scm_free) : 0;
		uint32_t nvme = shard != NULL ? used_pct(shard->nvme_total, shard->nvme_free) : 0;

		scm_pct = scm > scm_pct ? scm : scm_pct;
		nvme_pct = nvme > nvme_pct ? nvme : nvme_pct;
	}
	tier_judge(h, pool, "metadata", MIN(100, scm_pct + (pool->size.nvme == 0 ? kept_pct : 0)));
	tier_judge(h, pool, "bulk", MIN(100, nvme_pct + (pool->size.nvme != 0 ? kept_pct : 0)));
	rebuild_judge(h, pool, MAX(scm_pct, nvme_pct));
}
