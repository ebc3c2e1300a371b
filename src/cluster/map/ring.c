/*
 * Version 2 of placement: systematic sampling on a ring of targets.
 *
 * The ring lists N targets, domain after domain, in an order that depends on the object. For groups
 * of g members, the stride is N / g. A group takes the target at some offset below the stride, and
 * those at each further stride. Groups have different offsets, so they share no target. No domain
 * is longer than the stride, so no group meets one twice. The ring is rotated for each object, so
 * all targets are equally likely.
 *
 * A domain that would be longer lists only so many of its targets, which shortens the stride too.
 * If an object then has more groups than offsets, the further ones make another lap.
 *
 * Extensions. An object starts on the oldest ring that is large enough for it. In each later ring,
 * a group keeps only those targets of its sample that the extension has added. Each of them
 * replaces one member. So shards move only to new targets, and no target gets two.
 *
 * Departures. The offsets that no group has give spare targets. Lost targets with neighbouring ids,
 * such as those of one server, try different spares.
 */
#include "cluster/map/ring.h"

#include <string.h>
#include <sys/param.h>

#include "base/hash.h"

enum { SHUFFLE_ROUNDS = 3, KEY_BITS = 21, SPARE_ATTEMPTS = 8, TOGETHER_NR = 2 };

/* One group on one ring. */
struct sample {
	const struct rings *rings;
	const struct ring_arc *arcs;
	uint64_t key;
	uint32_t stride, length;
	uint32_t start, lap;
	uint32_t first_member; /* that gets the target at start, so that parity is everywhere */
};

/* A target of a sample. */
struct point {
	uint32_t id;
	bool added; /* by the ring's extension */
	bool has_old_domain;
};

static inline uint32_t
scale(uint32_t hash, uint32_t nr)
{
	return (uint32_t)((uint64_t)hash * nr >> 32);
}

/* A permutation of the numbers below nr: one of the next power of two, with cycle walking. */
static inline uint32_t
shuffle(uint32_t x, uint32_t nr, uint64_t key)
{
	const uint32_t bits = 32 - (uint32_t)__builtin_clz((nr - 1) | 1), mask = (1u << bits) - 1;

	if (nr == 1)
		return 0;
	do {
		for (int r = 0; r < SHUFFLE_ROUNDS; r++) {
			const uint32_t k = (uint32_t)(key >> r * KEY_BITS);

			x = (x * (k >> KEY_BITS / 2 | 1) + k) & mask;
			x ^= x >> (bits + 1) / 2;
		}
	} while (x >= nr);
	return x;
}

static inline enum map_level
level_of(const struct ring_object *obj)
{
	return obj->shape->rank_level ? MAP_LVL_RANK : MAP_LVL_NODE;
}

static inline bool
is_member(const struct ring_object *obj, uint32_t id)
{
	return map_run_of(obj->map, id)->first.role != TGT_ROLE_NEW;
}

/* The number of rings if none is large enough, as in a map that is older than the object. */
static uint32_t
first_ring(const struct rings *t, const struct oclass_shape *shape)
{
	uint32_t r = 0;

	while (r < t->nr && (t->v[r].dom_nr < shape->group_size ||
			     t->v[r].target_nr < shape->group_nr * shape->group_size))
		r++;
	return r;
}

/* Each domain that is longer than the stride has one member, and the others share the rest. */
static void
stride_shorten(struct sample *s, const struct ring *ring, uint32_t group_size)
{
	for (;;) {
		uint32_t long_nr = 0, rest = 0;

		for (const struct ring_arc *a = s->arcs; a < s->arcs + ring->arc_nr; a++) {
			if (a->size >= s->stride)
				long_nr += a->dom_nr;
			else
				rest += a->dom_nr * a->size;
		}
		s->length = long_nr * s->stride + rest;
		if (long_nr >= group_size || s->length >= group_size * s->stride)
			return;
		s->stride = rest / (group_size - long_nr);
	}
}

static inline struct sample
sample_of(const struct ring_object *obj, uint32_t ring_idx, uint32_t group)
{
	const struct rings *t = obj->map->rings[level_of(obj)];
	const struct ring *ring = &t->v[ring_idx];
	struct sample s = {.rings = t,
			   .arcs = &t->arcs[ring->first_arc],
			   .key = hash_u64(obj->seed - ring_idx - 1),
			   .stride = ring->target_nr / obj->shape->group_size,
			   .length = ring->target_nr};
	const uint64_t rotation = hash_u64(s.key);

	if (ring->largest_dom > s.stride)
		stride_shorten(&s, ring, obj->shape->group_size);
	/* NOLINTNEXTLINE(clang-analyzer-core.DivideZero): a ring has enough domains */
	s.lap = group / s.stride;
	s.start = shuffle(group % s.stride, s.stride, ~s.key) + scale((uint32_t)rotation, s.length);
	s.first_member = ((uint32_t)(rotation >> 32) + group) % obj->shape->group_size;
	return s;
}

/* The sample's target number i. Its id is MAP_NO_TARGET if it lies beyond the first arc_nr arcs. */
static inline struct point
point_at(const struct sample *s, uint32_t i, uint32_t arc_nr)
{
	/* NOLINTNEXTLINE(clang-analyzer-core.DivideZero): no ring is empty */
	uint32_t pos = (s->start + i * s->stride) % s->length;

	for (const struct ring_arc *a = s->arcs; a < s->arcs + arc_nr; a++) {
		const uint32_t listed = MIN(a->size, s->stride);
		const struct ring_span *span;
		struct point p;
		uint32_t dom, idx;

		if (pos >= listed * a->dom_nr) {
			pos -= listed * a->dom_nr;
			continue;
		}
		dom = shuffle(pos / listed, a->dom_nr, s->key);
		idx = scale((uint32_t)hash_u64(s->key + dom + 1), a->size);
		idx = (idx + pos % listed + s->lap * s->stride) % a->size;
		p = (struct point){.added = idx >= a->old_size, .has_old_domain = a->old_size > 0};
		span = &s->rings->spans[s->rings->first_span[a->first_dom + dom]];
		for (; idx >= span->nr; span++)
			idx -= span->nr;
		p.id = span->first_id + idx;
		return p;
	}
	return (struct point){.id = MAP_NO_TARGET};
}

/* The group size if no member is in the target's domain. */
static uint32_t
member_beside(const struct ring_object *obj, const uint32_t *ids, uint32_t id)
{
	const enum map_level lvl = level_of(obj);
	const uint32_t dom = map_run_of(obj->map, id)->dom[lvl];
	uint32_t m = 0;

	while (m < obj->shape->group_size &&
	       (ids[m] == MAP_NO_TARGET || map_run_of(obj->map, ids[m])->dom[lvl] != dom))
		m++;
	return m;
}

/* An added target replaces the member in its own domain, or else any that is not replaced yet. */
static void
extension_apply(const struct ring_object *obj, uint32_t ring_idx, uint32_t group, uint32_t *ids)
{
	const struct sample s = sample_of(obj, ring_idx, group);
	const uint32_t size = obj->shape->group_size;
	uint32_t others[PLACE_SHARD_MAX], other_nr = 0;
	bool replaced[PLACE_SHARD_MAX] = {false};

	for (uint32_t i = 0; i < size; i++) {
		const struct point p = point_at(&s, i, s.rings->v[ring_idx].grown_nr);
		uint32_t m;

		if (!p.added || !is_member(obj, p.id))
			continue;
		m = p.has_old_domain ? member_beside(obj, ids, p.id) : size;
		if (m == size) {
			others[other_nr++] = p.id;
		} else {
			ids[m] = p.id;
			replaced[m] = true;
		}
	}
	for (uint32_t m = s.first_member; other_nr > 0; m = (m + 1) % size)
		if (!replaced[m])
			ids[m] = others[--other_nr];
}

/* Version 1 has no repeats in an object with one group, or with one member in each. */
bool
ring_places(daos_obj_id_t oid, const struct oclass_shape *shape)
{
	return shape->group_nr > 1 && shape->group_size > 1 &&
	       (!shape->version_1 || (oid.hi & OID_FMT_PLACEMENT_MARK) != 0);
}

void
ring_group(struct ring_object obj, uint32_t group, uint32_t *ret_ids)
{
	const struct rings *t = obj.map->rings[level_of(&obj)];
	const uint32_t first = first_ring(t, obj.shape), size = obj.shape->group_size;
	struct sample s;

	if (first == t->nr) {
		memset(ret_ids, 0xff, size * sizeof(*ret_ids));
		return;
	}
	s = sample_of(&obj, first, group);
	for (uint32_t i = 0; i < size; i++) {
		const uint32_t id = point_at(&s, i, t->v[first].arc_nr).id;

		ret_ids[(s.first_member + i) % size] = is_member(&obj, id) ? id : MAP_NO_TARGET;
	}
	for (uint32_t r = first + 1; r < t->nr; r++)
		extension_apply(&obj, r, group, ret_ids);
}

/* Would the shards of so many targets pile up on the spares? Two servers that leave together
 * count as one, so that a further failure does not move what a rebuild has already copied. */
static bool
spares_crowded(const struct pool_map *map, const struct rings *t, uint32_t seq, uint32_t most,
	       uint32_t step)
{
	uint32_t before_nr = 0, now_nr = 0;

	for (uint32_t i = 0; i < t->departed_nr; i++) {
		const struct map_run *run = &map->runs[t->departed[i]];

		before_nr += run->first.out_seq < seq ? run->nr : 0;
		now_nr += run->first.out_seq == seq ? run->nr : 0;
	}
	for (uint32_t i = 0; i < map->rule_nr; i++)
		if (map->rules[i].kind == RULE_PART && map->rules[i].out_seq == seq)
			now_nr += map->rules[i].nr;
	return before_nr >= most || now_nr > MAX(most, TOGETHER_NR * step);
}

uint32_t
ring_spare(struct ring_object obj, uint32_t lost_id, uint32_t seq, uint32_t attempt)
{
	const struct rings *t = obj.map->rings[level_of(&obj)];
	const uint32_t first = first_ring(t, obj.shape), size = obj.shape->group_size;
	uint32_t stride, spare_nr, step, spare;

	stride = first < t->nr ? sample_of(&obj, first, 0).stride : 0;
	if (stride <= obj.shape->group_nr)
		return MAP_NO_TARGET;
	spare_nr = (stride - obj.shape->group_nr) * size;
	step = MIN(t->v[first].largest_dom, spare_nr);
	if (attempt >= MIN(spare_nr / step, SPARE_ATTEMPTS) ||
	    spares_crowded(obj.map, t, seq, MAX(step, spare_nr / 2), step))
		return MAP_NO_TARGET;
	spare = (lost_id + attempt * step + scale((uint32_t)obj.seed, spare_nr)) % spare_nr;
	spare = shuffle(spare, spare_nr, obj.seed);
	for (uint32_t r = t->nr; r-- > first;) {
		const struct sample s = sample_of(&obj, r, obj.shape->group_nr + spare / size);
		const struct point p =
		    point_at(&s, spare % size, r == first ? t->v[r].arc_nr : t->v[r].grown_nr);

		if ((p.added || r == first) && is_member(&obj, p.id))
			return p.id;
	}
	return MAP_NO_TARGET;
}

uint32_t
ring_neighbour(struct ring_object obj, uint32_t lost_id, uint32_t found_id)
{
	const struct map_run *run = map_run_of(obj.map, found_id);
	const struct map_rank *rank = &obj.map->ranks[run->dom[MAP_LVL_RANK]];
	const uint64_t rotation = hash_combine(obj.seed, map_run_of(obj.map, lost_id)->first.rank);
	const uint32_t index =
	    (lost_id + scale((uint32_t)rotation, rank->target_nr)) % rank->target_nr;
	const struct map_target t =
	    pool_map_target_find(obj.map, run->first.id - run->first.index + index);

	return t.id != MAP_NO_TARGET && t.rank == rank->rank && t.role != TGT_ROLE_NEW ? t.id
										       : found_id;
}
