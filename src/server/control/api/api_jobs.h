/* The methods of the management API that show, limit and evict jobs. */
#ifndef SERVER_CONTROL_API_JOBS_H
#define SERVER_CONTROL_API_JOBS_H

#include "server/control/api/api_internal.h"

/* Set call->response to the row_nr busiest jobs, users, containers or nodes, as `by` says. */
int top_get(struct call *call, const char *by, uint64_t row_nr, uint32_t timeout_ms);
int do_system_top(struct call *call);
int do_system_limits(struct call *call);
int do_system_evict(struct call *call);

#endif
