/*
 * What a rebuild or a recorded loss of data means for one redundancy group. Reads, updates, EC
 * aggregation and the rebuild itself all ask these questions, so they are in a lower layer than
 * server/rebuild, whose README has the protocol and the terms.
 *
 * During a rebuild a group has two layouts: the present one, and the goal. A shard moves if the
 * goal has it on another target, its future owner. The functions need a container whose properties
 * are known (dtx_know()), and do not yield.
 */
#ifndef SERVER_DTX_MOVE_H
#define SERVER_DTX_MOVE_H

#include "server/dtx/dtx.h"

/* lacks_from is the first epoch that a target may have missed. This value means that its resync
 * must cover all epochs. */
enum { LACKS_FROM_START = 1 };

/* --- move_group.c: the present layout and the goal --- */

/* Return whether any member of the shard's group moves. */
bool move_affects_group(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Return whether requests to the group must wait, because it is changing owners at this moment. */
bool move_blocks_requests(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Return whether the shard moves to this target. */
bool move_is_incoming(const struct dtx_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid,
		      uint32_t shard);
/* Return whether a stored shard is a stray, which means that the present layout has it
 * elsewhere. */
bool move_is_stray(const struct dtx_svc *svc, const struct cont_shard *cont,
		   const struct vos_oid *oid);
/* A purge deletes the strays. Return whether it keeps this one, because the goal needs it on this
 * target. */
bool move_keeps_copy(const struct cont_shard *cont, const struct vos_oid *oid);
/* Return whether the rebuild replaces targets that are down. It then waits for space instead of
 * failing. */
bool move_replaces_failed(const struct pool_map *map);

/* Return whether shards have changed owners since that map version. If so, a former owner may have
 * deleted its shard. */
static inline bool
move_happened_since(const struct cont_shard *cont, uint32_t map_ver)
{
	return cont->pool->map != NULL && map_ver < pool_map_move(cont->pool->map)->layout_ver;
}

struct dtx_group;
/* Compute the present group of a stored shard, and the shard's index in that group. */
int move_group_now(const struct cont_shard *cont, const struct vos_oid *oid,
		   struct dtx_group *ret_group, uint32_t *ret_member);
/* Compute the group's members after the rebuild. -DER_DOMAIN: the goal has no fault domain for a
 * member that the group has now. */
int move_group_goal(const struct cont_shard *cont, daos_obj_id_t oid, const struct dtx_group *now,
		    struct place_shard *ret_members);

/* Return the next member after `from`, in circular order, that member `self` can copy from. It is
 * up to date, and a parity member if the group is erasure-coded. PLACE_NONE: there is none, so a
 * parity member copies from all data members. */
uint32_t move_next_source(const struct dtx_group *g, uint32_t self, uint32_t from);
/* Return whether the goal gives the group a new member, which has to copy a shard. */
bool move_adds_member(const struct cont_shard *cont, daos_obj_id_t oid,
		      const struct dtx_group *now);
/* Return 1 if member `from` is a source for the future owner of member `to`, and otherwise 0.
 * -DER_DATA_LOSS: the group has no source. */
int move_is_source(const struct cont_shard *cont, const struct dtx_group *now, uint32_t from,
		   uint32_t to);
/* Return the mask of the absent members of an erasure-coded group that move. Their cells must be
 * decoded from the others. */
uint32_t move_decoded_members(const struct dtx_group *now, const struct place_shard *goal);
/* If no parity member is left, return the member whose future owner computes new parity first (the
 * encoder). The future owners of the other parity members copy from it. Otherwise return
 * PLACE_NONE. */
uint32_t move_encoder(const struct dtx_group *now, const struct place_shard *goal);
/* Return whether this target copies the shard from the encoder. If so, set *ret_source to it. */
bool move_copies_from_encoder(const struct cont_shard *cont, const struct vos_oid *oid,
			      struct place_shard *ret_source);

/* --- loss_outcome.c: groups that have lost more members than they tolerate --- */

/* Return whether this target has loaded the record of every loss that its pool map mentions. */
bool loss_all_known(const struct cont_shard *cont);
/* Return whether the container has a loss that no administrator has accepted yet. */
bool loss_is_unaccepted(const struct cont_shard *cont);
/* Check that the group still has its data, at least in older copies. -DER_DATA_LOSS: it is lost.
 * -DER_AGAIN: the records of the losses are not loaded yet. */
int loss_check_copies(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
bool loss_group_is_lost(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Return whether the group was lost, and the checker reset it at this epoch or later. It then
 * cannot be read at that epoch. */
bool loss_was_reset_since(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
			  uint64_t epoch);
/* Return whether the records of later losses show that the member received the writes of this map
 * version, and still has its storage. */
bool loss_member_kept_writes(const struct cont_shard *cont, const struct place_shard *member,
			     uint32_t map_ver);
/* A group is rolled back if it has to go on with copies that have missed some writes. This is what
 * a target had of a shard at its group's last rollback. */
enum loss_copy_kind {
	LOSS_COPY_PLAIN,      /* an ordinary copy, or the group was never rolled back */
	LOSS_COPY_MIXED,      /* an older copy, and some later writes */
	LOSS_COPY_INCOMPLETE, /* only what an unfinished resync had brought */
};
enum loss_copy_kind loss_copy_of(const struct cont_shard *cont, const struct vos_oid *oid,
				 uint32_t target_id);
/* Return whether the group was lost after this map version, and this shard was among the lost ones.
 * The shard's owner then has none of its data. */
bool loss_shard_lost_since(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
			   uint32_t map_ver);
/* Return the target that had all writes of the shard when its group was lost, or MAP_NO_TARGET. */
uint32_t loss_survivor(const struct cont_shard *cont, const struct vos_oid *oid);
/* Check as loss_check_copies() does, for a client's request. Older copies also give -DER_DATA_LOSS
 * until an administrator has accepted them. */
int loss_check_access(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard);
/* Replace the group's lost members with former owners, which are targets that still have an old
 * copy from before a rebuild. Return whether any member was replaced. */
bool loss_recall_owners(const struct cont_shard *cont, daos_obj_id_t oid, struct dtx_group *group);
/* Return whether the group was rolled back to older copies after this epoch. Its members may then
 * disagree about what was written at that epoch. */
bool loss_rolled_back(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		      uint64_t epoch);
/* Return whether one of the group's first nr members had no copy at such a rollback. */
bool loss_rolled_back_without(const struct cont_shard *cont, const struct vos_oid *oid,
			      uint64_t epoch, uint32_t nr);
/* Call this when no source has a good copy of a value. It returns whether the rebuild must fail,
 * because the shard moves here and a member that is down may still have a good copy. */
bool loss_awaits_good_copy(const struct dtx_svc *svc, const struct cont_shard *cont,
			   const struct vos_io *io);
/* Return 0 unless this target's shard, which lacks the writes after lo, is an older copy that its
 * group was rolled back to. Otherwise return the epoch up to which the shard has its cell of every
 * stripe that EC aggregation has encoded. */
uint64_t loss_older_copy_epoch(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
			       uint64_t lo);
/* Return whether a target with reverted storage keeps this shard, because the group needs it. */
bool loss_keeps_reverted_shard(const struct cont_shard *cont, uint32_t rank, uint32_t index,
			       const struct vos_oid *oid);
/* If a target's reverted storage has writes that the rest of the pool never saw, return the epoch
 * at which the two histories forked, and otherwise 0. *ret_loss_idx is the loss that records it. */
uint64_t loss_forked_at(const struct cont_shard *cont, uint32_t rank, uint32_t index,
			uint32_t *ret_loss_idx);
/* Return whether a program created the object outside the file system. Resets leave it alone. */
bool loss_is_program_object(const struct cont_shard *cont, daos_obj_id_t oid);

#endif
