/*
 * The phases of a benchmark program, as its driver sees them: "ready PHASE", a
 * line on standard input if that is asked for, and one JSON line with the result.
 */
#ifndef BENCH_PHASE_H
#define BENCH_PHASE_H

#include <stdint.h>
#include <time.h>

struct phase {
	const char *name;
	double wall_s, cpu_s; /* at its beginning */
};

double clock_s(clockid_t id);

/* Ends the program if whoever should send the line is gone. */
void phase_begin(struct phase *p, const char *name, bool interactive);
void phase_end(const struct phase *p, uint64_t ops);
/* Ends the program unless the errno value is 0. */
void phase_check(int err, const char *what);

#endif
