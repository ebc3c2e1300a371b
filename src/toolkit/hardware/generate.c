/*
 * "config generate" of dmg and of daos_server: a daos_server.yml from the planner's choice. The
 * file is written for each server, and all must be the same.
 */
#include <net/if_arp.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "toolkit/control/http.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/hardware/hardware.h"
#include "toolkit/hardware/plan.h"

enum { FIRST_PORT = 31416, PORT_STEP = 200 };

struct plan {
	struct cli *cli;
	bool secure;
	uint32_t wanted_nr;   /* engines of each server; with 0 the planner chooses */
	json_int_t net_class; /* the wanted class of network, or 0 for any */
	uint32_t *ports;
	uint32_t port_nr;
	const char *provider;
	const char *metadata_path; /* if it is not NULL, logs and metadata go on the SSDs */
	json_t *notes;             /* the hosts to which each text applies */
};

/* --- describing --- */

static void
note_add(struct plan *p, const char *host, const char *text)
{
	if (json_object_get(p->notes, text) == NULL)
		json_object_set_new(p->notes, text, json_array());
	json_array_append_new(json_object_get(p->notes, text), cli_json_text(host));
}

/* Returns the unused devices of a scan as the planner takes them. */
static json_t *
devices_describe(struct plan *p, const struct http_answer *scan, bool nvme)
{
	const json_t *all = json_object_get(json_object_get(scan->response, "storage"),
					    nvme ? "nvme_devices" : "scm_namespaces");
	json_t *unused = json_array();

	json_array_each (d, all) {
		const json_t *first =
		    nvme ? json_array_get(json_object_get(d, "namespaces"), 0) : d;
		const char *name = json_str(d, nvme ? "pci_addr" : "blockdev");
		json_auto_t *note = json_sprintf("drive %s is left out: it %s", name,
						 first == NULL ? "has no namespace" : "is in use");

		if (first == NULL || json_is_true(json_object_get(d, "in_use")))
			note_add(p, scan->host, json_string_value(note));
		else
			json_array_append_new(
			    unused,
			    json_pack("{s:s,s:I,s:I,s:I}", "name", name, "NumaNode",
				      (json_int_t)json_u64(d, nvme ? "socket_id" : "numa_node"),
				      "size", (json_int_t)json_u64(first, "size"), "write_bytes",
				      (json_int_t)json_u64(first, "preferred_write_size")));
	}
	return unused;
}

static int
server_describe(struct plan *p, const struct http_answer *network,
		const struct http_answer *storage, json_t *servers)
{
	const struct http_answer *failed = network->rc != 0 ? network : storage;
	json_t *drives;
	bool needs_pmem;

	if (failed->rc != 0)
		return cli_fail(p->cli, failed->rc, "%s: %s", failed->host, failed->err);
	drives = cli_flag(p->cli, "scm-only") ? json_array() : devices_describe(p, storage, true);
	needs_pmem = !cli_flag(p->cli, "use-tmpfs-scm") &&
		     (p->metadata_path == NULL || json_array_size(drives) == 0);
	json_array_append_new(
	    servers,
	    json_pack("{s:b,s:o,s:O?,s:o,s:o}", "roles", p->metadata_path != NULL, "host",
		      cli_json_text(network->host), "fabric",
		      json_object_get(network->response, "HostFabric"), "drives", drives, "pmem",
		      needs_pmem ? devices_describe(p, storage, false) : json_array()));
	return 0;
}

/* --- writing --- */

static void
drives_write(FILE *out, const json_t *drives, const char *roles)
{
	if (json_array_size(drives) == 0)
		return;
	fprintf(out, "  - class: nvme\n    bdev_list:\n");
	for (size_t i = 0; i < json_array_size(drives); i++)
		fprintf(out, "    - \"%s\"\n", json_string_value(json_array_get(drives, i)));
	if (roles != NULL)
		fprintf(out, "    bdev_roles: [%s]\n", roles);
}

static void
storage_write(FILE *out, const struct plan *p, uint32_t idx, const json_t *engine)
{
	const json_t *nvme = json_object_get(engine, "drives"),
		     *logs = json_object_get(engine, "logs");
	bool on_ssds = p->metadata_path != NULL && json_array_size(nvme) > 0;

	if (on_ssds || cli_flag(p->cli, "use-tmpfs-scm"))
		fprintf(out, "  - class: ram\n    scm_mount: /mnt/daos%u\n", idx);
	else if (json_str(engine, "pmem")[0] != '\0')
		fprintf(out,
			"  - class: dcpm\n    scm_mount: /mnt/daos%u\n    scm_list: [/dev/%s]\n",
			idx, json_str(engine, "pmem"));
	else
		fprintf(out, "  - class: file\n    scm_mount: /var/lib/daos/engine%u\n", idx);
	drives_write(out, logs, "wal");
	drives_write(out, nvme,
		     !on_ssds                    ? NULL
		     : json_array_size(logs) > 0 ? "meta, data"
						 : "wal, meta, data");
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

/* Choose the interface of the management API: the one that the server has configured, or else its
 * first. It does not move to the fastest network, because the servers' names are seldom in that. */
static const char *
control_iface_of(const json_t *server)
{
	const json_t *all = json_object_get(json_object_get(server, "HostFabric"), "Interfaces");

	if (json_str(server, "control_iface")[0] != '\0')
		return json_str(server, "control_iface");
	return json_str(json_array_get(all, 0), "Device");
}

static void
file_write(FILE *out, const struct plan *p, const json_t *replicas, const json_t *server,
	   const json_t *engines)
{
	char *list = json_dumps(replicas, 0);
	json_t *engine;
	size_t i;

	fprintf(out, "name: %s\nmgmt_svc_replicas: %s\nport: %u\ncontrol_iface: %s\nprovider: %s\n",
		json_str(server, "name"), list, (unsigned)json_u64(server, "port"),
		control_iface_of(server), p->provider);
	free(list);
	control_metadata_write(out, p->metadata_path);
	fprintf(out, "transport_config:\n  allow_insecure: %s\nengines:\n",
		p->secure ? "false" : "true");
	json_array_foreach (engines, i, engine) {
		fprintf(out,
			"- targets: %u\n  pinned_numa_node: %u\n  fabric_iface: %s\n"
			"  fabric_iface_port: %u\n  storage:\n",
			(unsigned)json_u64(engine, "targets"), (unsigned)json_u64(engine, "node"),
			json_str(engine, "interface"),
			p->port_nr != 0 ? p->ports[i] : FIRST_PORT + (unsigned)i * PORT_STEP);
		storage_write(out, p, i, engine);
	}
}

/* --- the command --- */

static int
options_read(struct cli *cli, struct plan *p)
{
	const char *nr = cli_value(cli, "num-engines"), *class = cli_value(cli, "net-class");
	const char *ports = cli_value(cli, "fabric-ports");

	if (nr != NULL) {
		const int64_t value = uint_parse(nr, 0, PLAN_ENGINES_MAX);

		if (value < 0)
			return cli_fail(cli, -DER_INVAL,
					"--num-engines: '%s' is not a number up to %d", nr,
					PLAN_ENGINES_MAX);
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

/* Read the replicas of the management service from the options. The default is the first three
 * servers. */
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
	      const json_t *planned, char **ret_text)
{
	const json_t *engines = json_object_get(planned, "engines");
	size_t len;
	FILE *out;

	if (p->port_nr != 0 && p->port_nr < json_array_size(engines))
		return cli_fail(p->cli, -DER_INVAL, "--fabric-ports: %zu engines need a port each",
				json_array_size(engines));
	json_array_each (note, json_object_get(planned, "notes"))
		note_add(p, network->host, json_string_value(note));
	if (p->metadata_path == NULL && !cli_flag(p->cli, "use-tmpfs-scm") &&
	    json_str(json_array_get(engines, 0), "pmem")[0] == '\0')
		note_add(p, network->host,
			 "without SSDs or persistent memory, the data is in /var/lib/daos, where a "
			 "reinstallation loses it; mount a drive there");
	out = open_memstream(ret_text, &len);
	if (out != NULL)
		file_write(out, p, replicas, network->response, engines);
	return out != NULL && fclose(out) == 0 ? 0 : cli_fail(p->cli, -DER_NOMEM, "out of memory");
}

static bool
has_unused(const struct http_answer *scan, const char *kind)
{
	json_array_each (d, json_object_get(json_object_get(scan->response, "storage"), kind))
		if (!json_is_true(json_object_get(d, "in_use")))
			return true;
	return false;
}

/* Choose the path of control_metadata, or NULL for none. With a path, the SSDs keep the metadata.
 * That is the default without persistent memory, because only the SSDs then keep it across a
 * reinstallation. */
static const char *
metadata_path_choose(struct cli *cli, const struct hardware_scans *scans)
{
	const char *given = cli_value(cli, "control-metadata-path");

	if (given != NULL || cli_flag(cli, "use-tmpfs-scm") || cli_flag(cli, "scm-only"))
		return given;
	for (const struct http_answer *s = scans->storage; s < scans->storage + scans->nr; s++)
		if (has_unused(s, "scm_namespaces") || !has_unused(s, "nvme_devices"))
			return NULL;
	return "/var/lib/daos_server";
}

static int
plan_ask(struct plan *p, const struct hardware_scans *scans, json_t **ret_plan)
{
	json_auto_t *site = json_pack("{s:[],s:i,s:I}", "servers", "engines", (int)p->wanted_nr,
				      "net_class", p->net_class);
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < scans->nr; i++)
		rc = server_describe(p, &scans->network[i], &scans->storage[i],
				     json_object_get(site, "servers"));
	if (rc != 0)
		return rc;
	*ret_plan = hardware_plan(site);
	p->provider = json_str(*ret_plan, "provider");
	if (p->provider[0] == '\0')
		return cli_fail(p->cli, -DER_NONEXIST,
				"%s; see 'dmg network scan' and 'dmg storage scan'",
				json_str(*ret_plan, "error"));
	return 0;
}

static void
notes_print(const struct plan *p, uint32_t server_nr)
{
	const char *text;
	json_t *hosts;

	json_object_foreach (p->notes, text, hosts) {
		size_t nr = json_array_size(hosts);

		fputs("NOTE: ", stderr);
		for (size_t i = 0; nr < server_nr && i < nr; i++)
			fprintf(stderr, "%s%s", json_string_value(json_array_get(hosts, i)),
				i + 1 < nr ? "," : ": ");
		fprintf(stderr, "%s\n", text);
	}
}

int
hardware_generate(struct cli *cli, const struct hardware_scans *scans)
{
	json_auto_t *replicas = NULL, *planned = NULL, *notes = json_object();
	struct plan p = {.cli = cli, .secure = scans->secure, .notes = notes};
	char *first = NULL;
	int rc = options_read(cli, &p);

	p.metadata_path = metadata_path_choose(cli, scans);
	if (rc == 0)
		rc = replicas_read(cli, scans, &replicas);
	if (rc == 0)
		rc = plan_ask(&p, scans, &planned);
	for (uint32_t i = 0; rc == 0 && i < scans->nr; i++) {
		char *text = NULL;

		rc = host_generate(&p, replicas, &scans->network[i],
				   json_array_get(json_object_get(planned, "servers"), i),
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
		if (!cli_json(cli))
			notes_print(&p, scans->nr);
		cli_respond(cli, json_pack("{s:s,s:O}", "yaml", first, "notes", notes));
	}
	free(first);
	free(p.ports);
	return rc;
}

const struct cli_opt hardware_generate_opts[] = {
    {"ms-replicas", 'r', "HOSTS", "mgmt_svc_replicas (default: the first three servers)", false},
    {"access-points", 'a', "HOSTS", "the old name of --ms-replicas", false},
    {"num-engines", 'e', "N", "engines of a server (default: by its sockets and ports)", false},
    {"scm-only", 's', NULL, "use no NVMe devices", false},
    {"net-class", 'c', "CLASS", "ethernet or infiniband (default: that of the fastest network)",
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
