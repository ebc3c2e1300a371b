/* The exclusive pages of a file, as a sorted set of extents. */
#include "server/object/delegation/exclusive.h"

#include <string.h>

/* Smaller extents stay apart, so that each has its own count of takes. */
enum { BULK_BYTES = 64 << 10 };

static uint64_t
length(struct deleg_range range)
{
	return range.end - range.off;
}

static void
insert(struct exclusive_set *set, uint32_t idx, struct exclusive_extent extent)
{
	memmove(&set->v[idx + 1], &set->v[idx], (set->nr++ - idx) * sizeof(extent));
	set->v[idx] = extent;
}

static void
erase(struct exclusive_set *set, uint32_t idx)
{
	memmove(&set->v[idx], &set->v[idx + 1], (--set->nr - idx) * sizeof(*set->v));
}

static void
join_with_next(struct exclusive_set *set, uint32_t idx)
{
	set->v[idx] = (struct exclusive_extent){{set->v[idx].range.off, set->v[idx + 1].range.end}};
	erase(set, idx + 1);
}

/* Join the neighbours that give the shortest extent. */
static void
shrink(struct exclusive_set *set)
{
	while (set->nr > EXCLUSIVE_EXTENTS_MAX) {
		uint32_t best = 0;

		for (uint32_t i = 1; i + 1 < set->nr; i++)
			if (set->v[i + 1].range.end - set->v[i].range.off <
			    set->v[best + 1].range.end - set->v[best].range.off)
				best = i;
		join_with_next(set, best);
	}
}

/* Returns the index of the first extent behind the range. */
static uint32_t
cut(struct exclusive_set *set, struct deleg_range range)
{
	uint32_t i = 0;

	while (i < set->nr && set->v[i].range.off < range.end) {
		struct exclusive_extent *e = &set->v[i];

		if (e->range.end > range.end) {
			insert(set, i + 1,
			       (struct exclusive_extent){{range.end, e->range.end}, e->take_nr});
			e->range.end = range.end;
		}
		if (e->range.off >= range.off) {
			erase(set, i);
			continue;
		}
		if (e->range.end > range.off)
			e->range.end = range.off;
		i++;
	}
	return i;
}

void
exclusive_add(struct exclusive_set *set, struct deleg_range range)
{
	const uint32_t i = cut(set, range);

	insert(set, i, (struct exclusive_extent){range});
	if (i > 0 && set->v[i - 1].range.end == range.off && length(range) > BULK_BYTES &&
	    length(set->v[i - 1].range) > BULK_BYTES)
		join_with_next(set, i - 1);
	shrink(set);
}

void
exclusive_remove(struct exclusive_set *set, struct deleg_range range)
{
	cut(set, range);
	shrink(set);
}

struct exclusive_extent *
exclusive_find(struct exclusive_set *set, struct deleg_range range)
{
	for (uint32_t i = 0; set != NULL && i < set->nr; i++)
		if (deleg_ranges_meet(set->v[i].range, range))
			return &set->v[i];
	return NULL;
}
