/*
 * Builds the rings (ring.h) when a pool map is created: one for the pool's first targets, and one
 * more for each extension. A ring depends only on the seats and fault domains of the targets up to
 * its extension, so no later map changes it.
 *
 * All rings share one list of domains, sorted by the size with which each entered the pool and then
 * by its first slot. A pool of equal servers therefore needs two arcs for each extension. Version 3
 * sorts them by their racks first, and no arc reaches over two racks.
 */
#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "cluster/map/rows.h"
#include "proto/feature.h"

struct domain {
	uint32_t number; /* the domain's number in the map */
	uint32_t rack;
	uint32_t first_slot, first_ring, first_size;
	uint32_t span_nr, end_id;
	/* Its number of targets in the ring that is being made, and in the ring before that. */
	uint32_t size, old_size;
};

struct builder {
	const struct pool_map *map;
	enum map_level lvl;
	struct rings *rings;
	struct domain *doms;
	uint32_t dom_nr;
	uint32_t *sorted_idx; /* by a domain's number, its index in doms */
	uint32_t span_nr, arc_room, shard_max;
};

bool
ring_ends_at(const struct pool_map *map, uint32_t r)
{
	return r + 1 == map->run_nr || map->runs[r].seat.in_ver != map->runs[r + 1].seat.in_ver;
}

static bool
has_departed(const struct map_run *run)
{
	return run->first.role != TGT_ROLE_IN && run->first.role != TGT_ROLE_NEW;
}

static bool
begins_span(const struct domain *d, const struct map_run *run)
{
	return d->span_nr == 0 || d->end_id != run->first.id;
}

static int
domain_cmp(const void *left, const void *right)
{
	const struct domain *a = left, *b = right;

	if (a->rack != b->rack)
		return a->rack < b->rack ? -1 : 1;
	if (a->first_size != b->first_size)
		return a->first_size < b->first_size ? -1 : 1;
	return (a->first_slot > b->first_slot) - (a->first_slot < b->first_slot);
}

/* Sort the domains into the order of the rings. This also counts the rings, the spans and the runs
 * that have left. */
static void
domains_sort(struct builder *b)
{
	for (uint32_t i = 0; i < b->dom_nr; i++)
		b->doms[i].number = i;
	for (uint32_t r = 0; r < b->map->run_nr; r++) {
		const struct map_run *run = &b->map->runs[r];
		struct domain *d = &b->doms[run->dom[b->lvl]];

		if (d->span_nr == 0) {
			d->rack = run->rack;
			d->first_slot = run->slot;
			d->first_ring = b->rings->nr;
		}
		if (d->first_ring == b->rings->nr)
			d->first_size += run->nr;
		d->span_nr += begins_span(d, run);
		d->end_id = run->first.id + run->nr;
		b->rings->nr += ring_ends_at(b->map, r);
		b->rings->departed_nr += has_departed(run);
	}
	qsort(b->doms, b->dom_nr, sizeof(*b->doms), domain_cmp);
	for (uint32_t i = 0; i < b->dom_nr; i++) {
		b->sorted_idx[b->doms[i].number] = i;
		b->rings->first_span[i] = b->span_nr;
		b->span_nr += b->doms[i].span_nr;
		b->doms[i].span_nr = 0;
	}
}

static void
run_add(struct builder *b, const struct map_run *run)
{
	const uint32_t idx = b->sorted_idx[run->dom[b->lvl]];
	struct ring_span *spans = &b->rings->spans[b->rings->first_span[idx]];
	struct domain *d = &b->doms[idx];

	if (begins_span(d, run))
		spans[d->span_nr++].first_id = run->first.id;
	spans[d->span_nr - 1].nr += run->nr;
	d->end_id = run->first.id + run->nr;
	d->size += run->nr;
	b->shard_max = MAX(b->shard_max, run->seat.shard_max);
}

/* Add the arcs of the domains that have grown in this ring, or those of the others. Version 3
 * counts all as grown. */
static int
arcs_add(struct builder *b, bool grown)
{
	struct rings *t = b->rings;

	for (uint32_t i = 0; i < b->dom_nr; i++) {
		const struct domain *d = &b->doms[i];
		uint64_t factor;

		if (d->size == 0 || (d->size > d->old_size || b->map->by_racks) != grown)
			continue;
		if (i > 0 && d->first_size == d[-1].first_size && d->size == d[-1].size &&
		    d->old_size == d[-1].old_size && d->rack == d[-1].rack) {
			t->arcs[t->arc_nr - 1].dom_nr++;
			continue;
		}
		if (t->arc_nr == b->arc_room) {
			struct ring_arc *more;

			b->arc_room = 2 * b->arc_room + 1;
			more = mem_realloc(t->arcs, b->arc_room, sizeof(*more));
			if (more == NULL)
				return -DER_NOMEM;
			t->arcs = more;
		}
		factor = b->map->by_racks ? hash_u64(d->first_slot) | 1 : 1;
		t->arcs[t->arc_nr++] = (struct ring_arc){.key_factor = factor,
							 .first_dom = i,
							 .dom_nr = 1,
							 .size = d->size,
							 .old_size = d->old_size,
							 .rack = d->rack};
	}
	return 0;
}

static int
ring_end(struct builder *b, struct ring *ring)
{
	int rc;

	ring->first_arc = b->rings->arc_nr;
	rc = arcs_add(b, true);
	ring->grown_nr = b->rings->arc_nr - ring->first_arc;
	if (rc == 0)
		rc = arcs_add(b, false);
	ring->arc_nr = b->rings->arc_nr - ring->first_arc;
	for (struct domain *d = b->doms; d < b->doms + b->dom_nr; d++) {
		ring->target_nr += d->size;
		ring->dom_nr += d->size > 0;
		ring->largest_dom = MAX(ring->largest_dom, d->size);
		d->old_size = d->size;
	}
	ring->shard_max = MAX(ring->target_nr, b->shard_max);
	return rc;
}

/* Return whether the run's rank has another size than the first rank. Maps from before level 7
 * ignore that. Records of losses still contain such maps, which must keep their placement. */
static bool
differs_in_size(const struct pool_map *map, const struct map_run *run)
{
	return (map->features & FEAT_LEVEL_7) != 0 &&
	       map->ranks[run->dom[MAP_LVL_RANK]].target_nr !=
		   map->ranks[map->runs->dom[MAP_LVL_RANK]].target_nr;
}

static void
unequal_find(const struct pool_map *map, struct rings *t)
{
	for (uint32_t r = 0; r < map->run_nr && !differs_in_size(map, &map->runs[r]); r++) {
		if (ring_ends_at(map, r)) {
			t->unequal++;
			t->unequal_slot = map->runs[r].slot + map->runs[r].nr;
		}
	}
}

static int
rings_fill(struct builder *b)
{
	struct rings *t = b->rings;
	uint32_t ring_nr = 0, departed_nr = 0;
	int rc = 0;

	t->v = mem_calloc(t->nr, sizeof(*t->v));
	t->spans = mem_calloc(b->span_nr, sizeof(*t->spans));
	t->departed = mem_calloc(t->departed_nr + 1, sizeof(*t->departed));
	if (t->v == NULL || t->spans == NULL || t->departed == NULL)
		return -DER_NOMEM;
	for (uint32_t r = 0; rc == 0 && r < b->map->run_nr; r++) {
		run_add(b, &b->map->runs[r]);
		if (has_departed(&b->map->runs[r]))
			t->departed[departed_nr++] = r;
		if (b->map->runs[r].first.role != TGT_ROLE_NEW) {
			t->v[ring_nr].has_entered = true;
			t->entered = ring_nr;
		}
		if (ring_ends_at(b->map, r))
			rc = ring_end(b, &t->v[ring_nr++]);
	}
	if (rc != 0 || !b->map->by_racks)
		return rc;
	return rack_plans_create(t) ?: rows_create(b->map, b->lvl, &t->rows);
}

static int
level_create(struct pool_map *map, enum map_level lvl)
{
	struct builder b = {.map = map, .lvl = lvl, .dom_nr = map->dom_nr[lvl]};
	int rc = -DER_NOMEM;

	b.rings = map->rings[lvl] = mem_new(struct rings);
	if (b.rings == NULL)
		return -DER_NOMEM;
	b.rings->first_span = mem_calloc(b.dom_nr, sizeof(uint32_t));
	b.doms = mem_calloc(b.dom_nr, sizeof(*b.doms));
	b.sorted_idx = mem_calloc(b.dom_nr, sizeof(uint32_t));
	if (b.rings->first_span != NULL && b.doms != NULL && b.sorted_idx != NULL) {
		domains_sort(&b);
		unequal_find(map, b.rings);
		rc = rings_fill(&b);
	}
	free(b.doms);
	free(b.sorted_idx);
	return rc;
}

/* With one rank on each node, both levels have the same rings. */
int
rings_create(struct pool_map *map)
{
	int rc = level_create(map, MAP_LVL_NODE);

	if (rc == 0 &&
	    (map->dom_nr[MAP_LVL_RANK] != map->dom_nr[MAP_LVL_NODE] || !map->rows_by_node))
		return level_create(map, MAP_LVL_RANK);
	map->rings[MAP_LVL_RANK] = map->rings[MAP_LVL_NODE];
	return rc;
}

static void
level_destroy(struct rings *t)
{
	if (t == NULL)
		return;
	free(t->v);
	free(t->arcs);
	free(t->first_span);
	free(t->spans);
	free(t->departed);
	free(t->plans);
	free(t->windows);
	rows_destroy(t->rows);
	free(t);
}

void
rings_destroy(struct pool_map *map)
{
	if (map->rings[MAP_LVL_RANK] != map->rings[MAP_LVL_NODE])
		level_destroy(map->rings[MAP_LVL_RANK]);
	level_destroy(map->rings[MAP_LVL_NODE]);
}
