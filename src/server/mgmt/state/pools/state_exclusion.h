/*
 * Forced exclusions that can be taken back. If an exclusion would lose data, the service first only
 * stops waiting for the targets. It records the loss when somebody accepts it, so targets that
 * return before that lose nothing. See server/rebuild/README.md, "Pending exclusions".
 */
#ifndef MGMT_STATE_EXCLUSION_H
#define MGMT_STATE_EXCLUSION_H

#include "server/mgmt/state/pools/state_rebuild.h"

/* The targets with EXCLUSION_PENDING. */
extern const struct target_set state_pending_exclusions;

/* Exclude the set, whose targets do not answer, without giving up their data yet. Those that are
 * not down yet lack the writes from that epoch on. Returns false, and changes nothing, if the
 * exclusion loses no data or must be final at once. */
bool state_exclusion_defer(struct state *st, struct st_pool *pool, const struct target_set *set,
			   uint64_t lacks_from);
/* Update the exclusions and the status of the containers after a target has changed. */
void state_exclusions_update(const struct state *st, struct st_pool *pool);
/* Tell whether the pending exclusions would take data from the container. */
bool state_exclusions_affect(const struct state *st, const struct st_cont *cont);
/* Tell whether the pool has a pending exclusion. */
bool state_exclusions_pend(const struct st_pool *pool);
/* What a user does that would make the pending exclusions final. */
enum exclusion_step { STEP_CREATE, STEP_ACCEPT };
/* Tell whether the step must be refused, because it would give up data that is not the user's to
 * give. A creation gives up none. Below level 11, only others' data under `protect` counts. */
bool state_exclusions_refuse(const struct state *st, const struct st_pool *pool, const char *user,
			     enum exclusion_step step);
/* Give up the data of the pending exclusions, if there are any. */
void state_exclusions_complete(struct state *st, struct st_pool *pool);

/* Tell whether a drain or reintegration of this target has yet to happen. */
static inline bool
st_target_needs_rebuild(const struct st_target *t)
{
	return st_target_works(t) && t->role != TGT_ROLE_NEW &&
	       t->exclusion != EXCLUSION_RETURNED &&
	       t->role != (st_target_wanted_out(t) ? TGT_ROLE_OUT : TGT_ROLE_IN);
}

#endif
