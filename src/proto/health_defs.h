/* Constants of the health reports, and the names of the severities in health.proto. */
#ifndef PROTO_HEALTH_DEFS_H
#define PROTO_HEALTH_DEFS_H

#include "proto/health.pb-c.h"

#define HEALTH_NOTICE   HEALTH__SEVERITY__NOTICE
#define HEALTH_WARNING  HEALTH__SEVERITY__WARNING
#define HEALTH_CRITICAL HEALTH__SEVERITY__CRITICAL

enum {
	HEALTH_REPORT_MS = 3000, /* a server that has something to report repeats it so often */
	HEALTH_CERT_DAYS = 30,   /* a certificate that ends within so many days is reported */
};

static inline const char *
health_severity_name(Health__Severity severity)
{
	return severity == HEALTH_NOTICE    ? "notice"
	       : severity == HEALTH_WARNING ? "warning"
					    : "critical";
}

#endif
