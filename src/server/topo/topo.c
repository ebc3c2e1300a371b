/* The machine's topology, from hwloc: see topo.h. */
#include <glob.h>
#include <hwloc.h>
#include <hwloc/glibc-sched.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/topo/topo.h"

struct topo {
	hwloc_topology_t hw;
};

int
topo_load(struct topo **ret_topo)
{
	struct topo *topo = mem_new(struct topo);

	if (topo == NULL || hwloc_topology_init(&topo->hw) != 0) {
		free(topo);
		return -DER_NOMEM;
	}
	/* A daemon is often confined to a few cores, and its clients are not. */
	hwloc_topology_set_flags(topo->hw, HWLOC_TOPOLOGY_FLAG_INCLUDE_DISALLOWED);
	hwloc_topology_set_io_types_filter(topo->hw, HWLOC_TYPE_FILTER_KEEP_IMPORTANT);
	if (hwloc_topology_load(topo->hw) != 0) {
		topo_destroy(topo);
		return -DER_MISC;
	}
	*ret_topo = topo;
	return 0;
}

void
topo_destroy(struct topo *topo)
{
	if (topo == NULL)
		return;
	hwloc_topology_destroy(topo->hw);
	free(topo);
}

/* Return the next NUMA node with CPUs of its own. A node with only memory, such as HBM, shares the
 * CPUs of an earlier one and is skipped. */
static hwloc_obj_t
node_next(const struct topo *topo, hwloc_obj_t node)
{
	while ((node = hwloc_get_next_obj_by_type(topo->hw, HWLOC_OBJ_NUMANODE, node)) != NULL) {
		hwloc_obj_t earlier = node->prev_cousin;

		while (earlier != NULL && !hwloc_bitmap_intersects(earlier->cpuset, node->cpuset))
			earlier = earlier->prev_cousin;
		if (earlier == NULL && !hwloc_bitmap_iszero(node->cpuset))
			break;
	}
	return node;
}

uint32_t
topo_node_nr(const struct topo *topo)
{
	uint32_t nr = 0;

	for (hwloc_obj_t n = node_next(topo, NULL); n != NULL; n = node_next(topo, n))
		nr++;
	return nr;
}

uint32_t
topo_node_at(const struct topo *topo, uint32_t idx)
{
	hwloc_obj_t node = node_next(topo, NULL);

	while (node != NULL && idx-- > 0)
		node = node_next(topo, node);
	return node != NULL ? node->os_index : 0;
}

uint32_t
topo_cores(const struct topo *topo, uint32_t node, int *cpus, uint32_t max)
{
	hwloc_obj_t numa = hwloc_get_numanode_obj_by_os_index(topo->hw, node), core = NULL;
	int depth = hwloc_get_type_or_below_depth(topo->hw, HWLOC_OBJ_CORE);
	uint32_t nr = 0;

	while (numa != NULL && nr < max &&
	       (core = hwloc_get_next_obj_inside_cpuset_by_depth(topo->hw, numa->cpuset, depth,
								 core)) != NULL)
		cpus[nr++] = hwloc_bitmap_first(core->cpuset);
	return nr;
}

/* A node that spans packages, or a machine without any, counts as one socket. */
static hwloc_obj_t
socket_of(const struct topo *topo, uint32_t node)
{
	hwloc_obj_t numa = hwloc_get_numanode_obj_by_os_index(topo->hw, node);

	return numa == NULL
		   ? NULL
		   : hwloc_get_ancestor_obj_by_type(topo->hw, HWLOC_OBJ_PACKAGE, numa) ?: numa;
}

bool
topo_same_socket(const struct topo *topo, uint32_t node, uint32_t other)
{
	return socket_of(topo, node) == socket_of(topo, other);
}

/* Write the first port below a bond, VLAN or bridge to `name`, or else the interface itself.
 * Returns name. */
static const char *
lowest_interface(const char *interface, char name[IF_NAMESIZE])
{
	enum { DEPTH_MAX = 8 };
	bool found = true;

	snprintf(name, IF_NAMESIZE, "%s", interface);
	for (int depth = 0; found && depth < DEPTH_MAX; depth++) {
		char pattern[64];
		glob_t g;

		snprintf(pattern, sizeof(pattern), "/sys/class/net/%s/lower_*", name);
		found = glob(pattern, 0, NULL, &g) == 0;
		if (found)
			snprintf(name, IF_NAMESIZE, "%s",
				 strrchr(g.gl_pathv[0], '/') + strlen("/lower_"));
		globfree(&g);
	}
	return name;
}

uint32_t
topo_node_of_interface(const struct topo *topo, const char *interface)
{
	hwloc_obj_t dev = NULL;
	char lowest[IF_NAMESIZE];

	interface = lowest_interface(interface, lowest);
	while ((dev = hwloc_get_next_osdev(topo->hw, dev)) != NULL) {
		hwloc_const_cpuset_t near = hwloc_get_non_io_ancestor_obj(topo->hw, dev)->cpuset;

		if (dev->name == NULL || strcmp(dev->name, interface) != 0)
			continue;
		for (hwloc_obj_t n = node_next(topo, NULL); n != NULL; n = node_next(topo, n))
			if (hwloc_bitmap_intersects(n->cpuset, near))
				return n->os_index;
	}
	return topo_node_at(topo, 0);
}

bool
topo_node_of_process(const struct topo *topo, pid_t pid, uint32_t *ret_node)
{
	hwloc_bitmap_t allowed = hwloc_bitmap_alloc();
	uint32_t nr = 0;
	cpu_set_t set;

	if (allowed != NULL && pid > 0 && sched_getaffinity(pid, sizeof(set), &set) == 0) {
		hwloc_cpuset_from_glibc_sched_affinity(topo->hw, allowed, &set, sizeof(set));
		for (hwloc_obj_t n = node_next(topo, NULL); n != NULL; n = node_next(topo, n)) {
			if (hwloc_bitmap_intersects(n->cpuset, allowed)) {
				*ret_node = n->os_index;
				nr++;
			}
		}
	}
	hwloc_bitmap_free(allowed);
	return nr == 1;
}
