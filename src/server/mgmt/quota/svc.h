/*
 * The interface of this folder to the rest of the management service: the handlers for usage,
 * quotas and lists of handles, and questions about usage (README.md).
 */
#ifndef MGMT_QUOTA_SVC_H
#define MGMT_QUOTA_SVC_H

#include "proto/quota_defs.h"
#include "server/mgmt/leader/leader.h"

int co_fn svc_usage_report(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_usage_query(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_quota_set(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_handles(struct mgmt *mgmt, struct ms_req *req);

/* Return the round in which the rank has yet to report, or 0, for a heartbeat's answer. */
uint64_t ms_usage_round(struct mgmt *mgmt, const struct st_rank *rank);
void ms_usage_forget(struct mgmt *mgmt);
/* Returns the raw bytes of a container, as far as the ranks have reported them. */
uint64_t ms_cont_bytes(struct mgmt *mgmt, const struct st_cont *cont);
/* Tell whether all ranks of the container's pool have reported, and none has any file or value of
 * it. */
bool ms_cont_reported_empty(struct mgmt *mgmt, const struct st_cont *cont);
/* Describe how full a pool's targets are, or return NULL if nothing is known. */
Mgmt__Fills *ms_fills_msg(struct mgmt *mgmt, struct arena *a, const uuid_t pool_uuid);

/* Tell whether the user of a pool handle may give a container these properties. pool_handle is NULL
 * if the user is not known. In a pool with quotas for owners, users may make only themselves and
 * their own groups the owner. */
bool ms_may_charge(const struct st_pool *pool, const struct st_handle *pool_handle,
		   Mgmt__Prop *const *props, size_t nr);

#endif
