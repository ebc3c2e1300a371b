/* Commands that enable features (proto/feature.h). The rules of apply.c hold. */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>
#include <daos_prop.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/prop.h"

int
apply_sys_upgrade(struct ap *a)
{
	a->st->features |= a->cmd->features;
	a->st->sys_version++;
	return 0;
}

int
apply_pool_upgrade(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	Mgmt__Prop status = MGMT__PROP__INIT;
	Mgmt__Prop *props[] = {&status};

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if ((a->cmd->features & ~pool->features) == 0)
		return 0;
	status.type = DAOS_PROP_PO_UPGRADE_STATUS;
	status.kind = PROP_KIND_NUM;
	status.num = DAOS_UPGRADE_STATUS_COMPLETED;
	must0(prop_merge(&pool->props, props, 1));
	pool->features |= a->cmd->features;
	pool->map_version++;
	pool->changed_at = ++a->st->sys_version;
	return 0;
}
