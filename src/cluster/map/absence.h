/*
 * What a target may have missed while it was absent, and whom it therefore needs for its resync.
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

/* Return the largest n such that no group that tolerates at most n failures has gone on without the
 * target. */
static inline uint32_t
absence_unconfirmed(const struct absence *a)
{
	uint32_t nr = 0;

	while (nr < ABSENCE_TOLERATED_MAX && a->missed_ver[nr] == ABSENCE_NEVER)
		nr++;
	return nr;
}

/* How the service may make the resync of a target cover an older attempt. Sent. */
enum absence_cover {
	ABSENCE_COVER_ANY = 1,
	ABSENCE_COVER_EVERYTHING = 2, /* the attempt's history may be gone */
	ABSENCE_COVER_ESTIMATE = 3,   /* the attempt is not worth comparing everything */
};

/* What a resyncing target needs of another one that is absent. From 1 to ABSENCE_TOLERATED_MAX, the
 * other may have had a write that the target lacks in groups that tolerate at least so much. */
enum {
	ABSENCE_NEED_ALWAYS = 0, /* the target waits for it in all common groups */
	ABSENCE_NEED_NONE = ABSENCE_TOLERATED_MAX + 1,
	/* In a RULE_ABSENT of the target itself: its gap gets all groups in which it is not
	 * current.
	 */
	ABSENCE_NEED_RESYNC,
};

/* Return the lowest tolerance of a group that has gone on without the target before another target
 * left, or ABSENCE_NEED_NONE. They left at own_ver and other_ver. */
static inline uint32_t
absence_need(const struct absence *a, uint32_t own_ver, uint32_t other_ver)
{
	for (uint32_t n = 1; other_ver > own_ver && n <= ABSENCE_TOLERATED_MAX; n++)
		if (a->missed_ver[n - 1] < other_ver)
			return n;
	return ABSENCE_NEED_NONE;
}

/* The judgement of a group for one returned member. Begin with only `tolerated` set. */
struct absence_group {
	uint32_t tolerated; /* absent members, besides the vacant ones */
	uint32_t away_nr;   /* other members that are absent now, */
	uint32_t early_nr;  /* and that were so at every write which the member may have missed */
	bool blocked;
};

static inline void
absence_group_add(struct absence_group *g, uint32_t need)
{
	g->away_nr++;
	g->early_nr += need == ABSENCE_NEED_NONE || need > g->tolerated;
	g->blocked |= need == ABSENCE_NEED_ALWAYS;
}

/* Is it certain that the group has not gone on without the member? Then the member has nothing to
 * copy. */
static inline bool
absence_group_current(const struct absence_group *g)
{
	return !g->blocked && g->early_nr >= g->tolerated;
}

/* Must the member wait? It must if the group has too few sources now, and may have gone on without
 * it. */
static inline bool
absence_group_waits(const struct absence_group *g)
{
	return g->blocked || (g->away_nr >= g->tolerated && g->early_nr < g->tolerated);
}

#endif
