/*
 * Finds the targets of a rank, and counts the ranks or fault domains whose targets meet a
 * condition.
 */
#ifndef MGMT_STATE_CENSUS_H
#define MGMT_STATE_CENSUS_H

#include "server/mgmt/state/state.h"

/* The targets of a rank are adjacent. */
struct target_span {
	struct st_target *first, *end;
};
/* Return a rank's targets. The span is empty if the rank is not in the pool. */
struct target_span state_rank_targets(const struct st_pool *pool, uint32_t rank);

enum census_unit {
	BY_RANK,
	BY_DOMAIN, /* as in placement: a rank without a path is a domain of its own */
	BY_PATH,   /* all ranks without a path count as one */
};
/* Count the units that have a target or a gap which passes the test. A gap is a further record of a
 * target (cluster/map/rule.h). If test is NULL, all pass. */
uint32_t state_census(const struct state *st, const struct st_pool *pool, enum census_unit unit,
		      bool (*test)(const void *arg, const struct st_target *t), const void *arg);

/* Return the default rd_fac for the fault domains that the pool has or is getting, or 0 if somebody
 * has chosen its rd_fac. */
uint32_t state_pool_rd_fac_due(const struct state *st, const struct st_pool *pool);

static inline bool
state_has_one_rank_per_node(const struct state *st, const struct st_pool *pool)
{
	return state_census(st, pool, BY_DOMAIN, NULL, NULL) == pool->rank_nr;
}

#endif
