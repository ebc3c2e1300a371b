/*
 * Rules are the entries of a pool map that apply to only some redundancy groups of a target. The
 * map lists no groups. Placement replays the rules in their order for one group at a time, and so
 * finds out which of them apply to it. See README.md, "Gaps" and "A departure in batches".
 *
 * A gap is an additional record of a returned target, with its own state, role and place in the
 * order of failures. It stands for the target in the groups whose resync must wait for other
 * members, so that the target can serve its other groups meanwhile.
 *
 * A gap with an in_seq is the record that its target had before it was reintegrated. It stands for
 * the target in the layouts from before that.
 */
#ifndef CLUSTER_MAP_RULE_H
#define CLUSTER_MAP_RULE_H

#include <stdint.h>

/* What a rule says about its targets. The values are stored and sent. interim.h has one more. */
enum map_rule_kind {
	/* They were absent when the next RULE_SPLIT was made. value: absence_need(). */
	RULE_ABSENT = 1,
	/* The gap number `value` stands for them in the groups in which they had to wait. */
	RULE_SPLIT = 2,
	/* This gap has resynced, so the target's own record counts again. */
	RULE_MERGE = 3,
	/* A rebuild has replaced them in the groups whose map_batch_key() is below `value`. */
	RULE_BATCH = 4,
	/* No targets: the rebuild skipped the group whose place_group_hash() is `value`. */
	RULE_SKIP = 5,
	/* They stayed absent with their shards when others were reintegrated, at out_seq + 1. */
	RULE_STAYS = 6,
	/* They were PARTIAL at that reintegration, and their fseq was `value`. */
	RULE_ORDER = 7,
};

struct map_rule {
	uint32_t kind;
	uint32_t out_seq; /* the departure that it belongs to; 0: the next one */
	uint32_t id, nr;  /* consecutive targets */
	union {
		uint32_t gap;     /* which record of those targets; 0: their own */
		uint32_t map_ver; /* RULE_BATCH: the map version in which it was chosen */
	};
	uint32_t value;
};

enum {
	MAP_RULE_WORDS = sizeof(struct map_rule) / sizeof(uint32_t),
	MAP_BUCKET_NR = 1 << 16, /* groups hash to so many buckets, of which batches consist */
	MAP_MARGIN_NR = 4,       /* margins from MAP_MARGIN_NR - 1 on count as equal */
};

static inline bool
map_rule_has_target(const struct map_rule *rule, uint32_t id)
{
	return id - rule->id < rule->nr;
}

/* Return the value of `gap` with which a RULE_ORDER refers to a target's own record, if the target
 * left in the departure out_seq. */
static inline uint32_t
map_rule_own_record(uint32_t out_seq)
{
	return UINT32_MAX - out_seq;
}

/* Departures and reintegrations are numbered in one sequence. Return the highest number that the
 * rule uses. */
static inline uint32_t
map_rule_seq(const struct map_rule *rule)
{
	return rule->out_seq + (rule->out_seq != 0 && rule->kind == RULE_STAYS);
}

/* Return the key by which a rebuild orders groups into batches, the most endangered ones first. The
 * margin is how many more members the group may lose. */
static inline uint32_t
map_batch_key(uint32_t margin, uint32_t hash)
{
	return (margin < MAP_MARGIN_NR ? margin : MAP_MARGIN_NR - 1) * MAP_BUCKET_NR +
	       hash % MAP_BUCKET_NR;
}

#endif
