/* How the service chooses the rd_fac of pools and containers (proto/default_redundancy.h). */
#ifndef MGMT_REQUESTS_DEFAULT_REDUNDANCY_H
#define MGMT_REQUESTS_DEFAULT_REDUNDANCY_H

#include "proto/default_class.h"
#include "proto/default_redundancy.h"
#include "runtime/co.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/state.h"

struct mgmt;
struct ms_req;

/* Give the properties of a new pool on these ranks their rd_fac, unless the request has one. */
int pool_rd_fac_choose(const struct state *st, const uint32_t *ranks, size_t rank_nr,
		       const Mgmt__PoolCreateReq *msg, struct blob *props);
/* Describe the redundancy and the usable space of a pool, with this rd_fac or else with its own.
 * Returns NULL without memory. */
Mgmt__PoolRedundancy *pool_redundancy_describe(const struct state *st, struct arena *a,
					       const struct st_pool *pool, const Mgmt__Racks *racks,
					       uint32_t rd_fac);
/* If the system has too few servers for its management service to survive rd_fac failures, return
 * sentences that say so. Otherwise, or without memory, return "". */
const char *service_limit_text(const struct state *st, struct arena *a, uint32_t rd_fac);
/* Record whether the rd_fac of a new container is a default. If the pool has too few fault domains
 * for it, lower it, provided that it is a default or that system_narrows(). */
int cont_rd_fac_choose(const struct state *st, const struct st_pool *pool,
		       const Mgmt__ContCreateReq *msg, struct blob *props);
/* Answer a target's question whether a container accepts an object that tolerates a given number of
 * failures. */
int co_fn svc_cont_admit(struct mgmt *mgmt, struct ms_req *req);
/* Return a sentence that names the containers without redundancy, unless the administrator has
 * declined that for the pool. Otherwise, or without memory, return "". */
const char *pool_unprotected_text(const struct state *st, struct arena *a,
				  const struct st_pool *pool);
/* Tell whether the system lowers a redundancy that a pool has too few fault domains for, instead of
 * refusing it (NARROW_CLASSES_ATTR). */
bool system_narrows(const struct state *st);

#endif
