/*
 * The pool map rules (rule.h) of an interim rebuild, and of the groups that a rebuild skips.
 *
 * An interim rebuild replaces failed targets while the pool still waits for other targets that are
 * absent. It moves only the groups that are available without any of them. A rebuild skips a group
 * that cannot get a new member yet, because a transaction is undecided or because the only good
 * copy of a value is on a target that is down. README.md, "A departure in batches", has the
 * details.
 */
#ifndef CLUSTER_MAP_INTERIM_H
#define CLUSTER_MAP_INTERIM_H

#include "cluster/map/rule.h"

/* A further map_rule_kind: these targets were absent during a batch, and got no shard in it. The
 * rule's value says whether the pool waited for them or replaced them. */
enum { RULE_INTERIM = 8 };
enum interim_reason { INTERIM_NONE, INTERIM_AWAITED, INTERIM_REPLACED };

/* A map with so many rules gets no further RULE_SKIP for corrupt data, because each rule slows
 * placement. */
enum { SKIP_RULE_MAX = 512 };

/* A RULE_SKIP has one of these in `id`, and the skip_rank_bit() of its group's members in `gap`. */
enum skip_scope {
	SKIP_ONE_GROUP,
	SKIP_BY_RANKS, /* in a batch, it also skips every group that has all of those bits */
};

/* With this in `nr`, a RULE_SKIP of an interim rebuild ends when targets are reintegrated. */
enum { SKIP_UNTIL_ENTRY = 1 };

static inline uint32_t
skip_rank_bit(uint32_t rank)
{
	return 1u << rank % 32;
}

struct pool_map;
/* Return whether an interim rebuild is under way and the map has room for another RULE_SKIP. */
bool pool_map_may_skip(const struct pool_map *map);
bool pool_map_has_skipped(const struct pool_map *map);
/* Return an upper bound on the number of ranks that get no shard in the next batch, because they
 * are absent. */
uint32_t pool_map_interim_rank_nr(const struct pool_map *map);

#endif
