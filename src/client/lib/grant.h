/*
 * Grants, as libdaos exports them for libdfs. A grant is space that a target reserves for a mount's
 * delayed writes (proto/grant_defs.h). Results are DER codes.
 */
#ifndef CLIENT_LIB_GRANT_H
#define CLIENT_LIB_GRANT_H

#include <stdbool.h>

#include <daos_types.h>

#include "proto/grant_defs.h"

enum { DC_MEMBERS_MAX = 64 };

struct dc_member {
	uint32_t rank, index;
};

struct dc_members {
	uint32_t nr;
	struct dc_member v[DC_MEMBERS_MAX];
};

#pragma GCC visibility push(default)

/* Get the targets in service that store a dkey. It makes no request, and fails for a class that
 * tolerates fewer failures than the container's rd_fac. */
int dc_members_get(daos_handle_t coh, daos_obj_id_t oid, const daos_key_t *dkey,
		   struct dc_members *ret_members);
/* Ask a target for a grant of space in the project of oid. It waits for a few seconds at most. */
int dc_grant_get(daos_handle_t coh, uint64_t session, daos_obj_id_t oid, struct dc_member target,
		 const struct grant_ask *ask, struct grant_amount *ret_granted);

#pragma GCC visibility pop

#endif
