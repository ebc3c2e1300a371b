/* What pool_map.c prepares for place.c and oclass.c. */
#ifndef CLUSTER_MAP_INTERNAL_H
#define CLUSTER_MAP_INTERNAL_H

#include <stdatomic.h>

#include "cluster/map/map.h"
#include "cluster/map/seat.h"

enum {
	MAP_TARGET_ID_MAX = 1 << 20, /* ids are below it */
};
#define MAP_NO_RUN UINT32_MAX

enum map_level { MAP_LVL_NODE, MAP_LVL_RANK, MAP_LVL_NR };

/* Targets of one rank with consecutive ids and indexes that are equal in everything else. */
struct map_run {
	struct map_target first;
	uint32_t nr;
	uint32_t slot; /* of the first target: its id, unless the map has a list of seats */
	uint32_t dom[MAP_LVL_NR];
	uint32_t rack; /* in the order of their paths; 0 unless the map is by_racks */
	struct map_seat seat;
};

/* The targets of one fault domain that are members, as indices into runs[]. */
struct map_domain {
	const uint32_t *runs;
	uint32_t run_nr;
	uint32_t member_nr;
	uint32_t rack;
	bool usable;  /* it has a target in role IN */
	uint64_t key; /* stable identity for hashing */
};

/*
 * A member is a target in any role but NEW. Membership, and everything here that depends on
 * nothing else, changes only when targets are added; the state of a member decides only whether it
 * can serve.
 */
struct pool_map {
	_Atomic uint32_t refs;
	uint32_t version;
	uuid_t uuid;
	uint8_t *packed; /* the message it came from */
	size_t packed_len;
	struct map_move move;
	uint64_t features;
	struct pool_map *goal;   /* owned; it has no packed message */
	struct pool_map *former; /* pool_map_former() */
	/* The layout without the targets whose in_seq is join_seq or more (place.c, "Extensions").
	 * Owned; NULL if no target that left before them keeps any shards. */
	struct pool_map *before;
	uint32_t join_seq;
	bool rejoins; /* that entry has a RULE_STAYS */
	/* The layout without the entering targets, for so many parts. Owned; NULL if that is 0. */
	struct pool_map *rest;
	uint32_t rest_nr;

	struct map_target *gaps;
	uint32_t gap_nr;
	bool *has_gap; /* by target id; NULL without gaps */
	struct map_rule *rules;
	uint32_t rule_nr; /* those of the next departure come last */

	struct map_run *runs;        /* by slot, and then those without a seat */
	uint32_t run_nr, all_run_nr; /* without those, and with them */
	uint32_t shard_max;          /* the highest of all seats */
	bool renews;                 /* the pool is moving to other seats */
	uint32_t target_nr;
	uint32_t member_nr;
	uint32_t active_nr;
	struct map_rank *ranks; /* by rank */
	uint32_t rank_nr;

	uint32_t *run_of_id; /* index into runs[], or MAP_NO_RUN; id_nr entries */
	uint32_t id_nr;
	uint32_t *run_of_slot; /* likewise; slot_nr entries */
	uint32_t slot_nr;
	uint32_t *ids; /* ascending; target_nr entries */
	uint32_t slot_bits;
	uint8_t sbox[256]; /* a fixed random permutation of the lowest min(slot_bits, 8) bits */

	struct map_domain *doms[MAP_LVL_NR];
	uint32_t *dom_runs[MAP_LVL_NR]; /* storage of doms[].runs */
	uint32_t dom_nr[MAP_LVL_NR];    /* all domains, also those without a member */
	uint32_t member_dom_nr[MAP_LVL_NR];
	uint32_t usable_dom_nr[MAP_LVL_NR];
	struct rings *rings[MAP_LVL_NR]; /* ring.h */
	bool by_racks;                   /* version 3 of placement */
	bool rows_by_node; /* the tables of both levels order ranks by their nodes' keys */
	uint32_t *rack_member_nr;
};

/* Give the runs their seats and slots, and the domains their keys. */
void map_seats_apply(struct pool_map *map, struct map_seats seats);
/* pool_map_gaps_of() for the members that a group had just before this departure. */
void map_gaps_at(const struct pool_map *map, uint32_t out_seq, const uint32_t *ids, uint32_t nr,
		 uint32_t tolerated, uint32_t *ret_gaps);
const struct map_target *map_gap_find(const struct pool_map *map, uint32_t id, uint32_t gap);

/* The run of a target that exists. */
static inline const struct map_run *
map_run_of(const struct pool_map *map, uint32_t id)
{
	return &map->runs[map->run_of_id[id]];
}

static inline uint32_t
map_slot_of(const struct pool_map *map, uint32_t id)
{
	return map_run_of(map, id)->slot + id - map_run_of(map, id)->first.id;
}

static inline bool
map_target_active(const struct map_target *t)
{
	return (t->state == TGT_ST_UPIN || t->state == TGT_ST_DRAIN) && t->role == TGT_ROLE_IN;
}

#endif
