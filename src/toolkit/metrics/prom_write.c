/* Writing the text format of Prometheus: see prom.h. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/metrics/prom.h"

struct prom_ops_row {
	char *labels;
	struct op_stats stats[OP_KIND_NR];
};

void
prom_label(struct prom_labels *labels, const char *name, const char *value)
{
	enum { CHAR_MAX_BYTES = 8 }; /* of one escaped character, with the closing quote */
	char *at = labels->text + labels->len;
	const char *last = labels->text + sizeof(labels->text) - CHAR_MAX_BYTES;
	bool utf8 = cli_is_utf8(value);

	if (at + strlen(name) + 3 >= last)
		return;
	at += sprintf(at, "%s%s=\"", labels->len > 0 ? "," : "", name);
	for (const unsigned char *c = (const unsigned char *)value; *c != '\0'; c++) {
		if (at >= last && !(utf8 && (*c & 0xc0) == 0x80))
			break;
		if (*c == '\n' || *c == '"' || *c == '\\')
			at += sprintf(at, "\\%c", *c == '\n' ? 'n' : *c);
		else if (*c >= 0x80 && !utf8)
			at += sprintf(at, "\\\\x%02x", *c);
		else
			*at++ = (char)*c;
	}
	*at++ = '"';
	*at = '\0';
	labels->len = (size_t)(at - labels->text);
}

void
prom_label_number(struct prom_labels *labels, const char *name, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, value);
	prom_label(labels, name, text);
}

void
prom_metric(FILE *out, const char *name, const char *help)
{
	const char *last = strrchr(name, '_');

	fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name,
		last != NULL && strcmp(last, "_total") == 0 ? "counter" : "gauge");
}

void
prom_sample(FILE *out, const char *name, const struct prom_labels *labels, uint64_t value)
{
	if (labels == NULL || labels->len == 0)
		fprintf(out, "%s %" PRIu64 "\n", name, value);
	else
		fprintf(out, "%s{%s} %" PRIu64 "\n", name, labels->text, value);
}

/* --- requests --- */

void
prom_ops_add(struct prom_ops *ops, const struct prom_labels *labels,
	     const struct op_stats stats[OP_KIND_NR])
{
	struct prom_ops_row *rows = reallocarray(ops->rows, ops->nr + 1, sizeof(*rows));

	if (rows != NULL) {
		ops->rows = rows;
		rows[ops->nr].labels = strdup(labels->text);
	}
	if (rows == NULL || rows[ops->nr].labels == NULL) {
		ops->failed = true;
		return;
	}
	memcpy(rows[ops->nr++].stats, stats, sizeof(rows->stats));
}

enum counter { REQUESTS, ERRORS, RETRIES, BYTES, COUNTER_NR };

static void
counter_write(FILE *out, const char *prefix, enum counter counter, const struct prom_ops *ops)
{
	static const char *const texts[COUNTER_NR][2] = {
	    [REQUESTS] = {"requests_total", "Object requests that have ended."},
	    [ERRORS] = {"request_errors_total", "Object requests that have failed."},
	    [RETRIES] = {"request_retries_total", "Attempts that had to be repeated."},
	    [BYTES] = {"request_bytes_total", "Data of the requests that have succeeded."},
	};
	char name[128];

	snprintf(name, sizeof(name), "%s_%s", prefix, texts[counter][0]);
	prom_metric(out, name, texts[counter][1]);
	for (size_t i = 0; i < ops->nr; i++) {
		for (uint32_t k = 0; k < OP_KIND_NR; k++) {
			const struct op_stats *s = &ops->rows[i].stats[k];
			const uint64_t values[COUNTER_NR] = {op_stats_count(s), s->error_nr,
							     s->retry_nr, s->bytes};

			fprintf(out, "%s{%s,op=\"%s\"} %" PRIu64 "\n", name, ops->rows[i].labels,
				op_kind_name(k), values[counter]);
		}
	}
}

static void
histogram_write(FILE *out, const char *name, const char *labels, const char *op,
		const struct op_stats *stats)
{
	uint64_t nr = 0;

	for (uint32_t b = 0; b < OP_BUCKET_NR; b++) {
		uint64_t us = ((uint64_t)OP_BUCKET_FIRST_NS << b) / 1000;

		nr += stats->buckets[b];
		fprintf(out, "%s_bucket{%s,op=\"%s\",le=", name, labels, op);
		if (b < OP_BUCKET_NR - 1)
			fprintf(out, "\"%" PRIu64 ".%06" PRIu64 "\"} %" PRIu64 "\n", us / 1000000,
				us % 1000000, nr);
		else
			fprintf(out, "\"+Inf\"} %" PRIu64 "\n", nr);
	}
	fprintf(out, "%s_sum{%s,op=\"%s\"} %" PRIu64 ".%09" PRIu64 "\n", name, labels, op,
		stats->sum_ns / SECOND_NS, stats->sum_ns % SECOND_NS);
	fprintf(out, "%s_count{%s,op=\"%s\"} %" PRIu64 "\n", name, labels, op, nr);
}

int
prom_ops_write(FILE *out, const char *prefix, struct prom_ops *ops)
{
	char name[128];

	for (enum counter c = 0; c < COUNTER_NR; c++)
		counter_write(out, prefix, c, ops);
	snprintf(name, sizeof(name), "%s_request_duration_seconds", prefix);
	fprintf(out, "# HELP %s Latency of object requests.\n# TYPE %s histogram\n", name, name);
	for (size_t i = 0; i < ops->nr; i++) {
		const struct prom_ops_row *row = &ops->rows[i];

		for (uint32_t k = 0; k < OP_KIND_NR; k++)
			if (op_stats_count(&row->stats[k]) > 0)
				histogram_write(out, name, row->labels, op_kind_name(k),
						&row->stats[k]);
		free(row->labels);
	}
	free(ops->rows);
	return ops->failed ? -DER_NOMEM : 0;
}
