/*
 * daos_server.yml (see server_conf.h): the schema, then the checks a schema cannot make: storage
 * tiers, ports that do not overlap, names. Files written for the original system load; keys for
 * hardware this implementation does not use are accepted and reported as having no effect, keys
 * nobody knows are errors.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "proto/mgmt_defs.h"
#include "server/control/server_conf.h"

#define GIB (1ull << 30)
#define OPT (CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL)
#define FIELD_STR(_key, _struct)                                                                   \
	CYAML_FIELD_STRING_PTR(#_key, OPT, _struct, _key, 0, CYAML_UNLIMITED)
#define FIELD_UINT(_key, _struct) CYAML_FIELD_UINT_PTR(#_key, OPT, _struct, _key)
#define FIELD_LIST(_key, _struct)                                                                  \
	CYAML_FIELD_SEQUENCE(#_key, OPT, _struct, _key, &conf_string_value, 0, 4096)

static const cyaml_strval_t class_words[] = {
    {"ram", STORAGE_RAM},   {"dcpm", STORAGE_DCPM}, {"nvme", STORAGE_NVME},
    {"file", STORAGE_FILE}, {"kdev", STORAGE_KDEV},
};

static const cyaml_schema_field_t storage_fields[] = {
    CYAML_FIELD_ENUM("class", CYAML_FLAG_STRICT, struct conf_storage, class, class_words, 5),
    FIELD_STR(scm_mount, struct conf_storage),
    FIELD_UINT(scm_size, struct conf_storage),
    FIELD_LIST(scm_list, struct conf_storage),
    FIELD_LIST(bdev_list, struct conf_storage),
    FIELD_UINT(bdev_size, struct conf_storage),
    CONF_FIELD_BOOL("bdev_discard", struct conf_storage, bdev_discard),
    CONF_FIELD_UNUSED(scm_hugepages_disabled, struct conf_storage),
    CONF_FIELD_UNUSED(bdev_roles, struct conf_storage),
    CONF_FIELD_UNUSED(bdev_busid_range, struct conf_storage),
    CYAML_FIELD_END,
};
static const cyaml_schema_value_t storage_value = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct conf_storage, storage_fields),
};

static const cyaml_schema_field_t engine_fields[] = {
    FIELD_UINT(targets, struct conf_engine),
    FIELD_UINT(rank, struct conf_engine),
    CYAML_FIELD_INT_PTR("first_core", OPT, struct conf_engine, first_core),
    FIELD_STR(fabric_iface, struct conf_engine),
    FIELD_UINT(fabric_iface_port, struct conf_engine),
    FIELD_STR(fault_path, struct conf_engine),
    FIELD_STR(provider, struct conf_engine),
    FIELD_STR(log_mask, struct conf_engine),
    FIELD_STR(log_file, struct conf_engine),
    FIELD_LIST(env_vars, struct conf_engine),
    CYAML_FIELD_SEQUENCE("storage", CYAML_FLAG_POINTER, struct conf_engine, storage, &storage_value,
			 1, 8),
    CONF_FIELD_UNUSED(nr_xs_helpers, struct conf_engine),
    CONF_FIELD_UNUSED(pinned_numa_node, struct conf_engine),
    CONF_FIELD_UNUSED(bypass_health_chk, struct conf_engine),
    CONF_FIELD_UNUSED(bdev_auto_faulty, struct conf_engine),
    CYAML_FIELD_END,
};
static const cyaml_schema_value_t engine_value = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct conf_engine, engine_fields),
};

static const cyaml_schema_field_t server_fields[] = {
    FIELD_STR(name, struct server_conf),
    FIELD_LIST(mgmt_svc_replicas, struct server_conf),
    FIELD_LIST(access_points, struct server_conf),
    FIELD_UINT(port, struct server_conf),
    FIELD_STR(control_iface, struct server_conf),
    CYAML_FIELD_MAPPING_PTR("transport_config", OPT, struct server_conf, transport_config,
			    conf_transport_fields),
    FIELD_STR(fault_path, struct server_conf),
    FIELD_STR(provider, struct server_conf),
    FIELD_STR(control_log_mask, struct server_conf),
    FIELD_STR(control_log_file, struct server_conf),
    CONF_FIELD_BOOL("disable_engine_auto_restart", struct server_conf, disable_engine_auto_restart),
    FIELD_UINT(engine_auto_restart_min_delay, struct server_conf),
    FIELD_STR(client_lease_timeout, struct server_conf),
    FIELD_STR(rebuild_delay, struct server_conf),
    CYAML_FIELD_SEQUENCE("engines", CYAML_FLAG_POINTER, struct server_conf, engines, &engine_value,
			 1, SERVER_ENGINE_MAX),
    CONF_FIELD_UNUSED(socket_dir, struct server_conf),
    CONF_FIELD_UNUSED(control_metadata, struct server_conf),
    CONF_FIELD_UNUSED(support_config, struct server_conf),
    CONF_FIELD_UNUSED(client_env_vars, struct server_conf),
    CONF_FIELD_UNUSED(fault_cb, struct server_conf),
    CONF_FIELD_UNUSED(fabric_auth_key, struct server_conf),
    CONF_FIELD_UNUSED(crt_timeout, struct server_conf),
    CONF_FIELD_UNUSED(disable_srx, struct server_conf),
    CONF_FIELD_UNUSED(bdev_exclude, struct server_conf),
    CONF_FIELD_UNUSED(disable_vfio, struct server_conf),
    CONF_FIELD_UNUSED(disable_vmd, struct server_conf),
    CONF_FIELD_UNUSED(disable_hotplug, struct server_conf),
    CONF_FIELD_UNUSED(nr_hugepages, struct server_conf),
    CONF_FIELD_UNUSED(disable_hugepages, struct server_conf),
    CONF_FIELD_UNUSED(allow_numa_imbalance, struct server_conf),
    CONF_FIELD_UNUSED(allow_thp, struct server_conf),
    CONF_FIELD_UNUSED(system_ram_reserved, struct server_conf),
    CONF_FIELD_UNUSED(hyperthreads, struct server_conf),
    CONF_FIELD_UNUSED(core_dump_filter, struct server_conf),
    CONF_FIELD_UNUSED(helper_log_file, struct server_conf),
    CONF_FIELD_UNUSED(firmware_helper_log_file, struct server_conf),
    CONF_FIELD_UNUSED(telemetry_port, struct server_conf),
    CYAML_FIELD_END,
};
static const cyaml_schema_value_t server_schema = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct server_conf, server_fields),
};

static int
check_storage(const char *path, unsigned idx, struct conf_engine *e, char err[CONF_ERR_LEN])
{
	unsigned i;

	for (i = 0; i < e->storage_count; i++) {
		const struct conf_storage *s = &e->storage[i];

		if (s->scm_mount != NULL) {
			if (s->class == STORAGE_NVME || s->class == STORAGE_KDEV)
				return conf_bad(err, path,
						"engines[%u].storage[%u].scm_mount: it does not go "
						"with this class",
						idx, i);
			if (e->scm_dir != NULL)
				return conf_bad(err, path,
						"engines[%u].storage: two tiers with 'scm_mount'",
						idx);
			if (s->scm_mount[0] != '/')
				return conf_bad(err, path,
						"engines[%u].storage[%u].scm_mount: '%s' is not an "
						"absolute path",
						idx, i, s->scm_mount);
			e->scm_dir = s->scm_mount;
			e->scm_bytes = s->scm_size != NULL ? *s->scm_size * GIB : 0;
			continue;
		}
		if (s->class != STORAGE_FILE)
			return conf_bad(err, path,
					"engines[%u].storage[%u].class: only tiers in files "
					"('class: file' with 'bdev_list: [DIRECTORY]') and "
					"'scm_mount' directories are supported",
					idx, i);
		if (s->bdev_list_count != 1)
			return conf_bad(err, path,
					"engines[%u].storage[%u].bdev_list: names %u directories, "
					"one is needed",
					idx, i, s->bdev_list_count);
		if (e->nvme_dir != NULL)
			return conf_bad(err, path,
					"engines[%u].storage: two tiers with 'bdev_list'", idx);
		if (s->bdev_list[0][0] != '/')
			return conf_bad(
			    err, path,
			    "engines[%u].storage[%u].bdev_list: '%s' is not an absolute path", idx,
			    i, s->bdev_list[0]);
		e->nvme_dir = s->bdev_list[0];
		e->nvme_bytes = s->bdev_size != NULL ? *s->bdev_size * GIB : 0;
		e->nvme_discard = s->bdev_discard == CONF_TRUE;
	}
	if (e->scm_dir == NULL)
		return conf_bad(err, path, "engines[%u].storage: no tier has 'scm_mount'", idx);
	return 0;
}

static int
check_engine(const char *path, const struct server_conf *conf, unsigned idx, const char *host,
	     char err[CONF_ERR_LEN])
{
	struct conf_engine *e = &conf->engines[idx];
	uint32_t targets = e->targets != NULL ? *e->targets : 1;
	unsigned i;
	int rc;

	if (targets == 0 || targets > SERVER_TARGET_MAX)
		return conf_bad(err, path, "engines[%u].targets: %u is not within 1 and %u", idx,
				targets, SERVER_TARGET_MAX);
	if (e->fabric_iface_port != NULL &&
	    (*e->fabric_iface_port == 0 || *e->fabric_iface_port + targets > 65535))
		return conf_bad(
		    err, path,
		    "engines[%u].fabric_iface_port: %u is not a port with %u free ones above it",
		    idx, *e->fabric_iface_port, targets);
	if (e->fabric_iface_port == NULL && conf->engines_count > 1)
		return conf_bad(err, path, "engines[%u].fabric_iface_port: it is missing", idx);
	for (i = 0; i < idx; i++) {
		const struct conf_engine *o = &conf->engines[i];
		uint32_t o_targets = o->targets != NULL ? *o->targets : 1;

		if (*e->fabric_iface_port <= *o->fabric_iface_port + o_targets &&
		    *o->fabric_iface_port <= *e->fabric_iface_port + targets)
			return conf_bad(err, path,
					"engines[%u].fabric_iface_port: %u to %u overlap the ports "
					"of engines[%u]",
					idx, *e->fabric_iface_port, *e->fabric_iface_port + targets,
					i);
	}
	rc = check_storage(path, idx, e, err);
	if (rc != 0)
		return rc;
	for (i = 0; i < idx; i++)
		if (strcmp(conf->engines[i].scm_dir, e->scm_dir) == 0)
			return conf_bad(err, path, "engines[%u].storage: '%s' is engines[%u]'s too",
					idx, e->scm_dir, i);
	for (i = 0; i < e->env_vars_count; i++)
		if (strchr(e->env_vars[i], '=') == NULL)
			return conf_bad(err, path, "engines[%u].env_vars: '%s' is not NAME=VALUE",
					idx, e->env_vars[i]);
	if (e->fault_path != NULL && e->fault_path[0] != '/')
		return conf_bad(err, path, "engines[%u].fault_path: '%s' does not begin with '/'",
				idx, e->fault_path);
	if (e->fault_path != NULL)
		e->domain = strdup(e->fault_path);
	else if (conf->fault_path != NULL)
		e->domain = strdup(conf->fault_path);
	else if (asprintf(&e->domain, "/%s", host) < 0)
		e->domain = NULL;
	return e->domain == NULL ? -DER_NOMEM : 0;
}

/* text: NULL leaves *seconds alone. */
static int
check_seconds(const char *path, const char *key, const char *text, uint32_t min, uint32_t max,
	      uint32_t *seconds, char err[CONF_ERR_LEN])
{
	unsigned long long value;
	char *end;

	if (text == NULL)
		return 0;
	value = strtoull(text, &end, 10);
	if (end == text || *end != '\0' || value > max || (value != 0 && value < min))
		return conf_bad(
		    err, path,
		    "%s: '%.32s' is not a number of seconds from %u to %u, or 0 for never", key,
		    text, min, max);
	*seconds = (uint32_t)value;
	return 0;
}

static int
check_times(const char *path, struct server_conf *conf, char err[CONF_ERR_LEN])
{
	int rc;

	conf->client_lease_s = NODE_LEASE_DEFAULT_S;
	conf->rebuild_delay_s = REBUILD_DELAY_DEFAULT_S;
	rc = check_seconds(path, "client_lease_timeout", conf->client_lease_timeout,
			   NODE_LEASE_MIN_S, NODE_LEASE_MAX_S, &conf->client_lease_s, err);
	if (rc != 0)
		return rc;
	return check_seconds(path, "rebuild_delay", conf->rebuild_delay, 1, REBUILD_DELAY_MAX_S,
			     &conf->rebuild_delay_s, err);
}

static int
check(const char *path, struct server_conf *conf, bool insecure, char err[CONF_ERR_LEN])
{
	char host[256] = "localhost";
	unsigned i;
	int rc;

	gethostname(host, sizeof(host) - 1);
	host[strcspn(host, ".")] = '\0';
	if (conf->name != NULL && !conf_system_name_ok(conf->name))
		return conf_bad(
		    err, path,
		    "name: '%s' is not a system name (1 to %d letters, digits, '.', '_', '-')",
		    conf->name, CONF_SYSTEM_NAME_MAX);
	rc = check_times(path, conf, err);
	if (rc != 0)
		return rc;
	rc = conf_port_check(path, conf->port, err);
	if (rc != 0)
		return rc;
	if (conf->mgmt_svc_replicas_count != 0 && conf->access_points_count != 0)
		return conf_bad(
		    err, path,
		    "access_points: this is the old name of 'mgmt_svc_replicas'; give one of them");
	if (conf->fault_path != NULL && conf->fault_path[0] != '/')
		return conf_bad(err, path, "fault_path: '%s' does not begin with '/'",
				conf->fault_path);
	if (!insecure) {
		rc = conf_transport_check(path, conf->transport_config, err);
		if (rc != 0)
			return rc;
	}
	for (i = 0; i < conf->engines_count; i++) {
		rc = check_engine(path, conf, i, host, err);
		if (rc != 0)
			return rc;
	}
	return 0;
}

int
server_conf_load(const char *path, bool insecure, struct server_conf **ret_conf,
		 char err[CONF_ERR_LEN])
{
	struct server_conf *conf = NULL;
	int rc;

	rc = conf_load(path, &server_schema, (void **)&conf, err);
	if (rc != 0)
		return rc;
	rc = check(path, conf, insecure, err);
	if (rc != 0) {
		server_conf_free(conf);
		return rc;
	}
	*ret_conf = conf;
	return 0;
}

void
server_conf_free(struct server_conf *conf)
{
	unsigned i;

	if (conf == NULL)
		return;
	for (i = 0; i < conf->engines_count; i++)
		free(conf->engines[i].domain);
	conf_free(&server_schema, conf);
}

void
server_conf_ineffective(const struct server_conf *conf, void (*fn)(const char *key, void *arg),
			void *arg)
{
	conf_each_unused(&server_schema, conf, fn, arg);
}
