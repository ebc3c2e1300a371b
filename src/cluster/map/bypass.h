/* The rule for a part that moves while the pool waits for some targets: README.md. */
#ifndef CLUSTER_MAP_BYPASS_H
#define CLUSTER_MAP_BYPASS_H

#include <stdbool.h>

enum { RULE_BYPASS = 8 }; /* a map_rule_kind: these were away; value: enum map_bypass */
enum map_bypass { BYPASS_NONE, BYPASS_AWAITED, BYPASS_REPLACED };

/* With so many rules, corrupt data gets no further RULE_HELD, because each one slows placement. */
enum { BYPASS_RULE_MAX = 512 };

/* Can the goal get a RULE_HELD that leaves a group on all of its targets? */
struct pool_map;
bool pool_map_may_skip(const struct pool_map *map);

#endif
