/* Finds the seats of ranks (seat.h), and sorts a map's runs by them when the map is created. */
#include "cluster/map/map_internal.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/compare.h"
#include "base/hash.h"

struct map_seat *
map_seat_find(struct map_seats seats, uint32_t rank)
{
	return seats.nr > 0 ? bsearch(&rank, seats.v, seats.nr, sizeof(*seats.v), compare_u32)
			    : NULL;
}

struct map_seat
map_seat_of(struct map_seats seats, uint32_t rank, uint32_t first_id, uint32_t in_ver,
	    uint64_t path_key)
{
	const struct map_seat *listed = map_seat_find(seats, rank);
	/* In a renewed layout the keys include in_ver, because another rank may hold a seat that
	 * was made for this rank number or host name. */
	const uint32_t rank_key = seats.nr > 0 ? (uint32_t)hash_combine(rank, in_ver) : rank;
	const uint64_t key = seats.nr > 0 ? hash_combine(path_key, in_ver) : path_key;

	if (listed != NULL)
		return *listed;
	return (struct map_seat){.holder = rank,
				 .in_ver = MAX(in_ver, 1),
				 .first_id = first_id,
				 .rank_key = rank_key,
				 .node_key = {(uint32_t)key, (uint32_t)(key >> 32)}};
}

/* The runs without a seat come last. */
static int
run_cmp(const void *left, const void *right)
{
	const struct map_run *a = left, *b = right;

	if (a->seat.in_ver != b->seat.in_ver)
		return a->seat.in_ver - 1 < b->seat.in_ver - 1 ? -1 : 1;
	return (a->slot > b->slot) - (a->slot < b->slot);
}

void
map_seats_apply(struct pool_map *map, struct map_seats seats)
{
	struct map_run *run, *end = map->runs + map->run_nr;

	map->all_run_nr = map->run_nr;
	map->slot_nr = map->id_nr;
	for (run = map->runs; run < end; run++) {
		const struct map_target *t = &run->first;

		run->seat = map_seat_of(seats, t->rank, t->id - t->index, t->in_ver,
					map->doms[MAP_LVL_NODE][t->domain].key);
		run->slot = run->seat.first_id + t->index;
	}
	if (seats.nr == 0)
		return;
	qsort(map->runs, map->run_nr, sizeof(*run), run_cmp);
	map->slot_nr = 0;
	for (run = map->runs; run < end && run->seat.in_ver != 0; run++) {
		run->slot = map->slot_nr;
		map->slot_nr += run->nr;
		map->shard_max = MAX(map->shard_max, run->seat.shard_max);
	}
	map->run_nr = (uint32_t)(run - map->runs);
	/* A node has the key of its first seat, so a further engine does not change it. */
	while (run-- > map->runs) {
		map->doms[MAP_LVL_NODE][run->dom[MAP_LVL_NODE]].key = map_seat_node_key(&run->seat);
		map->doms[MAP_LVL_RANK][run->dom[MAP_LVL_RANK]].key = hash_u64(run->seat.rank_key);
	}
}
