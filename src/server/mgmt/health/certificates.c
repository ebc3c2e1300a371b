/*
 * Warns of certificates that expire soon. Each server reports its own certificate and those of its
 * callers.
 */
#include <time.h>

#include "server/mgmt/health/health.h"

enum { DAY_S = 86400, CRITICAL_DAYS = 3 };

static void
certificate_judge(struct health *h, const char *name)
{
	uint64_t now_s = env_real_ns(xs_env(h->mgmt->xs)) / 1000000000, first_s = UINT64_MAX;
	const Health__ServerReport *report;
	const char *server = NULL, *node = "";
	struct tm tm;
	char day[32];

	for (uint32_t i = 0; (report = health_report(h, i)) != NULL; i++) {
		for (size_t c = 0; c < report->n_certificates; c++) {
			const Health__Certificate *cert = report->certificates[c];

			if (strcmp(cert->name, name) != 0 || cert->expires_s > first_s)
				continue;
			if (cert->expires_s < first_s || server == NULL ||
			    strcmp(report->control_addr, server) < 0) {
				server = report->control_addr;
				node = cert->node;
			}
			first_s = cert->expires_s;
		}
	}
	if (server == NULL || gmtime_r(&(time_t){(time_t)first_s}, &tm) == NULL)
		return;
	strftime(day, sizeof(day), "%Y-%m-%d", &tm);
	health_add(
	    h, &(struct finding){
		   .kind = "certificate_ends",
		   .severity = first_s < now_s + (uint64_t)CRITICAL_DAYS * DAY_S ? HEALTH_CRITICAL
										 : HEALTH_WARNING,
		   .text = health_text(h,
				       "The %s certificate %s %s %s on %s. Renew the certificates, "
				       "copy them to all machines, and send SIGHUP to the daemons.",
				       name, node[0] != '\0' ? "of node" : "of server",
				       node[0] != '\0' ? node : server,
				       first_s < now_s ? "expired" : "expires", day),
		   .command = "daos_server generate-certs --renew",
	       });
}

void
health_certificates(struct health *h)
{
	certificate_judge(h, "CA");
	certificate_judge(h, "server");
	certificate_judge(h, "agent");
	certificate_judge(h, "admin");
}
