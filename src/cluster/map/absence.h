/*
 * Decides whether a returned target may have missed writes, and which other absent targets it must
 * therefore wait for before it can resync. A target is absent while it is down or resyncing.
 *
 * Before a group first writes without an absent member, its engine confirms that to the management
 * service, which records the map version (struct absence). A target cannot have missed a write from
 * before that version. server/rebuild/README.md, "Who resyncs when", has the argument.
 *
 * The service uses these functions to order resyncs, and placement to find a gap's groups.
 * tests/model runs them too, so they depend on no other header.
 */
#ifndef CLUSTER_MAP_ABSENCE_H
#define CLUSTER_MAP_ABSENCE_H

#include <stdint.h>

enum { ABSENCE_TOLERATED_MAX = 4 }; /* a group that tolerates more counts as tolerating this */
#define ABSENCE_NEVER UINT32_MAX

/* The confirmations for one absent target. All zero means that it may have missed any write. */
struct absence {
	/* [n - 1]: the first map version in which a group that tolerates at most n failures may
	 * have written without the target, or ABSENCE_NEVER. */
	uint32_t missed_ver[ABSENCE_TOLERATED_MAX];
};

static inline void
absence_begin(struct absence *a)
{
	for (uint32_t i = 0; i < ABSENCE_TOLERATED_MAX; i++)
		a->missed_ver[i] = ABSENCE_NEVER;
}

/* Record that groups that tolerate so many failures, or more, may write without the target. */
static inline void
absence_confirm(struct absence *a, uint32_t tolerated, uint32_t map_ver)
{
	for (uint32_t i = tolerated - 1; i < ABSENCE_TOLERATED_MAX; i++)
		if (a->missed_ver[i] == ABSENCE_NEVER)
			a->missed_ver[i] = map_ver;
}

/* Return the largest n such that no group that tolerates at most n failures has written without the
 * target. */
static inline uint32_t
absence_unconfirmed(const struct absence *a)
{
	uint32_t nr = 0;

	while (nr < ABSENCE_TOLERATED_MAX && a->missed_ver[nr] == ABSENCE_NEVER)
		nr++;
	return nr;
}

/* How far the service may lower a target's lacks_from, so that its resync includes an older
 * attempt. ABSENCE_COVER_ANY lowers it to the very first epoch only if the history is gone. The
 * values are sent in messages. */
enum absence_cover {
	ABSENCE_COVER_ANY = 1,
	ABSENCE_COVER_EVERYTHING = 2, /* to the start, because the attempt's history may be gone */
	ABSENCE_COVER_ESTIMATE = 3,   /* not to the start, which would cost too much */
};

/* A "need" says how a resyncing target depends on another absent target. A value n from 1 to
 * ABSENCE_TOLERATED_MAX means that the other may have writes that the target lacks, in groups that
 * tolerate at least n failures. These are the remaining values. */
enum {
	ABSENCE_NEED_ALWAYS = 0, /* it waits for the other in all common groups */
	ABSENCE_NEED_NONE = ABSENCE_TOLERATED_MAX + 1,
	/* Only in a RULE_ABSENT that names the resyncing target itself. Its gap then gets every
	 * group in which it may have missed a write. */
	ABSENCE_NEED_RESYNC,
};

/* Return the target's need for another target: the lowest tolerance of a group that wrote without
 * the target while the other was still up, or ABSENCE_NEED_NONE. The two went down in the map
 * versions own_ver and other_ver. */
static inline uint32_t
absence_need(const struct absence *a, uint32_t own_ver, uint32_t other_ver)
{
	for (uint32_t n = 1; other_ver > own_ver && n <= ABSENCE_TOLERATED_MAX; n++)
		if (a->missed_ver[n - 1] < other_ver)
			return n;
	return ABSENCE_NEED_NONE;
}

/* Counts the other absent members of one group, for one returned member. Set `tolerated`, and call
 * absence_group_add() with the need for each of them. */
struct absence_group {
	uint32_t tolerated; /* how many members may be absent, besides the vacant ones */
	uint32_t absent_nr; /* other members that are absent now */
	uint32_t
	    /* Those of them that were also absent at every write that the member may have
	     * missed. */
	    always_absent_nr;
	bool blocked; /* one of them has ABSENCE_NEED_ALWAYS */
};

static inline void
absence_group_add(struct absence_group *g, uint32_t need)
{
	g->absent_nr++;
	g->always_absent_nr += need == ABSENCE_NEED_NONE || need > g->tolerated;
	g->blocked |= need == ABSENCE_NEED_ALWAYS;
}

/* Return whether the member cannot have missed a write. That is so if the group would have had too
 * many absent members for any write without this one. */
static inline bool
absence_group_missed_nothing(const struct absence_group *g)
{
	return !g->blocked && g->always_absent_nr >= g->tolerated;
}

/* Return whether the member must wait for another one before it resyncs. It must if it may have
 * missed a write, and the group has too few up-to-date members to copy from. */
static inline bool
absence_group_waits(const struct absence_group *g)
{
	return g->blocked || (g->absent_nr >= g->tolerated && g->always_absent_nr < g->tolerated);
}

#endif
