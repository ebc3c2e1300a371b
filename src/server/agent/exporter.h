/*
 * Serves Prometheus metrics on the agent's telemetry_port. They are the counters of the client
 * processes on this node that have registered for it.
 */
#ifndef SERVER_AGENT_EXPORTER_H
#define SERVER_AGENT_EXPORTER_H

#include "toolkit/metrics/prom.h"
#include "server/agent/agent.h"
#include "toolkit/web/web.h"

struct exporter {
	struct web *web;           /* NULL without a telemetry_port */
	struct prom_clients which; /* selects the clients to show */
};

int exporter_start(struct exporter *exporter, const struct agent_conf *conf,
		   char err[CONF_ERR_LEN]);
void exporter_stop(struct exporter *exporter);

#endif
