/*
 * The commands by which release 9 changed the rd_fac of a container. Only old logs have them, so
 * they are frozen (old_rules.h). Like all commands, these must be deterministic (apply.c).
 */
#include <daos_errno.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/pools/state_exclusion.h"
#include "server/mgmt/state/prop.h"

/* Tell whether a target has shards or is about to get some, and is not an ordinary member that is
 * up to date. */
static bool
is_unsettled(const struct st_target *t)
{
	if (t->goal != t->role || t->recalled != 0)
		return true;
	return map_role_has_shards(t->role) && (t->role != TGT_ROLE_IN || !st_target_works(t) ||
						t->leave != 0 || st_target_in_loss(t));
}

static bool
may_restore(const struct st_cont *cont)
{
	const struct st_pool *pool = cont->pool;
	struct daos_co_status status;

	daos_prop_val_2_co_status(prop_num(&cont->props, DAOS_PROP_CO_STATUS, 0), &status);
	return (pool->features & FEAT_LEVEL_9) != 0 && status.dcs_status == DAOS_PROP_CO_HEALTHY &&
	       cont->older_epoch == 0 && cont->accepted_ver >= cont->loss_ver &&
	       !cont_awaits_reset(cont) && pool->move.phase == MOVE_NONE &&
	       !st_pool_has(pool, is_unsettled);
}

static int
weakened_props_set(struct blob *props, const char *user, uint64_t epoch)
{
	Mgmt__Prop by = MGMT__PROP__INIT, *one = &by;

	by.type = PROP_CO_WEAKENED_BY;
	by.kind = PROP_KIND_STR;
	by.str = (char *)user;
	return prop_merge(props, &one, 1) ?: prop_set_num(props, PROP_CO_WEAKENED_AT, epoch);
}

static bool
keeps_seats_while_down(const struct st_target *t)
{
	return (map_role_keeps(t->role) || map_role_keeps(t->leave)) && !st_target_works(t);
}

/* Lower a container's rd_fac to 0. -DER_BUSY: placement would then put objects without redundancy
 * on targets that are down. Those are the targets of a pending exclusion, and those that stay for
 * another container's unprotected data. */
int
ap_rd_fac_drop(struct ap *a, struct st_cont *cont)
{
	const uint32_t rd_fac = cont_rd_fac(cont);

	if (rd_fac == 0)
		return -DER_ALREADY;
	if ((cont->pool->features & FEAT_LEVEL_9) != 0 &&
	    st_pool_has(cont->pool, keeps_seats_while_down))
		return -DER_BUSY;
	must0(prop_set_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0));
	if (state_exclusions_affect(a->st, cont)) {
		must0(prop_set_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, rd_fac));
		return -DER_BUSY;
	}
	cont->modify_hlc = a->cmd->now_hlc;
	return 0;
}

int
apply_cont_weaken(struct ap *a)
{
	struct st_cont *cont = any_cont_of(a);
	int rc;

	if (cont == NULL)
		return -DER_NONEXIST;
	if (cont_default_fac(cont) == 0 || prop_num(&cont->props, PROP_CO_RD_FAC_FIXED, 0) != 0)
		return -DER_INVAL;
	rc = ap_rd_fac_drop(a, cont);
	if (rc == 0)
		must0(weakened_props_set(&cont->props, a->cmd->user, a->cmd->now_hlc));
	return rc;
}

int
apply_cont_restore(struct ap *a)
{
	const struct cont_restore_args searched = cont_restore_args_get(a->cmd);
	struct st_cont *cont = any_cont_of(a);

	if (cont == NULL)
		return -DER_NONEXIST;
	if (searched.map_version != cont->pool->map_version ||
	    searched.snaps_at != cont->snaps_at || !may_restore(cont))
		return -DER_BUSY;
	must0(prop_set_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, cont_default_fac(cont)));
	must0(weakened_props_set(&cont->props, "", 0));
	return 0;
}

int
apply_cont_rd_fac_fix(struct ap *a)
{
	const uint32_t rd_fac = cont_rd_fac_fix_args_get(a->cmd).rd_fac;
	struct st_cont *cont = cont_of(a);

	if (cont == NULL)
		return -DER_NONEXIST;
	if (rd_fac == 0 && ap_rd_fac_drop(a, cont) == -DER_BUSY)
		return -DER_BUSY;
	if (rd_fac != cont_rd_fac(cont))
		return -DER_EXIST; /* it was weakened since the search */
	must0(prop_set_num(&cont->props, PROP_CO_RD_FAC_FIXED, 1));
	must0(weakened_props_set(&cont->props, "", 0));
	cont->modify_hlc = a->cmd->now_hlc;
	return 0;
}
