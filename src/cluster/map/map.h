/*
 * Pool map and placement: pure functions, no I/O, no clock.
 *
 * A pool map is an immutable, reference-counted picture of a pool's targets at one version.
 * Placement computes, for one redundancy group of one object, which targets hold its shards
 * (DESIGN: permutation over 2^n slots of stable component ids; empty or lost slots fall through by
 * rendezvous hashing over the fault-domain tree; no two shards of a group in one fault domain).
 * Thread-safe: maps never change after creation, the count is atomic.
 */
#ifndef CLUSTER_MAP_H
#define CLUSTER_MAP_H

#include <stdint.h>
#include <stddef.h>
#include <uuid/uuid.h>
#include <daos_types.h>
#include <daos_obj.h>
#include <daos_obj_class.h>

#include "proto/mgmt_defs.h"
#include "cluster/map/rule.h"

struct pool_map;
struct Mgmt__PoolMap; /* protobuf message */

/* Flags for what a target has kept while it was away (server/rebuild/README.md). */
enum tgt_copy {
	TGT_COPY_KEPT = 1,     /* nobody has given up its storage */
	TGT_COPY_FORMER = 2,   /* it was rebuilt elsewhere, and still has the shards of that time */
	TGT_COPY_RECALLED = 4, /* it stands in for lost members until the next rebuild ends */
	TGT_COPY_MIXED = 8, /* only in the record of a loss: a resync may have added later writes */
	TGT_COPY_DIVERGED = 16,  /* the same, and a newer copy may lack those writes */
	TGT_COPY_OVERTAKES = 32, /* it resyncs without the targets that went down after it */
	TGT_COPY_ENTERING = 64,  /* it counts as NEW for the groups of map_move.rest */
	TGT_COPY_WAITS = 128,    /* it is back, and does not resync before a later one has */
	TGT_COPY_RELEASED = 256, /* it has left, and its engine deletes its part of the pool */
};

#define MAP_NO_TARGET UINT32_MAX
struct map_target {
	uint32_t id; /* stable in the pool */
	uint32_t rank;
	uint32_t index; /* within the rank: RPC tag index + 1 */
	uint32_t state; /* enum target_state */
	uint32_t fseq;
	uint32_t in_ver;
	uint32_t domain;     /* index of its fault domain in this map */
	uint32_t up_ver;     /* map version at which it came back UP last */
	uint64_t lacks_from; /* DOWN, UP: as in Mgmt.Target */
	bool lacks_unsure;
	uint32_t role;    /* enum target_role: which shards placement gives it */
	uint32_t out_seq; /* EXCLUDED, OUT, PARTIAL: targets left the layout in this order */
	uint32_t in_seq;  /* as in Mgmt.Target */
	uint32_t goal;    /* its role when the rebuild ends */
	uint32_t copy;    /* enum tgt_copy */
	uint32_t gap;     /* not 0: the record is for only some of its groups (rule.h) */
};

/* Where a rebuild stands (server/rebuild/README.md). */
struct map_move {
	uint32_t phase;      /* enum move_phase */
	uint64_t copied_to;  /* the new owners have every change up to this epoch */
	uint32_t begin_ver;  /* map version at which the last rebuild began */
	uint32_t layout_ver; /* map version at which shards last changed owners; 0: never */
	uint32_t loss_ver;   /* map version of the last loss of data; 0: none */
	/* Groups may have so many members, also where fewer fault domains are left. */
	uint32_t width;
	/* By rank_level: containers whose rd_fac is lower may have shards on PARTIAL targets. */
	uint32_t partial_fac[2];
	bool recalls; /* some target has TGT_COPY_RECALLED */
	/* Groups that tolerate at most so many failures tell the service before they go on without
	 * a member (absence.h). A later copy of the same map version may have a lower number. */
	uint32_t unconfirmed;
	uint32_t kept_ver; /* not 0: copies made since this map version may outlast a PURGE */
	/* Of MAP_BUCKET_NR parts of all groups, so many are placed without the entering targets,
	 * now and when the rebuild ends. */
	uint32_t rest, goal_rest;
};
struct map_rank {
	uint32_t rank;
	uint32_t target_nr;
	uint32_t domain;
	uint32_t state;  /* enum sys_rank_state */
	const char *uri; /* tag 0 */
};

/* From and to the wire; -DER_INVAL for an inconsistent message. */
int pool_map_from_msg(const struct Mgmt__PoolMap *msg, struct pool_map **ret_map);
/* The same for a message that may be a difference (map_msg.h) to base, which may be NULL. The
 * result may be base itself, with a new reference. -DER_STALE: base is too old for it. */
int pool_map_update(struct pool_map *base, const struct Mgmt__PoolMap *msg,
		    struct pool_map **ret_map);
/* Packed protobuf, malloced. */
int pool_map_pack(const struct pool_map *map, uint8_t **ret_buf, size_t *ret_len);
int pool_map_unpack(const uint8_t *buf, size_t len, struct pool_map **ret_map);
struct pool_map *pool_map_get(struct pool_map *map);
void pool_map_put(struct pool_map *map);

uint32_t pool_map_version(const struct pool_map *map);
uint64_t pool_map_features(const struct pool_map *map); /* enabled: proto/feature.h */
void pool_map_uuid(const struct pool_map *map, uuid_t ret_uuid);
uint32_t pool_map_target_nr(const struct pool_map *map);
uint32_t pool_map_target_active_nr(const struct pool_map *map); /* UPIN or DRAIN */
uint32_t pool_map_rank_nr(const struct pool_map *map);
/* By position, in the order of ids, or by id. The result's id is MAP_NO_TARGET if there is none.
 * The id of a removed target that the map has dropped gives the state DOWN and the role OUT. */
struct map_target pool_map_target(const struct pool_map *map, uint32_t idx);
struct map_target pool_map_target_find(const struct pool_map *map, uint32_t id);
const struct map_rank *pool_map_rank(const struct pool_map *map, uint32_t idx);
const struct map_rank *pool_map_rank_find(const struct pool_map *map, uint32_t rank);
const struct map_move *pool_map_move(const struct pool_map *map);
/* The map whose layout a rebuild works towards, valid as long as map is; NULL when no role is to
 * change. Use it only for placement. */
const struct pool_map *pool_map_goal(const struct pool_map *map);
/* In the same way, the layout before the last departure of a recalled former owner, or NULL. It
 * leads to the next earlier one. */
const struct pool_map *pool_map_former(const struct pool_map *map);

/* Records: first the targets, and then their gaps. Without such a gap, a search finds the target.
 */
uint32_t pool_map_record_nr(const struct pool_map *map);
struct map_target pool_map_record(const struct pool_map *map, uint32_t idx);
struct map_target pool_map_record_find(const struct pool_map *map, uint32_t id, uint32_t gap);
/* The gaps that stand for these members of a group, or 0. Vacant ones are MAP_NO_TARGET or left
 * out, and the group tolerates so many absent members besides them. */
void pool_map_gaps_of(const struct pool_map *map, const uint32_t *ids, uint32_t nr,
		      uint32_t tolerated, uint32_t *ret_gaps);
/* A gap of the target that lacks writes, or else the target. */
struct map_target pool_map_lagging(const struct pool_map *map, uint32_t id);
/* The record of the target that resyncs next, or else the target. */
struct map_target pool_map_resyncing(const struct pool_map *map, uint32_t id);
/* Must its resync wait for a target that went down later? */
bool pool_map_waits_for_later(const struct pool_map *map, const struct map_target *own);

static inline bool
map_target_resyncs(const struct map_target *t)
{
	return t->state == TGT_ST_UP && t->lacks_from != 0 && (t->copy & TGT_COPY_WAITS) == 0;
}

/* Can placement give shards to a target with this role? */
static inline bool
map_role_has_shards(uint32_t role)
{
	return role == TGT_ROLE_IN || role == TGT_ROLE_EXCLUDED || role == TGT_ROLE_PARTIAL;
}

/* Has it left the layout, but for shards that nobody else could supply? */
static inline bool
map_role_keeps(uint32_t role)
{
	return role == TGT_ROLE_EXCLUDED || role == TGT_ROLE_PARTIAL;
}

/* The state that users see, which combines availability and role. */
static inline uint32_t
map_state_shown(uint32_t state, uint32_t role, uint32_t goal)
{
	if (role == TGT_ROLE_NEW)
		return TGT_ST_NEW;
	if (role != TGT_ROLE_IN)
		return goal == TGT_ROLE_IN ? TGT_ST_UP : TGT_ST_DOWNOUT;
	return state == TGT_ST_UPIN && goal != TGT_ROLE_IN ? TGT_ST_DRAIN : state;
}

/* --- object classes (from the class bits of the object id) --- */
struct oclass_shape {
	uint32_t group_nr;   /* redundancy groups; resolved, never the X marker */
	uint32_t group_size; /* shards per group: 1, r, or k + p */
	uint32_t data_nr;    /* k; 1 for replication */
	uint32_t parity_nr;  /* p; 0 for replication */
	bool rank_level;     /* shards of a group are on different ranks; else on different nodes */
	bool version_1;      /* of placement, unless the id has OID_FMT_PLACEMENT_MARK */
};
/* What a container says about the placement of its objects. */
enum place_flags { PLACE_BY_RANK = 1, PLACE_VERSION_1 = 2 };
enum { PLACE_2_OBJ_VERSION = 3 }; /* a container with a lower obj_version has PLACE_VERSION_1 */

static inline uint32_t
place_flags_of(bool rank_level, bool version_2)
{
	return (rank_level ? PLACE_BY_RANK : 0) | (version_2 ? 0 : PLACE_VERSION_1);
}

/* Does a class keep parity? */
bool oclass_is_ec(daos_oclass_id_t cid);
/* Shape of a class in this pool: resolves the X marker to the number of groups.
 * -DER_INVAL: unknown class, or more groups, shards or domains than the pool has. */
int oclass_shape(const struct pool_map *map, daos_oclass_id_t cid, uint32_t place_flags,
		 struct oclass_shape *ret_shape);

/*
 * Groups of a class with the X marker for a container of redundancy factor rf (oclass_shape() takes
 * what the class itself survives). reserved_targets: D_GX_RESERVED, 0 = by the rule. -DER_INVAL as
 * for oclass_shape().
 */
int oclass_max_groups(const struct pool_map *map, daos_oclass_id_t cid, bool rank_level,
		      uint32_t rf, uint32_t reserved_targets, uint32_t *ret_group_nr);
/* Targets that have a seat (seat.h), in whatever role but NEW, and the fault domains they are in.
 */
uint32_t pool_map_member_nr(const struct pool_map *map);
uint32_t pool_map_member_domain_nr(const struct pool_map *map, bool rank_level);
/* Fault domains with a target in role IN: a wider redundancy group has vacant members. */
uint32_t pool_map_usable_domain_nr(const struct pool_map *map, bool rank_level);
/* How many more of domain_nr fault domains can fail under every class that tolerates at least so
 * many failures and has at most `width` members? */
uint32_t oclass_margin(uint32_t tolerated, uint32_t width, uint32_t domain_nr);

/* --- placement --- */
enum { PLACE_SHARD_MAX = 128 + 8 };
struct place_shard {
	uint32_t target_id;
	uint32_t shard; /* group * group_size + member */
	bool absent; /* nobody can serve it now; target_id is its owner, whose return is waited for
		      */
	/* absent too: its owner is back, takes part in changes, and fetches what it missed; until
	 * it has all of it, it neither leads nor is read. */
	bool behind;
	/* absent too: nobody owns it, and nobody is waited for. target_id is its last owner. */
	bool vacant;
	uint32_t gap; /* the record of its owner that counts in this group */
};

static inline struct map_target
place_record(const struct pool_map *map, const struct place_shard *member)
{
	return pool_map_record_find(map, member->target_id, member->gap);
}

/* Members of one group, in shard order. */
int place_group(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
		uint32_t group, struct place_shard *ret_shards /* [group_size] */);
uint32_t place_group_hash(daos_obj_id_t oid, uint32_t group);
/* Who orders the changes of a dkey (NULL: of a whole group): a member of the group, by hash; of
 * erasure-coded groups one that holds parity. */
uint32_t place_leader(daos_obj_id_t oid, const struct oclass_shape *shape, const void *dkey,
		      size_t len);
/* The i-th in order of leading when the first is place_leader()'s; of erasure-coded groups those
 * that hold parity come before those that hold data. */
uint32_t place_turn(const struct oclass_shape *shape, uint32_t first, uint32_t i);
/* Are there enough members to read everything, and so to change it? No more may be absent than the
 * class bears. */
bool place_goes_on(const struct oclass_shape *shape, const struct place_shard *members);
/* How many more members may be absent. It is negative if the group does not go on. */
int place_margin(const struct oclass_shape *shape, const struct place_shard *members);
/* The one who leads now: the first in that order that is not absent. PLACE_NONE: the group does not
 * go on. among: only these members (mask, 0 = all). */
#define PLACE_NONE UINT32_MAX
uint32_t place_leader_now(daos_obj_id_t oid, const struct oclass_shape *shape, const void *dkey,
			  size_t len, const struct place_shard *members, uint32_t among);
/* Group of a dkey: integer dkeys: consecutive keys go to consecutive groups (rotated per object);
 * others by hash. */
uint32_t place_dkey_group(daos_obj_id_t oid, const struct oclass_shape *shape, const void *dkey,
			  size_t len);
/* The group that records which other groups of the object are in use (proto/object/obj_groups.h).
 */
uint32_t place_home_group(daos_obj_id_t oid, const struct oclass_shape *shape);

#endif
