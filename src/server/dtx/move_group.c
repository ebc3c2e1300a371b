/*
 * Compares the present layout of one redundancy group with the goal of a rebuild (move.h). That
 * tells which members move, which member is the source of each, whether requests must wait, and
 * which stored shards a purge may delete.
 *
 * The rebuild asks for each object, and so do clients' requests. The answers come from the pool map
 * and the recorded losses alone, so all targets agree without messages. In a pool that was never
 * rebuilt, the checks on the path of a request compute no placement.
 */
#include "server/dtx/move.h"

#include <string.h>

#include "proto/object/obj_groups.h"
#include "server/dtx/dtx_internal.h"

int
move_group_now(const struct cont_shard *cont, const struct vos_oid *oid,
	       struct dtx_group *ret_group, uint32_t *ret_member)
{
	uint32_t shard = oid->shard == OBJ_SHARD_GROUPS ? 0 : oid->shard;
	int rc = dtx_group_of(cont, oid->id, shard, ret_group);

	/* The shard that records which groups of the object are in use is stored with its home
	 * group. */
	if (rc == 0 && oid->shard == OBJ_SHARD_GROUPS) {
		shard = place_home_group(oid->id, &ret_group->shape) * ret_group->shape.group_size;
		rc = dtx_group_of(cont, oid->id, shard, ret_group);
	}
	if (rc == 0)
		*ret_member = shard - ret_group->first;
	return rc;
}

/* Return whether the group has a recalled former owner while one of those has yet to resync. An
 * interim rebuild does not move such a group. */
static bool
awaits_former_owner(const struct cont_shard *cont, daos_obj_id_t oid, struct dtx_group group)
{
	const struct pool_map *map = cont->pool->map;

	if (!loss_recall_owners(cont, oid, &group))
		return false;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.state != TGT_ST_UPIN && (t.copy & TGT_COPY_RECALLED) != 0 &&
		    (t.copy & TGT_COPY_KEPT) != 0)
			return true;
	}
	return false;
}

static bool
is_recalled(const struct cont_shard *cont, const struct place_shard *member)
{
	return (pool_map_target_find(cont->pool->map, member->target_id).copy &
		TGT_COPY_RECALLED) != 0;
}

int
move_group_goal(const struct cont_shard *cont, daos_obj_id_t oid, const struct dtx_group *now,
		struct place_shard *ret_members)
{
	const struct pool_map *goal = pool_map_goal(cont->pool->map);
	const struct oclass_shape *shape = &now->shape;
	uint32_t absent_nr = 0, vacant_nr = 0;
	int rc = dtx_place(goal, oid, shape, now->first / shape->group_size, ret_members);

	if (pool_map_move(cont->pool->map)->recalls && awaits_former_owner(cont, oid, *now))
		memcpy(ret_members, now->members, shape->group_size * sizeof(*ret_members));
	for (uint32_t m = 0; rc == 0 && m < shape->group_size; m++) {
		/* A former owner may stand in for a vacant member. That member becomes vacant
		 * again, as soon as the others suffice. */
		absent_nr += now->members[m].absent ||
			     (ret_members[m].vacant && is_recalled(cont, &now->members[m]) &&
			      place_goes_on(shape, ret_members));
		vacant_nr += ret_members[m].vacant;
	}
	return rc == 0 && vacant_nr > absent_nr ? -DER_DOMAIN : rc;
}

uint32_t
move_next_source(const struct dtx_group *g, uint32_t self, uint32_t from)
{
	uint32_t size = g->shape.group_size,
		 data_nr = g->shape.parity_nr > 0 ? g->shape.data_nr : 0;

	for (uint32_t m = (from + 1) % size; m != self; m = (m + 1) % size) {
		if (!g->members[m].absent && m >= data_nr)
			return m;
	}
	return PLACE_NONE;
}

/* Return the source for a member's future owner, which is the present owner if possible. In an
 * erasure-coded group only parity members have seen every write, so they are preferred. */
static uint32_t
source_member_of(const struct dtx_group *g, uint32_t member)
{
	bool knows_all = g->shape.parity_nr == 0 || member >= g->shape.data_nr;
	uint32_t source;

	if (knows_all && !g->members[member].absent)
		return member;
	source = move_next_source(g, member, member);
	return source == PLACE_NONE && !g->members[member].absent ? member : source;
}

int
move_is_source(const struct cont_shard *cont, const struct dtx_group *now, uint32_t from,
	       uint32_t to)
{
	uint32_t source = source_member_of(now, to);

	/* Prefer another replica to a recalled former owner. That replica has resynced from the
	 * former owner, and may also have newer writes from an unfinished resync. */
	for (uint32_t m = 0; now->shape.parity_nr == 0 && m < now->shape.group_size; m++)
		if (source != PLACE_NONE && is_recalled(cont, &now->members[source]) &&
		    !now->members[m].absent)
			source = m;
	/* All absent members get the same source, which orders their offers
	 * (server/ec/copy/ec_forward.c). */
	if (now->shape.parity_nr > 0 && now->members[to].absent && source != PLACE_NONE)
		for (source = now->shape.data_nr; now->members[source].absent;)
			source++;
	/* The service starts no rebuild without sources. Should one have none, it must fail instead
	 * of leaving a shard out. */
	if (!place_goes_on(&now->shape, now->members) ||
	    (source == PLACE_NONE && to < now->shape.data_nr))
		return -DER_DATA_LOSS;
	return source == from || source == PLACE_NONE;
}

uint32_t
move_decoded_members(const struct dtx_group *now, const struct place_shard *goal)
{
	uint32_t mask = 0;

	for (uint32_t m = 0; now->shape.parity_nr > 0 && m < now->shape.group_size; m++)
		if (now->members[m].absent && !goal[m].vacant &&
		    goal[m].target_id != now->members[m].target_id)
			mask |= 1u << m;
	return mask;
}

static bool
has_goal(const struct cont_shard *cont)
{
	return cont->pool->map != NULL && pool_map_goal(cont->pool->map) != NULL;
}

uint32_t
move_encoder(const struct dtx_group *now, const struct place_shard *goal)
{
	const uint32_t moving = move_decoded_members(now, goal);

	if (moving == 0)
		return PLACE_NONE;
	for (uint32_t m = 0; m < now->shape.group_size; m++)
		if (now->members[m].absent != (m >= now->shape.data_nr) ||
		    (now->members[m].absent && !goal[m].vacant && (moving >> m & 1) == 0))
			return PLACE_NONE;
	return (uint32_t)__builtin_ctz(moving); /* this member gets each offer before the others */
}

bool
move_copies_from_encoder(const struct cont_shard *cont, const struct vos_oid *oid,
			 struct place_shard *ret_source)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;
	uint32_t encoder, member;

	if (!oclass_is_ec(daos_obj_id2class(oid->id)) || !has_goal(cont) ||
	    move_group_now(cont, oid, &now, &member) != 0 || member <= now.shape.data_nr ||
	    move_group_goal(cont, oid->id, &now, goal) != 0)
		return false;
	encoder = move_encoder(&now, goal);
	if (encoder == PLACE_NONE || encoder == member ||
	    goal[member].target_id != cont->pool->self_id)
		return false;
	*ret_source = (struct place_shard){.target_id = goal[encoder].target_id,
					   .shard = now.first + encoder};
	return true;
}

bool
move_affects_group(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;

	if (!has_goal(cont) || dtx_group_of(cont, oid, shard, &now) != 0)
		return false;
	if (move_group_goal(cont, oid, &now, goal) != 0)
		return true;
	for (uint32_t m = 0; m < now.shape.group_size; m++)
		if (goal[m].target_id != now.members[m].target_id)
			return true;
	return false;
}

bool
move_adds_member(const struct cont_shard *cont, daos_obj_id_t oid, const struct dtx_group *now)
{
	struct place_shard goal[PLACE_SHARD_MAX];

	if (!has_goal(cont) || move_group_goal(cont, oid, now, goal) != 0)
		return false;
	for (uint32_t m = 0; m < now->shape.group_size; m++)
		if (!goal[m].vacant && goal[m].target_id != now->members[m].target_id)
			return true;
	return false;
}

bool
move_blocks_requests(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard)
{
	const struct map_move *move = has_goal(cont) ? pool_map_move(cont->pool->map) : NULL;
	struct dtx_group now;

	if (move == NULL)
		return false;
	/* Clients cannot find recalled former owners, so those groups wait until the rebuild
	 * ends. */
	if (move->recalls && (!loss_all_known(cont) || (dtx_group_of(cont, oid, shard, &now) == 0 &&
							loss_recall_owners(cont, oid, &now))))
		return true;
	return move->phase == MOVE_SWITCH && move_affects_group(cont, oid, shard);
}

bool
move_is_incoming(const struct dtx_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid,
		 uint32_t shard)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;

	return has_goal(cont) && dtx_group_of(cont, oid, shard, &now) == 0 &&
	       move_group_goal(cont, oid, &now, goal) == 0 &&
	       dtx_is_self(svc, cont, goal[shard - now.first].target_id) &&
	       !dtx_is_self(svc, cont, now.members[shard - now.first].target_id);
}

bool
move_is_stray(const struct dtx_svc *svc, const struct cont_shard *cont, const struct vos_oid *oid)
{
	const struct map_move *move = pool_map_move(cont->pool->map);
	struct dtx_group now;
	uint32_t member;

	if (move->phase == MOVE_NONE && move->layout_ver == 0)
		return false;
	if (move_group_now(cont, oid, &now, &member) != 0)
		return false;
	/* A former owner may have the last bytes of a lost group. */
	if (loss_is_unaccepted(cont) && loss_group_is_lost(cont, oid->id, oid->shard))
		return false;
	/* The last owner of a vacant member keeps its shard while the group is unavailable, because
	 * it would be the last copy if the other members were lost. */
	if (now.members[member].vacant && !place_goes_on(&now.shape, now.members))
		return false;
	return !dtx_is_self(svc, cont, now.members[member].target_id);
}

/* Return whether an unfinished copy of an erasure-coded shard can be continued. Its remainder must
 * come in the same form, as replicas or as parity. That is so if the member has been absent since
 * the copy began, which stops EC aggregation, and if the sources are of the same kind and have not
 * resynced since. */
static bool
ec_form_is_unchanged(const struct pool_map *map, const struct dtx_group *now, uint32_t member)
{
	uint32_t kept_ver = pool_map_move(map)->kept_ver;
	bool has_parity = move_next_source(now, member, member) != PLACE_NONE;

	/* Another target may be the encoder now, and would give the parity other epochs. */
	if (!has_parity && now->shape.parity_nr > 1)
		return false;
	for (uint32_t m = 0; m < now->shape.group_size; m++) {
		struct map_target t = place_record(map, &now->members[m]);
		bool absent = now->members[m].absent, from_start = absent && t.fseq < kept_ver;

		if (t.up_ver >= kept_ver && (m == member || m >= now->shape.data_nr))
			return false;
		if (!from_start && (m == member || (absent && !has_parity)))
			return false;
	}
	return true;
}

/* Return whether this target has what is left of a lost group, and is about to own that shard
 * again. No rebuild could copy it, so it keeps the shard if it had all writes at the time of the
 * loss. */
static bool
has_lost_group_shard(const struct cont_shard *cont, const struct vos_oid *oid)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;
	uint32_t member;

	return loss_survivor(cont, oid) == cont->pool->self_id &&
	       move_group_now(cont, oid, &now, &member) == 0 &&
	       move_group_goal(cont, oid->id, &now, goal) == 0 &&
	       goal[member].target_id == cont->pool->self_id;
}

bool
move_keeps_copy(const struct cont_shard *cont, const struct vos_oid *oid)
{
	const struct pool_map *map = cont->pool->map;
	struct map_target self = pool_map_target_find(map, cont->pool->self_id);
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;
	uint32_t member;

	if (has_goal(cont) && has_lost_group_shard(cont, oid))
		return true;
	/* A target that was down may have missed a purge, or rounds whose history is gone. */
	if (!has_goal(cont) || self.up_ver >= pool_map_move(map)->kept_ver)
		return false;
	/* The first purge does not delete the old shards of former owners, lost groups and vacant
	 * members, so such a shard need not be a copy of this rebuild. */
	if ((self.role != TGT_ROLE_IN && self.role != TGT_ROLE_NEW) ||
	    loss_group_is_lost(cont, oid->id, oid->shard))
		return false;
	if (move_group_now(cont, oid, &now, &member) != 0 || now.members[member].vacant ||
	    move_group_goal(cont, oid->id, &now, goal) != 0 ||
	    goal[member].target_id != cont->pool->self_id)
		return false;
	return now.shape.parity_nr == 0 || ec_form_is_unchanged(map, &now, member);
}

bool
move_replaces_failed(const struct pool_map *map)
{
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.role == TGT_ROLE_IN && t.goal != TGT_ROLE_IN && t.state != TGT_ST_UPIN)
			return true;
	}
	return false;
}
