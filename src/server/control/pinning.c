/*
 * Which core each target runs on: see pinning.h.
 *
 * Targets take the cores of their node from the last one down, which leaves the first cores to the
 * operating system and to the engines' other threads. Engines on one node continue each other.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "server/control/pinning.h"
#include "server/topo/topo.h"

static uint32_t
taken_before(const struct server_conf *conf, const struct conf_engine *e)
{
	uint32_t nr = 0;

	for (const struct conf_engine *o = conf->engines; o < e; o++)
		if (o->cores != NULL && *o->pinned_numa_node == *e->pinned_numa_node)
			nr += *o->targets;
	return nr;
}

static void
plan_on_node(struct server_conf *conf, const struct topo *topo, struct conf_engine *e,
	     const char *key)
{
	uint32_t node = *e->pinned_numa_node, taken = taken_before(conf, e);
	int cpus[TOPO_CORES_MAX];
	uint32_t nr = topo_cores(topo, node, cpus, TOPO_CORES_MAX);
	char list[SERVER_TARGET_MAX * 8];
	int len = 0;

	if (nr == 0) {
		conf_warn(conf->file, key,
			  "this machine has no NUMA node %u, so the targets are not pinned", node);
		return;
	}
	if (taken + *e->targets > nr)
		conf_warn(conf->file, key, "%u targets share the %u cores of NUMA node %u",
			  taken + *e->targets, nr, node);
	for (uint32_t t = 0; t < *e->targets; t++)
		len +=
		    sprintf(list + len, "%s%d", t > 0 ? "," : "", cpus[nr - 1 - (taken + t) % nr]);
	e->cores = conf_printf(conf->file, "%s", list);
}

void
pinning_plan(struct server_conf *conf)
{
	struct topo *topo = NULL;

	for (unsigned i = 0; i < conf->engines_count; i++) {
		struct conf_engine *e = &conf->engines[i];
		long cpu_nr = sysconf(_SC_NPROCESSORS_CONF);
		char key[64];

		/* In files of DAOS, a first core of 0 beside a NUMA node means that it is not set.
		 */
		if (e->pinned_numa_node != NULL && e->first_core != NULL && *e->first_core == 0)
			e->first_core = NULL;
		snprintf(key, sizeof(key), "engines[%u].first_core", i);
		if (e->first_core != NULL && *e->first_core + *e->targets > cpu_nr)
			conf_warn(conf->file, key,
				  "the targets need cores %u to %u, and this machine has %ld",
				  *e->first_core, *e->first_core + *e->targets - 1, cpu_nr);
		if (e->pinned_numa_node == NULL)
			continue;
		snprintf(key, sizeof(key), "engines[%u].pinned_numa_node", i);
		if (e->first_core != NULL)
			conf_warn(conf->file, key, "it has no effect beside 'first_core'");
		else if (topo == NULL && topo_load(&topo) != 0)
			conf_warn(conf->file, key,
				  "hwloc cannot read the topology, so the targets are not pinned");
		else
			plan_on_node(conf, topo, e, key);
	}
	topo_destroy(topo);
}
