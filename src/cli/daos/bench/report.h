/* The report of `daos container bench`, whose JSON docs/man/daos.1 describes. */
#ifndef CLI_DAOS_BENCH_REPORT_H
#define CLI_DAOS_BENCH_REPORT_H

#include <jansson.h>
#include <stdio.h>

/* Adds a value to the "samples" of one way's result, and makes their median the value of key. */
void cont_bench_sample_add(json_t *result, const char *key, json_int_t value);
/* Returns the advice that follows from the report: [{"kind", "text"}, ...]. */
json_t *cont_bench_advice(const json_t *report);
void cont_bench_print(FILE *out, const json_t *report);

#endif
