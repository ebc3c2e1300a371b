/*
 * Tells whether a command that gives up some storage would lose data. Every such command asks here
 * first, and so does health before it advises one.
 */
#ifndef MGMT_LEADER_COST_H
#define MGMT_LEADER_COST_H

#include "server/mgmt/state/pools/state_cost.h"

enum {
	COST_RANKS_MAX = 16,
	COST_TEXT_LEN = 640,
	COST_TIME_LEN = 32,
};

/* The cost of giving up some storage, summed over any number of pools. Initialize it with zeros. It
 * points into the state. */
struct ms_cost {
	bool surveyed;    /* input: the devices were just tested, so their results count */
	uint32_t flags;   /* enum loss_cost, of all containers */
	uint32_t cont_nr; /* the containers that are affected */
	const struct st_cont *worst; /* the one with the highest cost, and that cost */
	uint32_t worst_flags;
	struct loss_span span; /* the writes that older copies may lack */
	/* With COST_AT_RISK: the ranks whose copies are out of reach, in ascending order. */
	uint32_t awaited[COST_RANKS_MAX];
	uint32_t awaited_nr;
};

struct mgmt;

/* Add what the pool loses with the storage of the set. Targets that do not serve now count as
 * being in doubt. */
void ms_cost_add(struct mgmt *mgmt, const struct st_pool *pool, const struct target_set *set,
		 struct ms_cost *cost);
/* Return a clause with the figures, as in "container c has rd_fac 1 and would lose data". */
const char *ms_cost_text(const struct ms_cost *cost, char text[COST_TEXT_LEN]);
/* Insert a rank into an ascending list, and return the list's new length. */
uint32_t ms_rank_insert(uint32_t *ranks, uint32_t nr, uint32_t rank);
/* Format the time of an epoch as in "2026-01-02 03:04:05 UTC". */
const char *ms_epoch_text(uint64_t epoch, char text[COST_TIME_LEN]);

#endif
