/* daos_server.yml: what it may say, checked. */
#ifndef SERVER_CONTROL_SERVER_CONF_H
#define SERVER_CONTROL_SERVER_CONF_H

#include <stdbool.h>
#include <stdint.h>

#include "client/control/conf.h"

enum {
	SERVER_ENGINE_MAX = 64,  /* engines of one server */
	SERVER_TARGET_MAX = 128, /* targets of one engine */
};

struct conf_storage {
	int class; /* enum storage_class */
	char *scm_mount;
	uint64_t *scm_size; /* GiB */
	char **scm_list;
	unsigned scm_list_count;
	char **bdev_list;
	unsigned bdev_list_count;
	uint64_t *bdev_size; /* GiB */
	enum conf_bool bdev_discard;
	char *scm_hugepages_disabled, *bdev_roles, *bdev_busid_range; /* CONF_FIELD_UNUSED */
};
enum storage_class { STORAGE_RAM, STORAGE_DCPM, STORAGE_NVME, STORAGE_FILE, STORAGE_KDEV };

struct conf_engine {
	uint32_t *targets;
	uint32_t *rank;
	int32_t *first_core;
	char *fabric_iface;
	uint32_t *fabric_iface_port;
	char *fault_path;
	char *provider;
	char *log_mask;
	char *log_file;
	char **env_vars;
	unsigned env_vars_count;
	struct conf_storage *storage;
	unsigned storage_count;
	/* CONF_FIELD_UNUSED */
	char *nr_xs_helpers, *pinned_numa_node, *bypass_health_chk, *bdev_auto_faulty;
	/* derived by server_conf_load() */
	const char *scm_dir;
	uint64_t scm_bytes;
	const char *nvme_dir; /* NULL: no second tier */
	uint64_t nvme_bytes;
	bool nvme_discard;
	char *domain;
};

struct server_conf {
	char *name;
	char **mgmt_svc_replicas;
	unsigned mgmt_svc_replicas_count;
	char **access_points; /* the old name of the same */
	unsigned access_points_count;
	uint32_t *port;
	char *control_iface;
	struct conf_transport *transport_config;
	char *fault_path;
	char *provider;
	char *control_log_mask;
	char *control_log_file;
	enum conf_bool disable_engine_auto_restart;
	uint32_t *engine_auto_restart_min_delay; /* seconds */
	char *client_lease_timeout; /* as text, because the schema would take "5m" for 5 */
	uint32_t client_lease_s;    /* derived from it; 0 = never */
	char *rebuild_delay;        /* likewise */
	uint32_t rebuild_delay_s;
	struct conf_engine *engines;
	unsigned engines_count;
	/* CONF_FIELD_UNUSED */
	char *socket_dir, *control_metadata, *support_config, *client_env_vars;
	char *fault_cb, *fabric_auth_key, *crt_timeout, *disable_srx;
	char *bdev_exclude, *disable_vfio, *disable_vmd, *disable_hotplug;
	char *nr_hugepages, *disable_hugepages, *allow_numa_imbalance, *allow_thp,
	    *system_ram_reserved, *hyperthreads;
	char *core_dump_filter, *helper_log_file, *firmware_helper_log_file, *telemetry_port;
};

/* Load and check; err is one line naming file, line or key. Free with server_conf_free(). */
int server_conf_load(const char *path, bool insecure, struct server_conf **ret_conf,
		     char err[CONF_ERR_LEN]);
void server_conf_free(struct server_conf *conf);
/* conf_each_unused() */
void server_conf_ineffective(const struct server_conf *conf, void (*fn)(const char *key, void *arg),
			     void *arg);

#endif
