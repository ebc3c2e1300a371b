/*
 * How `dmg system bench` judges its measurements. These functions need no server. Drives and links
 * are the objects of the command's JSON report (docs/man/dmg.8), and "the whole" is the measurement
 * that uses both at once.
 */
#ifndef CLI_DMG_BENCH_JUDGE_H
#define CLI_DMG_BENCH_JUDGE_H

#include <jansson.h>
#include <stdint.h>

#include "base/bytes.h"

/* Gives each drive or link the member "typical": the medians of those that are like it. */
void bench_compare(json_t *items);
/* Returns whether one of its values is clearly worse than the typical one. */
bool bench_is_slow(const json_t *item);
/* Merges a second measurement into item, keeping the better values. After bench_compare(), only
 * slow values change. */
void bench_improve(json_t *item, const json_t *again);
/* Returns a rate for adding up. A drive or link that was measured again had the system to itself,
 * so it counts with the typical rate at most. */
uint64_t bench_rate_together(const json_t *item, const char *key);
/* Adds a finding for each drive and link that is slow, and for each drive without a result. */
void bench_judge(json_t *report);
/* Adds a finding. It copies "server", "rank", "path" and "interface" from what it is about. */
void bench_finding_add(json_t *report, const char *kind, const json_t *about, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* The sums for one direction, in bytes per second. 0: there is no such measurement. */
struct bench_totals {
	uint64_t whole, drives, network, network_nominal;
	uint32_t busy_pct; /* of the targets' threads, while the whole was measured */
	bool in_memory;    /* the drives are memory */
};
/* Returns what limits the whole: "drives", "network", "processors" or "unclear". */
const char *bench_limit(const struct bench_totals *t);
/* Returns the sample of the whole that has the median rate, with all rates added as "samples". Its
 * "limit" is "unclear" unless there are several samples, and all have the same limit. */
json_t *bench_agree(const json_t *samples);

/* Pairs links of different servers for one round, and returns [[index, index], ...]. A link gets a
 * new partner if it can. `met` records the earlier pairs, and is an empty array before the first
 * round. */
json_t *bench_pairs(const json_t *links, json_t *met, bool only_slow);

/* Formats a rate or a latency of the report, or gives "-". Returns text. */
const char *bench_value_text(const json_t *item, const char *key, char text[BYTES_STR_LEN]);

#endif
