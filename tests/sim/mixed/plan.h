/* What a seed of the mixed workload draws, and which features have met in a series of seeds. */
#ifndef SIM_MIXED_PLAN_H
#define SIM_MIXED_PLAN_H

#include <stdio.h>

#include "storm.h"

enum plan_feature {
	WITH_UNPROTECTED,
	WITH_REPLICAS,
	WITH_PARITY,
	WITH_RD_FAC_2,
	WITH_RD_FAC_3,
	WITH_WIDE_CODE,
	WITH_CHECKSUMS,
	WITH_ENCRYPTION,
	WITH_ROLES,
	WITH_MIRRORS,
	WITH_SERVICE_COPIES,
	WITH_SERVICE_SNAPSHOTS,
	WITH_SMALL_CACHES,
	WITH_SMALL_LOG,
	WITH_QUOTAS,
	WITH_SNAPSHOTS,
	WITH_ROLLBACK,
	WITH_WRITE_BEHIND,
	WITH_DELAYED_NAMES,
	WITH_BUFFERING,
	WITH_WIDENING,
	WITH_MIGRATION,
	WITH_LIMITS,
	WITH_FULL_POOL,
	WITH_OLD_RELEASE,
	WITH_SYSTEM_UPGRADE,
	WITH_POOL_UPGRADE,
	WITH_REBUILD,
	WITH_UNEQUAL,
	WITH_DEAD_DRIVE,
	WITH_RACKS,
	WITH_CONTAINERS,
	WITH_BUSY_RECOVERY,
	WITH_REPLACEMENT,
	WITH_REMOVAL,
	WITH_RACK_LOSS,
	WITH_BEYOND,
	WITH_STREAMS,
	WITH_BROKEN_MINORITY,
	WITH_DEATHS,
	WITH_PAUSES,
	WITH_SHARING,
	WITH_LOCKS,
	WITH_KEYS,
	WITH_UNDELETE,
	WITH_SCHEDULE,
	WITH_USER_QUOTAS,
	WITH_ATTRIBUTES,
	WITH_DIFFERENCES,
	WITH_KEPT_LOCKS,
	WITH_APPENDS,
	WITH_NR,
};
#define FEATURE(feature) (1ull << (feature))
enum { ROUND_NR = 3, LOSS_ROUND = 1, FULL_PCT = 60 };

struct plan {
	uint64_t features; /* a bit for each enum plan_feature */
	struct sc_conf cluster;
	struct shape shape;
	uint32_t fill_pct; /* of the fullest target */
	uint32_t cell_bytes, chunk_bytes;
	uint32_t system_round, pool_round; /* from which on each is to be upgraded */
	uint32_t replacement_round;        /* after which servers are replaced */
	uint64_t faults[ROUND_NR];         /* masks of the atlas */
	uint64_t mild_faults;              /* of those, the ones beside a lost rack */
	uint64_t brief_faults;             /* and beside a replacement: no rebuild follows them */
};

static inline bool
plan_has(const struct plan *plan, enum plan_feature feature)
{
	return (plan->features >> feature & 1) != 0;
}

static inline bool
plan_shares(const struct plan *plan)
{
	return plan_has(plan, WITH_SHARING) || plan_has(plan, WITH_LOCKS) ||
	       plan_has(plan, WITH_APPENDS);
}

/* Draw the plan of conf->seed. conf->with, conf->without and conf->faults change it, and leave the
 * rest as it is. */
void plan_draw(const struct storm_conf *conf, struct plan *ret_plan);
/* Print the plan for people. */
void plan_print(const struct plan *plan, FILE *to);
/* Parse names of features, separated by commas, to a mask. Exit with status 2 if one is unknown. */
uint64_t plan_features_parse(const char *names);
/* Print the names of a mask of features in the same way. */
void plan_features_text(uint64_t features, char *buf, size_t size);

struct meetings {
	uint64_t with[WITH_NR]; /* for each feature, a mask of those that it has met */
};
/* Record that these features have taken effect in one run. */
void meetings_add(struct meetings *m, uint64_t features);
/* Print the pairs that can meet and have not, and return their number. */
uint32_t meetings_print(const struct meetings *m);

#endif
