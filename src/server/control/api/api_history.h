/*
 * Records administrators' calls of the management API in the history of changes
 * (server/mgmt/history/README.md).
 */
#ifndef SERVER_CONTROL_API_HISTORY_H
#define SERVER_CONTROL_API_HISTORY_H

#include "toolkit/control/changes.h"
#include "server/control/api/api_internal.h"
#include "server/control/api/callers.h"

/* Runs a method that changes the system, and records the call and its result. */
int change_run(struct call *call, const struct change_method *method, const struct caller *caller,
	       int (*fn)(struct call *call));
/* Records that this server has refused such a call. */
void change_refuse(struct call *call, const struct change_method *method,
		   const struct caller *caller, int rc);
/* Send the entries that the management service has not accepted yet, if a rank of this server has
 * joined. Returns whether the caller should try again later. */
bool changes_resend(struct api *api);
void changes_fini(struct api *api);

int do_system_history(struct call *call);

#endif
