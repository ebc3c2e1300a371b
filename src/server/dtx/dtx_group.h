/* The members of a redundancy group, its leader, and this target's place among them (dtx.c). */
#ifndef SERVER_DTX_GROUP_H
#define SERVER_DTX_GROUP_H

#include "server/dtx/dtx.h"

/* The members of one redundancy group, by the current pool map. That map stays referenced as long
 * as the caller holds the container. */
struct dtx_group {
	struct oclass_shape shape;
	uint32_t first; /* shard number of member 0 */
	struct place_shard members[PLACE_SHARD_MAX];
};
/* Like place_group(), but a vacant member, which no target owns now, gets no target id. */
int dtx_place(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
	      uint32_t group, struct place_shard *ret_members);
/* Compute the group of a shard. -DER_AGAIN: there is no map yet. -DER_INVAL: the object has no such
 * group. */
int dtx_group_of(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		 struct dtx_group *ret_group);
/* Return the member that leads the writes of a dkey, or PLACE_NONE. With dkey NULL, it is the
 * leader for the whole object. Unless `among` is 0, it is a mask of the members that take part in
 * the write, and the leader is one of them. */
static inline uint32_t
dtx_leader_of(const struct dtx_group *group, daos_obj_id_t oid, const void *dkey, size_t len,
	      uint32_t among)
{
	return place_leader_now(oid, &group->shape, dkey, len, group->members, among);
}
/* Tell whether the member is in the mask `among`, in which 0 stands for all members. */
static inline bool
dtx_concerns(uint32_t among, uint32_t member)
{
	return among == 0 || (member < 32 && (among >> member & 1));
}
/* Tell whether a member takes part in writes, which it does if it is up to date or resyncing. */
static inline bool
dtx_takes_part(const struct place_shard *member)
{
	return !member->absent || member->behind;
}
/* This target's own state in the pool map. */
enum dtx_self {
	DTX_SELF_LIVE,   /* up to date */
	DTX_SELF_BEHIND, /* resyncing: it takes part in writes, but lacks older ones */
	DTX_SELF_AWAY,   /* down by the map, which is about to change */
};
enum dtx_self dtx_self_of(struct dtx_svc *svc, struct pool_shard *pool, uint32_t *ret_up_ver);
/* A gap is the set of groups in which a returned target has yet to resync (cluster/map/README.md).
 * dtx_in_gap() tells whether a transaction was prepared before that absence, and changes only such
 * groups on this target. */
struct vos_dtx_info;
bool dtx_in_gap(const struct cont_shard *cont, const struct vos_dtx_info *info);
/* Return the pool map's record of the shard's owner. If the shard's group is in a gap, that is the
 * gap's record. */
struct map_target dtx_owner_of(const struct cont_shard *cont, const struct vos_oid *oid);
/* Load the container's properties and recorded losses, unless they are known already. */
int co_fn dtx_know(struct dtx_svc *svc, struct cont_shard *cont);
/* Get a reference to the RPC endpoint of a target. */
int dtx_peer(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	     struct rpc_peer **ret_peer);
bool dtx_is_self(const struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id);

#endif
