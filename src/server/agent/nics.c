/*
 * Chooses the network interface for each client process.
 *
 * The candidates are those of fabric_ifaces, else those of include_fabric_ifaces, else those in the
 * same subnet as the one with the route to the servers. A process that is bound to one NUMA node
 * gets the candidates of that node in turn; any other process gets all of them in turn.
 */
#define LOG_FACILITY "agent"
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "net/fabric/carrier.h"
#include "net/fabric/ip.h"
#include "net/rpc/rpc.h"
#include "server/agent/agent_internal.h"
#include "server/topo/subnet.h"
#include "server/topo/topo.h"

enum { NODES_MAX = 64 };

struct nics {
	const struct agent_conf *conf;
	struct topo *topo;   /* NULL until there is a choice to make */
	uint32_t checked_nr; /* the most candidates whose subnets were checked */
	/* The position of the round robin for each NUMA node. The last is for processes that are
	 * not bound to one. */
	uint32_t turns[NODES_MAX + 1];
};

struct candidates {
	struct {
		struct nic nic;
		const uint32_t *node; /* its NUMA node; NULL: ask the topology */
	} v[NICS_MAX];
	uint32_t nr;
};

static bool
listed(char *const *names, unsigned nr, const char *name)
{
	for (unsigned i = 0; i < nr; i++)
		if (strcmp(names[i], name) == 0)
			return true;
	return false;
}

static void
candidate_add(const struct agent_conf *conf, struct candidates *all, const char *name,
	      const char *domain, const uint32_t *node)
{
	if (all->nr == NICS_MAX ||
	    listed(conf->exclude_fabric_ifaces, conf->exclude_fabric_ifaces_count, name) ||
	    !net_interface_usable(name))
		return;
	for (uint32_t i = 0; node == NULL && i < all->nr; i++)
		if (strcmp(all->v[i].nic.interface, name) == 0)
			return;
	snprintf(all->v[all->nr].nic.interface, IF_NAMESIZE, "%s", name);
	all->v[all->nr].nic.domain = domain;
	all->v[all->nr++].node = node;
}

/* Add the interfaces in the subnet of the route to the server. A server on this machine gives none,
 * because a client reaches it fastest from the same address. */
static void
candidates_by_route(const struct agent_conf *conf, const char *server_uri, struct candidates *all)
{
	union ip_addr server, routed;
	struct ifaddrs *ifs;

	if (ip_parse_uri(server_uri, &server) != 0 || !ip_toward(&server, &routed) ||
	    ip_same_host(&server, &routed) || getifaddrs(&ifs) != 0)
		return;
	for (const struct ifaddrs *ifa = ifs; ifa != NULL; ifa = ifa->ifa_next)
		if (subnet_contains(ifa, &routed))
			candidate_add(conf, all, ifa->ifa_name, NULL, NULL);
	freeifaddrs(ifs);
	if (all->nr == 0 && conf->exclude_fabric_ifaces_count > 0)
		log_every(60000, LOG_LVL_WARN,
			  "exclude_fabric_ifaces leaves no interface in the subnet of the route to "
			  "%s, so clients take that route anyway; change the list or the route",
			  server_uri);
}

/* Keep only the candidates whose link is up. If none is, keep all, so that a client waits on one of
 * them rather than take another network. */
static void
candidates_keep_plugged(struct candidates *all)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < all->nr; i++) {
		if (net_link_is_up(all->v[i].nic.interface))
			all->v[nr++] = all->v[i];
		else
			log_every(60000, LOG_LVL_WARN,
				  "interface %s has no carrier; check its cable",
				  all->v[i].nic.interface);
	}
	if (nr > 0)
		all->nr = nr;
}

static void
candidates_find(const struct agent_conf *conf, const char *server_uri, struct candidates *all)
{
	for (unsigned i = 0; i < conf->fabric_ifaces_count; i++) {
		const struct agent_node_conf *n = &conf->fabric_ifaces[i];

		for (unsigned k = 0; k < n->devices_count; k++)
			candidate_add(conf, all, n->devices[k].iface, n->devices[k].domain,
				      n->numa_node);
	}
	for (unsigned i = 0;
	     conf->fabric_ifaces_count == 0 && i < conf->include_fabric_ifaces_count; i++)
		candidate_add(conf, all, conf->include_fabric_ifaces[i], NULL, NULL);
	if (all->nr == 0)
		candidates_by_route(conf, server_uri, all);
	candidates_keep_plugged(all);
}

static void
candidates_check(struct nics *nics, const struct candidates *all)
{
	char advice[SUBNET_ADVICE_LEN];

	if (all->nr <= nics->checked_nr)
		return;
	nics->checked_nr = all->nr;
	for (uint32_t i = 0; i < all->nr; i++)
		if (subnet_is_misconfigured(all->v[i].nic.interface, advice))
			log_warn("%s", advice);
}

/* Keep only the candidates on the process's NUMA node, if there are any. Returns the index into
 * nics->turns. */
static uint32_t
candidates_narrow(struct nics *nics, pid_t pid, struct candidates *all)
{
	uint32_t node, nr = 0;

	if (nics->topo == NULL && topo_load(&nics->topo) != 0) {
		log_every(60000, LOG_LVL_WARN, "hwloc cannot read the topology of this machine");
		return NODES_MAX;
	}
	if (!topo_node_of_process(nics->topo, pid, &node))
		return NODES_MAX;
	for (uint32_t i = 0; i < all->nr; i++)
		if (node == (all->v[i].node != NULL
				 ? *all->v[i].node
				 : topo_node_of_interface(nics->topo, all->v[i].nic.interface)))
			all->v[nr++] = all->v[i];
	if (nr == 0)
		return NODES_MAX;
	all->nr = nr;
	return node % NODES_MAX;
}

bool
nics_choose(struct nics *nics, const char *server_uri, pid_t pid, struct nic *ret_nic)
{
	struct candidates all = {.nr = 0};
	uint32_t turn = 0;

	candidates_find(nics->conf, server_uri, &all);
	candidates_check(nics, &all);
	if (all.nr > 1)
		turn = nics->turns[candidates_narrow(nics, pid, &all)]++;
	if (all.nr == 0)
		return false;
	*ret_nic = all.v[turn % all.nr].nic;
	log_info("process %d gets interface %s", (int)pid, ret_nic->interface);
	return true;
}

uint32_t
nics_list(struct nics *nics, const char *server_uri, pid_t pid, struct nic list[NICS_MAX])
{
	struct candidates all = {.nr = 0};

	candidates_find(nics->conf, server_uri, &all);
	if (all.nr > 1)
		(void)candidates_narrow(nics, pid, &all);
	for (uint32_t i = 0; i < all.nr; i++)
		list[i] = all.v[i].nic;
	return all.nr;
}

struct nics *
nics_create(const struct agent_conf *conf)
{
	struct nics *nics = mem_new(struct nics);

	if (nics != NULL)
		nics->conf = conf;
	return nics;
}

void
nics_destroy(struct nics *nics)
{
	if (nics != NULL)
		topo_destroy(nics->topo);
	free(nics);
}
