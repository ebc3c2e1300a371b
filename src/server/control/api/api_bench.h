/*
 * The methods behind `dmg system bench`. All servers get the same request:
 *
 *	{"id", "step": enum Bench.Step, "time_ms", "wait_ms",
 *	 "work": {RANK: [the ranks of its peers]}, "engines": {RANK: {"uri", "targets"}}}
 *
 * A server answers {RANK: {"status", ...}} for those of its engines that have work.
 */
#ifndef SERVER_CONTROL_API_BENCH_H
#define SERVER_CONTROL_API_BENCH_H

struct call;

/* Describes the machine and its engines. It takes no request. */
int do_bench_describe(struct call *call);
int do_bench_start(struct call *call);
/* Waits for the results of that step, for wait_ms at most. */
int do_bench_result(struct call *call);

#endif
