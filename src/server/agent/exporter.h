/* The agent's telemetry_port: the counts of this node's clients that have registered. */
#ifndef SERVER_AGENT_EXPORTER_H
#define SERVER_AGENT_EXPORTER_H

#include "toolkit/metrics/prom.h"
#include "server/agent/agent.h"
#include "toolkit/web/web.h"

struct exporter {
	struct web *web; /* NULL without a telemetry_port */
	struct prom_clients which;
};

int exporter_start(struct exporter *exporter, const struct agent_conf *conf,
		   char err[CONF_ERR_LEN]);
void exporter_stop(struct exporter *exporter);

#endif
