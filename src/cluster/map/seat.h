/*
 * A seat is the place that a rank has in the layout. Placement hashes and orders seats, and not the
 * ranks themselves, so a rank that takes over another one's seat gets exactly that one's shards.
 * Fault domains and racks are always those of the real ranks. See README.md, "Seats".
 */
#ifndef CLUSTER_MAP_SEAT_H
#define CLUSTER_MAP_SEAT_H

#include <stddef.h>
#include <stdint.h>

/* The words of this structure are stored and sent. */
struct map_seat {
	uint32_t holder; /* the rank that has the seat */
	/* The seats are ordered by these two. An in_ver of 0 means that the rank has no seat. */
	uint32_t in_ver, first_id;
	uint32_t rank_key, node_key[2]; /* placement hashes them instead of the rank and its path */
	/* The seat's ring also takes objects with up to this many shards, because the pool had that
	 * many targets when they were created. */
	uint32_t shard_max;
};

enum { MAP_SEAT_WORDS = sizeof(struct map_seat) / sizeof(uint32_t) };

/* Seats in the order of their holders. The list is empty until a pool's layout is first renewed. */
struct map_seats {
	struct map_seat *v;
	uint32_t nr;
};

static inline struct map_seats
map_seats_of(uint32_t *words, size_t word_nr)
{
	return (struct map_seats){(struct map_seat *)words, (uint32_t)(word_nr / MAP_SEAT_WORDS)};
}

static inline uint64_t
map_seat_node_key(const struct map_seat *seat)
{
	return (uint64_t)seat->node_key[1] << 32 | seat->node_key[0];
}

/* Return the rank's entry in the list, or NULL. */
struct map_seat *map_seat_find(struct map_seats seats, uint32_t rank);
/* Return the seat of a rank, given its first target and the hash of its path. A rank that the list
 * does not name has a seat of its own. */
struct map_seat map_seat_of(struct map_seats seats, uint32_t rank, uint32_t first_id,
			    uint32_t in_ver, uint64_t path_key);

#endif
