/*
 * The rules by which releases before 9.0.0 applied commands. They are frozen: a stored log must
 * give the same state as when it was written. They hold only for the commands before a conversion
 * or an upgrade to level 9, so no running system follows them. Like state.h, all of this is pure.
 */
#ifndef MGMT_CONVERSION_OLD_RULES_H
#define MGMT_CONVERSION_OLD_RULES_H

#include "server/mgmt/state/state.h"

struct ap;
struct goal_scope;
struct loss_question;
struct target_set;

/* Tell whether the system or one of its pools is below level 9. */
bool state_needs_conversion(const struct state *st);
bool state_pool_needs_conversion(const struct st_pool *pool);
/* Give the system this release's level, and raise its older pools to level 9. Their handles end. */
void state_convert(struct state *st);

/* Tell whether the seats stay as they are, because the pool has yet to be upgraded. */
bool old_placement_is_kept(const struct st_pool *pool);

/* Apply a command to a state that needs a conversion. fn applies it by the present rules: for
 * old_timing() with the passing of time, and for old_apply() only the part of its kind. */
int old_timing(struct ap *a, int (*fn)(struct ap *a));
int old_apply(struct ap *a, int (*fn)(struct ap *a));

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
};
enum old_pool_rule {
	OLD_FINAL_EXCLUSIONS = 18, /* no target entered again after an exclusion */
	OLD_WHOLE_REBUILDS = 24,   /* a rebuild had to complete every group */
	OLD_NO_GROUPS = 30, /* recovery counted fault domains, made no gaps and extended at once */
	OLD_EMPTY_WAITS = 31, /* an empty target waited for all later failures */
};
bool old_system_rule(const struct state *st, enum old_system_rule rule);
bool old_pool_rule(const struct st_pool *pool, enum old_pool_rule rule);

/* --- old_recovery.c --- */

/* Apply a command that changes the recovery of pools. Any other one goes to fn unchanged. */
int old_recovery_apply(struct ap *a, int (*fn)(struct ap *a));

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
