/*
 * The data structures of versions 2 and 3 of placement, which give the shards of one object
 * different targets. A ring lists the pool's targets, one fault domain after the other, and a group
 * takes targets from it at equal distances (the stride). The map has one ring for the pool's
 * creation and one for each extension. ring_table.c builds the rings, racks.c adds the limits for
 * racks, and ring.c samples them.
 */
#ifndef CLUSTER_MAP_RING_H
#define CLUSTER_MAP_RING_H

#include "cluster/map/map_internal.h"
#include "cluster/map/racks.h"

/* Targets of one fault domain with consecutive ids. */
struct ring_span {
	uint32_t first_id, nr;
};

/* Consecutive fault domains of a ring that have the same number of targets, and also had the same
 * number in the previous ring. */
struct ring_arc {
	uint32_t first_dom, dom_nr;
	uint32_t size, old_size; /* targets of each domain, now and in the previous ring */
	uint32_t rack;
	/* Varies the hash by arc, so that equal racks do not always pair the same servers. It is 1
	 * in version 2. */
	uint64_t key_factor;
};

/* All targets that the pool had after its creation or after one extension, whatever their role. */
struct ring {
	uint32_t first_arc, arc_nr;
	uint32_t grown_nr; /* this many arcs at its beginning have new targets */
	uint32_t target_nr, dom_nr, largest_dom;
	uint32_t shard_max; /* the largest object that may start on it */
	uint32_t rack_nr;   /* 0 in version 2 */
	bool has_entered;   /* its extension has ended */
};

/* The section of a ring that one rack takes, up to the start of the next window. */
struct rack_window {
	uint32_t start;
	uint32_t length; /* the length that the rack would have without a limit */
	uint32_t first_arc;
};

enum { RACK_SECTOR_NR = 256 };

/* One ring of version 3, for one size of groups. */
struct rack_plan {
	uint32_t limit; /* the most members in one rack */
	uint32_t stride, length;
	uint32_t usable_pct;
	uint64_t racks_per_target;         /* on average, in units of 2^-32 */
	uint64_t sectors_per_target;       /* likewise */
	bool may_be_added[RACK_SECTOR_NR]; /* false: that sector has no new target */
	struct rack_window *windows;       /* one for each rack, and one for the end */
};

/* The rings of a map at one level of fault domains, oldest first. */
struct rings {
	struct ring *v;
	uint32_t nr, arc_nr;
	struct ring_arc *arcs;
	uint32_t *first_span; /* of each domain */
	struct ring_span *spans;
	uint32_t *departed; /* the runs of targets that have left the layout */
	uint32_t departed_nr;
	uint32_t entered; /* the last ring whose extension has ended */
	/* The first ring whose ranks differ in size, and its first new slot. If there is none, they
	 * are nr and the end of the slots. */
	uint32_t unequal, unequal_slot;
	struct rack_plan *plans; /* NULL in version 2 */
	struct rack_window *windows;
	struct rows *rows; /* rows.h; NULL in version 2 */
};

#define DRAW_FACTOR 0x5851f42d4c957f2dull /* of a linear congruential generator */

/* Turn a hash into a number below nr. */
static inline uint32_t
ring_scale(uint32_t hash, uint32_t nr)
{
	return (uint32_t)((uint64_t)hash * nr >> 32);
}

/* --- racks.c --- */

int rack_plans_create(struct rings *t);
/* Return whether the rack has lost more than half of its targets in the departures up to seq. */
bool rack_is_depleted(const struct pool_map *map, uint32_t rack, uint32_t seq);

static inline uint32_t
rack_sector_of(const struct rack_plan *plan, uint32_t pos)
{
	return (uint32_t)(pos * plan->sectors_per_target >> 32);
}

/* Return the ring's plan for groups of this size, or NULL if racks set no limit for them. */
static inline const struct rack_plan *
rack_plan_of(const struct rings *t, uint32_t ring_idx, uint32_t group_size)
{
	if (t->plans == NULL || group_size < 2 || group_size > RACK_GROUP_MAX ||
	    group_size > t->v[ring_idx].dom_nr)
		return NULL;
	return &t->plans[ring_idx * (RACK_GROUP_MAX + 1) + group_size];
}

/* --- ring_table.c --- */

/* Set map->rings. Call rings_destroy() also after an error. */
int rings_create(struct pool_map *map);
void rings_destroy(struct pool_map *map);
/* Is run number r the last one of its ring? */
bool ring_ends_at(const struct pool_map *map, uint32_t r);

/* --- ring.c --- */

/* Return whether the object is placed by the ring, in a pool that ignores racks. */
bool ring_places(daos_obj_id_t oid, const struct oclass_shape *shape);

struct ring_object {
	const struct pool_map *map;
	const struct oclass_shape *shape;
	uint64_t seed;
};

/* Compute the group's targets before any departure. A member whose target is NEW gets
 * MAP_NO_TARGET. */
void ring_group(struct ring_object obj, uint32_t group, uint32_t *ret_ids);
/* For an object with one group, which version 1 places by a walk (place.c): return the first
 * slot that is sampled from the rings instead, because the ranks differ in size from there on. */
uint32_t ring_sampled_from(struct ring_object obj);
/* Let the targets from that slot on replace their share of the members that the walk has found. */
void ring_extend(struct ring_object obj, uint32_t *ids);
/* Return a target that ring_group() gives to no group, for the shard that lost_slot gives up in the
 * departure seq. Callers count the attempt from 0. MAP_NO_TARGET: there is no further one. */
uint32_t ring_spare(struct ring_object obj, uint32_t lost_slot, uint32_t seq, uint32_t attempt);
/* Choose a replacement in the rank of found_id, when ring_spare() has none. Each target of a lost
 * rank gets a different one, which spreads the load. */
uint32_t ring_neighbour(struct ring_object obj, uint32_t lost_id, uint32_t found_id);

#endif
