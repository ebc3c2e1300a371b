/* dmg storage scan, network scan and config generate: the hardware of the servers. */

#include <daos_errno.h>

#include "base/bytes.h"
#include "cli/dmg/dmg.h"
#include "toolkit/hardware/hardware.h"

/* --- storage --- */

/* Write the total of some devices, as in "6.4 TB (2 controllers)". */
static const char *
total_text(const json_t *devices, const char *noun, char text[64])
{
	size_t nr = json_array_size(devices);
	char size[BYTES_STR_LEN];
	uint64_t bytes = 0;

	for (size_t i = 0; i < nr; i++)
		bytes += hardware_device_bytes(json_array_get(devices, i));
	snprintf(text, 64, "%s (%zu %s%s)", bytes_fmt_dec(bytes, size), nr, noun,
		 nr == 1 ? "" : "s");
	return text;
}

static void
host_add(json_t *hosts, json_t *entry)
{
	char key[16];

	snprintf(key, sizeof(key), "%zu", json_object_size(hosts) + 1);
	json_object_set_new(hosts, key, entry);
}

int
run_storage_scan(struct cli *cli)
{
	static const char *const titles[] = {"Hosts", "SCM Total", "NVMe Total"};
	FILE *out = cli_out(cli);
	struct dmg_answers answers;
	struct cli_table *t;
	json_t *hosts;
	int rc;

	if (cli_flag(cli, "nvme-health"))
		return cli_fail(cli, -DER_NOTSUPPORTED,
				"--nvme-health: the kernel drives the devices; use 'nvme "
				"smart-log' on the server");
	rc = dmg_call_all(cli, NULL, "storage-scan", NULL, DMG_QUERY_MS, &answers);
	t = cli_table_create(titles, 3);
	hosts = json_object();
	for (const struct http_answer *a = answers.all; a < answers.all + answers.nr; a++) {
		json_t *storage = json_object_get(a->response, "storage");
		const json_t *scm = json_object_get(storage, "scm_namespaces");
		const json_t *nvme = json_object_get(storage, "nvme_devices");
		char scm_text[64], nvme_text[64];

		if (a->rc != 0)
			continue;
		host_add(hosts, json_incref(a->response));
		cli_table_row(
		    t, (const char *[]){
			   a->host,
			   total_text(scm, json_is_array(scm) ? "namespace" : "module", scm_text),
			   total_text(nvme, "controller", nvme_text)});
		if (!cli_flag(cli, "verbose"))
			continue;
		cli_heading_print(out, "", a->host);
		hardware_blockdevs_print(out, scm, "SCM Namespace", "SCM modules");
		hardware_controllers_print(out, nvme);
		hardware_blockdevs_print(out, json_object_get(storage, "block_devices"),
					 "Block Device", "other block devices");
	}
	if (!cli_flag(cli, "verbose") && json_object_size(hosts) > 0)
		cli_table_end(t, out, NULL);
	return dmg_answers_end(cli, rc, &answers, "HostStorage", hosts);
}

/* --- network --- */

/* Scan the networks of all servers, as dmg_call_all() does. A NULL provider means all providers. */
static int
dmg_network_scan(struct cli *cli, const char *provider, struct dmg_answers *ret)
{
	json_auto_t *req = json_pack("{s:o}", "provider", cli_json_text(provider));

	return dmg_call_all(cli, NULL, "network-scan", req, DMG_QUERY_MS, ret);
}

static int
run_network_scan(struct cli *cli)
{
	json_t *hosts = json_object();
	struct dmg_answers answers;
	int rc = dmg_network_scan(cli, cli_value(cli, "provider"), &answers);

	for (const struct http_answer *a = answers.all; a < answers.all + answers.nr; a++) {
		json_t *fabric = json_object_get(a->response, "HostFabric");

		if (a->rc != 0)
			continue;
		cli_fabric_print(cli_out(cli), a->host, fabric);
		host_add(hosts, json_pack("{s:O,s:s}", "HostFabric", fabric, "HostSet",
					  json_str(a->response, "HostSet")));
	}
	return dmg_answers_end(cli, rc, &answers, "HostFabrics", hosts);
}

static const struct cli_opt network_opts[] = {
    {"provider", 'p', "NAME", "only this provider (default: all)", false},
    {0},
};
const struct cli_cmd dmg_network_cmds[] = {
    {"scan", NULL, "interfaces and providers of the servers", NULL, network_opts, NULL,
     run_network_scan, 0, 0},
    {0},
};

/* --- a configuration for them --- */

static int
run_generate(struct cli *cli)
{
	struct dmg_answers network = {0}, storage = {0};
	json_auto_t *hosts = NULL;
	int rc = dmg_hosts(cli, &hosts);

	if (rc == 0)
		rc = dmg_network_scan(cli, cli_value(cli, "net-provider"), &network);
	if (rc == 0)
		rc = dmg_call_all(cli, NULL, "storage-scan", NULL, DMG_QUERY_MS, &storage);
	if (rc == 0)
		rc =
		    hardware_generate(cli, &(struct hardware_scans){hosts, network.all, storage.all,
								    network.nr, http_has_certs()});
	dmg_answers_free(&network);
	dmg_answers_free(&storage);
	return rc;
}

const struct cli_cmd dmg_config_cmds[] = {
    {"generate", "gen", "print a daos_server.yml for the hardware of the servers", NULL,
     hardware_generate_opts, NULL, run_generate, 0, 0},
    {0},
};
