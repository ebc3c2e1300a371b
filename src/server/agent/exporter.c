/* The agent's telemetry_port: see exporter.h. It reads the clients' files at each scrape. */
#include <ctype.h>
#include <stdlib.h>

#include "base/time_units.h"
#include "client/metrics/counts_layout.h"
#include "server/agent/exporter.h"

enum { RETAIN_DEFAULT_S = 60 };

/* "90s", "5m", "1h0m0s"; 0 if it is none of these. */
static uint64_t
duration_s(const char *text)
{
	uint64_t sum = 0;

	while (isdigit((unsigned char)*text)) {
		char *unit;
		uint64_t nr = strtoull(text, &unit, 10);

		if (nr > UINT32_MAX || (*unit != 's' && *unit != 'm' && *unit != 'h'))
			return 0;
		sum += nr * (*unit == 'h' ? HOUR_S : *unit == 'm' ? 60 : 1);
		text = unit + 1;
	}
	return *text == '\0' ? sum : 0;
}

static uint64_t
retain_s(const struct agent_conf *conf)
{
	uint64_t seconds =
	    conf->telemetry_retain != NULL ? duration_s(conf->telemetry_retain) : RETAIN_DEFAULT_S;

	if (seconds >= 1 && seconds <= COUNTS_KEEP_S)
		return seconds;
	conf_warn(conf->file, "telemetry_retain", "'%.32s' is not a time from 1s to 1h; 1m is used",
		  conf->telemetry_retain);
	return RETAIN_DEFAULT_S;
}

static int
metrics_write(void *arg, const struct web_page *page, FILE *out)
{
	int nr = prom_clients_write(out, arg);

	return nr < 0 ? nr : 0;
}

int
exporter_start(struct exporter *exporter, const struct agent_conf *conf, char err[CONF_ERR_LEN])
{
	static const struct web_page pages[] = {{"/metrics", PROM_CONTENT_TYPE, metrics_write},
						{0}};
	struct web_conf web = {
	    .file = conf->file,
	    .iface = conf->telemetry_iface,
	    .port = conf->telemetry_port != NULL ? *conf->telemetry_port : 0,
	    .pages = pages,
	    .arg = &exporter->which,
	};

	*exporter =
	    (struct exporter){.which = {.only_registered = true, .ended_s = retain_s(conf)}};
	return web.port != 0 ? web_start(&web, &exporter->web, err) : 0;
}

void
exporter_stop(struct exporter *exporter)
{
	web_stop(exporter->web);
}
