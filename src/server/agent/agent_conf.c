/* daos_agent.yml: the table of keys, and the checks that a table cannot make. */
#include <daos_errno.h>

#include "net/rpc/rpc.h"
#include "server/agent/agent.h"

#define AGENT(_type, _member) CONF_KEY(_type, struct agent_conf, _member)

static const struct conf_field device_fields[] = {
    {CONF_KEY(CONF_STRING, struct agent_device_conf, iface), .required = true},
    {CONF_KEY(CONF_STRING, struct agent_device_conf, domain)},
    {0},
};
static const struct conf_field node_fields[] = {
    {CONF_KEY(CONF_NUMBER, struct agent_node_conf, numa_node), .max = UINT16_MAX,
     .what = "the number of a NUMA node"},
    {CONF_LIST_KEY(CONF_SECTIONS, struct agent_node_conf, devices), .max = 64,
     .fields = device_fields, .size = sizeof(struct agent_device_conf)},
    {0},
};
static const struct conf_field agent_fields[] = {
    {AGENT(CONF_STRING, name)},
    {CONF_LIST_KEY(CONF_HOSTS, struct agent_conf, access_points)},
    {CONF_PORT_KEY(struct agent_conf, port)},
    {AGENT(CONF_STRING, runtime_dir)},
    {AGENT(CONF_STRING, handles_dir)},
    {AGENT(CONF_STRING, log_file)},
    {AGENT(CONF_STRING, control_log_mask)},
    {CONF_TRANSPORT_KEY(struct agent_conf)},
    {AGENT(CONF_BOOL, disable_caching)},
    {AGENT(CONF_NUMBER, cache_expiration), .max = UINT32_MAX, .what = "a number of minutes"},
    {CONF_LIST_KEY(CONF_SECTIONS, struct agent_conf, fabric_ifaces), .max = 64,
     .fields = node_fields, .size = sizeof(struct agent_node_conf)},
    {CONF_LIST_KEY(CONF_STRINGS, struct agent_conf, include_fabric_ifaces)},
    {CONF_LIST_KEY(CONF_STRINGS, struct agent_conf, exclude_fabric_ifaces)},
    {AGENT(CONF_NUMBER, telemetry_port), .max = UINT16_MAX, .what = "a port"},
    {AGENT(CONF_STRING, telemetry_iface)},
    {AGENT(CONF_STRING, telemetry_retain)},
    {"credential_config", CONF_UNUSED},
    {"disable_auto_evict", CONF_UNUSED},
    {"enable_evict_on_start", CONF_UNUSED},
    {"telemetry_enabled", CONF_UNUSED},
    {"telemetry_enabled_procs", CONF_UNUSED},
    {"telemetry_disabled_procs", CONF_UNUSED},
    {0},
};

static void
interface_check(struct conf_file *file, const char *key, const char *name)
{
	if (!net_interface_usable(name))
		conf_warn(file, key, "no client gets '%.32s' until it is up with an IP address",
			  name);
}

static void
interfaces_check(const struct agent_conf *conf)
{
	for (unsigned i = 0; i < conf->fabric_ifaces_count; i++)
		for (unsigned k = 0; k < conf->fabric_ifaces[i].devices_count; k++)
			interface_check(conf->file, "fabric_ifaces",
					conf->fabric_ifaces[i].devices[k].iface);
	if (conf->fabric_ifaces_count > 0 && conf->include_fabric_ifaces_count > 0)
		conf_warn(conf->file, "include_fabric_ifaces",
			  "it has no effect beside 'fabric_ifaces'");
	for (unsigned i = 0;
	     conf->fabric_ifaces_count == 0 && i < conf->include_fabric_ifaces_count; i++)
		interface_check(conf->file, "include_fabric_ifaces",
				conf->include_fabric_ifaces[i]);
}

int
agent_conf_load(const char *path, bool insecure, struct agent_conf **ret_conf,
		char err[CONF_ERR_LEN])
{
	static char *local[] = {"localhost"};
	struct agent_conf *conf;
	struct conf_file *file;
	int rc = conf_load(path, agent_fields, sizeof(*conf), &file, (void **)&conf, err);

	if (rc != 0)
		return rc;
	conf->file = file;
	if (conf->access_points_count == 0) {
		conf->access_points = local;
		conf->access_points_count = 1;
	}
	interfaces_check(conf);
	rc = conf_name_check(file, conf->name, err);
	if (rc == 0)
		rc =
		    conf_transport_settle(file, &conf->transport_config, insecure, CERT_AGENT, err);
	if (rc != 0)
		conf_free(file);
	else
		*ret_conf = conf;
	return rc;
}
