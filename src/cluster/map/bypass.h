/* The rule for a part that moves while the pool waits for some targets: README.md. */
#ifndef CLUSTER_MAP_BYPASS_H
#define CLUSTER_MAP_BYPASS_H

#include "cluster/map/rule.h"

enum { RULE_BYPASS = 8 }; /* a map_rule_kind: these were absent; value: enum map_bypass */
enum map_bypass { BYPASS_NONE, BYPASS_AWAITED, BYPASS_REPLACED };

/* With so many rules, corrupt data gets no further RULE_HELD, because each one slows placement. */
enum { BYPASS_RULE_MAX = 512 };

/* A RULE_HELD has the held_rank_bit() of its group's members in `gap`, and one of these in `id`. */
enum held_scope {
	HELD_ONE,
	HELD_ALL, /* in a part: also every group that has all of those bits */
};

/* With this in `nr`, the rule of a bypass also ends when targets enter again. */
enum { HELD_UNTIL_ENTRY = 1 };

static inline uint32_t
held_rank_bit(uint32_t rank)
{
	return 1u << rank % 32;
}

/* Can the goal get a RULE_HELD that leaves a group on all of its targets? */
struct pool_map;
bool pool_map_may_skip(const struct pool_map *map);
bool pool_map_has_held(const struct pool_map *map);
/* Return an upper bound on the ranks that get no shard in the next part, because it bypasses
 * them. */
uint32_t pool_map_bypassed_nr(const struct pool_map *map);

#endif
