/* What clients hold: the leases of their nodes, sessions and capabilities. */
#ifndef MGMT_CLIENTS_H
#define MGMT_CLIENTS_H

#include "server/mgmt/leader/leader.h"

/* --- lease.c ---------------------------------------------------------------------------------- */
/* Leader's background: leases of client nodes expire, orphaned handles are closed. */
void co_fn ms_leases_watch(void *arg);
struct node_lease {
	uuid_t node;                     /* first: uvec */
	int64_t silent_ms;               /* counted since the last renewal */
	char machine[64];                /* "": not known */
	uint32_t key;                    /* the serial of its agent's key; 0: not known */
	ProtobufCBinaryData ended_holds; /* its last report (proto/hold_report.h) */
};
void ms_lease_report(struct mgmt *mgmt, const uuid_t node, const ProtobufCBinaryData *report);
/* Word came from the agent of a node. machine: its name, or NULL; key counts only with a name. */
void ms_lease_renew(struct mgmt *mgmt, const uuid_t node, const char *machine, uint32_t key);
/* guess, which may be NULL, is returned until the node has told this leader its name. */
const char *ms_node_machine(struct mgmt *mgmt, const struct st_node *node, const char *guess);
/* How often agents are to renew. */
uint32_t ms_lease_renew_ms(const struct mgmt *mgmt);
/* Commit a command that changes what a node holds. node may be empty; -DER_INVAL: it is no uuid. */
[[nodiscard]] int co_fn ms_commit_for_node(struct mgmt *mgmt, Ms__Cmd *cmd,
					   const ProtobufCBinaryData *node);
void ms_leases_forget(struct mgmt *mgmt);
/* For how long the node of a session has been silent; UINT32_MAX for NULL. */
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
/* Leader's background: forget fences whose capabilities have expired, and old lapsed handles. */
void co_fn ms_ended_forget(struct mgmt *mgmt);

/* --- capability.c ----------------------------------------------------------------------------- */
struct capability;
/* What engines need to know of the container, beside who may use it. */
void capability_conf(const struct st_cont *cont, struct capability *cap);
/* A new capability of a container handle or a session. */
int ms_capability(struct mgmt *mgmt, struct arena *a, const struct st_handle *h,
		  ProtobufCBinaryData *ret);

/* --- svc_rollback.c --------------------------------------------------------------------------- */
int co_fn svc_cont_rollback(struct mgmt *mgmt, struct ms_req *req);
/* End all sessions of the handle's container, as a rollback asks before and after its changes. */
int co_fn ms_rollback_sessions_end(struct mgmt *mgmt, const struct st_handle *h);

#endif
