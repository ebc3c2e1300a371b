/*
 * Finds the targets of a rank, and counts the ranks or fault domains whose targets pass a test. The
 * service compares such counts with rd_fac whenever it judges a failure. A binary search and a sort
 * of the domains' paths keep both fast in pools with thousands of ranks.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/state/pools/census.h"

#include "proto/default_redundancy.h"
#include "server/mgmt/state/prop.h"

#include <stdlib.h>
#include <string.h>

#include "base/bisect.h"
#include "base/compare.h"
#include "server/mgmt/state/must.h"

/* Return the index of a rank's first target. The targets are in the order of their ranks, unless an
 * extension has added a lower rank. */
static uint32_t
first_of(const struct st_pool *pool, uint32_t rank)
{
	uint32_t lo = BISECT(i, 0, pool->target_nr, pool->targets[i].rank < rank);

	if (lo < pool->target_nr && pool->targets[lo].rank == rank)
		return lo;
	for (lo = 0; lo < pool->target_nr && pool->targets[lo].rank != rank;)
		lo++;
	return lo;
}

struct target_span
state_rank_targets(const struct st_pool *pool, uint32_t rank)
{
	struct target_span span = {pool->targets, pool->targets};

	if (pool->target_nr == 0 ||
	    bsearch(&rank, pool->ranks, pool->rank_nr, sizeof(rank), compare_u32) == NULL)
		return span;
	span.first = span.end = pool->targets + first_of(pool, rank);
	while (span.end < pool->targets + pool->target_nr && span.end->rank == rank)
		span.end++;
	return span;
}

static bool
gap_passes(const struct st_pool *pool, uint32_t rank,
	   bool (*test)(const void *arg, const struct st_target *t), const void *arg)
{
	for (uint32_t i = pool->target_nr; i < st_record_nr(pool); i++)
		if (pool->targets[i].rank == rank && test(arg, &pool->targets[i]))
			return true;
	return false;
}

uint32_t
state_census(const struct state *st, const struct st_pool *pool, enum census_unit unit,
	     bool (*test)(const void *arg, const struct st_target *t), const void *arg)
{
	enum { STACK_NR = 256 };
	const char *few[STACK_NR], **paths = few;
	uint32_t nr = 0, path_nr = 0, last_rank = MGMT_RANK_NONE;

	if (pool->rank_nr > STACK_NR)
		paths = must(mem_calloc(pool->rank_nr, sizeof(*paths)));
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		const struct st_target *t = &pool->targets[i];
		const char *path;

		if (t->rank == last_rank ||
		    !(test == NULL || test(arg, t) ||
		      (t->index == 0 && gap_passes(pool, t->rank, test, arg))))
			continue;
		last_rank = t->rank;
		path = state_rank(st, t->rank)->fault_domain;
		if (unit == BY_RANK || (unit == BY_DOMAIN && path[0] == '\0'))
			nr++;
		else
			paths[path_nr++] = path;
	}
	qsort(paths, path_nr, sizeof(*paths), compare_str);
	for (uint32_t i = 0; i < path_nr; i++)
		nr += i == 0 || strcmp(paths[i - 1], paths[i]) != 0;
	if (paths != few)
		free(paths);
	return nr;
}

static bool
is_founder(const void *arg, const struct st_target *t)
{
	return t->in_ver <= 1;
}

static bool
is_wanted(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_NEW || t->goal == TGT_ROLE_IN;
}

/* Release 9 did not record that an administrator had chosen the rd_fac, but a value below the
 * pool's first default shows that. */
uint32_t
state_pool_rd_fac_due(const struct state *st, const struct st_pool *pool)
{
	const uint64_t rd_fac = prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0);

	if (prop_num(&pool->props, PROP_PO_DEFAULT_RD_FAC, UINT64_MAX) != rd_fac ||
	    prop_num(&pool->props, PROP_PO_RD_FAC_CHOSEN, 0) != 0 ||
	    rd_fac < pool_default_rd_fac(state_census(st, pool, BY_DOMAIN, is_founder, NULL)))
		return 0;
	return pool_default_rd_fac(state_census(st, pool, BY_DOMAIN, is_wanted, NULL));
}
