/* See range_set.h. */
#include "posix/fuse/pages/range_set.h"

#include <string.h>

/* Put one range in the place of those from first up to end, which may be none. */
static void
replace(struct range_set *set, uint32_t first, uint32_t end, struct deleg_range range)
{
	memmove(&set->v[first + 1], &set->v[end], (set->nr - end) * sizeof(range));
	set->v[first] = range;
	set->nr = set->nr + 1 - (end - first);
}

static void
shortest_gap_fill(struct range_set *set)
{
	const struct deleg_range *v = set->v;
	uint32_t best = 0;

	for (uint32_t i = 1; i + 1 < set->nr; i++)
		if (v[i + 1].off - v[i].end < v[best + 1].off - v[best].end)
			best = i;
	replace(set, best, best + 2, deleg_ranges_span(v[best], v[best + 1]));
}

void
range_set_add(struct range_set *set, struct deleg_range range)
{
	uint32_t first = 0, end;

	if (range.off >= range.end)
		return;
	while (first < set->nr && set->v[first].end < range.off)
		first++;
	for (end = first; end < set->nr && set->v[end].off <= range.end; end++)
		range = deleg_ranges_span(range, set->v[end]);
	replace(set, first, end, range);
	if (set->nr > RANGE_SET_MAX)
		shortest_gap_fill(set);
}

struct deleg_range
range_set_next(const struct range_set *set, uint64_t off)
{
	for (uint32_t i = 0; i < set->nr; i++)
		if (set->v[i].end > off)
			return set->v[i];
	return (struct deleg_range){};
}

bool
range_set_has(const struct range_set *set, struct deleg_range range)
{
	const struct deleg_range next = range_set_next(set, range.off);

	return next.off <= range.off && range.end <= next.end;
}

bool
range_set_meets(const struct range_set *set, struct deleg_range range)
{
	return deleg_ranges_meet(range_set_next(set, range.off), range);
}

uint64_t
range_set_bytes(const struct range_set *set)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < set->nr; i++)
		bytes += set->v[i].end - set->v[i].off;
	return bytes;
}
