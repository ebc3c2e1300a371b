/*
 * The commands that show this machine's network interfaces and NUMA nodes (topo.h). The scan tries
 * each provider on each interface, and gives the result as text and as JSON for dmg.
 */
#include <errno.h>
#include <glob.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/os/text_file.h"
#include "net/fabric/carrier.h"
#include "net/rpc/rpc.h"
#include "server/topo/subnet.h"
#include "server/topo/topo.h"

/* The providers that a scan tries, the fastest first. */
static const char *const providers[] = {"ofi+cxi", "ofi+verbs;ofi_rxm", "ofi+tcp"};

static int
interface_number(const char *name, const char *attribute, int otherwise)
{
	char text[16];

	text_file_value(text, sizeof(text), "", "/sys/class/net/%s/%s", name, attribute);
	return text[0] != '\0' ? (int)strtol(text, NULL, 10) : otherwise;
}

/* The kernel's ARPHRD_ number. */
static int
interface_class(const char *name)
{
	return interface_number(name, "type", ARPHRD_ETHER);
}

static bool
interface_has(const char *name, const char *entry)
{
	char path[64 + IF_NAMESIZE];

	snprintf(path, sizeof(path), "/sys/class/net/%s/%s", name, entry);
	return access(path, F_OK) == 0;
}

/* Tells whether the interface has a device, or one below it has, as in a bond, VLAN or bridge. */
static bool
interface_has_device(const char *name)
{
	char pattern[64 + IF_NAMESIZE];
	bool found = interface_has(name, "device");
	glob_t g;

	snprintf(pattern, sizeof(pattern), "/sys/class/net/%s/lower_*", name);
	if (found || glob(pattern, 0, NULL, &g) != 0)
		return found;
	for (size_t i = 0; !found && i < g.gl_pathc; i++)
		found = interface_has_device(strrchr(g.gl_pathv[i], '/') + strlen("/lower_"));
	globfree(&g);
	return found;
}

/* Return the interface's speed in Mb/s, or 0 if it is not known. TUN and TAP devices and the
 * bridges of containers all claim 10 Gb/s, so they get 0. */
static int
interface_speed(const char *name)
{
	int speed = interface_number(name, "speed", 0);

	if (interface_has(name, "tun_flags") ||
	    (interface_has(name, "bridge") && !interface_has_device(name)))
		return 0;
	return speed > 0 ? speed : 0;
}

/* List the interfaces that are up and have an IP address, except the loopback. */
static json_t *
interfaces_list(void)
{
	struct if_nameindex *ifs = if_nameindex();
	json_t *names = json_array();

	for (const struct if_nameindex *i = ifs; i != NULL && i->if_name != NULL; i++)
		if (interface_class(i->if_name) != ARPHRD_LOOPBACK &&
		    net_interface_usable(i->if_name))
			json_array_append_new(names, json_string(i->if_name));
	if (ifs != NULL)
		if_freenameindex(ifs);
	return names;
}

static bool
provider_works(const char *provider, const char *interface)
{
	struct net *net = NULL;
	int rc =
	    net_open_fabric(&(struct net_conf){.provider = provider, .interface = interface}, &net);

	net_close(net);
	return rc == 0;
}

static json_t *
interface_json(const struct topo *topo, const char *provider, int priority, const char *name)
{
	char address[INET6_ADDRSTRLEN], subnet[SUBNET_TEXT_LEN];

	subnet_of(name, address, subnet);
	return json_pack("{s:s,s:s,s:i,s:i,s:i,s:s,s:s,s:i,s:b,s:b}", "Provider", provider,
			 "Device", name, "NumaNode", (int)topo_node_of_interface(topo, name),
			 "Priority", priority, "NetDevClass", interface_class(name), "Address",
			 address, "Subnet", subnet, "SpeedMbps", interface_speed(name), "Carrier",
			 net_link_is_up(name), "Virtual", !interface_has_device(name));
}

static json_t *
sockets_json(const struct topo *topo)
{
	uint32_t node_nr = topo_node_nr(topo);
	json_t *sockets = json_array();
	int cpus[TOPO_CORES_MAX];

	for (uint32_t i = 0; i < node_nr; i++) {
		json_auto_t *nodes = json_array();
		uint32_t core_nr = 0, first = topo_node_at(topo, i);

		for (uint32_t k = 0; k < node_nr; k++) {
			uint32_t node = topo_node_at(topo, k);

			if (topo_same_socket(topo, first, node)) {
				json_array_append_new(nodes, json_integer(node));
				core_nr += topo_cores(topo, node, cpus, TOPO_CORES_MAX);
			}
		}
		if (json_integer_value(json_array_get(nodes, 0)) == first)
			json_array_append_new(
			    sockets, json_pack("{s:O,s:i}", "Nodes", nodes, "Cores", (int)core_nr));
	}
	return sockets;
}

/* Add the interfaces on which the provider works to `found`, and return whether there are any. With
 * `adapter`, only those with an RDMA adapter are tried. */
static bool
provider_scan(const struct topo *topo, const char *provider, int priority, bool adapter,
	      json_t *found)
{
	json_auto_t *names = interfaces_list();
	size_t before = json_array_size(found);
	char unused[64];

	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if ((!adapter || net_adapter_of("/sys", name, unused, sizeof(unused))) &&
		    provider_works(provider, name))
			json_array_append_new(found,
					      interface_json(topo, provider, priority, name));
	}
	return json_array_size(found) > before;
}

json_t *
topo_scan_network(const char *provider)
{
	bool all = provider == NULL || provider[0] == '\0' || strcmp(provider, "all") == 0;
	int cpus[TOPO_CORES_MAX], nr = all ? countof(providers) : 1;
	json_t *found, *working, *scan;
	struct topo *topo;

	if (topo_load(&topo) != 0)
		return NULL;
	found = json_array();
	working = json_array();
	for (int i = 0; i < nr; i++) {
		const char *name = all ? providers[i] : provider;

		if (provider_scan(topo, name, (int)json_array_size(working), i < nr - 1, found))
			json_array_append_new(working, json_string(name));
	}
	scan =
	    json_pack("{s:o,s:o,s:o,s:i,s:i}", "Interfaces", found, "Providers", working, "Sockets",
		      sockets_json(topo), "NumaCount", (int)topo_node_nr(topo), "CoresPerNuma",
		      (int)topo_cores(topo, topo_node_at(topo, 0), cpus, TOPO_CORES_MAX));
	topo_destroy(topo);
	return scan;
}

static void
subnets_note(void)
{
	struct if_nameindex *all = if_nameindex();
	char advice[SUBNET_ADVICE_LEN];

	if (all == NULL)
		return;
	for (const struct if_nameindex *i = all; i->if_name != NULL; i++)
		if (subnet_is_misconfigured(i->if_name, advice))
			fprintf(stderr, "NOTE: %s\n", advice);
	if_freenameindex(all);
}

int
topo_run_scan(struct cli *cli)
{
	json_t *scan = topo_scan_network(cli_value(cli, "provider"));

	if (scan == NULL)
		return cli_fail(cli, -DER_MISC, "hwloc cannot read the topology of this machine");
	cli_fabric_print(cli_out(cli), "localhost", scan);
	if (!cli_json(cli))
		subnets_note();
	cli_respond(cli, scan);
	return 0;
}

/* --- dump-topology --- */

static json_t *
node_dump(FILE *out, const struct topo *topo, uint32_t node, const json_t *interfaces)
{
	json_t *cores = json_array(), *devices = json_array();
	int cpus[TOPO_CORES_MAX];
	uint32_t nr = topo_cores(topo, node, cpus, TOPO_CORES_MAX);
	char *text = cli_ranks_text((const uint32_t *)cpus, nr, false);

	fprintf(out, "NUMA Node %u\n  CPU cores: %s\n  Network interfaces:\n", node, text);
	free(text);
	for (uint32_t i = 0; i < nr; i++)
		json_array_append_new(cores, json_pack("{s:i}", "id", cpus[i]));
	for (size_t i = 0; i < json_array_size(interfaces); i++) {
		const char *name = json_string_value(json_array_get(interfaces, i));
		char adapter[64] = "";

		if (topo_node_of_interface(topo, name) != node)
			continue;
		if (net_adapter_of("/sys", name, adapter, sizeof(adapter)))
			fprintf(out, "    %s (adapter %s)\n", name, adapter);
		else
			fprintf(out, "    %s\n", name);
		json_array_append_new(devices,
				      json_pack("{s:s,s:s}", "name", name, "adapter", adapter));
	}
	return json_pack("{s:i,s:o,s:o}", "id", (int)node, "cores", cores, "interfaces", devices);
}

int
topo_run_dump(struct cli *cli)
{
	const char *path = cli_value(cli, "output");
	bool to_file = path != NULL && strcmp(path, "stdout") != 0;
	json_t *nodes, *interfaces;
	struct topo *topo;
	FILE *out;
	int rc = topo_load(&topo);

	if (rc != 0)
		return cli_fail(cli, rc, "hwloc cannot read the topology of this machine");
	out = to_file ? fopen(path, "we") : cli_out(cli);
	if (out == NULL) {
		rc = cli_fail_errno(cli, errno, "--output: %s", path);
		topo_destroy(topo);
		return rc;
	}
	nodes = json_object();
	interfaces = interfaces_list();
	for (uint32_t i = 0; i < topo_node_nr(topo); i++) {
		char key[16];

		snprintf(key, sizeof(key), "%u", topo_node_at(topo, i));
		json_object_set_new(nodes, key,
				    node_dump(out, topo, topo_node_at(topo, i), interfaces));
	}
	json_decref(interfaces);
	topo_destroy(topo);
	cli_respond(cli, json_pack("{s:o}", "numa_nodes", nodes));
	return to_file && fclose(out) != 0 ? cli_fail_errno(cli, errno, "--output: %s", path) : 0;
}

const struct cli_opt topo_dump_opts[] = {
    {"output", 'o', "FILE", "write there instead of to standard output", false},
    {0},
};
