/* The telemetry_port of daos_server: metrics for Prometheus, and the status page. */
#ifndef SERVER_CONTROL_MONITOR_H
#define SERVER_CONTROL_MONITOR_H

#include <stdio.h>

#include "server/control/api/api.h"

struct monitor;

/* Start serving the metrics and the status page. *ret_monitor stays as it is if the configuration
 * has no telemetry_port. api must outlive it. */
int monitor_start(struct api *api, struct monitor **ret_monitor, char err[CONF_ERR_LEN]);
/* Accepts NULL. */
void monitor_stop(struct monitor *monitor);

/* Write what a scrape would get, also without a telemetry_port. */
int monitor_write_metrics(struct api *api, FILE *out);

#endif
