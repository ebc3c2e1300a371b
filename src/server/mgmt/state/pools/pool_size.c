/*
 * Computes the sizes of a pool's two tiers, and how much of a rank's storage the pools take. The
 * handlers that create, grow or extend a pool check with it that the ranks have room. A pool
 * occupies a rank until the rank has released its space, or has confirmed the pool's destruction.
 * A pool's size is given per target.
 */
#include "server/mgmt/state/pools/pool_size.h"

#include <sys/param.h>

#include "server/mgmt/state/pools/census.h"

enum { SIZE_UNIT = 1 << 20 };

struct tiers
tiers_split(uint64_t bytes, double scm_ratio)
{
	uint64_t scm = bytes;

	if (scm_ratio < 1) {
		scm = MIN((uint64_t)((double)bytes * scm_ratio), bytes);
		scm = MIN(scm, MS_SCM_MAX);
	}
	return (struct tiers){scm, bytes - scm};
}

struct tiers
tiers_round(struct tiers size)
{
	return tiers_times(tiers_each(size, SIZE_UNIT), SIZE_UNIT);
}

uint32_t
state_pool_first_rank_target_nr(const struct st_pool *pool)
{
	uint32_t nr = 1;

	while (nr < pool->target_nr && pool->targets[nr].rank == pool->targets[0].rank)
		nr++;
	return nr;
}

bool
state_rank_released(const struct st_pool *pool, uint32_t rank)
{
	struct target_span span = state_rank_targets(pool, rank);

	return span.first < span.end && span.first->storage == TGT_STORAGE_RELEASED;
}

static bool
takes_room(const struct st_pool *pool, uint32_t rank)
{
	return u32s_has(pool->ranks, pool->rank_nr, rank) && !state_rank_released(pool, rank) &&
	       (pool->state != POOL_ST_DESTROYING ||
		u32s_has(pool->pending, pool->pending_nr, rank));
}

struct tiers
state_rank_used(const struct state *st, const struct st_rank *rank, const struct st_pool *except)
{
	struct tiers each = {0};

	uvec_for_each (pool, const struct st_pool, &st->pools) {
		if (pool == except || !takes_room(pool, rank->rank))
			continue;
		each.scm += pool->size.scm;
		each.nvme += pool->size.nvme;
	}
	return tiers_times(each, rank->target_nr);
}

struct tiers
state_rank_room(const struct state *st, const struct st_rank *rank, const struct st_pool *except)
{
	struct tiers used = state_rank_used(st, rank, except);

	return (struct tiers){rank->scm_total - MIN(used.scm, rank->scm_total),
			      rank->nvme_total - MIN(used.nvme, rank->nvme_total)};
}

const struct st_rank *
state_pool_outgrows(const struct state *st, const struct st_pool *pool, struct tiers size)
{
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		const struct st_rank *rank = state_member(st, pool->ranks[i]);
		struct tiers room;

		if (rank == NULL || state_rank_released(pool, rank->rank))
			continue;
		room = tiers_each(state_rank_room(st, rank, pool), rank->target_nr);
		if ((size.scm > pool->size.scm && size.scm > room.scm) ||
		    (size.nvme > pool->size.nvme && size.nvme > room.nvme))
			return rank;
	}
	return NULL;
}
