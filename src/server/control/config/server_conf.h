/* daos_server.yml: what it may say, checked. */
#ifndef SERVER_CONTROL_SERVER_CONF_H
#define SERVER_CONTROL_SERVER_CONF_H

#include <stdint.h>

#include "toolkit/control/conf.h"
#include "net/rpc/rpc.h"
#include "store/crypt/crypt.h"
#include "store/dev/roles.h"

enum {
	SERVER_ENGINE_MAX = 64,  /* engines of one server */
	SERVER_TARGET_MAX = 128, /* targets of one engine */
	SERVER_BULK_MAX = 64,    /* directories and devices of its bulk tier */
};

struct conf_storage {
	int class; /* enum storage_class */
	char *scm_mount;
	uint32_t *scm_size; /* GiB */
	char **scm_list;
	unsigned scm_list_count;
	char **bdev_roles;
	unsigned bdev_roles_count;
	char **bdev_list;
	unsigned bdev_list_count;
	uint32_t *bdev_size; /* GiB */
	enum conf_bool bdev_discard;
};
enum storage_class { STORAGE_RAM, STORAGE_DCPM, STORAGE_NVME, STORAGE_FILE, STORAGE_KDEV };

/* A directory or device of the bulk tier. */
struct conf_bulk {
	/* A path, or the PCI address of an NVMe device. Replacing the device may change it. */
	const char *_Atomic name;
	const char *key; /* where the file names it */
	bool device;
};

/* server_conf_load() sets targets and fabric_iface_port if the file does not, and lets provider
 * and fabric_auth_key default to the server's. */
struct conf_engine {
	uint32_t *targets;
	uint32_t *rank;
	uint32_t *first_core;
	uint32_t *pinned_numa_node;
	char *memory_budget;
	char *fabric_iface;
	uint32_t *fabric_iface_port;
	char *fault_path;
	char *provider;
	char *fabric_auth_key;
	char *encryption_key_file;
	char *encryption_key_command;
	char *log_mask;
	char *log_file;
	char **env_vars;
	unsigned env_vars_count;
	struct conf_storage *storage;
	unsigned storage_count;
	/* derived by server_conf_load() */
	uint64_t memory_bytes; /* 0: the engine chooses */
	const char *scm_mount;
	const char *scm_dir; /* of the engine's own files: scm_mount, unless by_roles */
	uint64_t scm_bytes;
	const char *scm_device;   /* to be mounted on scm_dir, named as in conf_bulk; or NULL */
	bool scm_device_required; /* else scm_dir may stand in for a device that is missing */
	bool scm_in_ram;          /* a tmpfs is to be mounted there */
	const char *scm_key;      /* what asks for either */
	struct conf_bulk bulk[SERVER_BULK_MAX];
	unsigned bulk_nr;       /* 0: no second tier */
	struct dev_roles roles; /* of the places in bulk */
	bool by_roles;          /* logs or metadata are on those devices (storage/layout.h) */
	bool roles_differ;      /* the storage was formatted otherwise than bdev_roles says */
	/* bulk and roles before the stored places were applied (storage/restore.h) */
	struct conf_bulk listed_bulk[SERVER_BULK_MAX];
	struct dev_roles listed_roles;
	bool restorable;          /* scm_dir is empty, and the drives can restore it */
	const char *unrestorable; /* why they cannot, if they have mirrors; or NULL */
	bool unread;              /* that reason is a lack of memory or open files */
	uint64_t nvme_bytes;
	bool nvme_discard;
	bool has_vmd;           /* an address in bdev_list has no drive, so it may be a VMD */
	struct key_source keys; /* its own, or else the server's */
	const char *domain;
	const char *cores; /* of the targets, "3,2,1", by pinning_plan(); or NULL */
};

struct conf_control_metadata {
	char *path;
	char *device; /* to be mounted there */
};

/* Who may see it. */
enum status_page { STATUS_PAGE_LOOPBACK, STATUS_PAGE_ANY, STATUS_PAGE_OFF };

/* server_conf_load() sets name, port, client_lease_timeout and rebuild_delay if the file does not.
 */
struct server_conf {
	struct conf_file *file;
	const char *name;
	char **mgmt_svc_replicas;
	unsigned mgmt_svc_replicas_count;
	char **access_points; /* the old name of the same, which is copied there */
	unsigned access_points_count;
	uint32_t *port;
	char *control_iface;
	const char *api_iface; /* that one, or the choice of listen_for_api(); NULL: loopback */
	struct conf_control_metadata *control_metadata;
	uint32_t *telemetry_port;                /* NULL or 0: none */
	enum conf_bool telemetry_daos_names;     /* also the metrics engine_* */
	char *telemetry_iface;                   /* NULL: only loopback */
	enum conf_bool telemetry_owners;         /* metrics and page name owners and directories */
	int status_page;                         /* enum status_page */
	struct conf_transport *transport_config; /* NULL: the system is insecure */
	struct identity *identity;               /* likewise; set by the server when it starts */
	char *fault_path;
	char *provider;
	char *fabric_auth_key;
	char *encryption_key_file;
	char *encryption_key_command;
	char *control_log_mask;
	char *control_log_file;
	enum conf_bool disable_engine_auto_restart;
	uint32_t *engine_auto_restart_min_delay; /* seconds */
	uint32_t *client_lease_timeout;          /* seconds; 0 = never */
	uint32_t *rebuild_delay;                 /* likewise */
	struct conf_engine *engines;
	unsigned engines_count;
};

/* What the command line says instead of the file. Zero or NULL: nothing. */
struct server_overrides {
	bool insecure;
	bool mount; /* first mount the devices whose files say how engines were formatted */
	bool ignore_transport; /* check no certificate; transport_config is then not for use */
	const char *name;
	const char *scm_mount;
	uint32_t port;
	uint32_t targets;
	const uint32_t *first_core;
};

/* Load and check; err is one line naming file, line and key. Free with conf_free() of its file. */
int server_conf_load(const char *path, const struct server_overrides *over,
		     struct server_conf **ret_conf, char err[CONF_ERR_LEN]);
struct net_conf server_conf_net(const struct conf_engine *e);
/* Return whether this server uses only TLS between hosts over that provider. */
bool server_conf_encrypts(const struct server_conf *conf, const char *provider);

/* --- storage_conf.c --- */

extern const struct conf_field storage_conf_fields[];
/* Check the tiers of an engine against each other and the earlier engines', and derive its fields.
 */
int storage_conf_check(struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN]);

#endif
