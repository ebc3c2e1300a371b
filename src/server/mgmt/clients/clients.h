/* What clients hold: the leases of their nodes, sessions and capabilities. */
#ifndef MGMT_CLIENTS_H
#define MGMT_CLIENTS_H

#include "server/mgmt/leader/leader.h"

/* --- lease.c ---------------------------------------------------------------------------------- */
/* A background coroutine. On the leader, it expires the leases of silent client nodes, and closes
 * the handles that no node holds any more. */
void co_fn ms_leases_watch(void *arg);

/* What the leader knows about a client node. It is only in memory. */
struct node_lease {
	uuid_t node;                     /* must come first: it is the key in mgmt->leases */
	int64_t silent_ms;               /* counted since the last renewal */
	char machine[64];                /* the host name; "": not known */
	uint32_t key;                    /* the serial of its agent's key; 0: not known */
	ProtobufCBinaryData ended_holds; /* which processes have ended (proto/hold_report.h) */
};

/* Store a node's latest report in its ended_holds. */
void ms_lease_report(struct mgmt *mgmt, const uuid_t node, const ProtobufCBinaryData *report);
/* Renew a node's lease. Unless machine is NULL, also store its host name and key. */
void ms_lease_renew(struct mgmt *mgmt, const uuid_t node, const char *machine, uint32_t key);
/* Return a node's host name. If this leader does not know it yet, return guess, or "name unknown"
 * if guess is NULL. */
const char *ms_node_machine(struct mgmt *mgmt, const struct st_node *node, const char *guess);
/* Return the interval at which agents must renew their leases. */
uint32_t ms_lease_renew_ms(const struct mgmt *mgmt);
/* Commit a command that changes which handles a node holds, and renew its lease. node must be a
 * uuid or empty; otherwise the result is -DER_INVAL. */
[[nodiscard]] int co_fn ms_commit_for_node(struct mgmt *mgmt, Ms__Cmd *cmd,
					   const ProtobufCBinaryData *node);
/* Free all leases in memory. The nodes keep their handles. */
void ms_leases_forget(struct mgmt *mgmt);
/* Return for how many ms a session's node has been silent, or UINT32_MAX if session is NULL. */
uint32_t ms_session_silence(struct mgmt *mgmt, const struct st_handle *session);
const char *ms_session_machine(struct mgmt *mgmt, const struct st_handle *session);

int co_fn svc_cont_clients(struct mgmt *mgmt, struct ms_req *req);

/* --- svc_session.c ---------------------------------------------------------------------------- */
struct st_fence;
int co_fn svc_session_open(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_session_renew(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_session_fence(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_sessions(struct mgmt *mgmt, struct ms_req *req);
Mgmt__Revocation *ms_fence_msg(struct arena *a, const struct st_fence *fence);
/* Periodic cleanup on the leader. It removes the fences whose capabilities have expired, and old
 * records of handles that were closed because a lease expired. */
void co_fn ms_ended_forget(struct mgmt *mgmt);

/* --- capability.c ----------------------------------------------------------------------------- */
struct capability;
/* Copy the container properties that engines need, such as the checksum type, into cap. */
void capability_conf(const struct st_cont *cont, struct capability *cap);
/* Issue a capability for a container handle or a session. */
int ms_capability(struct mgmt *mgmt, struct arena *a, const struct st_handle *h,
		  ProtobufCBinaryData *ret);

/* --- svc_rollback.c --------------------------------------------------------------------------- */
int co_fn svc_cont_rollback(struct mgmt *mgmt, struct ms_req *req);
/* End all sessions of the handle's container. A client that rolls the container back requests this
 * before and after it changes the data. */
int co_fn ms_rollback_sessions_end(struct mgmt *mgmt, const struct st_handle *h);

#endif
