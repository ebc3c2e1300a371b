/*
 * What a pool map says about some groups of a target, and not about all. README.md, "Gaps" and
 * "A departure in parts".
 *
 * A gap is a further record of a target, with its own state, role and place in the order of
 * failures. It stands for the target in the groups that wait for other members. The rules select
 * those groups, and the groups that a departure treats specially.
 *
 * A gap with an in_seq is what its target was before it entered again. It stands for the target in
 * the layouts before that.
 */
#ifndef CLUSTER_MAP_RULE_H
#define CLUSTER_MAP_RULE_H

#include <stdbool.h>
#include <stdint.h>

enum map_rule_kind { /* stored and sent */
		     RULE_ABSENT =
			 1, /* these were absent at the next RULE_SPLIT; value: absence_need() */
		     RULE_SPLIT = 2, /* where these had to wait, the gap `value` stands for them */
		     RULE_MERGE =
			 3, /* this gap has resynced, so the target's own record counts again */
		     RULE_PART =
			 4, /* these have left the groups whose map_part_key() is below `value` */
		     RULE_HELD =
			 5, /* the group whose place_group_hash() is `value` got no new member */
		     /* Targets entered again at out_seq + 1, while others stayed away with shards:
		      */
		     RULE_STAYS = 6, /* these stayed away */
		     RULE_ORDER = 7, /* these were PARTIAL, with the fseq `value` */
};

struct map_rule {
	uint32_t kind;
	uint32_t out_seq; /* the departure that it belongs to; 0: the next one */
	uint32_t id, nr;  /* consecutive targets */
	union {
		uint32_t gap;     /* which record of them; 0: their own */
		uint32_t map_ver; /* RULE_PART: when it was chosen */
	};
	uint32_t value;
};

enum {
	MAP_RULE_WORDS = sizeof(struct map_rule) / sizeof(uint32_t),
	MAP_PART_NR = 1 << 16,
	MAP_MARGIN_NR = 4, /* a larger margin counts as the last of these */
};

static inline bool
map_rule_names(const struct map_rule *rule, uint32_t id)
{
	return id - rule->id < rule->nr;
}

/* Return the `gap` by which a RULE_ORDER names the record with which a target itself left at
 * out_seq. */
static inline uint32_t
map_rule_own(uint32_t out_seq)
{
	return UINT32_MAX - out_seq;
}

/* Return the last number in the sequence of departures and entries that it takes. */
static inline uint32_t
map_rule_seq(const struct map_rule *rule)
{
	return rule->out_seq + (rule->out_seq != 0 && rule->kind == RULE_STAYS);
}

/* Return the key that orders groups for a rebuild. The margin is how many more members the group
 * may lose. */
static inline uint32_t
map_part_key(uint32_t margin, uint32_t hash)
{
	return (margin < MAP_MARGIN_NR ? margin : MAP_MARGIN_NR - 1) * MAP_PART_NR +
	       hash % MAP_PART_NR;
}

#endif
