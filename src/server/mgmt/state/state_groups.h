/*
 * The service knows no objects, so it judges every group that a container can have. Placement says
 * which record counts for each member, as it does for requests. Like state.h, all of this is pure.
 */
#ifndef MGMT_STATE_GROUPS_H
#define MGMT_STATE_GROUPS_H

#include <daos_prop.h>

#include "server/mgmt/state/state.h"

/* Of targets that differ. With more, callers count fault domains, which can only overstate a loss.
 */
enum { GROUP_AFFECTED_MAX = 8 };

/* Only the members to which something has happened. */
struct st_group {
	uint32_t tolerated;
	uint32_t nr, vacant_nr;
	struct st_member {
		const struct st_target *record; /* the one that counts in this group */
		const struct st_target *own;
		bool vacant;
	} members[GROUP_AFFECTED_MAX];
};

/* Containers with the same protection have the same possible groups. */
struct protection {
	uint32_t rd_fac;
	bool rank_level, wide;
};
enum { PROTECTION_NR = 4 * (DAOS_PROP_CO_REDUN_RF4 + 1) };
struct protection state_protection(const struct st_cont *cont);
/* Return the container's protection as an index below PROTECTION_NR. */
uint32_t state_protection_idx(const struct st_cont *cont);
/* Has a loop met that protection before? *seen is 0 at first. */
bool state_protection_seen(const struct st_cont *cont, uint32_t *seen);

struct group_search {
	/* Flags for what the caller knows of a record, beyond the map. NULL: nothing. */
	uint32_t (*flags)(void *arg, const struct st_target *t);
	/* Its place in the order of failures. NULL: the present one. */
	uint32_t (*fseq)(void *arg, const struct st_target *t);
	void (*visit)(void *arg, const struct st_group *group);
	void *arg;
	bool advisory; /* nothing is given up by the answer: see state_interims_complete() */
};

/* Visit the groups of a search. False: there may be further groups. */
bool state_groups_visit(const struct state *st, const struct st_pool *pool, struct protection of,
			const struct group_search *search);
/* Can each of the container's groups do without the targets that pass the test? */
bool state_groups_tolerate(const struct state *st, const struct st_cont *cont,
			   bool (*test)(const void *arg, const struct st_target *t),
			   const void *arg);
/* Return the least rd_fac with which no group has a vacant member, or UINT32_MAX if that is not
 * known. */
uint32_t state_groups_complete_fac(const struct state *st, const struct st_pool *pool,
				   bool rank_level);

/* The present layout as a message. `describe` completes each record. */
struct arena;
Mgmt__PoolMap *state_layout_msg(struct arena *a, const struct state *st, const struct st_pool *pool,
				void (*describe)(const struct st_pool *pool, const void *arg,
						 const struct st_target *t, Mgmt__Target *m),
				const void *arg);

#endif
