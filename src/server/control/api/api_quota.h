/* The methods of the management API for usage and quotas. */
#ifndef SERVER_CONTROL_API_QUOTA_H
#define SERVER_CONTROL_API_QUOTA_H

#include "server/control/api/api_internal.h"

/* List or set a pool's quotas. Both answer with a report (toolkit/reports/quota.h). */
int do_pool_list_quotas(struct call *call);
int do_pool_set_quota(struct call *call);

/* Fetch the usage report of a pool, or with "" of all pools. fresh: the service asks the engines
 * first. */
int usage_report_get(struct call *call, const char *pool, bool fresh, uint32_t timeout_ms,
		     json_t **ret_report);

#endif
