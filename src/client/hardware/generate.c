/*
 * "config generate" of dmg and of daos_server: a daos_server.yml for the hardware of the servers.
 *
 * Each NUMA node with a suitable interface gets one engine, with the unused NVMe devices and the
 * persistent memory of that node. The file is written for each server, and all must be the same.
 */
#include <net/if_arp.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "client/control/http.h"
#include "client/control/hostlist.h"
#include "client/hardware/hardware.h"

enum { ENGINES_MAX = 64, TARGETS_MAX = 128, FIRST_PORT = 31416, PORT_STEP = 200 };

struct plan {
	struct cli *cli;
	bool secure;
	const char *host;
	const json_t *fabric, *storage;
	const json_t *interfaces[ENGINES_MAX]; /* one for each engine */
	uint32_t engine_nr;
	uint32_t wanted_nr;   /* 0: as many as there can be */
	json_int_t net_class; /* 0: any */
	uint32_t *ports;
	uint32_t port_nr;
};

/* --- choosing --- */

static bool
node_is_taken(const struct plan *p, const json_t *interface)
{
	for (uint32_t i = 0; i < p->engine_nr; i++)
		if (json_u64(p->interfaces[i], "NumaNode") == json_u64(interface, "NumaNode"))
			return true;
	return false;
}

/* The scan lists the fastest provider first. All engines get the same provider and class. */
static int
interfaces_choose(struct plan *p)
{
	const json_t *all = json_object_get(p->fabric, "Interfaces");
	uint32_t max = p->wanted_nr != 0 ? p->wanted_nr : ENGINES_MAX;

	p->engine_nr = 0;
	for (size_t i = 0; i < json_array_size(all) && p->engine_nr < max; i++) {
		const json_t *one = json_array_get(all, i),
			     *first = p->engine_nr > 0 ? p->interfaces[0] : one;

		if ((p->net_class == 0 ||
		     (json_int_t)json_u64(one, "NetDevClass") == p->net_class) &&
		    json_u64(one, "NetDevClass") == json_u64(first, "NetDevClass") &&
		    json_u64(one, "Priority") == json_u64(first, "Priority") &&
		    !node_is_taken(p, one))
			p->interfaces[p->engine_nr++] = one;
	}
	if (p->engine_nr == 0 || p->engine_nr < p->wanted_nr)
		return cli_fail(
		    p->cli, -DER_NONEXIST,
		    "%s: %u NUMA nodes have a suitable interface, and %u are needed; see 'dmg "
		    "network scan'",
		    p->host, p->engine_nr, p->wanted_nr != 0 ? p->wanted_nr : 1);
	if (p->port_nr != 0 && p->port_nr < p->engine_nr)
		return cli_fail(p->cli, -DER_INVAL, "--fabric-ports: %u engines need a port each",
				p->engine_nr);
	return 0;
}

/* The unused devices of a list that belong to an engine: all of them if it is the only one. */
static json_t *
devices_of(const struct plan *p, uint32_t idx, const char *list, const char *node_key)
{
	const json_t *all = json_object_get(p->storage, list);
	json_t *some = json_array();

	for (size_t i = 0; i < json_array_size(all); i++) {
		json_t *d = json_array_get(all, i), *namespaces = json_object_get(d, "namespaces");

		if (!json_is_true(json_object_get(d, "in_use")) &&
		    (namespaces == NULL || json_array_size(namespaces) > 0) &&
		    json_array_size(some) < TARGETS_MAX &&
		    (p->engine_nr == 1 ||
		     json_u64(d, node_key) == json_u64(p->interfaces[idx], "NumaNode")))
			json_array_append(some, d);
	}
	return some;
}

static json_t *
controllers_of(const struct plan *p, uint32_t idx)
{
	return cli_flag(p->cli, "scm-only") ? json_array()
					    : devices_of(p, idx, "nvme_devices", "socket_id");
}

/* One core stays free. A pool needs the same number on all engines, and each device a target. */
static uint32_t
targets_choose(const struct plan *p)
{
	uint64_t cores = json_u64(p->fabric, "CoresPerNuma");
	uint32_t nr = cores > TARGETS_MAX ? TARGETS_MAX : cores > 1 ? cores - 1 : 1, devices = 1;

	for (uint32_t i = 0; i < p->engine_nr; i++) {
		json_t *some = controllers_of(p, i);

		if (json_array_size(some) > devices)
			devices = json_array_size(some);
		json_decref(some);
	}
	return nr > devices ? nr - nr % devices : devices;
}

/* --- writing --- */

static void
storage_write(FILE *out, const struct plan *p, uint32_t idx)
{
	json_t *pmem = devices_of(p, idx, "scm_namespaces", "numa_node"),
	       *nvme = controllers_of(p, idx);
	bool on_ssds =
	    cli_value(p->cli, "control-metadata-path") != NULL && json_array_size(nvme) > 0;

	if (on_ssds || cli_flag(p->cli, "use-tmpfs-scm"))
		fprintf(out, "  - class: ram\n    scm_mount: /mnt/daos%u\n", idx);
	else if (json_array_size(pmem) > 0)
		fprintf(out,
			"  - class: dcpm\n    scm_mount: /mnt/daos%u\n    scm_list: [/dev/%s]\n",
			idx, json_str(json_array_get(pmem, 0), "blockdev"));
	else
		fprintf(out, "  - class: file\n    scm_mount: /var/lib/daos/engine%u\n", idx);
	if (json_array_size(nvme) > 0)
		fprintf(out, "  - class: nvme\n    bdev_list:\n");
	for (size_t i = 0; i < json_array_size(nvme); i++)
		fprintf(out, "    - \"%s\"\n", json_str(json_array_get(nvme, i), "pci_addr"));
	if (on_ssds)
		fprintf(out, "    bdev_roles: [wal, meta, data]\n");
	json_decref(pmem);
	json_decref(nvme);
}

static void
control_metadata_write(FILE *out, const char *path)
{
	json_auto_t *text = cli_json_text(path);

	if (path == NULL)
		return;
	fputs("control_metadata:\n  path: ", out);
	json_dumpf(text, out, JSON_ENCODE_ANY);
	fputc('\n', out);
}

static void
file_write(FILE *out, const struct plan *p, const json_t *replicas, const json_t *server)
{
	const char *control = json_str(server, "control_iface");
	char *list = json_dumps(replicas, 0);

	fprintf(out, "name: %s\nmgmt_svc_replicas: %s\nport: %u\ncontrol_iface: %s\nprovider: %s\n",
		json_str(server, "name"), list, (unsigned)json_u64(server, "port"),
		control[0] != '\0' ? control : json_str(p->interfaces[0], "Device"),
		json_str(p->interfaces[0], "Provider"));
	free(list);
	control_metadata_write(out, cli_value(p->cli, "control-metadata-path"));
	fprintf(out, "transport_config:\n  allow_insecure: %s\nengines:\n",
		p->secure ? "false" : "true");
	for (uint32_t i = 0; i < p->engine_nr; i++) {
		fprintf(out,
			"- targets: %u\n  pinned_numa_node: %u\n  fabric_iface: %s\n"
			"  fabric_iface_port: %u\n  storage:\n",
			targets_choose(p), (unsigned)json_u64(p->interfaces[i], "NumaNode"),
			json_str(p->interfaces[i], "Device"),
			p->port_nr != 0 ? p->ports[i] : FIRST_PORT + i * PORT_STEP);
		storage_write(out, p, i);
	}
}

/* --- the command --- */

static int
options_read(struct cli *cli, struct plan *p)
{
	const char *nr = cli_value(cli, "num-engines"), *class = cli_value(cli, "net-class");
	const char *ports = cli_value(cli, "fabric-ports");
	char *end = "";

	if (nr != NULL) {
		unsigned long value = strtoul(nr, &end, 10);

		if (end == nr || *end != '\0' || value > ENGINES_MAX)
			return cli_fail(cli, -DER_INVAL,
					"--num-engines: '%s' is not a number up to %d", nr,
					ENGINES_MAX);
		p->wanted_nr = value;
	}
	if (class != NULL && strcmp(class, "ethernet") != 0 && strcmp(class, "infiniband") != 0)
		return cli_fail(cli, -DER_INVAL,
				"--net-class: '%s' is neither ethernet nor infiniband", class);
	if (class != NULL)
		p->net_class = class[0] == 'e' ? ARPHRD_ETHER : ARPHRD_INFINIBAND;
	if (ports != NULL &&
	    (cli_ranks_parse(ports, &p->ports, &p->port_nr) != 0 || p->port_nr == 0 ||
	     p->ports[0] == 0 || p->ports[p->port_nr - 1] > UINT16_MAX))
		return cli_fail(cli, -DER_INVAL, "--fabric-ports: '%s' is not a list of ports",
				ports);
	return 0;
}

/* Those of the option, or the first three servers. */
static int
replicas_read(struct cli *cli, const struct hardware_scans *scans, json_t **ret)
{
	const char *list = cli_value(cli, "ms-replicas");
	char **hosts = NULL;
	uint32_t nr = 0;

	if (list == NULL)
		list = cli_value(cli, "access-points");
	if (list == NULL) {
		*ret = json_deep_copy(scans->hosts);
		while (json_array_size(*ret) > 3)
			json_array_remove(*ret, 3);
		return 0;
	}
	if (hosts_expand(list, &hosts, &nr) != 0)
		return cli_fail(cli, -DER_INVAL, "--ms-replicas: '%s' is not a list of hosts",
				list);
	*ret = json_array();
	for (uint32_t i = 0; i < nr; i++)
		json_array_append_new(*ret, cli_json_text(hosts[i]));
	hosts_free(hosts, nr);
	return 0;
}

static int
host_generate(struct plan *p, const json_t *replicas, const struct http_answer *network,
	      const struct http_answer *storage, char **ret_text)
{
	const struct http_answer *failed = network->rc != 0 ? network : storage;
	size_t len;
	FILE *out;
	int rc;

	if (failed->rc != 0)
		return cli_fail(p->cli, failed->rc, "%s: %s", failed->host, failed->err);
	p->host = network->host;
	p->fabric = json_object_get(network->response, "HostFabric");
	p->storage = json_object_get(storage->response, "storage");
	rc = interfaces_choose(p);
	if (rc != 0)
		return rc;
	out = open_memstream(ret_text, &len);
	if (out != NULL)
		file_write(out, p, replicas, network->response);
	return out != NULL && fclose(out) == 0 ? 0 : cli_fail(p->cli, -DER_NOMEM, "out of memory");
}

int
hardware_generate(struct cli *cli, const struct hardware_scans *scans)
{
	struct plan p = {.cli = cli, .secure = scans->secure};
	json_t *replicas = NULL;
	char *first = NULL;
	int rc = options_read(cli, &p);

	if (rc == 0)
		rc = replicas_read(cli, scans, &replicas);
	for (uint32_t i = 0; rc == 0 && i < scans->nr; i++) {
		char *text = NULL;

		rc = host_generate(&p, replicas, &scans->network[i], &scans->storage[i],
				   i == 0 ? &first : &text);
		if (rc == 0 && text != NULL && first != NULL && strcmp(text, first) != 0)
			rc = cli_fail(cli, -DER_MISMATCH,
				      "%s and %s have different hardware; generate a file for each "
				      "kind, with -l",
				      scans->network[0].host, scans->network[i].host);
		free(text);
	}
	if (rc == 0 && first != NULL) {
		fputs(first, cli_out(cli));
		cli_respond(cli, json_pack("{s:s}", "yaml", first));
	}
	free(first);
	free(p.ports);
	json_decref(replicas);
	return rc;
}

const struct cli_opt hardware_generate_opts[] = {
    {"ms-replicas", 'r', "HOSTS", "mgmt_svc_replicas (default: the first three servers)", false},
    {"access-points", 'a', "HOSTS", "the old name of --ms-replicas", false},
    {"num-engines", 'e', "N", "engines of a server (default: one for each NUMA node)", false},
    {"scm-only", 's', NULL, "use no NVMe devices", false},
    {"net-class", 'c', "CLASS", "ethernet or infiniband (default: that of the fastest provider)",
     false},
    {"net-provider", 'p', "NAME", "the provider (default: the fastest)", false},
    {"use-tmpfs-scm", 't', NULL, "keep metadata in memory, where a reboot loses it", false},
    {"fabric-ports", 'f', "PORTS", "the first port of each engine, as in 31416,32416", false},
    {"control-metadata-path", 'm', "DIR",
     "keep logs and metadata on the SSDs, and the engines' own files here", false},
    {.name = "skip-prep",
     .help = "leave the drivers of the SSDs alone",
     .no_effect = "a scan changes no driver"},
    {.name = "helper-log-file",
     .value = "FILE",
     .help = "log of the privileged helper",
     .no_effect = "there is no helper"},
    {0},
};
