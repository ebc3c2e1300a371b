/*
 * The agent of this node, through its unix socket: where the system is, who we are, and which
 * handles we have. Blocking calls of a few hundred microseconds, not on any I/O path.
 */
#ifndef CLIENT_AGENT_H
#define CLIENT_AGENT_H

#include "client/core/hold.h"
#include "proto/mgmt.pb-c.h"

#define AGENT_SOCKET_NAME        "daos_agent.sock"
#define AGENT_SOCKET_DIR_DEFAULT "/var/run/daos_agent"

/* Path of the socket: $DAOS_AGENT_DRPC_DIR or the default, and the name. buf of PATH_MAX. */
int agent_socket_path(char *buf, size_t len);

/*
 * system: NULL or "" for the agent's own. Results are freed with mgmt__…__free_unpacked().
 * -DER_AGENT_COMM when there is no agent or it does not answer as it should (logged), else the
 * agent's own error.
 */
int agent_attach_info(const char *system, Mgmt__AttachInfoRep **ret_info);
int agent_credential(const char *system, Mgmt__Credential **ret_cred);
/* The same without a line in the log, and with a short wait. -DER_NO_PERM: the servers refuse
 * the agent; any other failure is -DER_AGENT_COMM. */
int agent_try_credential(const char *system, Mgmt__Credential **ret_cred);
/* For a client at whose addresses nobody answers. NULL, and no log line, without a prompt answer.
 */
Mgmt__AttachInfoRep *agent_attach_info_fresh(const char *system);

/* Calls fn for each interface that this process may use, and for none if the agent does not say. */
void agent_interfaces(void (*fn)(void *arg, const char *name, const char *domain), void *arg);

/* Return the descriptor of a new reserve (proto/hold_time.h), or -1. */
int agent_hold_reserve(const uuid_t handle, uint32_t seconds);

/* Holds that the agent of this node watches. */
extern const struct hold_ops agent_hold_ops;

#endif
