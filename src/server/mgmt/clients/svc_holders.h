/*
 * Tracks the holders, which are the sessions of mounts that may have delegations (README.md). From
 * their reports, the leader tells a target which of them may have delegations that the target does
 * not know of (svc_holders.c).
 */
#ifndef SERVER_MGMT_SVC_HOLDERS_H
#define SERVER_MGMT_SVC_HOLDERS_H

#include "server/mgmt/leader/leader.h"

/* Handle a holder's report. The session may have ended when this returns. */
int co_fn ms_holder_report(struct mgmt *mgmt, struct st_handle *session,
			   const Mgmt__SessionReq *req, Mgmt__SessionRep *rep);
/* Return the SESSION_KINDS of the holders that a target may not know. The arguments are those of
 * delegs.SessionsReq. */
uint64_t ms_holders_unknown(struct mgmt *mgmt, const struct st_cont *cont, uint32_t age_ms,
			    uint32_t map_ver);
/* Tell whether a rank knows all write delegations of an open session, under this map version or a
 * later one. With MGMT_RANK_NONE, tell whether every rank does. */
bool ms_holder_has_claimed(const struct mgmt *mgmt, const struct st_handle *session,
			   uint32_t map_ver, uint32_t rank);
/* Tell whether others should stop waiting for a holder, because it is silent or makes no progress.
 * They have waited for waited_ms, at that rank or at MGMT_RANK_NONE. */
bool ms_holder_is_overdue(struct mgmt *mgmt, const struct st_handle *session, uint32_t waited_ms,
			  uint32_t rank);
/* Return delegs.SessionsRep.opens_age_ms. */
uint32_t ms_opens_age_ms(struct mgmt *mgmt, const struct st_cont *cont);

#endif
