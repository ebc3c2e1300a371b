/*
 * Applies the commands of `dmg system upgrade` and `dmg pool upgrade`, which enable features
 * (proto/feature.h). Each raises a version, so that the engines hear of it. A pool's upgrade also
 * starts a renewal of its placement (state/pools/state_seats.h) if one is due. Like all commands,
 * these must be deterministic (apply.c).
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>
#include <daos_prop.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_seats.h"

int
apply_sys_upgrade(struct ap *a)
{
	a->st->features |= a->cmd->features;
	a->st->sys_version++;
	return 0;
}

void
ap_pool_enable(struct state *st, struct st_pool *pool, uint64_t features)
{
	Mgmt__Prop status = MGMT__PROP__INIT;
	Mgmt__Prop *props[] = {&status};

	status.type = DAOS_PROP_PO_UPGRADE_STATUS;
	status.kind = PROP_KIND_NUM;
	status.num = DAOS_UPGRADE_STATUS_COMPLETED;
	must0(prop_merge(&pool->props, props, 1));
	pool->features |= features;
	pool->map_version++;
	pool->changed_at = ++st->sys_version;
}

int
apply_pool_upgrade(struct ap *a)
{
	struct st_pool *pool = pool_of(a);

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if ((a->cmd->features & ~pool->features) != 0)
		ap_pool_enable(a->st, pool, a->cmd->features);
	pool->keeps_placement = false;
	if (state_renewal_pct(a->st, pool) > 0) {
		st_move_set_renewal(&pool->move, true);
		st_move_retry(&pool->move);
		state_rebuild_renew(a->st, pool);
	}
	return 0;
}
