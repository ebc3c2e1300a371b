/*
 * The commands `daos_server nvme`, `scm` and `config` (commands.h). They list and inspect this
 * machine's drives, give SSDs back from SPDK to the kernel, and generate a configuration. None of
 * them needs a running server.
 */
#include "server/control/storage/commands.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/err.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/hardware/hardware.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/restore.h"
#include "server/control/storage/storage_internal.h"
#include "server/control/storage/volume.h"
#include "server/topo/topo.h"

/* --- nvme --- */

static void
note_taken(void)
{
	json_auto_t *taken = disks_taken("/sys");

	for (size_t i = 0; i < json_array_size(taken); i++)
		fprintf(stderr,
			"NOTE: SPDK has the SSD %s; 'daos_server nvme reset' gives it back to the "
			"kernel\n",
			json_string_value(json_array_get(taken, i)));
}

static int
run_nvme_scan(struct cli *cli)
{
	json_auto_t *scan = disks_scan("/sys");
	json_t *devices = json_object_get(scan, "nvme_devices");

	hardware_controllers_print(cli_out(cli), devices);
	note_taken();
	cli_respond(cli, json_incref(devices));
	return 0;
}

/* Returns what formatting would overwrite, or "" for a blank device. */
static const char *
content_text(const struct dev_block_info *info)
{
	if (info->foreign[0] != '\0')
		return info->foreign;
	if (info->label_rc == 0)
		return info->has_files ? "data of pools" : "the label of an engine";
	if (info->any[0] != '\0')
		return info->any;
	return info->probed && info->label_rc == -DER_UNINIT ? "" : "data that cannot be read";
}

/* Prints one line about the device, and returns the same as JSON. */
static json_t *
device_inspect(FILE *out, const char *name)
{
	char why[CONF_ERR_LEN], set[37] = "";
	const char *holds;
	json_t *engine;
	struct device d;
	bool busy, mirror;
	int rc = device_probe(name, &d, why);

	if (rc == 0 && d.info.unusable[0] != '\0')
		rc = refuse(why, -DER_INVAL, "%.200s %s", name, d.info.unusable);
	if (rc != 0) {
		fprintf(out, "%s\n", why);
		return json_pack("{s:o,s:o}", "name", cli_json_text(name), "error",
				 cli_json_text(why));
	}
	holds = content_text(&d.info);
	busy = volume_idle(d.path) != 0;
	mirror = d.info.has_mirror && d.info.foreign[0] == '\0';
	if (d.info.label_rc == 0)
		uuid_unparse(d.info.id.set, set);
	fprintf(out, "%s: %s%s%s%s\n", name, holds[0] != '\0' ? "holds " : "blank", holds,
		mirror ? ", and a mirror of the engine's files" : "",
		busy ? "; mounted or in use" : "");
	engine = mirror ? restore_describe(name) : NULL;
	return json_pack("{s:o,s:o,s:I,s:o,s:b,s:b,s:b,s:s,s:o?}", "name", cli_json_text(name),
			 "path", cli_json_text(d.path), "size", (json_int_t)d.info.size_bytes,
			 "holds", cli_json_text(holds), "in_use", busy, "has_pools",
			 d.info.has_files, "has_mirror", mirror, "set", set, "engine", engine);
}

static int
run_nvme_inspect(struct cli *cli)
{
	json_t *devices = json_array();
	uint32_t bad_nr = 0;

	for (uint32_t i = 0; i < cli_arg_nr(cli); i++) {
		json_t *device = device_inspect(cli_out(cli), cli_arg(cli, i));

		bad_nr += json_object_get(device, "error") != NULL;
		json_array_append_new(devices, device);
	}
	cli_respond(cli, devices);
	if (bad_nr > 0)
		return cli_fail(cli, -DER_NONEXIST, "%u of %u devices cannot be used", bad_nr,
				cli_arg_nr(cli));
	return 0;
}

static int
run_nvme_prepare(struct cli *cli)
{
	fprintf(cli_out(cli),
		"SSDs need no preparation, because engines use the kernel's driver.\n");
	note_taken();
	return 0;
}

/* Returns how often the list names the address, or -1 if it is no list of addresses. */
static int
list_count(const char *list, const char *address)
{
	int nr = 0;

	for (list += strspn(list, ", "); *list != '\0'; list += strspn(list, ", ")) {
		size_t len = strcspn(list, ", ");
		char word[64];

		snprintf(word, sizeof(word), "%.*s", (int)len, list);
		if (!disks_is_pci_address(word))
			return -1;
		nr += disks_same_address(word, address);
		list += len;
	}
	return nr;
}

static int
run_nvme_reset(struct cli *cli)
{
	const char *only = cli_arg(cli, 0), *except = cli_value(cli, "pci-block-list");
	json_auto_t *taken = disks_taken("/sys");
	json_auto_t *done = json_array();
	int rc = 0;

	if ((only != NULL && list_count(only, "") < 0) ||
	    (except != NULL && list_count(except, "") < 0))
		return cli_fail(
		    cli, -DER_INVAL,
		    "name SSDs by their PCI addresses, as in 0000:81:00.0,0000:82:00.0");
	if (only == NULL && cli_value(cli, "config") != NULL)
		return cli_fail(cli, -DER_INVAL,
				"--config does not select SSDs here; name their PCI addresses, or "
				"omit it for all");
	for (size_t i = 0; rc == 0 && i < json_array_size(taken); i++) {
		const char *address = json_string_value(json_array_get(taken, i));

		if ((only != NULL && list_count(only, address) == 0) ||
		    (except != NULL && list_count(except, address) > 0))
			continue;
		rc = disks_give_back("/sys", address);
		if (rc != 0) {
			rc = cli_fail(
			    cli, err_from_errno(-rc), "%s: %s; %s", address, strerror(-rc),
			    rc == -EBUSY ? "stop the DAOS that uses it" : "run this as root");
		} else {
			fprintf(cli_out(cli), "Gave %s back to the kernel.\n", address);
			json_array_append(done, json_array_get(taken, i));
		}
	}
	if (rc == 0 && json_array_size(done) == 0)
		fprintf(cli_out(cli), "SPDK has none of these SSDs.\n");
	cli_respond(cli, json_incref(done));
	return rc;
}

/* --- scm --- */

static int
run_scm_show(struct cli *cli)
{
	const bool needed = strcmp(cli_command(cli), "prepare") == 0;
	const char *socket = cli_value(cli, "socket");
	json_auto_t *scan = disks_scan("/sys");
	json_t *all = json_object_get(scan, "scm_namespaces");

	if (socket != NULL && (socket[0] == '\0' || socket[strspn(socket, "0123456789")] != '\0'))
		return cli_fail(cli, -DER_INVAL, "--socket: '%s' is not a number", socket);
	for (size_t i = json_array_size(all); socket != NULL && i-- > 0;)
		if (json_u64(json_array_get(all, i), "numa_node") != strtoull(socket, NULL, 10))
			json_array_remove(all, i);
	if (needed && json_array_size(all) == 0)
		return cli_fail(
		    cli, -DER_NONEXIST,
		    "no namespace of persistent memory was found; create one with 'ndctl "
		    "create-namespace', or keep metadata on SSDs with 'bdev_roles'");
	hardware_blockdevs_print(cli_out(cli), all, "SCM Namespace", "SCM modules");
	cli_respond(cli, json_incref(all));
	return 0;
}

static int
run_scm_reset(struct cli *cli)
{
	return cli_fail(cli, -DER_NOTSUPPORTED,
			"daos_server does not change namespaces of persistent memory; use 'ndctl "
			"destroy-namespace'");
}

/* --- config --- */

static int
run_generate(struct cli *cli)
{
	char host[HOST_NAME_LEN] = "localhost", iface[IF_NAMESIZE];
	json_auto_t *storage = json_pack("{s:o}", "storage", disks_scan("/sys"));
	json_auto_t *network = json_pack("{s:o,s:s,s:i}", "HostFabric",
					 topo_scan_network(cli_value(cli, "net-provider")), "name",
					 CONF_SYSTEM_NAME_DEFAULT, "port", CONF_PORT_DEFAULT);
	json_auto_t *hosts = json_array();
	struct hardware_scans scans = {
	    .hosts = hosts,
	    .network = &(struct http_answer){.host = host, .response = network},
	    .storage = &(struct http_answer){.host = host, .response = storage},
	    .nr = 1,
	    .secure = true,
	};

	if (network == NULL)
		return cli_fail(cli, -DER_MISC, "hwloc cannot read the topology of this machine");
	gethostname(host, sizeof(host) - 1);
	json_array_append_new(hosts, cli_json_text(host));
	if (host_interface_toward(host, iface))
		json_object_set_new(network, "control_iface", json_string(iface));
	note_taken();
	return hardware_generate(cli, &scans);
}

/* --- tables --- */

static const char by_kernel[] = "the kernel drives the SSDs";

/* clang-format off */
#define COMMON_OPTS \
	{"config", 'o', "FILE", "configuration", .no_effect = "the command reads none"}, \
	{"ignore-config", 0, NULL, "read no configuration, as always", false}, \
	{"helper-log-file", 'l', "FILE", "log of the privileged helper", .no_effect = "there is no helper"}
#define DRIVER_OPTS \
	{"target-user", 'u', "USER", "owner of the devices", .no_effect = "udev sets the owner"}, \
	{"disable-vfio", 0, NULL, "use UIO", .no_effect = by_kernel}
/* clang-format on */

static const struct cli_opt nvme_scan_opts[] = {
    COMMON_OPTS,
    {"disable-vmd", 0, NULL, "ignore VMD", .no_effect = by_kernel},
    {"skip-prep", 0, NULL, "change no driver, as always", false},
    {0},
};
static const struct cli_opt nvme_prepare_opts[] = {
    COMMON_OPTS,
    DRIVER_OPTS,
    {"pci-block-list", 0, "ADDRESSES", "leave these SSDs alone", .no_effect = by_kernel},
    {"hugepages", 'p', "N", "huge pages to reserve", .no_effect = "engines need none"},
    {0},
};
static const struct cli_opt nvme_reset_opts[] = {
    COMMON_OPTS,
    DRIVER_OPTS,
    {"pci-block-list", 0, "ADDRESSES", "leave these SSDs alone", false},
    {0},
};
const struct cli_cmd storage_nvme_cmds[] = {
    {"inspect", NULL, "say what drives hold", "<path or PCI address>...", NULL, NULL,
     run_nvme_inspect, 1, UINT32_MAX},
    {"prepare", NULL, "say what the SSDs need", "[ADDRESSES]", nvme_prepare_opts, NULL,
     run_nvme_prepare, 0, 1},
    {"reset", NULL, "give SSDs back from SPDK to the kernel", "[ADDRESSES]", nvme_reset_opts, NULL,
     run_nvme_reset, 0, 1},
    {"scan", NULL, "list the SSDs", NULL, nvme_scan_opts, NULL, run_nvme_scan, 0, 0},
    {0},
};

static const struct cli_opt scm_scan_opts[] = {
    COMMON_OPTS,
    {"socket", 0, "N", "only those of this socket", false},
    {0},
};
static const struct cli_opt scm_change_opts[] = {
    COMMON_OPTS,
    {"socket", 0, "N", "only those of this socket", false},
    {"scm-ns-per-socket", 'S', "N", "namespaces of a socket", .no_effect = "ndctl creates them"},
    {"force", 'f', NULL, "do not ask, as always", false},
    {0},
};
const struct cli_cmd storage_scm_cmds[] = {
    {"prepare", NULL, "check that there are namespaces", NULL, scm_change_opts, NULL, run_scm_show,
     0, 0},
    {"reset", NULL, "refused: ndctl removes namespaces", NULL, scm_change_opts, NULL, run_scm_reset,
     0, 0},
    {"scan", NULL, "list the namespaces", NULL, scm_scan_opts, NULL, run_scm_show, 0, 0},
    {0},
};

const struct cli_cmd storage_config_cmds[] = {
    {"generate", "gen", "print a daos_server.yml for this machine", NULL, hardware_generate_opts,
     NULL, run_generate, 0, 0},
    {0},
};
