/* The text format of Prometheus (version 0.0.4): writing it, fetching it, and reading it. */
#ifndef TOOLKIT_METRICS_PROM_H
#define TOOLKIT_METRICS_PROM_H

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

#include "toolkit/control/http.h"
#include "proto/metrics/op_stats.h"

#define PROM_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"
enum { PROM_SERVER_PORT = 9191 };

/* --- prom_write.c --- */

/* Start with zeros. A value that does not fit is cut. */
struct prom_labels {
	size_t len;
	char text[2048];
};
/* Append a label. If the value is not UTF-8, its bytes above ASCII become "\xNN". */
void prom_label(struct prom_labels *labels, const char *name, const char *value);
void prom_label_number(struct prom_labels *labels, const char *name, uint64_t value);

/* Begins a metric; all its samples must follow. It is a counter if its name ends in _total, and
 * else a gauge. */
void prom_metric(FILE *out, const char *name, const char *help);
void prom_sample(FILE *out, const char *name, const struct prom_labels *labels, uint64_t value);

/* Rows for the five metrics of requests. Start with zeros. */
struct prom_ops {
	struct prom_ops_row *rows;
	size_t nr;
	bool failed; /* there was no memory for a row */
};
void prom_ops_add(struct prom_ops *ops, const struct prom_labels *labels,
		  const struct op_stats stats[OP_KIND_NR]);
/* Writes PREFIX_requests_total and the others, and frees the rows. Kinds without requests get no
 * histogram. -DER_NOMEM if a row is missing. */
int prom_ops_write(FILE *out, const char *prefix, struct prom_ops *ops);

/* --- prom_clients.c --- */

/* A filter for the client processes of this machine. A field that is zero or NULL matches all. */
struct prom_clients {
	const char *jobid;
	uint32_t pid;
	bool only_registered;
	uint64_t ended_s; /* the longest time since a process has ended */
};
/* Returns how many processes were written, or -DER_NOMEM. */
int prom_clients_write(FILE *out, const struct prom_clients *which);

/* --- prom_read.c --- */

/*
 * Returns [{name, description, type, metrics}], or NULL if text is not in the format. The type is
 * "Counter", "Gauge", "Histogram" or "Generic". A metric is {labels, value}, or in a histogram
 * {labels, sample_count, sample_sum, buckets: [{cumulative_count, upper_bound}]}, where the last
 * bound is the string "+Inf".
 */
json_t *prom_parse(const char *text);
/* Fetch and parse /metrics. After an error it returns NULL, with one line in err. */
json_t *prom_fetch(const char *host, uint16_t port, char err[HTTP_ERR_LEN]);
/* The size of the text that prom_number_text() makes of a metric's value. */
enum { PROM_NUMBER_LEN = 32 };
const char *prom_number_text(const json_t *value, char text[PROM_NUMBER_LEN]);
/* Return labels as "(pool=tank, rank=0)", or "N/A" if there are none. The caller frees the text. */
char *prom_labels_text(const json_t *labels);

#endif
