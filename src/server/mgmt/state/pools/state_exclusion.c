/*
 * Begins, updates and completes pending exclusions (state_exclusion.h). A forced exclusion begins
 * one (apply_rebuild.c), state_rebuild_plan() updates it after each change of a target, and
 * accepting the loss completes it. The targets leave as they would after rebuild_delay, so their
 * return needs no special handling. Meanwhile the containers that would lose data are UNCLEAN, and
 * they become HEALTHY again when the targets return.
 */
#include "server/mgmt/state/pools/state_exclusion.h"

#include <daos_errno.h>
#include <daos_prop.h>

#include "proto/feature.h"
#include "proto/undelete.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_cost.h"
#include "server/mgmt/state/pools/state_groups.h"

static bool
is_pending(const void *arg, const struct st_target *t)
{
	return t->exclusion == EXCLUSION_PENDING;
}

const struct target_set state_pending_exclusions = {.only = is_pending};

/* --- beginning --- */

static bool
is_pending_or_in(const void *set, const struct st_target *t)
{
	return is_pending(NULL, t) || target_set_has(set, t);
}

static bool
has_to_leave(const void *set, const struct st_target *t)
{
	return target_set_has(set, t) && !map_role_keeps(t->leave);
}

/* Returns true if an exclusion in this pool may stay pending. An administrator also uses an
 * exclusion to end the wait for an older copy, or for the good copy of a corrupt value. Such an
 * exclusion must be final at once. */
static bool
may_defer(const struct st_pool *pool)
{
	return !st_pool_has(pool, st_target_in_loss) && pool->move.status != -DER_RF &&
	       pool->move.status != -DER_CSUM;
}

bool
state_exclusion_defer(struct state *st, struct st_pool *pool, const struct target_set *set,
		      uint64_t lacks_from)
{
	const struct target_set leaving = {.only = has_to_leave, .arg = set};

	if (!may_defer(pool) ||
	    !state_loss_affects(st, pool,
				&(struct target_set){.only = is_pending_or_in, .arg = set}))
		return false;
	state_targets_down(st, pool, set, lacks_from);
	if (st_pool_any(pool, has_to_leave, set))
		state_targets_leave(st, pool, &leaving);
	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (target_set_has(set, t))
			st_target_on(t, EV_EXCLUSION_PENDING);
	return true;
}

/* --- meanwhile --- */

/* End the exclusion if it was taken back or made final. A target that has returned serves the
 * shards that it kept. If it kept none, it is drained like a target that was excluded while it
 * ran. */
static void
exclusion_update(struct st_target *t)
{
	bool keeps = map_role_keeps(t->role) && !st_target_blank(t);

	if (t->exclusion == EXCLUSION_NONE)
		return;
	if (!st_target_wanted_out(t) || t->leave == TGT_ROLE_OUT)
		st_target_on(t, EV_EXCLUSION_END);
	else if (t->state != TGT_ST_DOWN)
		st_target_on(t, keeps ? EV_EXCLUSION_RETURNED : EV_EXCLUSION_END);
}

/* Set the container's status by whether the pending exclusions would cost it data. A recorded loss
 * keeps it UNCLEAN, and state_unclean_clear() handles the containers without redundancy. */
static void
status_update(struct st_cont *cont, bool affected)
{
	struct daos_co_status status;

	daos_prop_val_2_co_status(prop_num(&cont->props, DAOS_PROP_CO_STATUS, 0), &status);
	if (affected && status.dcs_status == DAOS_PROP_CO_HEALTHY)
		state_cont_status_set(cont, DAOS_PROP_CO_UNCLEAN);
	else if (!affected && status.dcs_status == DAOS_PROP_CO_UNCLEAN &&
		 status.dcs_pm_ver > cont->loss_ver && state_protection(cont).rd_fac != 0)
		state_cont_status_set(cont, DAOS_PROP_CO_HEALTHY);
}

void
state_exclusions_update(const struct state *st, struct st_pool *pool)
{
	const struct loss_question q = {.set = &state_pending_exclusions};
	uint32_t costs[PROTECTION_NR] = {0};
	bool any = state_exclusions_pend(pool);

	for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		exclusion_update(t);
	if (!any)
		return;
	state_loss_cost(st, pool, &q, costs, NULL);
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		status_update(pool->conts.v[i], costs[state_protection_idx(pool->conts.v[i])] != 0);
}

/* --- completing --- */

bool
state_exclusions_affect(const struct state *st, const struct st_cont *cont)
{
	return state_exclusions_pend(cont->pool) &&
	       state_loss_affects_cont(st, cont, &state_pending_exclusions);
}

bool
state_exclusions_pend(const struct st_pool *pool)
{
	return st_pool_any(pool, is_pending, NULL);
}

static bool
may_give_up(const struct state *st, const struct st_cont *cont, const char *user,
	    enum exclusion_step step)
{
	const bool owns = access_is_owner(&cont->props, user);

	if ((st->features & FEAT_LEVEL_11) != 0)
		return owns && step == STEP_ACCEPT;
	return owns || (prop_num(&cont->pool->props, PROP_PO_PROTECT, 0) == 0 &&
			prop_num(&cont->props, PROP_CO_PROTECT, 0) == 0);
}

bool
state_exclusions_refuse(const struct state *st, const struct st_pool *pool, const char *user,
			enum exclusion_step step)
{
	const struct loss_question q = {.set = &state_pending_exclusions};
	uint32_t costs[PROTECTION_NR] = {0};

	state_loss_cost(st, pool, &q, costs, NULL);
	uvec_for_each (cont, const struct st_cont, &pool->conts)
		if (costs[state_protection_idx(cont)] != 0 && !may_give_up(st, cont, user, step))
			return true;
	return false;
}

void
state_exclusions_complete(struct state *st, struct st_pool *pool)
{
	if (state_exclusions_pend(pool))
		state_targets_abandon(st, pool, &state_pending_exclusions, true);
}
