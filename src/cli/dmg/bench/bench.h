/* dmg system bench: what its files share. server/control/api/api_bench.h has the requests. */
#ifndef CLI_DMG_BENCH_H
#define CLI_DMG_BENCH_H

#include "cli/dmg/bench/judge.h"
#include "cli/dmg/dmg.h"
#include "proto/bench.pb-c.h"

struct bench {
	struct cli *cli;
	uint32_t time_ms; /* for each rate */
	uint64_t end_ms;  /* monotonic: no step goes on after this */
	json_t *report;
	/* The engines that take part, as objects with "rank", "server", "host", "uri" and
	 * "targets". They are grouped by server, in the order of their ranks. One that fails is
	 * removed. */
	json_t *engines;
};

/* --- steps.c --- */
/* Fills in the engines, and the report's servers and links. The time limit begins. */
int bench_survey(struct bench *b, const json_t *members);
/* Runs a step on the ranks that are the keys of `work`; the values are their peers. Adds their
 * answers to results, by rank. A rank without an answer gets a finding. */
int bench_step(struct bench *b, Bench__Step step, json_t *work, json_t *results);
/* Get and set the members of an object whose keys are ranks. by_rank_set() takes the reference to
 * value. */
json_t *by_rank(const json_t *object, const json_t *rank);
void by_rank_set(json_t *object, const json_t *rank, json_t *value);

/* --- measure.c --- */
/* Measures the drives, the links, and both together ("the whole"), and adds the rates to the
 * report. */
int bench_measure(struct bench *b);

/* --- print.c --- */
void bench_print(FILE *out, const json_t *report);

#endif
