/* Computes what the machine's memory and the process's limits allow an engine (machine.h). */
#include "server/engine/machine.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/os/cgroup.h"
#include "proto/memory_defs.h"

enum {
	/* By default the engines together get 1/MEMORY_SHARE of the memory. tmpfs and other
	 * programs need the rest. */
	MEMORY_SHARE = 4,
	DEFAULT_CACHES_LEAST = 32 << 20, /* for each target */
	SHARD_FILES = 3,                 /* the open files of a pool on one target */
	SHARD_MAPPINGS = 8,
	ENGINE_FILES = 24, /* the log, the superblock, a replica of the service, mirrors */
	TARGET_FILES = 8,  /* its event loop, its listening sockets and a drive */
};

uint64_t
machine_memory(const char *root)
{
	long pages = sysconf(_SC_PHYS_PAGES), page = sysconf(_SC_PAGESIZE);
	uint64_t bytes = pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page : 0;

	return MIN(bytes, cgroup_memory(root).limit_bytes);
}

uint64_t
machine_memory_budget(uint32_t engine_nr, uint32_t target_nr)
{
	uint64_t share = machine_memory("") / MEMORY_SHARE / engine_nr;

	return MAX(share, memory_budget_for(target_nr, DEFAULT_CACHES_LEAST));
}

uint64_t
machine_mappings_left(void)
{
	uint64_t left = kernel_number("/proc/sys/vm/max_map_count");
	FILE *f = fopen("/proc/self/maps", "re");

	for (int c; f != NULL && left > 0 && (c = getc(f)) != EOF;)
		left -= c == '\n';
	if (f != NULL)
		(void)fclose(f);
	return left;
}

uint32_t
machine_pool_max(uint32_t target_nr, uint64_t budget)
{
	uint64_t shard_nr = machine_mappings_left() / SHARD_MAPPINGS / 4 * 3;
	uint64_t own_nr = ENGINE_FILES + (uint64_t)TARGET_FILES * target_nr;
	struct rlimit files;

	/* Connections get half of the descriptors, and stacks a part of the mappings. */
	if (getrlimit(RLIMIT_NOFILE, &files) == 0)
		shard_nr = MIN(shard_nr, (MAX(files.rlim_cur / 2, own_nr) - own_nr) / SHARD_FILES);
	shard_nr /= target_nr;
	if (budget != 0)
		shard_nr =
		    MIN(shard_nr, (budget - MEMORY_ENGINE_BYTES) / target_nr / MEMORY_POOL_BYTES);
	return (uint32_t)MAX(1, MIN(shard_nr, UINT32_MAX));
}

/* Returns true if the kernel's neighbour table for this protocol is at least half full. The first
 * column of the statistics is the number of entries, in hexadecimal. */
static bool
table_is_crowded(const char *root, const char *statistics, const char *protocol)
{
	char path[PATH_MAX], line[512];
	uint64_t entry_nr = 0;
	FILE *f;

	snprintf(path, sizeof(path), "%s/proc/net/stat/%s", root, statistics);
	f = fopen(path, "re");
	if (f == NULL)
		return false;
	for (int i = 0; i < 2 && fgets(line, sizeof(line), f) != NULL; i++)
		entry_nr = i == 1 ? strtoull(line, NULL, 16) : 0;
	(void)fclose(f);
	snprintf(path, sizeof(path), "%s/proc/sys/net/%s/neigh/default/gc_thresh3", root, protocol);
	return entry_nr >= kernel_number(path) / 2;
}

bool
machine_neighbours_crowded(const char *root)
{
	return table_is_crowded(root, "arp_cache", "ipv4") ||
	       table_is_crowded(root, "ndisc_cache", "ipv6");
}
