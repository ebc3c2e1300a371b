/*
 * Makes the replicas of a lost group agree on what is left of it. The members are ordered in a
 * circle, and each one's source is the next. The first member that is present copies from all
 * others. Those then replace their shards from their sources, from the last member down. Each of
 * these steps can be interrupted or repeated without losing anything.
 */
#include "server/object/loss/merge.h"

#include <daos_errno.h>

/* Return the nearest present member before this one in the circle. */
static uint32_t
member_before(const struct dtx_group *g, uint32_t member)
{
	uint32_t m = member;

	do
		m = (m + g->shape.group_size - 1) % g->shape.group_size;
	while (m != member && g->members[m].absent);
	return m;
}

static uint32_t
first_member(const struct dtx_group *g)
{
	uint32_t m = 0;

	while (m + 1 < g->shape.group_size && g->members[m].absent)
		m++;
	return m;
}

static void
step_put(struct codec_wr *reply, daos_obj_id_t oid, const struct dtx_group *g, uint32_t member)
{
	codec_wr_u64(reply, oid.hi);
	codec_wr_u64(reply, oid.lo);
	codec_wr_u32(reply, g->first + member);
	codec_wr_u32(reply, g->members[member].target_id);
}

int
merge_announce(const struct cont_shard *cont, const struct vos_oid *oid, struct codec_wr *reply)
{
	struct dtx_group g;
	int rc = dtx_group_of(cont, oid->id, oid->shard, &g);

	if (rc == 0 && !g.members[first_member(&g)].absent)
		step_put(reply, oid->id, &g, first_member(&g));
	return rc;
}

/* Merge this target's shard, unless that has just been done under the same map. A step can take
 * longer than the client waits for one reply, so the client may repeat it. */
static int co_fn
shard_merge_once(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
		 const struct vos_oid *oid)
{
	const uint32_t map_ver = cont->pool->map_ver;
	struct cont_merge *last = &cont->merge;
	int rc;

	if (last->runs || svc->rebuild == NULL)
		return -DER_AGAIN;
	if (last->map_ver == map_ver && last->oid.shard == oid->shard &&
	    last->oid.id.hi == oid->id.hi && last->oid.id.lo == oid->id.lo)
		return 0;
	last->runs = true;
	rc = svc->rebuild->merge(svc, cont, g, first_member(g), oid);
	*last = (struct cont_merge){.oid = *oid, .map_ver = rc == 0 ? map_ver : 0};
	return rc == -DER_BUSY || rc == -DER_UNREACH || rc == -DER_TIMEDOUT ? -DER_AGAIN : rc;
}

int co_fn
merge_step(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_oid *oid,
	   struct codec_wr *reply)
{
	struct dtx_group g;
	uint32_t next;
	int rc = dtx_group_of(cont, oid->id, oid->shard, &g);

	if (rc != 0 || !dtx_is_self(svc, cont, g.members[oid->shard - g.first].target_id))
		return rc != 0 ? rc : -DER_INVAL;
	next = member_before(&g, oid->shard - g.first);
	if (next != first_member(&g))
		step_put(reply, oid->id, &g, next);
	return shard_merge_once(svc, cont, &g, oid);
}
