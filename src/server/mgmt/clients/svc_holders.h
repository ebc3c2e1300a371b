/*
 * Tells a target which sessions may hold delegations that it does not know of, from the reports of
 * the mounts (svc_holders.c).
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
/* Tell whether the rank, or with MGMT_RANK_NONE every rank, knows all write delegations that the
 * open session has by this map or a later one. */
bool ms_holder_has_claimed(const struct mgmt *mgmt, const struct st_handle *session,
			   uint32_t map_ver, uint32_t rank);
/* Tell whether others should stop waiting for a holder, because it is silent or makes no progress.
 * They have waited for waited_ms, at that rank or at MGMT_RANK_NONE. */
bool ms_holder_is_overdue(struct mgmt *mgmt, const struct st_handle *session, uint32_t waited_ms,
			  uint32_t rank);
/* Return delegs.SessionsRep.opens_age_ms. */
uint32_t ms_opens_age_ms(struct mgmt *mgmt, const struct st_cont *cont);

#endif
