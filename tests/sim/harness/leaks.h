/* Has space of the pool "tank" leaked? All engines run, and it is their only pool. */
#ifndef SIM_LEAKS_H
#define SIM_LEAKS_H

#include "cluster.h"

/* While the pool is new: what a target without containers may have allocated in the heap. */
uint64_t leaks_baseline(struct sc *sc, bool two_tiers);
/* No client is at work: soon no target may have an undecided change, or space reserved. */
void leaks_check_idle(struct sc *sc);
/* Destroy the pool's container: soon every target must have all its space back, except on the
 * engine whose index was damaged (UINT32_MAX: none). */
void leaks_check_empty(struct sc *sc, uint64_t baseline, uint32_t spoilt);

#endif
