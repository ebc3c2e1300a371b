/*
 * What a target may have missed while it was away, and whom it therefore needs for its resync.
 * server/rebuild/README.md, "Who resyncs when", has the argument. tests/model runs these very
 * functions, so they depend on nothing.
 */
#ifndef CLUSTER_MAP_ABSENCE_H
#define CLUSTER_MAP_ABSENCE_H

#include <stdbool.h>
#include <stdint.h>

enum { ABSENCE_TOLERATED_MAX = 4 }; /* a group that tolerates more counts as tolerating this */
#define ABSENCE_NEVER UINT32_MAX

/* All zero means that nothing is known. */
struct absence {
	/* [n - 1]: the first map version by which a group that tolerates at most n failures may
	 * have gone on without the target. */
	uint32_t missed_ver[ABSENCE_TOLERATED_MAX];
};

static inline void
absence_begin(struct absence *a)
{
	for (uint32_t i = 0; i < ABSENCE_TOLERATED_MAX; i++)
		a->missed_ver[i] = ABSENCE_NEVER;
}

static inline void
absence_confirm(struct absence *a, uint32_t tolerated, uint32_t map_ver)
{
	for (uint32_t i = tolerated - 1; i < ABSENCE_TOLERATED_MAX; i++)
		if (a->missed_ver[i] == ABSENCE_NEVER)
			a->missed_ver[i] = map_ver;
}

/* No group that tolerates at most so many failures has gone on without the target. */
static inline uint32_t
absence_unconfirmed(const struct absence *a)
{
	uint32_t nr = 0;

	while (nr < ABSENCE_TOLERATED_MAX && a->missed_ver[nr] == ABSENCE_NEVER)
		nr++;
	return nr;
}

/* May the target lack a write that it can get only with the help of another one, which has been
 * away since other_ver? away_nr fault domains are away, its own included. */
static inline bool
absence_needs(const struct absence *a, uint32_t other_ver, uint32_t away_nr)
{
	for (uint32_t n = 1; n < away_nr && n <= ABSENCE_TOLERATED_MAX; n++)
		if (a->missed_ver[n - 1] < other_ver)
			return true;
	return false;
}

#endif
