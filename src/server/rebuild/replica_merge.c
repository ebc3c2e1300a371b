/*
 * One member's step in merging the replicas of a lost group, which may differ, before the checker
 * resets that group. The member `first` copies from all the others, and so gets everything that is
 * left. Each other member then replaces its shard with a copy of the merged one.
 * server/object/loss/merge.c calls the members in that order.
 */
#include <daos_errno.h>

#include "base/invariant.h"
#include "server/rebuild/catch.h"

int co_fn
resync_merge(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
	     uint32_t first, const struct vos_oid *oid)
{
	const uint32_t self = oid->shard - g->first;
	struct vos_cont *vos;
	int rc = cont_vos(cont, true, &vos);

	INVARIANT(self < g->shape.group_size && dtx_is_self(svc, cont, g->members[self].target_id));
	for (uint32_t m = 0; rc == 0 && m < g->shape.group_size; m++)
		if (m != self && !g->members[m].absent && (self == first || m == first))
			rc = resync_object(svc, cont, g, m, self, oid->id, oid, 0, 0);
	if (rc != 0)
		return rc;
	/* Copying alone cannot remove what the first member has punched and aggregated, so the
	 * shard is replaced too. The copy above is still needed, because only it brings corrupt
	 * values and creates a missing shard. */
	if (self != first && (rc = catch_replace(svc, cont, vos, oid)) != 0 && rc != -DER_CSUM)
		return rc;
	/* Make aggregation start again, because the copied versions may lie below the epoch that it
	 * had reached. */
	co_mutex_lock(&cont->opening);
	rc = vos_aggregate_again(vos);
	co_mutex_unlock(&cont->opening);
	svc->ops->wrote(svc->ops_arg, cont);
	return rc != 0 ? rc : vos_dtx_sync(vos);
}
