/* daos_agent.yml: the table of keys, and the checks that a table cannot make. */
#include <daos_errno.h>

#include "server/agent/agent.h"

#define AGENT(_type, _member) CONF_KEY(_type, struct agent_conf, _member)

static const struct conf_field agent_fields[] = {
    {AGENT(CONF_STRING, name)},
    {CONF_LIST_KEY(CONF_HOSTS, struct agent_conf, access_points)},
    {CONF_PORT_KEY(struct agent_conf, port)},
    {AGENT(CONF_STRING, runtime_dir)},
    {AGENT(CONF_STRING, log_file)},
    {AGENT(CONF_STRING, control_log_mask)},
    {CONF_TRANSPORT_KEY(struct agent_conf)},
    {AGENT(CONF_BOOL, disable_caching)},
    {AGENT(CONF_NUMBER, cache_expiration), .max = UINT32_MAX, .what = "a number of minutes"},
    {"credential_config", CONF_UNUSED},
    {"fabric_ifaces", CONF_UNUSED},
    {"include_fabric_ifaces", CONF_UNUSED},
    {"exclude_fabric_ifaces", CONF_UNUSED},
    {"disable_auto_evict", CONF_UNUSED},
    {"enable_evict_on_start", CONF_UNUSED},
    {"telemetry_port", CONF_UNUSED},
    {"telemetry_enabled", CONF_UNUSED},
    {"telemetry_retain", CONF_UNUSED},
    {"telemetry_enabled_procs", CONF_UNUSED},
    {"telemetry_disabled_procs", CONF_UNUSED},
    {0},
};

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
	rc = insecure ? 0 : conf_transport_check(file, conf->transport_config, err);
	if (rc == 0)
		rc = conf_name_check(file, conf->name, err);
	if (rc != 0)
		conf_free(file);
	else
		*ret_conf = conf;
	return rc;
}
