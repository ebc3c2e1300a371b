/*
 * A log that a release before 10.0.0 wrote must replay by that release's rules (apply/old_rules.h).
 * Most of those rules wrap a whole command. These are the ones that act in the middle of one, so
 * the code that plans rebuilds has to ask for them.
 */
#ifndef MGMT_STATE_OLD_HOOKS_H
#define MGMT_STATE_OLD_HOOKS_H

#include "server/mgmt/state/state.h"

struct goal_scope;
struct loss_question;
struct target_set;

/* Tell whether a pool must keep its placement, because it has yet to be upgraded. Its seats
 * (cluster/map/seat.h) then do not change. */
bool old_placement_is_kept(const struct st_pool *pool);

/*
 * Each value is the number of the feature bit that ended a rule. No running system or pool has any
 * of these rules.
 */
enum old_system_rule {
	OLD_NO_OLDER_COPIES = 27,  /* nothing recorded how recent an absent target's copy is */
	OLD_BOUNDED_ABSENCES = 28, /* few ranks could be absent, and none overtook another */
	OLD_STRICT_RESULTS = 35,   /* a change of a map counted once */
	OLD_RECLAIMS = 60,  /* accepting older storage took back a target that was given up */
	OLD_RELEASE_7 = 61, /* drains did not wait for extensions, and fewer losses were recorded */
	OLD_RELEASE_8 = 62, /* narrow pools, empty targets and projects had fewer rules */
	/* A new ACL closed no handle, growth did not raise a default rd_fac, older storage made no
	 * container UNCLEAN, and a loss did not set the ids of programs apart. */
	OLD_RELEASE_9 = 63,
};
enum old_pool_rule {
	OLD_FINAL_EXCLUSIONS = 18, /* no target entered again after an exclusion */
	OLD_WHOLE_REBUILDS = 24,   /* a rebuild had to complete every group */
	OLD_NO_GROUPS = 30, /* recovery counted fault domains, made no gaps and extended at once */
	OLD_EMPTY_WAITS = 31, /* an empty target waited for all later failures */
	/* A reader did not say whether it uses the present state, and a restart made no new map. */
	OLD_POOL_OF_RELEASE_9 = 63,
};
bool old_system_rule(const struct state *st, enum old_system_rule rule);
bool old_pool_rule(const struct st_pool *pool, enum old_pool_rule rule);
/* Tell whether these features are from before the bit that ended a rule. */
bool old_lacks(uint64_t features, unsigned bit);
/* A callback that selects the targets which are absent or belong to *rank. rank may be NULL. */
bool old_is_absent_or_of(const void *rank, const struct st_target *t);

/* These hooks act within a command, where a wrapper cannot reach. In a running system they return
 * false and change nothing. */

/* Tell whether too many ranks are absent to mark this one down. */
bool old_rank_must_stay(const struct state *st, const struct st_pool *pool, uint32_t rank);
/* Tell whether targets that leave count as empty, although they block no resync. */
bool old_writes_off(const struct st_pool *pool, const struct target_set *set);
/* These remove what the present rules have just decided or recorded, and the old ones did not. */
void old_absence_trim(const struct state *st, struct st_target *t);
void old_scope_trim(const struct state *st, const struct st_pool *pool, struct goal_scope *scope);
void old_loss_trim(const struct state *st, const struct st_pool *pool,
		   const struct loss_question *q, Mgmt__Loss *loss);

#endif
