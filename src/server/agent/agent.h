/*
 * The agent: tells local clients where the system is and who they are (docs/architecture.md,
 * processes), and keeps the lease of their handles.
 *
 * One poll loop serves the socket: requests are small and rare (a few per client process). What it
 * learns from daos_server is kept for cache_ms, so a job's thousand processes cost one question.
 */
#ifndef SERVER_AGENT_H
#define SERVER_AGENT_H

#include <stdint.h>
#include <sys/types.h>

#include "toolkit/control/conf.h"

#define AGENT_RUNTIME_DIR_DEFAULT "/var/run/daos_agent"

enum {
	AGENT_CACHE_MS_DEFAULT = 10000,
	AGENT_REQUEST_MAX = 128 << 10, /* bytes of one request */
	AGENT_CLIENT_MAX = 1024,       /* connections at a time; more wait in the listen queue */
	AGENT_IDLE_MS = 30000,         /* a client that says nothing for so long is disconnected */
	AGENT_FETCH_MS = 3000,         /* for asking one daos_server */
};

struct agent_device_conf {
	char *iface;
	char *domain;
};
struct agent_node_conf {
	uint32_t *numa_node;
	struct agent_device_conf *devices;
	unsigned devices_count;
};
struct agent_conf {
	struct conf_file *file;
	char *name;
	char **access_points;
	unsigned access_points_count;
	uint32_t *port;
	char *runtime_dir;
	char *handles_dir; /* NULL: holds_parent() chooses */
	char *log_file;
	char *control_log_mask;
	struct conf_transport *transport_config; /* NULL: insecure */
	enum conf_bool disable_caching;
	uint32_t *cache_expiration; /* minutes, as documented for the agent */
	struct agent_node_conf *fabric_ifaces;
	unsigned fabric_ifaces_count;
	char **include_fabric_ifaces;
	unsigned include_fabric_ifaces_count;
	char **exclude_fabric_ifaces;
	unsigned exclude_fabric_ifaces_count;
	uint32_t *telemetry_port; /* NULL or 0: none */
	char *telemetry_iface;
	char *telemetry_retain; /* as in "1m30s" */
};
/* Load and check; err is one line naming file, line and key. Free with conf_free() of its file. */
int agent_conf_load(const char *path, bool insecure, struct agent_conf **ret_conf,
		    char err[CONF_ERR_LEN]);

struct agent; /* the running agent */

/* conf must outlive the agent. runtime_dir is created if missing; a socket left by a dead agent is
 * replaced, a live one gives -DER_BUSY. err: one line. */
int agent_create(const struct agent_conf *conf, const char *runtime_dir, struct agent **ret_agent,
		 char err[CONF_ERR_LEN]);
/* Make daos_agent.sock appear. Call it when nothing else can make the start fail. */
int agent_publish(struct agent *agent, char err[CONF_ERR_LEN]);
/* Serve until stop_fd becomes readable. */
int agent_serve(struct agent *agent, int stop_fd);
/* Check the certificates, log what is wrong with them, and use them for the next client. */
void agent_reload(struct agent *agent);
void agent_destroy(struct agent *agent); /* removes the socket */

#endif
