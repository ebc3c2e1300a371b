/* Limits of the machine: see machine.h. */
#include "server/engine/machine.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/memory_defs.h"

enum {
	MEMORY_SHARE = 4, /* the engines divide one part in so many; tmpfs and programs need more */
	DEFAULT_CACHES_LEAST = 32 << 20, /* of a target */
	/* Of a pool on one target. A quarter of each limit stays for connections and stacks. */
	SHARD_FILES = 3,
	SHARD_MAPPINGS = 8,
};

/* UINT64_MAX if the file is missing, or says "max". */
static uint64_t
file_number(const char *path)
{
	FILE *f = fopen(path, "re");
	uint64_t number = UINT64_MAX;
	char text[32];

	if (f == NULL)
		return number;
	if (fgets(text, sizeof(text), f) != NULL && text[0] >= '0' && text[0] <= '9')
		number = strtoull(text, NULL, 10);
	(void)fclose(f);
	return number;
}

/* The lowest value of a file in the group and in those above it. */
static uint64_t
group_limit(const char *root, const char *mount, const char *own, const char *name)
{
	uint64_t least = UINT64_MAX;
	char group[PATH_MAX];

	snprintf(group, sizeof(group), "%s", own);
	for (char *end = group + strlen(group); end != NULL; end = strrchr(group, '/')) {
		char path[2 * PATH_MAX];
		uint64_t limit;

		*end = '\0';
		snprintf(path, sizeof(path), "%s/sys/fs/cgroup%s%s/%s", root, mount, group, name);
		limit = file_number(path);
		least = MIN(least, limit);
	}
	return least;
}

uint64_t
machine_memory(const char *root)
{
	long pages = sysconf(_SC_PHYS_PAGES), page = sysconf(_SC_PAGESIZE);
	uint64_t bytes = pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page : 0;
	char line[PATH_MAX];
	FILE *f;

	snprintf(line, sizeof(line), "%s/proc/self/cgroup", root);
	f = fopen(line, "re");
	while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
		char *v1 = strstr(line, ":memory:");
		uint64_t limit = UINT64_MAX;

		line[strcspn(line, "\n")] = '\0';
		if (strncmp(line, "0::", 3) == 0)
			limit = MIN(group_limit(root, "", line + 3, "memory.max"),
				    group_limit(root, "", line + 3, "memory.high"));
		else if (v1 != NULL)
			limit = group_limit(root, "/memory", v1 + strlen(":memory:"),
					    "memory.limit_in_bytes");
		bytes = MIN(bytes, limit);
	}
	if (f != NULL)
		(void)fclose(f);
	return bytes;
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
	uint64_t left = file_number("/proc/sys/vm/max_map_count");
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
	uint64_t shard_nr = machine_mappings_left() / SHARD_MAPPINGS;
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) == 0)
		shard_nr = MIN(shard_nr, files.rlim_cur / SHARD_FILES);
	shard_nr = shard_nr / 4 * 3 / target_nr;
	if (budget != 0)
		shard_nr =
		    MIN(shard_nr, (budget - MEMORY_ENGINE_BYTES) / target_nr / MEMORY_POOL_BYTES);
	return (uint32_t)MAX(1, MIN(shard_nr, UINT32_MAX));
}

/* The first column of the statistics is the number of entries, in hexadecimal. */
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
	return entry_nr >= file_number(path) / 2;
}

bool
machine_neighbours_crowded(const char *root)
{
	return table_is_crowded(root, "arp_cache", "ipv4") ||
	       table_is_crowded(root, "ndisc_cache", "ipv6");
}
