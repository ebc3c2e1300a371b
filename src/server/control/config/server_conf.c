/*
 * daos_server.yml (see server_conf.h): the table of keys, the defaults, and the checks that a table
 * cannot make. Files written for DAOS load: keys that mean nothing here give a warning, and keys
 * that nobody knows are errors.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "toolkit/control/hostlist.h"
#include "proto/memory_defs.h"
#include "proto/mgmt_defs.h"
#include "server/control/config/server_conf.h"
#include "server/control/storage/storage.h"

enum { FABRIC_PORT_DEFAULT = 31416, CORE_MAX = 65535, KEY_LEN = 64 };

#define ENGINE(_type, _member) CONF_KEY(_type, struct conf_engine, _member)
#define SERVER(_type, _member) CONF_KEY(_type, struct server_conf, _member)

static const struct conf_field engine_fields[] = {
    {ENGINE(CONF_NUMBER, targets), .min = 1, .max = SERVER_TARGET_MAX,
     .what = "a number of targets"},
    {ENGINE(CONF_NUMBER, rank), .max = MGMT_RANK_NONE, .what = "a rank"},
    {ENGINE(CONF_NUMBER, first_core), .max = CORE_MAX, .what = "the number of a core"},
    {ENGINE(CONF_NUMBER, pinned_numa_node), .max = CORE_MAX, .what = "the number of a NUMA node"},
    {ENGINE(CONF_STRING, memory_budget), .needs_value = true},
    {ENGINE(CONF_STRING, fabric_iface)},
    {CONF_PORT_KEY(struct conf_engine, fabric_iface_port)},
    {ENGINE(CONF_STRING, fault_path)},
    {ENGINE(CONF_STRING, provider)},
    {ENGINE(CONF_STRING, fabric_auth_key)},
    {ENGINE(CONF_STRING, encryption_key_file), .needs_value = true},
    {ENGINE(CONF_STRING, encryption_key_command), .needs_value = true},
    {ENGINE(CONF_STRING, log_mask)},
    {ENGINE(CONF_STRING, log_file)},
    {CONF_LIST_KEY(CONF_STRINGS, struct conf_engine, env_vars)},
    {CONF_LIST_KEY(CONF_SECTIONS, struct conf_engine, storage), .required = true, .min = 1,
     .max = 8, .fields = storage_conf_fields, .size = sizeof(struct conf_storage)},
    {"acceleration", CONF_UNUSED},
    {"bdev_auto_faulty", CONF_UNUSED},
    {"bypass_health_chk", CONF_UNUSED},
    {"crt_ctx_share_addr", CONF_UNUSED},
    {"crt_timeout", CONF_UNUSED},
    {"disable_srx", CONF_UNUSED},
    {"env_pass_through", CONF_UNUSED},
    {"modules", CONF_UNUSED},
    {"nr_xs_helpers", CONF_UNUSED},
    {"secondary_provider_endpoints", CONF_UNUSED},
    {"spdk_iobuf", CONF_UNUSED},
    {"spdk_rpc_server", CONF_UNUSED},
    {0},
};

static const char *const status_page_words[] = {[STATUS_PAGE_LOOPBACK] = "loopback",
						[STATUS_PAGE_ANY] = "any",
						[STATUS_PAGE_OFF] = "off",
						NULL};

static const struct conf_field control_metadata_fields[] = {
    {CONF_KEY(CONF_STRING, struct conf_control_metadata, path)},
    {CONF_KEY(CONF_STRING, struct conf_control_metadata, device)},
    {0},
};

static const struct conf_field server_fields[] = {
    {SERVER(CONF_STRING, name)},
    {CONF_LIST_KEY(CONF_HOSTS, struct server_conf, mgmt_svc_replicas)},
    {CONF_LIST_KEY(CONF_HOSTS, struct server_conf, access_points)},
    {CONF_PORT_KEY(struct server_conf, port)},
    {SERVER(CONF_STRING, control_iface)},
    {SERVER(CONF_SECTION, control_metadata), .fields = control_metadata_fields,
     .size = sizeof(struct conf_control_metadata)},
    {SERVER(CONF_NUMBER, telemetry_port), .max = UINT16_MAX, .what = "a port"},
    {SERVER(CONF_BOOL, telemetry_daos_names)},
    {SERVER(CONF_STRING, telemetry_iface)},
    {SERVER(CONF_BOOL, telemetry_owners)},
    {SERVER(CONF_WORD, status_page), .words = status_page_words},
    {CONF_TRANSPORT_KEY(struct server_conf)},
    {SERVER(CONF_STRING, fault_path)},
    {SERVER(CONF_STRING, provider)},
    {SERVER(CONF_STRING, fabric_auth_key)},
    {SERVER(CONF_STRING, encryption_key_file), .needs_value = true},
    {SERVER(CONF_STRING, encryption_key_command), .needs_value = true},
    {SERVER(CONF_STRING, control_log_mask)},
    {SERVER(CONF_STRING, control_log_file)},
    {SERVER(CONF_BOOL, disable_engine_auto_restart)},
    {SERVER(CONF_NUMBER, engine_auto_restart_min_delay), .max = UINT32_MAX,
     .what = "a number of seconds"},
    {SERVER(CONF_NUMBER, client_lease_timeout), .max = NODE_LEASE_MAX_S,
     .what = "a number of seconds"},
    {SERVER(CONF_NUMBER, rebuild_delay), .max = REBUILD_DELAY_MAX_S, .what = "a number of seconds"},
    {CONF_LIST_KEY(CONF_SECTIONS, struct server_conf, engines), .max = SERVER_ENGINE_MAX,
     .fields = engine_fields, .size = sizeof(struct conf_engine)},
    {"allow_numa_imbalance", CONF_UNUSED},
    {"allow_thp", CONF_UNUSED},
    {"bdev_exclude", CONF_UNUSED},
    {"bypass_health_chk", CONF_UNUSED},
    {"client_env_vars", CONF_UNUSED},
    {"control_log_json", CONF_UNUSED},
    {"core_dump_filter", CONF_UNUSED},
    {"crt_ctx_share_addr", CONF_UNUSED},
    {"crt_timeout", CONF_UNUSED},
    {"disable_hotplug", CONF_UNUSED},
    {"disable_hugepages", CONF_UNUSED},
    {"disable_srx", CONF_UNUSED},
    {"disable_vfio", CONF_UNUSED},
    {"disable_vmd", CONF_UNUSED},
    {"enable_hotplug", CONF_UNUSED},
    {"enable_vmd", CONF_UNUSED},
    {"fault_cb", CONF_UNUSED},
    {"firmware_helper_log_file", CONF_UNUSED},
    {"helper_log_file", CONF_UNUSED},
    {"hyperthreads", CONF_UNUSED},
    {"kernel_config_path", CONF_UNUSED},
    {"nr_hugepages", CONF_UNUSED},
    {"secondary_provider_endpoints", CONF_UNUSED},
    {"socket_dir", CONF_UNUSED},
    {"support_config", CONF_UNUSED},
    {"system_ram_reserved", CONF_UNUSED},
    {0},
};

/* --- defaults --- */

static bool
number_set(struct server_conf *conf, uint32_t **member, uint32_t value)
{
	*member = conf_alloc(conf->file, sizeof(**member));
	if (*member != NULL)
		**member = value;
	return *member != NULL;
}

static bool
number_default(struct server_conf *conf, uint32_t **member, uint32_t value)
{
	return *member != NULL || number_set(conf, member, value);
}

/* Templates write "" for a key that a site has not set. */
static void
unset_if_empty(char **const members[])
{
	for (size_t i = 0; members[i] != NULL; i++)
		if (*members[i] != NULL && **members[i] == '\0')
			*members[i] = NULL;
}

static bool
engine_complete(struct server_conf *conf, struct conf_engine *e,
		const struct server_overrides *over)
{
	char host[HOST_NAME_LEN] = "localhost";

	unset_if_empty((char **const[]){&e->fault_path, &e->provider, &e->fabric_auth_key,
					&e->log_mask, &e->log_file, NULL});
	gethostname(host, sizeof(host) - 1);
	host[strcspn(host, ".")] = '\0';
	e->domain = e->fault_path != NULL ? e->fault_path : conf->fault_path;
	if (e->domain == NULL)
		e->domain = conf_printf(conf->file, "/%s", host);
	if (e->provider == NULL)
		e->provider = conf->provider;
	if (e->fabric_auth_key == NULL)
		e->fabric_auth_key = conf->fabric_auth_key;
	e->keys = (struct key_source){e->encryption_key_file, e->encryption_key_command};
	if (!key_source_is_set(e->keys))
		e->keys =
		    (struct key_source){conf->encryption_key_file, conf->encryption_key_command};
	return e->domain != NULL &&
	       (over->targets == 0 || number_set(conf, &e->targets, over->targets)) &&
	       (over->first_core == NULL || number_set(conf, &e->first_core, *over->first_core)) &&
	       number_default(conf, &e->targets, 1) &&
	       (conf->engines_count > 1 ||
		number_default(conf, &e->fabric_iface_port, FABRIC_PORT_DEFAULT));
}

static bool
complete(struct server_conf *conf, const struct server_overrides *over)
{
	unset_if_empty((char **const[]){&conf->fault_path, &conf->provider, &conf->fabric_auth_key,
					&conf->control_iface, &conf->control_log_mask,
					&conf->control_log_file, NULL});
	if (over->name != NULL)
		conf->name = over->name;
	if (conf->name == NULL)
		conf->name = CONF_SYSTEM_NAME_DEFAULT;
	for (unsigned i = 0; i < conf->engines_count; i++)
		if (!engine_complete(conf, &conf->engines[i], over))
			return false;
	return (over->port == 0 || number_set(conf, &conf->port, over->port)) &&
	       number_default(conf, &conf->port, CONF_PORT_DEFAULT) &&
	       number_default(conf, &conf->client_lease_timeout, NODE_LEASE_DEFAULT_S) &&
	       number_default(conf, &conf->rebuild_delay, REBUILD_DELAY_DEFAULT_S);
}

/* --- checks --- */

static const char *
engine_key(char key[KEY_LEN], unsigned idx, const char *name)
{
	snprintf(key, KEY_LEN, "engines[%u].%s", idx, name);
	return key;
}

/* Engines on different interfaces may have the same ports. */
static bool
ports_overlap(const struct conf_engine *a, const struct conf_engine *b)
{
	return (a->fabric_iface == NULL || b->fabric_iface == NULL ||
		strcmp(a->fabric_iface, b->fabric_iface) == 0) &&
	       *a->fabric_iface_port <= *b->fabric_iface_port + *b->targets &&
	       *b->fabric_iface_port <= *a->fabric_iface_port + *a->targets;
}

static int
check_ports(const struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	char key[KEY_LEN];

	engine_key(key, idx, "fabric_iface_port");
	if (e->fabric_iface_port == NULL)
		return conf_bad(err, conf->file, key,
				"it is missing; each of several engines needs one");
	if (*e->fabric_iface_port + *e->targets > UINT16_MAX)
		return conf_bad(err, conf->file, key, "%u is not a port with %u free ones above it",
				*e->fabric_iface_port, *e->targets);
	if (conf->telemetry_port != NULL && *conf->telemetry_port >= *e->fabric_iface_port &&
	    *conf->telemetry_port <= *e->fabric_iface_port + *e->targets)
		return conf_bad(err, conf->file, key, "%u to %u include telemetry_port %u",
				*e->fabric_iface_port, *e->fabric_iface_port + *e->targets,
				*conf->telemetry_port);
	for (unsigned i = 0; i < idx; i++)
		if (ports_overlap(e, &conf->engines[i]))
			return conf_bad(
			    err, conf->file, key, "%u to %u overlap the ports of engines[%u]",
			    *e->fabric_iface_port, *e->fabric_iface_port + *e->targets, i);
	return 0;
}

static int
check_fault_path(const struct server_conf *conf, const char *key, const char *path,
		 char err[CONF_ERR_LEN])
{
	if (path == NULL || path[0] == '/')
		return 0;
	return conf_bad(err, conf->file, key, "'%.64s' does not begin with '/'", path);
}

static int
check_auth_key(struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	bool shared = e->fabric_auth_key == conf->fabric_auth_key;
	char own[KEY_LEN];
	const char *key = shared ? "fabric_auth_key" : engine_key(own, idx, "fabric_auth_key");
	int rc;

	if (e->fabric_auth_key == NULL)
		return 0;
	rc = net_auth_key_check(e->provider, e->fabric_auth_key);
	if (rc == -DER_INVAL)
		return conf_bad(err, conf->file, key,
				"it must be two numbers or three: SERVICE_ID:VNI, "
				"SERVICE_ID:FIRST_VNI:LAST_VNI or SERVICE_ID:0:INDEX, with at most "
				"32768 VNIs below 65536");
	if (rc != 0 && (!shared || idx == 0))
		conf_warn(conf->file, key, "it has an effect only with provider ofi+cxi");
	return 0;
}

static int
check_key_source(const struct server_conf *conf, const char *key, const char *file,
		 const char *command, char err[CONF_ERR_LEN])
{
	if (file != NULL && command != NULL)
		return conf_bad(err, conf->file, key,
				"give either this or 'encryption_key_command'");
	/* The value is not shown, because it may be the key itself. */
	if (file != NULL && file[0] != '/')
		return conf_bad(err, conf->file, key, "it must be the absolute path of a file");
	return 0;
}

static int
check_memory(struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN])
{
	struct conf_engine *e = &conf->engines[idx];
	char key[KEY_LEN];
	uint64_t least;

	if (e->memory_budget == NULL)
		return 0;
	engine_key(key, idx, "memory_budget");
	if (bytes_parse(e->memory_budget, &e->memory_bytes) != 0)
		return conf_bad(err, conf->file, key, "'%.64s' is not a size, as in 32GiB",
				e->memory_budget);
	least = memory_budget_for(*e->targets, MEMORY_CACHES_LEAST);
	if (e->memory_bytes < least)
		return conf_bad(
		    err, conf->file, key,
		    "'%.64s' is too small; give at least %uMiB: %d, and %d for each target",
		    e->memory_budget, (unsigned)(least >> 20), MEMORY_ENGINE_BYTES >> 20,
		    (MEMORY_TARGET_BYTES + MEMORY_CACHES_LEAST) >> 20);
	return 0;
}

static int
check_engine(struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	char key[KEY_LEN];
	int rc = check_ports(conf, idx, err);

	if (e->provider != NULL && strcmp(e->provider, "ofi+") == 0)
		conf_warn(conf->file,
			  e->provider == conf->provider ? "provider"
							: engine_key(key, idx, "provider"),
			  "'ofi+' names no provider, so libfabric chooses one; use a name such as "
			  "ofi+tcp");
	if (rc == 0)
		rc = check_auth_key(conf, idx, err);
	if (rc == 0)
		rc = check_memory(conf, idx, err);
	if (rc == 0)
		rc = check_key_source(conf, engine_key(key, idx, "encryption_key_file"),
				      e->encryption_key_file, e->encryption_key_command, err);
	if (rc == 0)
		rc = storage_conf_check(conf, idx, err);
	if (rc == 0 && conf_encrypts_fabric(conf->transport_config) &&
	    !net_provider_encrypts(e->provider))
		rc = conf_bad(err, conf->file, "transport_config.encrypt_fabric",
			      "provider '%.64s' cannot encrypt; use ofi+tcp, or remove this key",
			      e->provider);
	if (rc == 0)
		rc = check_fault_path(conf, engine_key(key, idx, "fault_path"), e->fault_path, err);
	for (unsigned i = 0; rc == 0 && i < e->env_vars_count; i++)
		if (strchr(e->env_vars[i], '=') == NULL)
			rc = conf_bad(err, conf->file, engine_key(key, idx, "env_vars"),
				      "'%.64s' is not NAME=VALUE", e->env_vars[i]);
	return rc;
}

static int
check_replicas(struct server_conf *conf, char err[CONF_ERR_LEN])
{
	const char *key = conf->access_points_count != 0 ? "access_points" : "mgmt_svc_replicas";

	if (conf->access_points_count != 0) {
		if (conf->mgmt_svc_replicas_count != 0)
			return conf_bad(
			    err, conf->file, key,
			    "this is the old name of 'mgmt_svc_replicas'; give one of them");
		conf->mgmt_svc_replicas = conf->access_points;
		conf->mgmt_svc_replicas_count = conf->access_points_count;
	}
	return 0;
}

static int
check(struct server_conf *conf, const struct server_overrides *over, char err[CONF_ERR_LEN])
{
	int rc = conf_name_check(conf->file, conf->name, err);
	uint32_t roles = 0;

	if (rc == 0 && *conf->client_lease_timeout != 0 &&
	    *conf->client_lease_timeout < NODE_LEASE_MIN_S)
		rc = conf_bad(err, conf->file, "client_lease_timeout",
			      "'%u' is not a number of seconds from %u to %u, or 0 for never",
			      *conf->client_lease_timeout, NODE_LEASE_MIN_S, NODE_LEASE_MAX_S);
	if (rc == 0)
		rc = check_replicas(conf, err);
	if (rc == 0)
		rc = check_fault_path(conf, "fault_path", conf->fault_path, err);
	if (rc == 0)
		rc = check_key_source(conf, "encryption_key_file", conf->encryption_key_file,
				      conf->encryption_key_command, err);
	if (rc == 0 && over->scm_mount != NULL && conf->engines_count != 1)
		rc = conf_bad(
		    err, conf->file, "engines",
		    "--storage needs a single engine, and there are %u; set scm_mount here",
		    conf->engines_count);
	if (rc == 0 && over->scm_mount != NULL)
		conf->engines[0].scm_mount = over->scm_mount;
	for (unsigned i = 0; rc == 0 && i < conf->engines_count; i++) {
		rc = check_engine(conf, i, err);
		roles |= dev_roles_any(&conf->engines[i].roles);
	}
	if (rc == 0 && !over->ignore_transport)
		rc = conf_transport_settle(conf->file, &conf->transport_config, over->insecure,
					   CERT_SERVER, err);
	if (conf->control_metadata != NULL && (roles & DEV_ROLE_META) == 0)
		conf_warn(conf->file, "control_metadata",
			  "it has no effect unless storage is formatted with the role meta in "
			  "'bdev_roles'");
	if (conf->engines_count == 0)
		conf_warn(
		    conf->file, "engines",
		    "there are none, so the server only answers questions about its hardware");
	return rc;
}

static int
load(const char *path, const struct server_overrides *over, struct server_conf **ret_conf,
     char err[CONF_ERR_LEN])
{
	struct server_conf *conf;
	struct conf_file *file;
	int rc = conf_load(path, server_fields, sizeof(*conf), &file, (void **)&conf, err);

	if (rc != 0)
		return rc;
	conf->file = file;
	rc = complete(conf, over) ? check(conf, over, err) : -DER_NOMEM;
	if (rc != 0)
		conf_free(file);
	else
		*ret_conf = conf;
	return rc;
}

int
server_conf_load(const char *path, const struct server_overrides *over,
		 struct server_conf **ret_conf, char err[CONF_ERR_LEN])
{
	int rc = load(path, over, ret_conf, err);

	if (rc != 0 || !over->mount || !storage_mount_early(*ret_conf))
		return rc;
	conf_free((*ret_conf)->file);
	*ret_conf = NULL;
	return load(path, over, ret_conf, err);
}

bool
server_conf_encrypts(const struct server_conf *conf, const char *provider)
{
	return conf->transport_config != NULL &&
	       conf->transport_config->encrypt_fabric != CONF_FALSE &&
	       net_provider_encrypts(provider);
}

struct net_conf
server_conf_net(const struct conf_engine *e)
{
	static const char variable[] = "D_PROVIDER_AUTH_KEY=";
	const char *key = e->fabric_auth_key;

	for (unsigned i = 0; i < e->env_vars_count; i++)
		if (strncmp(e->env_vars[i], variable, strlen(variable)) == 0)
			key = e->env_vars[i] + strlen(variable);
	return (struct net_conf){
	    .provider = e->provider, .interface = e->fabric_iface, .auth_key = key};
}
