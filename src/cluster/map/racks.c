/*
 * Decides, for version 3 of placement, how many members of a group one rack may get (README.md).
 *
 * A ring (ring.c) lists the targets rack after rack. A group takes targets from it at a fixed
 * distance, the stride. The part of the ring that one rack gets is its window. It is at most
 * `limit` strides long, so no group has more members there. A larger rack lists only some of its
 * targets for each object. That shortens the ring, and with it the stride. When a map is created,
 * the first half of this file computes a plan for each ring and size of groups, with the limit, the
 * stride and the windows.
 *
 * The second half answers the queries of racks.h. Mostly they ask whether the limit is still met
 * after targets have left and their shards have been rebuilt elsewhere.
 */
#include "cluster/map/racks.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/coding/ec.h"
#include "base/mem.h"
#include "cluster/map/interim.h"
#include "cluster/map/ring.h"
#include "proto/feature.h"

enum { CLASS_PARITY_MAX = 3 };

/* --- plans --- */

/* Set the windows for this stride and limit, and return the length of the ring. */
static uint32_t
windows_fill(const struct rings *t, const struct ring *ring, struct rack_plan *plan)
{
	const struct ring_arc *a = &t->arcs[ring->first_arc], *end = a + ring->arc_nr;
	struct rack_window *w = plan->windows;

	for (w->start = 0; a < end; w++) {
		w->first_arc = (uint32_t)(a - &t->arcs[ring->first_arc]);
		w->length = 0;
		for (const uint32_t rack = a->rack; a < end && a->rack == rack; a++)
			w->length += a->dom_nr * MIN(a->size, plan->stride);
		w[1].start = w->start + MIN(w->length, plan->limit * plan->stride);
	}
	return w->start;
}

/* Return the longest stride with which a group still fits on the ring under this limit, or 0. */
static uint32_t
stride_find(const struct rings *t, const struct ring *ring, struct rack_plan *plan,
	    uint32_t group_size, uint32_t limit)
{
	uint32_t fits = 0, too_long = ring->target_nr / group_size + 1;

	plan->limit = limit;
	for (plan->stride = too_long - 1; plan->stride > fits;
	     plan->stride = (fits + too_long) / 2) {
		if (windows_fill(t, ring, plan) >= group_size * plan->stride)
			fits = plan->stride;
		else
			too_long = plan->stride;
	}
	return fits;
}

static void
added_sectors_set(struct rack_plan *plan, uint32_t from, uint32_t to)
{
	for (uint32_t i = rack_sector_of(plan, from); i <= rack_sector_of(plan, to - 1); i++)
		plan->may_be_added[i] = true;
}

/* Flag the sectors of the ring that may have a target of this extension, so that placement can skip
 * the others. A rack that is listed whole has its arcs at fixed positions. In any other rack, a new
 * target can be anywhere in the window. */
static void
added_find(const struct rings *t, const struct ring *ring, struct rack_plan *plan)
{
	const struct rack_window *w = plan->windows;
	uint32_t pos = 0;

	plan->sectors_per_target = ((uint64_t)RACK_SECTOR_NR << 32) / plan->length;
	for (uint32_t i = 0; i < ring->arc_nr; i++) {
		const struct ring_arc *a = &t->arcs[ring->first_arc + i];
		const uint32_t length = a->dom_nr * MIN(a->size, plan->stride);

		if (i > 0 && a->rack != a[-1].rack)
			pos = (++w)->start;
		if (a->size > a->old_size) {
			const bool whole = w[1].start - w->start == w->length;

			added_sectors_set(plan, whole ? pos : w->start,
					  whole ? pos + length : w[1].start);
		}
		pos += length;
	}
}

/* Return the share of all members that the fullest target gets, with the windows of that stride. */
static double
largest_share(const struct rings *t, const struct ring *ring, struct rack_plan *plan,
	      uint32_t stride)
{
	const struct rack_window *w = plan->windows;
	double most = 0;

	plan->stride = stride;
	plan->length = windows_fill(t, ring, plan);
	for (uint32_t i = 0; i < ring->arc_nr; i++) {
		const struct ring_arc *a = &t->arcs[ring->first_arc + i];

		w += i > 0 && a->rack != a[-1].rack;
		most = MAX(most, (double)(w[1].start - w->start) / w->length *
				     MIN(a->size, stride) / a->size);
	}
	return most / plan->length;
}

/* Choose the lowest limit that costs at most half of the usable space. */
static void
plan_make(const struct rings *t, const struct ring *ring, struct rack_plan *plan,
	  uint32_t group_size)
{
	const uint32_t free_stride = stride_find(t, ring, plan, group_size, group_size);
	const double free_share = largest_share(t, ring, plan, free_stride);
	uint32_t limit = (group_size + ring->rack_nr - 1) / ring->rack_nr, stride;

	while (2 * (stride = stride_find(t, ring, plan, group_size, limit)) < free_stride)
		limit++;
	plan->usable_pct =
	    (uint32_t)(100 * free_share / largest_share(t, ring, plan, stride) + 0.5);
	plan->usable_pct = MIN(plan->usable_pct, 100);
	added_find(t, ring, plan);
	plan->racks_per_target = ((uint64_t)ring->rack_nr << 32) / plan->length;
}

int
rack_plans_create(struct rings *t)
{
	size_t window_nr = 0;

	for (struct ring *ring = t->v; ring < t->v + t->nr; ring++) {
		const struct ring_arc *arcs = &t->arcs[ring->first_arc];

		for (uint32_t i = 0; i < ring->arc_nr; i++)
			ring->rack_nr += i == 0 || arcs[i].rack != arcs[i - 1].rack;
		window_nr += (size_t)(ring->rack_nr + 1) * RACK_GROUP_MAX;
	}
	t->plans = mem_calloc((size_t)t->nr * (RACK_GROUP_MAX + 1), sizeof(*t->plans));
	t->windows = mem_calloc(window_nr, sizeof(*t->windows));
	if (t->plans == NULL || t->windows == NULL)
		return -DER_NOMEM;
	window_nr = 0;
	for (uint32_t r = 0; r < t->nr; r++) {
		for (uint32_t size = 2; size <= MIN(RACK_GROUP_MAX, t->v[r].dom_nr); size++) {
			struct rack_plan *plan = &t->plans[r * (RACK_GROUP_MAX + 1) + size];

			plan->windows = &t->windows[window_nr];
			window_nr += t->v[r].rack_nr + 1;
			plan_make(t, &t->v[r], plan, size);
		}
	}
	return 0;
}

/* --- queries --- */

static const struct rings *
rings_of(const struct pool_map *map, bool rank_level)
{
	return map->rings[rank_level ? MAP_LVL_RANK : MAP_LVL_NODE];
}

uint32_t
pool_map_rack_nr(const struct pool_map *map)
{
	const struct rings *t = rings_of(map, false);

	return t->v[t->entered].rack_nr;
}

uint32_t
pool_map_rack_limit(const struct pool_map *map, uint32_t group_size, bool rank_level)
{
	const struct rings *t = rings_of(map, rank_level);
	const struct rack_plan *plan = rack_plan_of(t, t->entered, group_size);

	return plan != NULL ? plan->limit : group_size;
}

uint32_t
pool_map_rack_usable_pct(const struct pool_map *map, uint32_t group_size, bool rank_level)
{
	const struct rings *t = rings_of(map, rank_level);
	const struct rack_plan *plan = rack_plan_of(t, t->entered, group_size);

	return plan != NULL ? plan->usable_pct : 100;
}

bool
rack_is_depleted(const struct pool_map *map, uint32_t rack, uint32_t seq)
{
	const struct rings *t = rings_of(map, false);
	uint32_t left_nr = 0;

	for (uint32_t i = 0; i < t->departed_nr; i++) {
		const struct map_run *run = &map->runs[t->departed[i]];

		left_nr += run->rack == rack && run->first.out_seq <= seq ? run->nr : 0;
	}
	for (const struct map_rule *rule = map->rules; rule < map->rules + map->rule_nr; rule++)
		if (rule->kind == RULE_BATCH && rule->out_seq == seq && rule->id < map->id_nr &&
		    map->run_of_id[rule->id] != MAP_NO_RUN &&
		    map_run_of(map, rule->id)->rack == rack)
			left_nr += rule->nr;
	return 2 * left_nr > map->rack_member_nr[rack];
}

static uint32_t
usable_dom_nr(const struct pool_map *map, uint32_t rack, enum map_level lvl)
{
	uint32_t nr = 0;

	for (const struct map_domain *d = map->doms[lvl]; d < map->doms[lvl] + map->dom_nr[lvl];
	     d++)
		nr += d->rack == rack && d->usable;
	return nr;
}

/* Return whether a lost member always finds a replacement in its own rack. */
static bool
rack_has_room(const struct pool_map *map, uint32_t rack, enum map_level lvl, uint32_t limit)
{
	uint32_t dom_nr = 0;

	for (const struct map_domain *d = map->doms[lvl]; d < map->doms[lvl] + map->dom_nr[lvl];
	     d++)
		dom_nr += d->rack == rack && d->run_nr > 0;
	return usable_dom_nr(map, rack, lvl) >= MIN(limit, dom_nr) &&
	       !rack_is_depleted(map, rack, UINT32_MAX);
}

/* Return whether all targets that have left were in this rack. Their replacements then never add to
 * the rack's members. */
static bool
all_have_left_from(const struct pool_map *map, uint32_t rack)
{
	for (const struct map_run *run = map->runs; run < map->runs + map->run_nr; run++) {
		if (run->rack == rack)
			continue;
		if (run->first.role != TGT_ROLE_IN && run->first.role != TGT_ROLE_NEW)
			return false;
		for (const struct map_rule *r = map->rules; r < map->rules + map->rule_nr; r++)
			if (r->kind == RULE_BATCH && r->id < run->first.id + run->nr &&
			    r->id + r->nr > run->first.id)
				return false;
	}
	return true;
}

static bool
rebuild_is_half_done(const struct pool_map *map)
{
	for (const struct map_rule *rule = map->rules; rule < map->rules + map->rule_nr; rule++)
		if (rule->kind == RULE_BATCH || rule->kind == RULE_INTERIM)
			return true;
	return false;
}

static bool
departures_have_room(const struct pool_map *map, bool rank_level, uint32_t limit)
{
	const struct rings *t = rings_of(map, rank_level);

	if (rebuild_is_half_done(map))
		return false;
	for (uint32_t i = 0; i < t->departed_nr; i++)
		if (!rack_has_room(map, map->runs[t->departed[i]].rack,
				   rank_level ? MAP_LVL_RANK : MAP_LVL_NODE, limit))
			return false;
	return true;
}

/* The plans also count a server whose extension was canceled, if later ones have entered. Other
 * servers get its shards. Return whether that stays within the limit, which needs enough servers in
 * the rack, and no higher limit in any later ring. */
static bool
new_servers_have_stand_ins(const struct pool_map *map, uint32_t group_size, bool rank_level,
			   uint32_t limit)
{
	const struct rings *t = rings_of(map, rank_level);
	const enum map_level lvl = rank_level ? MAP_LVL_RANK : MAP_LVL_NODE;
	uint32_t first = t->nr;

	for (uint32_t r = 0, ring = 0; r < map->run_nr && ring <= t->entered;
	     ring += ring_ends_at(map, r++)) {
		if (map->runs[r].first.role != TGT_ROLE_NEW)
			continue;
		first = MIN(first, MAX(ring, 1) - 1);
		if (usable_dom_nr(map, map->runs[r].rack, lvl) < limit)
			return false;
	}
	for (uint32_t ring = first; ring <= t->entered; ring++) {
		const struct rack_plan *plan = rack_plan_of(t, ring, group_size);

		if (plan != NULL && plan->limit > limit)
			return false;
	}
	return true;
}

bool
pool_map_rack_limit_is_met(const struct pool_map *map, uint32_t group_size, bool rank_level,
			   uint32_t target_id)
{
	const uint32_t limit = pool_map_rack_limit(map, group_size, rank_level);

	if (!map->by_racks)
		return false;
	for (; map != NULL; map = map->rest) {
		for (const struct pool_map *layout = map; layout != NULL; layout = layout->before) {
			if (pool_map_rack_limit(layout, group_size, rank_level) > limit ||
			    !new_servers_have_stand_ins(layout, group_size, rank_level, limit))
				return false;
			if (target_id != RACK_ANY &&
			    all_have_left_from(layout, map_run_of(layout, target_id)->rack))
				continue;
			if (!departures_have_room(layout, rank_level, limit))
				return false;
		}
	}
	return true;
}

bool
pool_map_rack_survives(const struct pool_map *map, uint32_t data_nr, uint32_t tolerated,
		       uint32_t down_nr, bool rank_level)
{
	return pool_map_rack_limit(map, data_nr + tolerated, rank_level) + down_nr <= tolerated &&
	       pool_map_rack_limit_is_met(map, data_nr + tolerated, rank_level, RACK_ANY);
}

static bool
was_narrow(const struct rings *t, uint32_t last_ring, uint32_t group_size, uint32_t tolerated)
{
	for (uint32_t r = 0; r <= last_ring; r++) {
		const struct rack_plan *plan = rack_plan_of(t, r, group_size);

		if (t->v[r].has_entered && plan != NULL && plan->limit <= tolerated)
			return true;
	}
	return false;
}

/* Return whether pool_map_rack_wide() must flag this class. That is so if a rack can have more than
 * p members of a group, and the class was never narrow. A class is narrow if no rack has more
 * members than it tolerates. pool_map_rack_narrow_survive() covers a class for as long as the rings
 * show that it once was. */
static bool
needs_flag(const struct pool_map *layout, const struct oclass_shape *shape, uint32_t p)
{
	const struct rings *t = rings_of(layout, shape->rank_level);

	return pool_map_rack_limit(layout, shape->group_size, shape->rank_level) > p &&
	       !was_narrow(t, t->entered, shape->group_size, p);
}

uint8_t
pool_map_rack_wide(const struct pool_map *map, const struct oclass_shape *shape)
{
	const struct pool_map *old = map->renews && map->rest != NULL ? map->rest : map;
	const struct pool_map *next = map->renews && map->goal != NULL ? map->goal : map;
	const struct rings *t = rings_of(old, shape->rank_level);
	const uint32_t size = shape->group_size, p = shape->parity_nr ?: size - 1;

	if (!map->by_racks || size == 1 ||
	    (!needs_flag(map, shape, p) && (old == map || !needs_flag(old, shape, p)) &&
	     (next == map || !needs_flag(next, shape, p))))
		return 0;
	return was_narrow(t, t->entered, size, p) ? RACK_WIDENED : RACK_WIDE;
}

/* If the pool returns to an earlier size, servers were replaced. A class that was narrow only while
 * the old and the new ones overlapped does not count then. */
bool
pool_map_rack_renewal_widens(const struct pool_map *map, bool rank_level)
{
	const struct rings *t = rings_of(map, rank_level), *next = rings_of(map->goal, rank_level);
	const uint32_t dom_nr = next->v[next->entered].dom_nr;
	uint32_t last = 0;

	while (last < t->entered && t->v[last].dom_nr != dom_nr)
		last++;
	for (uint32_t k = 1; k <= EC_DATA_MAX; k *= 2)
		for (uint32_t p = 1; k + p <= dom_nr && (k == 1 || p <= CLASS_PARITY_MAX); p++)
			if (k + p <= RACK_GROUP_MAX && was_narrow(t, last, k + p, p) &&
			    pool_map_rack_limit(map->goal, k + p, rank_level) > p)
				return true;
	return false;
}

/* Return whether a group survives even if it has a member in every domain of the rack, so that the
 * limit does not matter. That is so for large groups of replicas on small racks. */
static bool
survives_any_layout(const struct pool_map *map, uint32_t group_size, uint32_t tolerated,
		    bool rank_level, uint32_t target_id)
{
	const enum map_level lvl = rank_level ? MAP_LVL_RANK : MAP_LVL_NODE;
	const uint32_t vacant_nr = group_size - MIN(group_size, map->usable_dom_nr[lvl]);
	const uint32_t lost = target_id != RACK_ANY ? map_run_of(map, target_id)->rack : RACK_ANY;
	uint32_t last_rack = 0;

	if (map->rest != NULL || map->before != NULL || rebuild_is_half_done(map))
		return false;
	for (uint32_t r = 0; r < map->run_nr; r++)
		last_rack = MAX(last_rack, map->runs[r].rack);
	for (uint32_t rack = 0; rack <= last_rack; rack++)
		if ((lost == RACK_ANY || rack == lost) &&
		    vacant_nr + usable_dom_nr(map, rack, lvl) > tolerated)
			return false;
	return true;
}

bool
pool_map_rack_narrow_survive(const struct pool_map *map, uint32_t tolerated, bool rank_level,
			     uint32_t target_id)
{
	const struct rings *t = rings_of(map, rank_level);

	for (uint32_t data_nr = 1; data_nr <= EC_DATA_MAX; data_nr *= 2) {
		const uint32_t most = data_nr == 1 ? RACK_GROUP_MAX - 1 : CLASS_PARITY_MAX;

		for (uint32_t p = tolerated; p <= most; p++)
			if (was_narrow(t, t->entered, data_nr + p, p) &&
			    (pool_map_rack_limit(map, data_nr + p, rank_level) > p ||
			     !pool_map_rack_limit_is_met(map, data_nr + p, rank_level,
							 target_id)) &&
			    !survives_any_layout(map, data_nr + p, p, rank_level, target_id))
				return false;
	}
	return map->by_racks;
}

uint32_t
pool_map_rack_width(const struct pool_map *map, uint32_t tolerated, bool rank_level)
{
	uint32_t size = tolerated;

	if (pool_map_rack_nr(map) < 3)
		return 0;
	while (size < RACK_GROUP_MAX && pool_map_rack_limit(map, size + 1, rank_level) <= tolerated)
		size++;
	return size > tolerated ? size : 0;
}
