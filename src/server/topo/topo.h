/* The machine's NUMA nodes, with their cores and network interfaces. Nodes and CPUs have the
 * kernel's numbers. */
#ifndef SERVER_TOPO_H
#define SERVER_TOPO_H

#include <net/if.h>
#include <stdint.h>
#include <sys/types.h>

#include "toolkit/cmdline/cli.h"

struct topo;

int topo_load(struct topo **ret_topo);
void topo_destroy(struct topo *topo); /* NULL is fine */

uint32_t topo_node_nr(const struct topo *topo);
uint32_t topo_node_at(const struct topo *topo, uint32_t idx);
/* List the first CPU of each core of a node, at most max; returns how many. 0: there is no such
 * node. */
uint32_t topo_cores(const struct topo *topo, uint32_t node, int *cpus, uint32_t max);
bool topo_same_socket(const struct topo *topo, uint32_t node, uint32_t other);
uint32_t topo_node_of_interface(const struct topo *topo, const char *interface);
/* Find the NUMA node of a process. False if the process may run on several nodes, or has ended. */
bool topo_node_of_process(const struct topo *topo, pid_t pid, uint32_t *ret_node);

/* --- topo_report.c --- */

enum { TOPO_CORES_MAX = 1024 };

/* Return which providers work on which interfaces, as cli_fabric_print() takes it. provider NULL or
 * "all": those that sites use. NULL: the topology cannot be read. */
json_t *topo_scan_network(const char *provider);

/* Run the commands that scan the network and dump the topology. */
int topo_run_scan(struct cli *cli);
int topo_run_dump(struct cli *cli);
extern const struct cli_opt topo_dump_opts[];
#define TOPO_OPT_PROVIDER                                                                          \
	{                                                                                          \
		"provider", 'p', "NAME", "only this provider (default: all)", false                \
	}

#endif
