/*
 * The sizes of pools, and the room that they leave on the ranks. All targets of a pool are equally
 * large, so a rank contributes in proportion to its number of targets. Requests, commands and
 * snapshots state a size as the total on the pool's first rank.
 */
#ifndef MGMT_STATE_POOL_SIZE_H
#define MGMT_STATE_POOL_SIZE_H

#include "server/mgmt/state/state.h"

static inline struct tiers
tiers_times(struct tiers size, uint32_t nr)
{
	return (struct tiers){size.scm * nr, size.nvme * nr};
}

/* Divide a size among nr targets. */
static inline struct tiers
tiers_each(struct tiers size, uint32_t nr)
{
	return nr > 0 ? (struct tiers){size.scm / nr, size.nvme / nr} : size;
}

/* Split the bytes of one target between the two tiers. The bulk tier also gets what exceeds the
 * largest possible metadata tier, unless scm_ratio gives it nothing at all. */
struct tiers tiers_split(uint64_t bytes, double scm_ratio);
/* Round a target's tiers down to whole MiB. */
struct tiers tiers_round(struct tiers size);

/* Return the number of targets of the first rank with which the pool was created. */
uint32_t state_pool_first_rank_target_nr(const struct st_pool *pool);
/* Tell whether the rank has given its space in the pool back. */
bool state_rank_released(const struct st_pool *pool, uint32_t rank);
/* Return what the pools other than `except` take of the rank's storage, and what they leave. */
struct tiers state_rank_used(const struct state *st, const struct st_rank *rank,
			     const struct st_pool *except);
struct tiers state_rank_room(const struct state *st, const struct st_rank *rank,
			     const struct st_pool *except);
/* Return a rank that has no room for targets of this size, or NULL. */
const struct st_rank *state_pool_outgrows(const struct state *st, const struct st_pool *pool,
					  struct tiers size);

#endif
