/* The table of the service's requests, and running one of them. */
#ifndef MGMT_REPLICA_DISPATCH_H
#define MGMT_REPLICA_DISPATCH_H

#include "server/mgmt/leader/leader.h"

extern const struct ms_row ms_rows[];
extern const uint32_t ms_row_nr;

/* Run a request: check its sender, confirm the leadership as its row demands, and call its
 * handler. */
int co_fn ms_request_run(struct mgmt *mgmt, const struct ms_row *row, struct ms_req *req,
			 const struct rpc_in *in);
/* Unpack and run a client's request that an engine has relayed. */
int co_fn svc_relayed(struct mgmt *mgmt, struct ms_req *req);

#endif
