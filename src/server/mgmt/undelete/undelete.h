/* The leader's work on destroyed containers that are kept. See README.md. */
#ifndef MGMT_UNDELETE_H
#define MGMT_UNDELETE_H

#include "proto/undelete.pb-c.h"
#include "server/mgmt/leader/leader.h"

int co_fn svc_cont_list_kept(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_undelete(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_purge(struct mgmt *mgmt, struct ms_req *req);
/* Purges some of the containers whose time is over. The leader calls it in the background. */
void co_fn ms_kept_expire(struct mgmt *mgmt);

#endif
