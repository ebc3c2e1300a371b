/*
 * Counts the gateway's requests and bytes, and serves the counters as /metrics in the text format
 * of Prometheus.
 */
#include "toolkit/metrics/prom.h"
#include "toolkit/web/web.h"
#include "s3/http/request.h"

enum { OPERATIONS_MAX = 40, CLASSES = 6 };

struct metrics {
	const char *(*name_of)(uint32_t operation);
	_Atomic uint64_t requests[OPERATIONS_MAX][CLASSES]; /* by the status's first digit */
	_Atomic uint64_t spent_ns[OPERATIONS_MAX];
	_Atomic uint64_t bytes[2]; /* received, sent */
	struct web *web;
};

struct metrics *
metrics_create(const char *(*name_of)(uint32_t operation))
{
	struct metrics *m = must(calloc(1, sizeof(*m)));

	D_ASSERT(name_of(OPERATIONS_MAX) == NULL);
	m->name_of = name_of;
	return m;
}

void
metrics_count(const struct request *r)
{
	struct metrics *m = r->gw->metrics;
	unsigned int status = r->fault.status != 0 ? r->fault.status : r->reply.status;

	atomic_fetch_add(&m->requests[r->operation][status / 100], 1);
	atomic_fetch_add(&m->spent_ns[r->operation], monotonic_ns() - r->began_ns);
}

void
metrics_count_bytes(struct gateway *gw, bool sent, size_t bytes)
{
	atomic_fetch_add(&gw->metrics->bytes[sent], bytes);
}

static void
single_write(FILE *out, const char *name, const char *help, uint64_t value)
{
	prom_metric(out, name, help);
	prom_sample(out, name, NULL, value);
}

static void
operations_write(FILE *out, struct metrics *m)
{
	prom_metric(out, "daos_s3_requests_total", "Requests that have ended.");
	for (uint32_t op = 0; m->name_of(op) != NULL; op++) {
		for (int digit = 2; digit < CLASSES; digit++) {
			struct prom_labels labels = {0};

			prom_label(&labels, "operation", m->name_of(op));
			prom_label(&labels, "status",
				   (char[]){(char)('0' + digit), 'x', 'x', '\0'});
			prom_sample(out, "daos_s3_requests_total", &labels, m->requests[op][digit]);
		}
	}
	prom_metric(out, "daos_s3_request_seconds_total", "Time that these requests took.");
	for (uint32_t op = 0; m->name_of(op) != NULL; op++) {
		struct prom_labels labels = {0};

		prom_label(&labels, "operation", m->name_of(op));
		fprintf(out, "daos_s3_request_seconds_total{%s} %.6f\n", labels.text,
			(double)m->spent_ns[op] / SECOND_NS);
	}
}

static int
page_write(void *arg, const struct web_page *page, FILE *out)
{
	struct gateway *gw = arg;
	struct metrics *m = gw->metrics;

	operations_write(out, m);
	single_write(out, "daos_s3_received_bytes_total", "Bytes in the bodies of requests.",
		     m->bytes[false]);
	single_write(out, "daos_s3_sent_bytes_total", "Bytes in the bodies of replies.",
		     m->bytes[true]);
	single_write(out, "daos_s3_connections", "Open connections.", gw->connection_nr);
	single_write(out, "daos_s3_active_requests", "Requests under way.", gw->request_nr);
	return 0;
}

int
metrics_serve(struct gateway *gw, int listener)
{
	static const struct web_page pages[] = {{"/metrics", PROM_CONTENT_TYPE, page_write}, {0}};

	return daos_der2errno(web_serve(&(struct web_conf){.pages = pages, .arg = gw},
					&(struct listeners){.fds = {listener}, .nr = 1},
					&gw->metrics->web));
}
