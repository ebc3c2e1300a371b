/* The service's part in a rollback, whose data the client writes (proto/rollback.h). */
#ifndef MGMT_REQUESTS_SVC_ROLLBACK_H
#define MGMT_REQUESTS_SVC_ROLLBACK_H

#include "proto/rollback.h"
#include "runtime/co.h"
#include "server/mgmt/state/prop.h"

struct mgmt;
struct ms_req;

/* Return the snapshot of the container's unfinished rollback, or 0. */
static inline uint64_t
cont_rollback_epoch(const struct st_cont *cont)
{
	return prop_num(&cont->props, PROP_CO_ROLLBACK, 0);
}

int co_fn svc_cont_rollback(struct mgmt *mgmt, struct ms_req *req);
/* End all sessions of the handle's container, as a rollback asks before and after its changes. */
int co_fn ms_rollback_sessions_end(struct mgmt *mgmt, const struct st_handle *h);

#endif
