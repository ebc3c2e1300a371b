/* daos_agent.yml: files of the original system load, and what they ask for in vain is named. */
#include <daos_errno.h>

#include "toolkit/control/conf_testing.h"
#include "server/agent/agent.h"

static int
load(const char *text, struct agent_conf **ret, char err[CONF_ERR_LEN])
{
	return agent_conf_load(conf_test_file(text), false, ret, err);
}

static void
test_unused(void **state)
{
	char err[CONF_ERR_LEN] = "";
	struct agent_conf *conf = NULL;

	if (load("access_points: [one]\n"
		 "transport_config:\n"
		 "  allow_insecure: true\n"
		 "credential_config:\n"
		 "  client_user_map:\n"
		 "    default:\n"
		 "      user: nobody\n"
		 "fabric_ifaces:\n"
		 "- numa_node: 0\n"
		 "  devices:\n"
		 "  - iface: absent0\n"
		 "    domain: mlx5_0\n"
		 "include_fabric_ifaces: [ib0]\n"
		 "exclude_fabric_ifaces: [lo, eth0]\n"
		 "disable_auto_evict: true\n"
		 "enable_evict_on_start: false\n"
		 "telemetry_port: 9192\n"
		 "telemetry_enabled: true\n"
		 "telemetry_retain: 1m\n"
		 "telemetry_enabled_procs: ^fio\n"
		 "telemetry_disabled_procs:\n",
		 &conf, err) != 0)
		fail_msg("%s", err);
	assert_string_equal(conf_test_warned(conf->file),
			    "credential_config disable_auto_evict enable_evict_on_start "
			    "telemetry_enabled telemetry_enabled_procs "
			    "fabric_ifaces include_fabric_ifaces ");
	assert_string_equal(conf->fabric_ifaces[0].devices[0].domain, "mlx5_0");
	conf_free(conf->file);
}

static void
test_unknown(void **state)
{
	char err[CONF_ERR_LEN] = "";
	struct agent_conf *conf = NULL;

	assert_int_equal(load("access_points: [one]\ntelemetry_prot: 1\n", &conf, err), -DER_INVAL);
	assert_non_null(strstr(err, "line 2: unknown key 'telemetry_prot'"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_unused),
	    cmocka_unit_test(test_unknown),
	};

	return cmocka_run_group_tests(tests, conf_test_setup, conf_test_teardown);
}
