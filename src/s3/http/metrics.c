/* Counters, and their page in the text format of Prometheus. */
#include <inttypes.h>

#include <microhttpd.h>

#include "s3/http/request.h"

enum { OPERATIONS_MAX = 40, CLASSES = 6, SCRAPERS_MAX = 16, SCRAPER_IDLE_S = 10 };

struct metrics {
	const char *(*name_of)(uint32_t operation);
	_Atomic uint64_t requests[OPERATIONS_MAX][CLASSES]; /* by the status's first digit */
	_Atomic uint64_t spent_ns[OPERATIONS_MAX];
	_Atomic uint64_t bytes[2]; /* received, sent */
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
family(struct text *t, const char *name, const char *type, const char *help)
{
	text_printf(t, "# HELP daos_s3_%s %s\n# TYPE daos_s3_%s %s\n", name, help, name, type);
}

static void
single(struct text *t, const char *name, const char *type, const char *help, uint64_t value)
{
	family(t, name, type, help);
	text_printf(t, "daos_s3_%s %" PRIu64 "\n", name, value);
}

static void
page_write(struct gateway *gw, struct text *t)
{
	struct metrics *m = gw->metrics;

	family(t, "requests_total", "counter", "Requests that have ended.");
	for (uint32_t op = 0; m->name_of(op) != NULL; op++)
		for (int digit = 2; digit < CLASSES; digit++)
			text_printf(
			    t,
			    "daos_s3_requests_total{operation=\"%s\",status=\"%dxx\"} %" PRIu64
			    "\n",
			    m->name_of(op), digit, atomic_load(&m->requests[op][digit]));
	family(t, "request_seconds_total", "counter", "Time that these requests took.");
	for (uint32_t op = 0; m->name_of(op) != NULL; op++)
		text_printf(t, "daos_s3_request_seconds_total{operation=\"%s\"} %.6f\n",
			    m->name_of(op), (double)atomic_load(&m->spent_ns[op]) / SECOND_NS);
	single(t, "received_bytes_total", "counter", "Bytes in the bodies of requests.",
	       atomic_load(&m->bytes[false]));
	single(t, "sent_bytes_total", "counter", "Bytes in the bodies of replies.",
	       atomic_load(&m->bytes[true]));
	single(t, "connections", "gauge", "Open connections.", atomic_load(&gw->connection_nr));
	single(t, "active_requests", "gauge", "Requests under way.", atomic_load(&gw->request_nr));
}

static enum MHD_Result
on_request(void *gw, struct MHD_Connection *mhd, const char *url, const char *method,
	   const char *version, const char *data, size_t *len, void **state)
{
	bool found = equal(url, "/metrics") && equal(method, "GET");
	CLEANUP(text_fini)
	struct text t = {0};
	struct MHD_Response *response;
	enum MHD_Result result;

	if (found)
		page_write(gw, &t);
	else
		text_str(&t, "This port serves GET /metrics.\n");
	response = must(MHD_create_response_from_buffer(t.len, t.s, MHD_RESPMEM_MUST_COPY));
	MHD_add_response_header(response, "Content-Type", "text/plain; version=0.0.4");
	result = MHD_queue_response(mhd, found ? MHD_HTTP_OK : MHD_HTTP_NOT_FOUND, response);
	MHD_destroy_response(response);
	return result;
}

int
metrics_serve(struct gateway *gw, int listener)
{
	struct MHD_Daemon *daemon = MHD_start_daemon(
	    MHD_USE_EPOLL_INTERNAL_THREAD, 0, NULL, NULL, on_request, gw, MHD_OPTION_LISTEN_SOCKET,
	    listener, MHD_OPTION_CONNECTION_LIMIT, (unsigned int)SCRAPERS_MAX,
	    MHD_OPTION_CONNECTION_TIMEOUT, (unsigned int)SCRAPER_IDLE_S, MHD_OPTION_END);

	return daemon != NULL ? 0 : ENOMEM;
}
