/*
 * What a rebuild or a loss means for one redundancy group. ../rebuild/README.md has the protocol.
 * The functions take a container that is known (dtx_know()) and do not yield.
 */
#ifndef SERVER_DTX_MOVE_H
#define SERVER_DTX_MOVE_H

#include "server/dtx/dtx.h"

/* --- move_gate.c: what a rebuild, or a loss, means for one redundancy group --- */

/* Will a member of the shard's group have another owner? */
bool move_concerns(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Is the group changing owners at this moment, so that requests must wait? */
bool move_blocks(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Will this target own the shard, which it does not own yet? */
bool move_comes_here(const struct dtx_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid,
		     uint32_t shard);
/* Does the layout have this stored shard on another target? */
bool move_is_stray(const struct dtx_svc *svc, const struct cont_shard *cont,
		   const struct vos_oid *oid);
/* Is that stray a copy for earlier goals, which the present ones can complete? */
bool move_keeps_copy(const struct cont_shard *cont, const struct vos_oid *oid);
/* Does the rebuild replace targets that are down? It then waits for room instead of failing. */
bool move_restores(const struct pool_map *map);

/* Have shards changed owners since that map version? A former owner may have deleted its own. */
static inline bool
move_since(const struct cont_shard *cont, uint32_t map_ver)
{
	return cont->pool->map != NULL && map_ver < pool_map_move(cont->pool->map)->layout_ver;
}

/* The group of a stored shard, now and in the goal. */
struct dtx_group;
int move_group_now(const struct cont_shard *cont, const struct vos_oid *oid,
		   struct dtx_group *ret_group, uint32_t *ret_member);
/* Compute the group's members after the rebuild. -DER_DOMAIN: the goal has no fault domain for a
 * member that the group has now. */
int move_group_goal(const struct cont_shard *cont, daos_obj_id_t oid, const struct dtx_group *now,
		    struct place_shard *ret_members);

/* Return the member that gives to `self`, after `from` in the circle; PLACE_NONE. */
uint32_t catch_giver_after(const struct dtx_group *g, uint32_t self, uint32_t from);
/* Has a target to copy a shard of the group? */
bool move_adds_member(const struct cont_shard *cont, daos_obj_id_t oid,
		      const struct dtx_group *now);
/* Does member `from` of the group give to the future owner of member `to`? -DER_DATA_LOSS: nobody
 * can. */
int move_gives(const struct cont_shard *cont, const struct dtx_group *now, uint32_t from,
	       uint32_t to);
/* Return the mask of the members of an erasure-coded group that move, and whose cells must be
 * decoded. */
uint32_t move_decoded_members(const struct dtx_group *now, const struct place_shard *goal);
/* Return the member whose future owner encodes the group's stripes, because no parity member is
 * left. The future owners of the other parity copy from it. PLACE_NONE: nobody encodes. */
uint32_t move_encoder(const struct dtx_group *now, const struct place_shard *goal);
/* Tell whether this target is one of those others, for this shard. If so, name its source. */
bool move_follows_encoder(const struct cont_shard *cont, const struct vos_oid *oid,
			  struct place_shard *ret_source);

/* --- move_loss.c --- */

/* Does this target know of every loss that its pool map mentions? */
bool move_losses_known(const struct cont_shard *cont);
/* Is there one that nobody has accepted yet? */
bool move_loss_is_open(const struct cont_shard *cont);
/* Check that the group still has its data. -DER_DATA_LOSS: the group once lost more members than
 * its class tolerates. -DER_AGAIN: the losses are not known yet. */
int move_check_copies(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
bool move_is_lost(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Has a reset emptied the group at this epoch or later? It then cannot be read at that epoch. */
bool move_was_lost(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		   uint64_t epoch);
/* Do the records of later losses show that the target took part in the writes of this map version,
 * and has kept its storage? */
bool move_took_part(const struct cont_shard *cont, const struct place_shard *member,
		    uint32_t map_ver);
/* What a target had of the shard when its group last went back to older copies. */
enum move_copy {
	MOVE_COPY_PLAIN, /* or the group never did */
	MOVE_COPY_MIXED, /* an older copy, and some later writes */
	MOVE_COPY_HALF,  /* what an unfinished resync had brought, and no copy that counts */
};
enum move_copy move_copy_then(const struct cont_shard *cont, const struct vos_oid *oid,
			      uint32_t target_id);
/* Was the group lost after this map version, and this shard with it? Its owner is then empty. */
bool move_lost_since(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		     uint32_t map_ver);
/* Return the target that had all writes of the shard when its group was lost, or MAP_NO_TARGET. */
uint32_t move_survivor(const struct cont_shard *cont, const struct vos_oid *oid);
/* move_check_copies() for a client, who also may not use older copies that nobody has accepted. */
int move_check_loss(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Put the former owners into the group that stand in for its lost members. Are there any? */
bool move_recall(const struct cont_shard *cont, daos_obj_id_t oid, struct dtx_group *group);
/* Did the group go on with older copies after this epoch? Its members may then disagree about what
 * was written at that epoch. */
bool move_went_back(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		    uint64_t epoch);
/* Did it go on without one of its first nr members then? */
bool move_went_back_without(const struct cont_shard *cont, const struct vos_oid *oid,
			    uint64_t epoch, uint32_t nr);
/* Must the rebuild fail because this target has found no good copy of a value? It must if the shard
 * is on its way here, and a member that is down may have the only good copy. */
bool move_misses_good_copy(const struct dtx_svc *svc, const struct cont_shard *cont,
			   const struct vos_io *io);
/* Is this target's shard, which lacks the changes after lo, such a copy? 0: no. Otherwise it has
 * the cells of all stripes that were folded up to the returned epoch. */
uint64_t move_last_copy(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
			uint64_t lo);
/* Does that target, whose storage is from the past, keep this shard? */
bool move_spares(const struct cont_shard *cont, uint32_t rank, uint32_t index,
		 const struct vos_oid *oid);
/* Return the epoch above which that target's accepted storage had the writes of another history, or
 * 0. It also names the loss that records this. */
uint64_t move_parted_at(const struct cont_shard *cont, uint32_t rank, uint32_t index,
			uint32_t *ret_loss_idx);
/* Is the object known to be no part of the file system, so that resets leave it alone? */
bool move_is_of_program(const struct cont_shard *cont, daos_obj_id_t oid);

#endif
