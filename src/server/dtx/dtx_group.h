/* The members of a redundancy group, its leader, and this target's place among them (dtx.c). */
#ifndef SERVER_DTX_GROUP_H
#define SERVER_DTX_GROUP_H

#include "server/dtx/dtx.h"

/* Where the members of the group of a shard are; the caller's map stays referenced as long as it
 * holds the container. -DER_AGAIN: no map. -DER_INVAL: no such group. */
struct dtx_group {
	struct oclass_shape shape;
	uint32_t first; /* shard number of member 0 */
	struct place_shard members[PLACE_SHARD_MAX];
};
/* place_group(), but a vacant member has no target id: its last owner is no member any more. */
int dtx_place(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
	      uint32_t group, struct place_shard *ret_members);
int dtx_group_of(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		 struct dtx_group *ret_group);
/* The member that leads changes of the dkey (NULL: of the whole object) by this map, or PLACE_NONE;
 * of those in the mask (0: all), who decides about a change that concerns only them. */
static inline uint32_t
dtx_leader_of(const struct dtx_group *group, daos_obj_id_t oid, const void *dkey, size_t len,
	      uint32_t among)
{
	return place_leader_now(oid, &group->shape, dkey, len, group->members, among);
}
static inline bool
dtx_concerns(uint32_t among, uint32_t member)
{
	return among == 0 || (member < 32 && (among >> member & 1));
}
/* Does it take part in changes? */
static inline bool
dtx_takes_part(const struct place_shard *member)
{
	return !member->absent || member->behind;
}
enum dtx_self {
	DTX_SELF_LIVE,
	DTX_SELF_BEHIND, /* takes part in changes, lacks older ones */
	DTX_SELF_AWAY,   /* by the map, which is about to change */
};
enum dtx_self dtx_self_of(struct dtx_svc *svc, struct pool_shard *pool, uint32_t *ret_up_ver);
/* Is the intent from before an absence that this target has yet to resync in all groups that it
 * changes here, because those belong to gaps? */
struct vos_dtx_info;
bool dtx_in_gap(const struct cont_shard *cont, const struct vos_dtx_info *info);
/* The record of the shard's owner that counts in its group. */
struct map_target dtx_owner_of(const struct cont_shard *cont, const struct vos_oid *oid);
/* Have the container known (struct cont_shard). */
int co_fn dtx_know(struct dtx_svc *svc, struct cont_shard *cont);
/* The endpoint of a target; referenced. */
int dtx_peer(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	     struct rpc_peer **ret_peer);
bool dtx_is_self(const struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id);

#endif
