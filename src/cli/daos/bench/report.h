/* The report of `daos container bench`, whose JSON docs/operation/benchmarks.md describes. */
#ifndef CLI_DAOS_BENCH_REPORT_H
#define CLI_DAOS_BENCH_REPORT_H

#include <jansson.h>
#include <stdio.h>

/* Returns the advice that follows from the report: [{"kind", "text"}, ...]. */
json_t *cont_bench_advice(const json_t *report);
void cont_bench_print(FILE *out, const json_t *report);

#endif
