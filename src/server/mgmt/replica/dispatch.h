/* The table of the service's requests, and running one of them. */
#ifndef MGMT_REPLICA_DISPATCH_H
#define MGMT_REPLICA_DISPATCH_H

#include "server/mgmt/leader/leader.h"

extern const struct ms_row ms_rows[];
extern const uint32_t ms_row_nr;

/* Admit it, confirm the leadership as its row demands, and run its handler. */
int co_fn ms_request_run(struct mgmt *mgmt, const struct ms_row *row, struct ms_req *req,
			 const struct rpc_in *in);
int co_fn svc_relayed(struct mgmt *mgmt, struct ms_req *req);

#endif
