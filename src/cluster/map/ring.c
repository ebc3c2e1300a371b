/*
 * Version 2 of placement: chooses the targets of a redundancy group by systematic sampling on a
 * ring, so that an object uses no target twice and a group no fault domain twice. place.c calls it
 * for each group, mainly of objects with several groups.
 *
 * The ring lists N targets, domain after domain, in an order that depends on the object. For groups
 * of g members, the stride is N / g. A group takes the target at some offset below the stride, and
 * those at each further stride. Groups have different offsets, so they share no target. No domain
 * is longer than the stride, so no group meets one twice. The ring is rotated for each object, so
 * all targets are equally likely.
 *
 * A domain with more targets than the stride lists only that many, which shortens the stride too.
 * If an object then has more groups than offsets, the further ones make another lap.
 *
 * Extensions. An object starts on the oldest ring that is large enough for it. In each later ring,
 * a group keeps only those targets of its sample that the extension has added. Each of them
 * replaces one member. So shards move only to new targets, and no target gets two.
 *
 * Departures. The offsets that no group has give spare targets. Lost targets with neighbouring ids,
 * such as those of one server, try different spares.
 *
 * Version 3 samples a ring that lists the racks one after the other (racks.c). Its objects with one
 * group have a table instead (rows.c).
 */
#include "cluster/map/ring.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"

enum { SHUFFLE_ROUNDS = 3, KEY_BITS = 21, SPARE_ATTEMPTS = 8, TOGETHER_NR = 2 };

/* The targets that one group takes from one ring: one at `start`, and one at each further
 * stride. */
struct sample {
	const struct rings *rings;
	const struct ring_arc *arcs;
	const struct rack_plan *plan; /* the plan for racks (racks.c), or NULL without racks */
	uint64_t key;
	uint32_t stride, length;
	uint32_t start, lap;
	/* The member that gets the target at `start`. It varies between groups, to spread the
	 * parity. */
	uint32_t first_member;
};

/* A target of a sample. */
struct point {
	uint32_t id;
	bool added; /* the ring's extension has added it */
	bool has_old_domain;
};

/* Map x by a keyed permutation of the numbers below nr. It permutes the next power of two, and
 * repeats that until the result is in range (cycle walking). */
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

/* A cheaper permutation. It suffices within a rack, because most members of a group are in
 * different racks. */
static inline uint32_t
rotate(uint32_t x, uint32_t nr, uint64_t key)
{
	x += ring_scale((uint32_t)(key >> 32), nr);
	return x < nr ? x : x - nr;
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

/* Return the oldest ring that is large enough for the object. Return the number of rings if there
 * is none, as in a map that is older than the object. */
static uint32_t
first_ring(const struct rings *t, const struct oclass_shape *shape)
{
	uint32_t r = 0;

	while (r < t->nr && (t->v[r].dom_nr < shape->group_size ||
			     t->v[r].shard_max < shape->group_nr * shape->group_size))
		r++;
	return r;
}

/* Shorten the stride for a ring with large domains. Each domain that is longer than the stride gets
 * exactly one member, and the other domains share the remaining members. */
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

static inline __attribute__((always_inline)) struct sample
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

	s.plan = rack_plan_of(t, ring_idx, obj->shape->group_size);
	if (s.plan != NULL) {
		s.stride = s.plan->stride;
		s.length = s.plan->length;
	} else if (ring->largest_dom > s.stride) {
		stride_shorten(&s, ring, obj->shape->group_size);
	}
	/* NOLINTNEXTLINE(clang-analyzer-core.DivideZero): a ring has enough domains */
	s.lap = group / s.stride;
	s.start =
	    shuffle(group % s.stride, s.stride, ~s.key) + ring_scale((uint32_t)rotation, s.length);
	s.first_member = ((uint32_t)(rotation >> 32) + group) % obj->shape->group_size;
	return s;
}

/* Return the offset in a rack at which its window begins, if the rack is longer than the window.
 * That is the start of a domain, so that no domain lies at both ends of the window. */
static uint32_t
window_offset(const struct sample *s, const struct rack_window *w, uint32_t listed)
{
	const uint32_t drawn =
	    (ring_scale((uint32_t)hash_u64(s->key - w->first_arc - 1), w->length) +
	     s->lap * listed) %
	    w->length;
	uint32_t rest = drawn;

	for (const struct ring_arc *a = s->arcs + w->first_arc;; a++) {
		const uint32_t size = MIN(a->size, s->stride);

		if (rest < size * a->dom_nr)
			return drawn - rest % size;
		rest -= size * a->dom_nr;
	}
}

/* Turn a position on the ring into one within its rack, and return that rack's window. */
static inline const struct rack_window *
window_enter(const struct sample *s, uint32_t *pos)
{
	const struct rack_window *w = &s->plan->windows[*pos * s->plan->racks_per_target >> 32];
	uint32_t listed;

	while (w->start > *pos)
		w--;
	while (w[1].start <= *pos)
		w++;
	*pos -= w->start;
	listed = w[1].start - w->start;
	if (listed < w->length)
		*pos = (*pos + window_offset(s, w, listed)) % w->length;
	return w;
}

/* Find the arc of the sample's target number i, and its position within that arc. NULL: the target
 * lies beyond the first arc_nr arcs. */
static inline __attribute__((always_inline)) const struct ring_arc *
arc_at(const struct sample *s, uint32_t i, uint32_t arc_nr, uint32_t *ret_pos)
{
	const struct ring_arc *a = s->arcs;
	uint32_t pos = s->start + i * s->stride;

	while (pos >= s->length)
		pos -= s->length;
	if (s->plan != NULL)
		a += window_enter(s, &pos)->first_arc;
	for (; a < s->arcs + arc_nr; a++) {
		const uint32_t listed_nr = MIN(a->size, s->stride) * a->dom_nr;

		*ret_pos = pos;
		if (pos < listed_nr)
			return a;
		pos -= listed_nr;
	}
	return NULL;
}

static inline __attribute__((always_inline)) struct point
point_in(const struct sample *s, const struct ring_arc *a, uint32_t pos)
{
	const uint32_t listed = MIN(a->size, s->stride);
	const uint64_t key = s->key * a->key_factor;
	/* NOLINTNEXTLINE(clang-analyzer-core.DivideZero): no domain is empty */
	const uint32_t dom = s->plan != NULL ? rotate(pos / listed, a->dom_nr, key)
					     : shuffle(pos / listed, a->dom_nr, key);
	const uint32_t idx0 = ring_scale((uint32_t)hash_u64(key + dom + 1), a->size);
	uint32_t idx = (idx0 + pos % listed + s->lap * s->stride) % a->size;
	struct point p = {.added = idx >= a->old_size, .has_old_domain = a->old_size > 0};
	const struct ring_span *span = &s->rings->spans[s->rings->first_span[a->first_dom + dom]];

	for (; idx >= span->nr; span++)
		idx -= span->nr;
	p.id = span->first_id + idx;
	return p;
}

/* Return the sample's target number i. Its id is MAP_NO_TARGET if it lies beyond the first arc_nr
 * arcs. */
static inline __attribute__((always_inline)) struct point
point_at(const struct sample *s, uint32_t i, uint32_t arc_nr)
{
	uint32_t pos;
	const struct ring_arc *a = arc_at(s, i, arc_nr, &pos);

	return a != NULL ? point_in(s, a, pos) : (struct point){.id = MAP_NO_TARGET};
}

/* Return the member in the target's fault domain, or the group's size if there is none. */
static uint32_t
member_in_domain(const struct ring_object *obj, const uint32_t *ids, uint32_t id)
{
	const enum map_level lvl = level_of(obj);
	const uint32_t dom = map_run_of(obj->map, id)->dom[lvl];
	uint32_t m = 0;

	while (m < obj->shape->group_size &&
	       (ids[m] == MAP_NO_TARGET || map_run_of(obj->map, ids[m])->dom[lvl] != dom))
		m++;
	return m;
}

static inline uint32_t
rack_of(const struct ring_object *obj, uint32_t id)
{
	return id != MAP_NO_TARGET ? map_run_of(obj->map, id)->rack : UINT32_MAX;
}

/* How many members of a group are in each rack. It is kept up to date through all extensions. */
struct rack_tally {
	uint32_t limit;   /* the limit that all racks meet so far */
	uint32_t rack_nr; /* 0: nobody has been counted yet */
	uint32_t racks[2 * RACK_GROUP_MAX];
	uint32_t counts[2 * RACK_GROUP_MAX];
	uint8_t of_member[RACK_GROUP_MAX]; /* for each member, its index into racks and counts */
};

/* most_crowded() compares the members by a score. From the highest bits down, it has the count of
 * the member's rack, 20 random bits, and the member's number. */
enum { MEMBER_BITS = 5, MEMBER_MASK = 31, COUNT_SHIFT = 25, NOT_REPLACEABLE = INT32_MIN };

/* Return the index of the rack, which is added if need be. */
static inline uint32_t
tally_find(struct rack_tally *c, uint32_t rack)
{
	uint32_t i;

	for (i = c->rack_nr; i-- > 0;) /* mostly the rack is the one that was added last */
		if (c->racks[i] == rack)
			return i;
	i = c->rack_nr;
	if (c->rack_nr < 2 * RACK_GROUP_MAX)
		c->rack_nr++;
	else
		for (i = 0; c->counts[i] != 0;)
			i++;
	c->racks[i] = rack;
	c->counts[i] = 0;
	return i;
}

static inline uint32_t
tally_add(struct rack_tally *c, uint32_t rack)
{
	const uint32_t i = tally_find(c, rack);

	c->counts[i]++;
	return i;
}

/* Return the member whose rack has the highest count, and that count. `ties` decides among equals.
 * The count is negative if no member can be replaced. */
static inline uint32_t
most_crowded(const struct rack_tally *c, const int32_t *ties, uint32_t size, int32_t *ret_count)
{
	int32_t most = INT32_MIN;

	assert(size > 0);
#pragma GCC unroll 19
	for (uint32_t m = 0; m < size; m++)
		most = MAX(most, (int32_t)(c->counts[c->of_member[m]] << COUNT_SHIFT) + ties[m]);
	*ret_count = most >> COUNT_SHIFT;
	return MEMBER_MASK - (most & MEMBER_MASK);
}

/* An extension has lowered the limit. Move the members of racks above it to older targets of the
 * new sample, which meets the limit. */
static void
excess_move(const struct ring_object *obj, const struct sample *s, const struct ring *ring,
	    struct rack_tally *c, int32_t *ties, uint32_t *ids)
{
	const uint32_t size = obj->shape->group_size;
	int32_t count;
	uint32_t m = most_crowded(c, ties, size, &count);

	for (uint32_t i = 0; count > (int32_t)s->plan->limit && i < size; i++) {
		const uint32_t id = point_at(s, i, ring->arc_nr).id;
		const uint32_t from = c->of_member[m], to = tally_find(c, rack_of(obj, id));

		if (!is_member(obj, id) || c->counts[to] >= s->plan->limit ||
		    member_in_domain(obj, ids, id) != size)
			continue;
		ids[m] = id;
		ties[m] = NOT_REPLACEABLE;
		c->counts[from]--;
		c->counts[to]++;
		c->of_member[m] = (uint8_t)to;
		m = most_crowded(c, ties, size, &count);
	}
}

static inline bool
has_excess(const struct rack_tally *c, uint32_t limit)
{
	for (uint32_t i = 0; i < c->rack_nr; i++)
		if (c->counts[i] > limit)
			return true;
	return false;
}

/* Version 3: let the added targets replace members of the most crowded racks. `replaced` has a bit
 * for each member that this extension has replaced already, and that therefore stays. */
static inline __attribute__((always_inline)) void
racks_balance(const struct ring_object *obj, const struct sample *s, const struct ring *ring,
	      uint32_t size, uint32_t *ids, struct rack_tally *c, uint32_t replaced,
	      const uint32_t *added, uint32_t added_nr)
{
	uint64_t draw = s->key + s->start;
	uint32_t of_added[RACK_GROUP_MAX];
	int32_t ties[RACK_GROUP_MAX], count = INT32_MAX;

	if (c->rack_nr == 0)
		for (uint32_t m = 0; m < size; m++)
			c->of_member[m] = (uint8_t)tally_add(c, rack_of(obj, ids[m]));
	for (uint32_t i = 0; i < added_nr; i++)
		of_added[i] = tally_add(c, map_run_of(obj->map, added[i])->rack);
#pragma GCC unroll 19
	for (uint32_t m = 0; m < size; m++) {
		draw = draw * DRAW_FACTOR + 1;
		ties[m] = (int32_t)(draw >> 44 << MEMBER_BITS | (MEMBER_MASK - m));
	}
	for (; replaced != 0; replaced &= replaced - 1)
		ties[__builtin_ctz(replaced)] = NOT_REPLACEABLE;
	for (uint32_t i = 0; i < added_nr; i++) {
		const uint32_t m = most_crowded(c, ties, size, &count);

		ids[m] = added[i];
		ties[m] = NOT_REPLACEABLE;
		c->counts[c->of_member[m]]--;
		c->of_member[m] = (uint8_t)of_added[i];
	}
	if (count > (int32_t)s->plan->limit && has_excess(c, s->plan->limit))
		excess_move(obj, s, ring, c, ties, ids);
}

/* Return the sample's target number i if the extension has added it, and otherwise MAP_NO_TARGET.
 * *ret_member is the member in its domain, or the group's size. */
static inline __attribute__((always_inline)) uint32_t
added_at(const struct ring_object *obj, const struct sample *s, const struct ring *ring, uint32_t i,
	 const uint32_t *ids, uint32_t *ret_member)
{
	uint32_t pos;
	const struct ring_arc *a = arc_at(s, i, ring->grown_nr, &pos);
	struct point p;

	if (a == NULL || a->size == a->old_size)
		return MAP_NO_TARGET;
	p = point_in(s, a, pos);
	if (!p.added || !is_member(obj, p.id))
		return MAP_NO_TARGET;
	*ret_member = p.has_old_domain ? member_in_domain(obj, ids, p.id) : obj->shape->group_size;
	return p.id;
}

/* Apply an extension to the group's members in ids. An added target replaces the member in its own
 * domain, or else any member that is not replaced yet. */
static inline __attribute__((always_inline)) void
extension_apply(const struct ring_object *obj, const struct sample *s, const struct ring *ring,
		uint32_t size, uint32_t *ids)
{
	uint32_t others[PLACE_SHARD_MAX], other_nr = 0;
	bool replaced[PLACE_SHARD_MAX];

	memset(replaced, 0, size);
	for (uint32_t i = 0, m; i < size; i++) {
		const uint32_t id = added_at(obj, s, ring, i, ids, &m);

		if (id != MAP_NO_TARGET && m == size) {
			others[other_nr++] = id;
		} else if (id != MAP_NO_TARGET) {
			ids[m] = id;
			replaced[m] = true;
		}
	}
	for (uint32_t m = s->first_member; other_nr > 0; m = (m + 1) % size)
		if (!replaced[m])
			ids[m] = others[--other_nr];
}

/* Apply an extension with a limit for each rack. The plan's sectors rule most targets out at little
 * cost. */
static inline __attribute__((always_inline)) void
extension_apply_by_racks(const struct ring_object *obj, const struct sample *s,
			 const struct ring *ring, uint32_t size, uint32_t *ids,
			 struct rack_tally *c)
{
	uint32_t candidates[RACK_GROUP_MAX], *end = candidates;
	uint32_t others[RACK_GROUP_MAX], other_nr = 0, replaced = 0;

#pragma GCC unroll 19
	for (uint32_t i = 0, pos = s->start; i < size; i++, pos += s->stride) {
		pos = pos < s->length ? pos : pos - s->length;
		*end = i;
		end += s->plan->may_be_added[rack_sector_of(s->plan, pos)];
	}
	for (uint32_t *i = candidates, m; i < end; i++) {
		const uint32_t id = added_at(obj, s, ring, *i, ids, &m);

		if (id != MAP_NO_TARGET && m == size) {
			others[other_nr++] = id;
		} else if (id != MAP_NO_TARGET) {
			ids[m] = id;
			replaced |= 1u << m;
		}
	}
	if (ring->has_entered && (other_nr > 0 || s->plan->limit < c->limit))
		racks_balance(obj, s, ring, size, ids, c, replaced, others, other_nr);
	c->limit = ring->has_entered ? s->plan->limit : c->limit;
}

static inline __attribute__((always_inline)) void
extensions_apply(const struct ring_object *obj, uint32_t from, uint32_t group, uint32_t size,
		 uint32_t *ids, uint32_t limit)
{
	const struct rings *t = obj->map->rings[level_of(obj)];
	struct rack_tally c;

	c.limit = limit;
	c.rack_nr = 0;
	for (uint32_t r = from; r < t->nr; r++) {
		const struct sample s = sample_of(obj, r, group);

		if (s.plan != NULL)
			extension_apply_by_racks(obj, &s, &t->v[r], size, ids, &c);
		else
			extension_apply(obj, &s, &t->v[r], size, ids);
	}
}

/* Version 1 already uses no target twice in an object with one group, or with one member in
 * each. */
bool
ring_places(daos_obj_id_t oid, const struct oclass_shape *shape)
{
	return shape->group_nr > 1 && shape->group_size > 1 &&
	       (!shape->version_1 || (oid.hi & OID_FMT_PLACEMENT_MARK) != 0);
}

static inline __attribute__((always_inline)) void
group_sample(struct ring_object obj, uint32_t group, uint32_t size, uint32_t *restrict ret_ids)
{
	const struct rings *t = obj.map->rings[level_of(&obj)];
	const uint32_t first = first_ring(t, obj.shape);
	struct sample s;

	if (first == t->nr) {
		memset(ret_ids, 0xff, size * sizeof(*ret_ids));
		return;
	}
	s = sample_of(&obj, first, group);
	for (uint32_t i = 0, m = s.first_member; i < size; i++, m = m + 1 < size ? m + 1 : 0) {
		const uint32_t id = point_at(&s, i, t->v[first].arc_nr).id;

		ret_ids[m] = is_member(&obj, id) ? id : MAP_NO_TARGET;
	}
	extensions_apply(&obj, first + 1, group, size, ret_ids,
			 s.plan != NULL ? s.plan->limit : size);
}

/* The compiler unrolls the loops for groups of two. After an extension, those would otherwise cost
 * a third more than in version 1. */
void
ring_group(struct ring_object obj, uint32_t group, uint32_t *ret_ids)
{
	if (obj.shape->group_size == 2)
		group_sample(obj, group, 2, ret_ids);
	else
		group_sample(obj, group, obj.shape->group_size, ret_ids);
}

uint32_t
ring_sampled_from(struct ring_object obj)
{
	const struct rings *t = obj.map->rings[level_of(&obj)];

	return first_ring(t, obj.shape) < t->unequal ? t->unequal_slot : 0;
}

void
ring_extend(struct ring_object obj, uint32_t *ids)
{
	const struct rings *t = obj.map->rings[level_of(&obj)];

	extensions_apply(&obj, t->unequal, 0, obj.shape->group_size, ids, obj.shape->group_size);
}

/* Return whether so many targets have left that their shards would pile up on the spares. Two
 * servers that leave together count as one, so that a second failure does not move what a rebuild
 * has already copied. */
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
		if (map->rules[i].kind == RULE_BATCH && map->rules[i].out_seq == seq)
			now_nr += map->rules[i].nr;
	return before_nr >= most || now_nr > MAX(most, TOGETHER_NR * step);
}

uint32_t
ring_spare(struct ring_object obj, uint32_t lost_slot, uint32_t seq, uint32_t attempt)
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
	spare = (lost_slot + attempt * step + ring_scale((uint32_t)obj.seed, spare_nr)) % spare_nr;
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
	const uint64_t rotation =
	    hash_combine(obj.seed, map_run_of(obj.map, lost_id)->seat.rank_key);
	const uint32_t index =
	    (map_slot_of(obj.map, lost_id) + ring_scale((uint32_t)rotation, rank->target_nr)) %
	    rank->target_nr;
	const struct map_target t =
	    pool_map_target_find(obj.map, run->first.id - run->first.index + index);

	return t.id != MAP_NO_TARGET && t.rank == rank->rank && t.role != TGT_ROLE_NEW ? t.id
										       : found_id;
}
