/* Commands that enable features (proto/feature.h). The rules of apply.c hold. */
#define LOG_FACILITY "mgmt"

#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/state_move.h"

/* It has only attributes (client/s3_keys). */
static bool
holds_s3_keys(const struct st_cont *cont)
{
	static const char prefix[] = "s3_keys:";
	const char *uid = cont->label + strlen(prefix);

	return strncmp(cont->label, prefix, strlen(prefix)) == 0 && uid[0] != '\0' &&
	       uid[strspn(uid, "0123456789")] == '\0' && cont->oid_next <= 1 &&
	       prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_UNKNOWN;
}

/* Release 5e59c7e2 created them with rd_fac 0, which stands in the way of every exclusion. */
static void
s3_keys_upgrade(struct st_pool *pool)
{
	for (uint32_t i = 0; pool->rank_nr >= 3 && i < pool->conts.nr; i++) {
		struct st_cont *cont = pool->conts.v[i];

		if (holds_s3_keys(cont) && prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0) == 0)
			must0(prop_set_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 1));
	}
}

int
apply_sys_upgrade(struct ap *a)
{
	if ((a->cmd->features & ~a->st->features & FEAT_LAST_COPIES) != 0)
		for (uint32_t i = 0; i < a->st->pools.nr; i++)
			s3_keys_upgrade(a->st->pools.v[i]);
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
	if ((a->cmd->features & FEAT_GROUP_RECOVERY) != 0)
		state_move_plan(a->st, pool, false);
	return 0;
}
