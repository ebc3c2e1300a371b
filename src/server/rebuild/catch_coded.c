/*
 * Coded data of a member that was away: what another member has is not what this one should have.
 *
 *	parity to data	the records that the member keeps, from their copies; of whole stripes that
 *			were written meanwhile its cell, which the others compute (server/ec), while
 *			it has what was folded; holes only if somebody punched, not those that
 *			parity leaves behind
 *	parity to parity	copies and holes as they are; parity, too, is computed
 *	data to parity	everything, as copies: nobody who holds parity is left, so all data
 *			members together have everything, and the receiver encodes it
 *			(server/ec/copy/ec_parity_rebuild.c), or the group folds it later
 *	data to the same	in a rebuild of a group without parity: what the present owner keeps
 *	data to data	punches and holes, to an older copy in a group that has lost its parity. The
 *			next parity member applies them to the cells of all members
 *	single values	from those who know of all: members with parity, and one with data. Whole
 *			ones as they are, to those who keep them; of large ones each member's part
 *			is computed. That a value was removed everybody is told, for who was away
 *			may have a part of it
 */
#define LOG_FACILITY "dtx"

#include "server/dtx/move.h"
#include "server/ec/ec_extents.h"
#include "server/rebuild/catch.h"
#include "store/vos/vos_modified.h"

int
catch_coded_init(struct catch_coded *c, const struct cont_shard *cont, daos_obj_id_t oid,
		 uint32_t from_shard, uint32_t to)
{
	struct dtx_group group;
	int rc;

	*c = (struct catch_coded){.to = to};
	if (!oclass_is_ec(daos_obj_id2class(oid)))
		return 0;
	rc = dtx_group_of(cont, oid, from_shard, &group);
	if (rc != 0)
		return rc;
	c->from = from_shard - group.first;
	c->resyncs = to < group.shape.group_size && group.members[to].behind;
	return to < group.shape.group_size ? ec_layout_init(&c->l, &group.shape, cont->ec_cell)
					   : -DER_INVAL;
}

/* All parity members must end with the same parity. So one of several encodes only if the others
 * then copy from it. */
bool
catch_may_encode(const struct catch_coded *c, const struct cont_shard *cont,
		 const struct vos_oid *to)
{
	const struct pool_map *map = cont->pool->map;
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group g;

	if (c->l.p == 0 || !ec_is_parity(&c->l, c->to) || ec_is_parity(&c->l, c->from) ||
	    dtx_group_of(cont, to->id, vos_anew_shard(to), &g) != 0)
		return false;
	if (vos_anew_is(to))
		return c->l.p == 1 && !move_affects_group(cont, to->id, g.first) &&
		       !loss_group_is_lost(cont, to->id, g.first) &&
		       !loss_rolled_back(cont, to->id, g.first, 0);
	for (uint32_t m = 0; m < g.shape.group_size; m++) {
		if (g.members[m].absent != ec_is_parity(&c->l, m))
			return false;
		if (m != c->to && g.members[m].behind &&
		    place_record(map, &g.members[m]).fseq ==
			place_record(map, &g.members[c->to]).fseq)
			return false;
	}
	if (g.members[c->to].target_id == cont->pool->self_id && c->resyncs)
		return true;
	if (pool_map_move(map)->phase == MOVE_SWITCH) /* requests wait for that */
		return false;
	return c->l.p == 1 ||
	       (pool_map_goal(map) != NULL && move_group_goal(cont, to->id, &g, goal) == 0 &&
		move_encoder(&g, goal) == c->to);
}

bool
catch_between_data(const struct catch_coded *c)
{
	return c->from != c->to && !ec_is_parity(&c->l, c->from) && !ec_is_parity(&c->l, c->to);
}

static enum catch_share
single_share(const struct catch_walk *walk, const struct vos_change *ch, const daos_key_t *dkey)
{
	const struct catch_coded *c = &walk->coded;
	uint32_t one = ec_single_member(walk->oid.id, &c->l, dkey->iov_buf, dkey->iov_len);

	if (!ec_is_parity(&c->l, c->from) && c->from != one && c->from != c->to)
		return SHARE_NONE;
	if (ch->punched)
		return SHARE_ALL;
	if (ch->whole != 0)
		return SHARE_PART;
	return ec_is_parity(&c->l, c->to) || c->to == one ? SHARE_ALL : SHARE_NONE;
}

enum catch_share
catch_share_of(const struct catch_walk *walk, const struct vos_change *ch, const daos_key_t *dkey)
{
	const struct catch_coded *c = &walk->coded;
	bool to_data = !ec_is_parity(&c->l, c->to);

	if (c->l.p == 0)
		return SHARE_ALL;
	if (catch_between_data(c) && !ch->punched)
		return SHARE_NONE;
	if (ch->single)
		return single_share(walk, ch, dkey);
	if (ch->recx.rx_idx >= EC_EXTENTS_IDX)
		return SHARE_NONE; /* an extent list travels with its parity */
	/* Patches leave parity in pieces, of which the first stands for all. */
	if (ch->recx.rx_idx >= EC_PARITY_BIT && !ch->punched && ch->at.op == VOS_OP_ENCODING &&
	    (ch->recx.rx_idx & ~EC_PARITY_BIT) % c->l.cell_rec != 0)
		return SHARE_NONE;
	if (ch->recx.rx_idx >= EC_PARITY_BIT)
		return !ch->punched ? SHARE_PARITY : to_data ? SHARE_NONE : SHARE_ALL;
	if (ch->punched)
		return ch->kept || !ec_is_parity(&c->l, c->from) ? SHARE_HELD
		       : to_data                                 ? SHARE_NONE
								 : SHARE_ALL;
	return to_data ? SHARE_CELLS : SHARE_ALL;
}
