/*
 * Plans which CPU core each target runs on (pinning.h).
 *
 * Targets take the cores of their NUMA node from the last one down, which leaves the first cores to
 * the operating system and to the engines' other threads. A second engine on a node continues where
 * the first one stopped. If a node has too few cores, its targets also take those on the same
 * socket that no engine has asked for.
 */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "server/control/pinning.h"
#include "server/topo/topo.h"

/* Returns how many targets the engines before `end` pin to a node. */
static uint32_t
targets_on(const struct server_conf *conf, const struct conf_engine *end, uint32_t node)
{
	uint32_t nr = 0;

	for (const struct conf_engine *o = conf->engines; o < end; o++)
		if (o->first_core == NULL && o->pinned_numa_node != NULL &&
		    *o->pinned_numa_node == node)
			nr += *o->targets;
	return nr;
}

/* List the cores of a node from the last one down, without the first `taken` of those. Returns how
 * many are listed. */
static uint32_t
cores_list(const struct topo *topo, uint32_t node, uint32_t taken, int *cpus, uint32_t max)
{
	int all[TOPO_CORES_MAX];
	uint32_t nr = topo_cores(topo, node, all, TOPO_CORES_MAX), listed = 0;

	for (; taken + listed < nr && listed < max; listed++)
		cpus[listed] = all[nr - 1 - taken - listed];
	return listed;
}

/* Choose the cores for one engine's targets. `spilled` counts, for each engine, the targets that
 * did not fit on its node. */
static void
plan_on_node(struct server_conf *conf, const struct topo *topo, struct conf_engine *e,
	     const char *key, uint32_t *spilled)
{
	uint32_t node = *e->pinned_numa_node, taken = targets_on(conf, e, node), skipped = 0;
	int cpus[TOPO_CORES_MAX];
	uint32_t own_nr = cores_list(topo, node, 0, cpus, TOPO_CORES_MAX), nr = own_nr;
	char list[SERVER_TARGET_MAX * 8];
	int len = 0;

	if (nr == 0) {
		conf_warn(conf->file, key,
			  "this machine has no NUMA node %u, so the targets are not pinned", node);
		return;
	}
	for (uint32_t i = topo_node_nr(topo); i-- > 0;) {
		uint32_t other = topo_node_at(topo, i);

		if (other != node && topo_same_socket(topo, node, other))
			nr +=
			    cores_list(topo, other,
				       targets_on(conf, conf->engines + conf->engines_count, other),
				       cpus + nr, TOPO_CORES_MAX - nr);
	}
	for (const struct conf_engine *o = conf->engines; o < e; o++)
		if (o->cores != NULL && *o->pinned_numa_node != node &&
		    topo_same_socket(topo, node, *o->pinned_numa_node))
			skipped += spilled[o - conf->engines];
	skipped = MIN(skipped, nr - own_nr);
	nr -= skipped;
	memmove(cpus + own_nr, cpus + own_nr + skipped, (nr - own_nr) * sizeof(*cpus));
	if (taken + *e->targets > nr)
		conf_warn(conf->file, key, "%u targets share the %u cores of NUMA node %u%s",
			  taken + *e->targets, nr, node, nr > own_nr ? " and its socket" : "");
	for (uint32_t t = 0; t < *e->targets; t++) {
		len += sprintf(list + len, "%s%d", t > 0 ? "," : "", cpus[(taken + t) % nr]);
		spilled[e - conf->engines] += taken + t >= own_nr;
	}
	e->cores = conf_printf(conf->file, "%s", list);
}

void
pinning_plan(struct server_conf *conf)
{
	uint32_t spilled[SERVER_ENGINE_MAX] = {0};
	struct topo *topo = NULL;

	/* In configuration files of the original DAOS, first_core 0 beside a NUMA node means "not
	 * set". */
	for (struct conf_engine *e = conf->engines; e < conf->engines + conf->engines_count; e++)
		if (e->pinned_numa_node != NULL && e->first_core != NULL && *e->first_core == 0)
			e->first_core = NULL;
	for (unsigned i = 0; i < conf->engines_count; i++) {
		struct conf_engine *e = &conf->engines[i];
		long cpu_nr = sysconf(_SC_NPROCESSORS_CONF);
		char key[64];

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
			plan_on_node(conf, topo, e, key, spilled);
	}
	topo_destroy(topo);
}
