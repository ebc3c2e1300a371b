/* The pages of the telemetry port: see monitor.h. */
#define LOG_FACILITY "control"
#include <stdlib.h>

#include <daos_errno.h>

#include "base/log_recent.h"
#include "toolkit/metrics/prom.h"
#include "server/control/monitor/monitor.h"
#include "server/control/monitor/monitor_internal.h"
#include "server/mgmt/history/record.h"
#include "toolkit/web/web.h"

struct monitor {
	struct api *api;
	struct web *web;
	struct exporter exporter;
	struct status status;
};

/* The build turns the files of page/ into lists of numbers. */
static const unsigned char page_html[] = {
#include "server/control/monitor/index.html.inc"
};
static const unsigned char page_css[] = {
#include "server/control/monitor/status.css.inc"
};
static const unsigned char page_js[] = {
#include "server/control/monitor/status.js.inc"
};

static int
serve_file(void *arg, const struct web_page *page, FILE *out)
{
	fwrite(page->data, 1, page->len, out);
	return 0;
}

static int
serve_metrics(void *arg, const struct web_page *page, FILE *out)
{
	struct monitor *monitor = arg;

	return exporter_write(&monitor->exporter, monitor->api, out);
}

static int
serve_status(void *arg, const struct web_page *page, FILE *out)
{
	struct monitor *monitor = arg;

	return status_write(&monitor->status, monitor->api, out);
}

static const struct web_page pages[] = {
    {"/metrics", PROM_CONTENT_TYPE, serve_metrics},
    {"/status.json", "application/json", serve_status, true},
    {"/", "text/html; charset=utf-8", serve_file, true, page_html, sizeof(page_html)},
    {"/status.css", "text/css; charset=utf-8", serve_file, true, page_css, sizeof(page_css)},
    {"/status.js", "text/javascript; charset=utf-8", serve_file, true, page_js, sizeof(page_js)},
    {0},
};

/* Select the log messages that the status page shows as events. That is all except the history of
 * changes, which names users. */
static bool
is_event(const struct log_rec *rec)
{
	return strcmp(rec->facility, HISTORY_FACILITY) != 0;
}

int
monitor_start(struct api *api, struct monitor **ret_monitor, char err[CONF_ERR_LEN])
{
	static const enum web_restriction restrictions[] = {
	    [STATUS_PAGE_LOOPBACK] = WEB_ONLY_LOOPBACK,
	    [STATUS_PAGE_ANY] = WEB_ANYBODY,
	    [STATUS_PAGE_OFF] = WEB_NOBODY,
	};
	const struct server_conf *conf = api->c.conf;
	struct web_conf web = {
	    .file = conf->file,
	    .iface = conf->telemetry_iface,
	    .port = conf->telemetry_port != NULL ? *conf->telemetry_port : 0,
	    .pages = pages,
	    .restriction = restrictions[conf->status_page],
	};
	struct monitor *monitor;
	int rc;

	if (web.port == 0)
		return 0;
	if (conf->status_page == STATUS_PAGE_ANY && web.iface == NULL)
		conf_warn(conf->file, "status_page", "other hosts also need telemetry_iface");
	monitor = web.arg = calloc(1, sizeof(*monitor));
	if (monitor == NULL)
		return -DER_NOMEM;
	monitor->api = api;
	pthread_mutex_init(&monitor->exporter.lock, NULL);
	pthread_mutex_init(&monitor->status.lock, NULL);
	log_recent_keep(is_event);
	rc = web_start(&web, &monitor->web, err);
	if (rc != 0) {
		free(monitor);
		return rc;
	}
	*ret_monitor = monitor;
	return 0;
}

void
monitor_stop(struct monitor *monitor)
{
	if (monitor == NULL)
		return;
	web_stop(monitor->web);
	json_decref(monitor->exporter.labels);
	status_fini(&monitor->status);
	free(monitor);
}

int
monitor_write_metrics(struct api *api, FILE *out)
{
	struct exporter exporter = {.lock = PTHREAD_MUTEX_INITIALIZER};
	int rc = exporter_write(&exporter, api, out);

	json_decref(exporter.labels);
	return rc;
}
