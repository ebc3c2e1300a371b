/* daos_server.yml: files of the original system load, and what they ask for in vain is named. */
#include <daos_errno.h>

#include "toolkit/control/conf_testing.h"
#include "server/control/config/server_conf.h"
#include "server/control/storage/bulk.h"

static int
load(const char *text, struct server_conf **ret, char err[CONF_ERR_LEN])
{
	return server_conf_load(conf_test_file(text), &(struct server_overrides){0}, ret, err);
}

static void
test_unused(void **state)
{
	char err[CONF_ERR_LEN] = "";
	struct server_conf *conf = NULL;

	if (load("transport_config:\n"
		 "  allow_insecure: true\n"
		 "socket_dir: /run/daos_server\n"
		 "control_metadata:\n"
		 "  path: /meta\n"
		 "  device: /dev/sdb1\n"
		 "support_config:\n"
		 "  file_transfer_exec:\n"
		 "client_env_vars: [A=b]\n"
		 "fault_cb: ./fd_callback\n"
		 "fabric_auth_key: foo:bar\n"
		 "crt_timeout: 30\n"
		 "disable_srx: false\n"
		 "bdev_exclude: [\"0000:81:00.1\"]\n"
		 "disable_vfio: true\n"
		 "disable_vmd: true\n"
		 "disable_hotplug: true\n"
		 "nr_hugepages: 0\n"
		 "disable_hugepages: false\n"
		 "allow_numa_imbalance: true\n"
		 "allow_thp: true\n"
		 "system_ram_reserved: 5\n"
		 "hyperthreads: true\n"
		 "core_dump_filter: 0x13\n"
		 "helper_log_file: /tmp/h\n"
		 "firmware_helper_log_file: /tmp/f\n"
		 "telemetry_port: 9191\n"
		 "engines:\n"
		 "- targets: 1\n"
		 "  nr_xs_helpers: 4\n"
		 "  pinned_numa_node: 0\n"
		 "  bypass_health_chk: true\n"
		 "  bdev_auto_faulty:\n"
		 "    enable: true\n"
		 "    max_io_errs: 100\n"
		 "  storage:\n"
		 "  - class: ram\n"
		 "    scm_mount: /mnt/0\n"
		 "    bdev_list: [/mnt/2]\n"
		 "    scm_hugepages_disabled: true\n"
		 "  - class: file\n"
		 "    bdev_list: [/mnt/1]\n"
		 "    bdev_roles: [wal, meta, data]\n"
		 "    bdev_busid_range: 0x80-0x8f\n",
		 &conf, err) != 0)
		fail_msg("%s", err);
	assert_string_equal(conf_test_warned(conf->file),
			    "socket_dir support_config client_env_vars "
			    "fault_cb crt_timeout disable_srx "
			    "bdev_exclude disable_vfio disable_vmd disable_hotplug "
			    "nr_hugepages disable_hugepages allow_numa_imbalance "
			    "allow_thp system_ram_reserved hyperthreads core_dump_filter "
			    "helper_log_file firmware_helper_log_file "
			    "engines[0].nr_xs_helpers "
			    "engines[0].bypass_health_chk engines[0].bdev_auto_faulty "
			    "engines[0].storage[0].scm_hugepages_disabled "
			    "engines[0].storage[1].bdev_busid_range "
			    "fabric_auth_key engines[0].storage[0].bdev_list ");
	conf_free(conf->file);
}

static void
test_unknown(void **state)
{
	char err[CONF_ERR_LEN] = "";
	struct server_conf *conf = NULL;

	assert_int_equal(
	    load("engines:\n- targets: 1\n  storage:\n  - class: ram\n    bdev_rolls: []\n", &conf,
		 err),
	    -DER_INVAL);
	assert_non_null(strstr(err, "line 5: unknown key 'bdev_rolls'"));
}

/* Values that no schema refuses: the error names line and key. */
static void
test_values(void **state)
{
	static const char good[] = "transport_config:\n  allow_insecure: true\n"
				   "port: 10001\nengines:\n- targets: 1\n  storage:\n"
				   "  - class: ram\n    scm_mount: /mnt/0\n";
	static const struct {
		const char *from, *to, *want;
	} cases[] = {
	    {"10001", "99999", "line 3: key 'port': '99999' is not a port from 1 to 65535"},
	    {"port: 10001", "client_lease_timeout: 1",
	     "line 3: key 'client_lease_timeout': '1' is not a number of seconds"},
	    {"port: 10001", "client_lease_timeout: 604801", "line 3: key 'client_lease_timeout'"},
	    {"port: 10001", "client_lease_timeout: 5m", "client_lease_timeout"},
	    {"port: 10001", "client_lease_timeout: -1", "client_lease_timeout"},
	    {"port: 10001", "provider: ofi+cxi\nfabric_auth_key: 7",
	     "line 4: key 'fabric_auth_key': it must be two numbers"},
	    {"targets: 1", "targets: 0",
	     "line 5: key 'engines[0].targets': '0' is not a number of targets from 1 to 128"},
	    {"targets: 1", "memory_budget: lots",
	     "key 'engines[0].memory_budget': 'lots' is not a size"},
	    {"targets: 1", "targets: 4\n  memory_budget: 32",
	     "'32' is too small; give at least 208MiB"},
	    {"targets: 1", "targets: 1\n  memory_budget: 63MiB", "give at least 64MiB"},
	    {"/mnt/0", "mnt/0", "line 8: key 'engines[0].storage[0].scm_mount': 'mnt/0' is not"},
	    {"true", "false\n  ca_cert: /absent/ca.crt", "/absent/ca.crt: no such file"},
	    {"    scm_mount: /mnt/0\n", "",
	     "line 7: key 'engines[0].storage[0].scm_mount': it is missing"},
	    {"port: 10001\nengines:", "port: 10001\nport:",
	     "line 4: key 'port' is there for the second time"},
	};
	struct server_conf *conf = NULL;
	char err[CONF_ERR_LEN], text[512];
	size_t i;

	assert_int_equal(load(good, &conf, err), 0);
	assert_int_equal(*conf->client_lease_timeout, 300);
	conf_free(conf->file);
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *at = strstr(good, cases[i].from);

		snprintf(text, sizeof(text), "%.*s%s%s", (int)(at - good), good, cases[i].to,
			 at + strlen(cases[i].from));
		assert_int_not_equal(load(text, &conf, err), 0);
		if (strstr(err, cases[i].want) == NULL)
			fail_msg("'%s' is not in: %s", cases[i].want, err);
	}
	assert_int_equal(load("transport_config: {allow_insecure: true}\n", &conf, err), 0);
	assert_string_equal(conf_test_warned(conf->file), "engines ");
	conf_free(conf->file);
}

#define TIERS(text)                                                                                \
	"transport_config: {allow_insecure: true}\nengines:\n- targets: 2\n  storage:\n" text

static void
test_tiers(void **state)
{
	static const char *const bad[][2] = {
	    {TIERS("  - {class: nvme, bdev_list: [/dev/x]}"),
	     "line 5: key 'engines[0].storage[0].bdev_list': '/dev/x' is not a PCI"},
	    {TIERS("  - {class: kdev, bdev_list: [/a, /b, /c]}"), "one for each of its 2 targets"},
	    {TIERS("  - {class: kdev}"), "bdev_list': it is missing"},
	    {TIERS("  - {class: kdev, bdev_list: [/a], bdev_roles: [log]}"), "'log' is none of"},
	    {TIERS("  - {class: ssd}"), "'ssd' is none of: ram, dcpm, nvme, file, kdev"},
	};
	struct server_conf *conf = NULL;
	const struct conf_engine *e;
	char err[CONF_ERR_LEN];

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(load(bad[i][0], &conf, err), -DER_INVAL);
		if (strstr(err, bad[i][1]) == NULL)
			fail_msg("'%s' is not in: %s", bad[i][1], err);
	}
	/* What DAOS keeps on SSDs must not end up in memory. */
	assert_int_equal(
	    load(
		TIERS("  - {class: ram, scm_mount: /m}\n"
		      "  - {class: nvme, bdev_list: ['81:00.0'], bdev_roles: [wal]}\n"
		      "  - {class: nvme, bdev_list: ['82:00.0'], bdev_roles: [meta]}\n"
		      "  - {class: nvme, bdev_list: ['83:00.0', '84:00.0'], bdev_roles: [data]}\n"),
		&conf, err),
	    0);
	e = &conf->engines[0];
	assert_false(e->scm_in_ram);
	assert_null(e->scm_device);
	assert_int_equal(e->bulk_nr, 4);
	assert_string_equal(bulk_name_for(e, DEV_ROLE_WAL, 1), "81:00.0");
	assert_string_equal(bulk_name_for(e, DEV_ROLE_META, 1), "82:00.0");
	assert_string_equal(bulk_name_for(e, DEV_ROLE_DATA, 0), "83:00.0");
	assert_string_equal(bulk_name_for(e, DEV_ROLE_DATA, 1), "84:00.0");
	assert_string_equal(conf_test_warned(conf->file), "");
	conf_free(conf->file);
}

static bool
discards(const char *line)
{
	char err[CONF_ERR_LEN] = "", text[512];
	struct server_conf *conf = NULL;
	bool yes;

	snprintf(text, sizeof(text),
		 "transport_config:\n  allow_insecure: true\n"
		 "engines:\n- targets: 1\n  storage:\n  - class: ram\n    scm_mount: /mnt/0\n"
		 "  - class: file\n    bdev_list: [/mnt/1]\n%s",
		 line);
	if (load(text, &conf, err) != 0)
		fail_msg("%s", err);
	yes = conf->engines[0].nvme_discard;
	conf_free(conf->file);
	return yes;
}

static void
test_discard(void **state)
{
	assert_false(discards(""));
	assert_false(discards("    bdev_discard: false\n"));
	assert_true(discards("    bdev_discard: true\n"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_unused),  cmocka_unit_test(test_unknown),
	    cmocka_unit_test(test_values),  cmocka_unit_test(test_tiers),
	    cmocka_unit_test(test_discard),
	};

	return cmocka_run_group_tests(tests, conf_test_setup, conf_test_teardown);
}
