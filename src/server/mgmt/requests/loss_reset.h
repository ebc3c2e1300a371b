/* The service's part in the reset of lost groups (proto/object/reset_defs.h). */
#ifndef SERVER_MGMT_LOSS_RESET_H
#define SERVER_MGMT_LOSS_RESET_H

#include "runtime/co.h"

struct ap;
struct mgmt;
struct ms_req;

/* Serve OPC_MS_LOSS_RESET. */
int co_fn svc_loss_reset(struct mgmt *mgmt, struct ms_req *req);
/* Record a reset in the container's losses. The command's state has the scopes, and its number the
 * epoch. */
int apply_loss_reset(struct ap *a);

#endif
