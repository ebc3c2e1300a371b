/* The rule for a part that moves while the pool waits for some targets: README.md. */
#ifndef CLUSTER_MAP_BYPASS_H
#define CLUSTER_MAP_BYPASS_H

enum { RULE_BYPASS = 8 }; /* a map_rule_kind: these were away; value: enum map_bypass */
enum map_bypass { BYPASS_NONE, BYPASS_AWAITED, BYPASS_REPLACED };

#endif
