/*
 * Checks that the punch of a short array in a transaction leaves no data behind (short.h). Such a
 * punch reaches only the array's home group, and there only some members. The members that know
 * every write check that no other target stores a part of the array. They read just below the
 * transaction's epoch and record read timestamps, so that the result stays true.
 */
#define LOG_FACILITY "object"

#include "server/object/wide/short.h"

#include <string.h>

#include <daos_errno.h>

#include "cluster/map/ec_layout.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/wide/wide_internal.h"
#include "server/dtx/move.h"

/* An erasure-coded punch must include all parity members and the first data member. One participant
 * then survives any failure that the class tolerates. */
bool
obj_short_punch_valid(const struct cont_shard *cont, const struct obj_punch *m)
{
	struct ec_layout ec;

	if (m->groups != OBJ_PUNCH_ALONE || !dtx_redundant(m->head.oid))
		return false;
	return m->members == 0 ||
	       (obj_is_ec(m->head.oid) && obj_ec_layout(cont, m->head.oid, &ec) == 0 &&
		m->members >> ec.k == (1u << ec.p) - 1 && (m->members & 1) != 0);
}

/* Tell whether the punch reaches every target that stores a part of the array, as far as this
 * member can know. */
static bool co_fn
covers_all(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	   const struct obj_punch *m)
{
	const struct obj_head *head = &m->head;
	struct summary summary;
	struct dtx_group g;
	uint32_t storing;

	if (dtx_group_of(cont, head->oid, head->shard, &g) != 0 ||
	    loss_check_access(cont, head->oid, head->shard) != 0)
		return false;
	for (uint32_t i = 0; i < g.shape.group_size; i++)
		if (g.members[i].absent)
			return false;
	if (obj_is_ec(head->oid) && head->shard - g.members[0].shard < g.shape.data_nr)
		return true;
	if (daos_obj_id2grp_nr(head->oid) > 1 &&
	    (obj_summary_read(svc, in, cont, head, &summary) != 0 || summary.set.prefix != 0))
		return false;
	if (m->members == 0)
		return true;
	storing = obj_ec_punch_members(svc, in, cont, m, head->epoch);
	return storing != 0 && (storing & ~m->members) == 0;
}

int co_fn
obj_short_punch_check(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		      const struct obj_head *tx, const struct obj_punch *m, uint32_t shard)
{
	struct obj_punch here = *m;
	int rc;

	here.head.shard = shard;
	here.head.epoch = tx->epoch;
	here.head.seq = tx->seq;
	memcpy(here.head.client, tx->client, sizeof(here.head.client));
	rc = obj_fence_here(svc, cont, &here.head, NULL, NULL);
	here.head.epoch--;
	if (rc != 0 || covers_all(svc, in, cont, &here))
		return rc;
	return obj_unless_committed(cont, tx, -DER_MISMATCH);
}
