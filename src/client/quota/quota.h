/* Usage, quotas and lists of handles: exported by libdaos for `daos` and libdfs. Results are DER
 * codes. */
#ifndef CLIENT_QUOTA_H
#define CLIENT_QUOTA_H

#include <daos_types.h>

#include "proto/quota_defs.h"

#pragma GCC visibility push(default)

/* The caller frees each *ret_rep with protobuf_c_message_free_unpacked(). */

/* Fetch the usage of a pool or a container. Both fill in the pool and the handle of req. */
int dc_pool_usage(daos_handle_t poh, Quota__UsageReq *req, Quota__UsageRep **ret_rep);
int dc_cont_usage(daos_handle_t coh, Quota__UsageReq *req, Quota__UsageRep **ret_rep);
/* Set a quota. If it is that of a project, *ret_project gets the project's number. */
int dc_cont_quota_set(daos_handle_t coh, Quota__SetReq *req, uint32_t *ret_project);

int dc_cont_handles(daos_handle_t poh, const char *cont, Quota__HandlesRep **ret_rep);

#pragma GCC visibility pop

#endif
