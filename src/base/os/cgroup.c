/*
 * Reads the memory and CPU limits of this process's control groups, in cgroup versions 1 and 2
 * (cgroup.h).
 */
#include "base/os/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define NO_LIMIT (1ULL << 62) /* version 1 shows "no limit" as a number above this */

/* Return the first number in a file, or UINT64_MAX. *ret_second gets the next one, unless it is
 * NULL. */
static uint64_t
numbers_read(const char *path, uint64_t *ret_second)
{
	FILE *f = fopen(path, "re");
	uint64_t number = UINT64_MAX;
	char text[64], *rest = "";

	if (f != NULL && fgets(text, sizeof(text), f) != NULL && text[0] >= '0' && text[0] <= '9')
		number = strtoull(text, &rest, 10);
	if (f != NULL)
		(void)fclose(f);
	if (ret_second != NULL)
		*ret_second = strtoull(rest, NULL, 10);
	return number;
}

uint64_t
kernel_number(const char *path)
{
	return numbers_read(path, NULL);
}

/* A callback that receives the directory of a control group. */
typedef void (*group_fn_t)(void *arg, const char *dir, bool is_v2);

static void
ancestors_visit(const char *mount, char *group, bool is_v2, group_fn_t fn, void *arg)
{
	for (char *end = group + strlen(group); end != NULL; end = strrchr(group, '/')) {
		char dir[2 * PATH_MAX];

		*end = '\0';
		snprintf(dir, sizeof(dir), "%s%s", mount, group);
		fn(arg, dir, is_v2);
	}
}

static bool
list_has(char *names, const char *name)
{
	for (const char *next; (next = strsep(&names, ",")) != NULL;)
		if (strcmp(next, name) == 0)
			return true;
	return false;
}

/* Visit the groups of this process that may have the controller, and all groups above them. */
static void
groups_visit(const char *root, const char *controller, group_fn_t fn, void *arg)
{
	char line[PATH_MAX], mount[PATH_MAX];
	FILE *f;

	snprintf(line, sizeof(line), "%s/proc/self/cgroup", root);
	f = fopen(line, "re");
	while (f != NULL && fgets(line, sizeof(line), f) != NULL) { /* ID:CONTROLLERS:GROUP */
		char *group = line, *names;
		bool is_v2;

		line[strcspn(line, "\n")] = '\0';
		(void)strsep(&group, ":");
		names = strsep(&group, ":");
		if (group == NULL)
			continue;
		is_v2 = names[0] == '\0';
		snprintf(mount, sizeof(mount), "%s/sys/fs/cgroup/%s", root,
			 is_v2 ? "" : controller);
		if (is_v2 || list_has(names, controller))
			ancestors_visit(mount, group, is_v2, fn, arg);
	}
	if (f != NULL)
		(void)fclose(f);
}

/* Return the first number in a file of a group, or UINT64_MAX if it means no limit. */
static uint64_t
group_numbers(const char *dir, const char *name, uint64_t *ret_second)
{
	char path[3 * PATH_MAX];
	uint64_t first;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	first = numbers_read(path, ret_second);
	return first > NO_LIMIT ? UINT64_MAX : first;
}

static uint64_t
used_bytes(const char *dir, bool is_v2)
{
	const char *anonymous = is_v2 ? "anon " : "total_rss ";
	const char *shared = is_v2 ? "shmem " : "total_shmem ";
	char line[3 * PATH_MAX];
	uint64_t bytes = 0;
	FILE *f;

	snprintf(line, sizeof(line), "%s/memory.stat", dir);
	f = fopen(line, "re");
	while (f != NULL && fgets(line, sizeof(line), f) != NULL)
		if (strstr(line, anonymous) == line || strstr(line, shared) == line)
			bytes += strtoull(strchr(line, ' '), NULL, 10);
	if (f != NULL)
		(void)fclose(f);
	return bytes;
}

static void
memory_lower(void *arg, const char *dir, bool is_v2)
{
	struct cgroup_memory *m = arg;
	const uint64_t max =
	    group_numbers(dir, is_v2 ? "memory.max" : "memory.limit_in_bytes", NULL);
	const uint64_t high = is_v2 ? group_numbers(dir, "memory.high", NULL) : UINT64_MAX;
	const uint64_t limit = MIN(max, high);

	if (limit != UINT64_MAX && limit <= m->limit_bytes)
		*m = (struct cgroup_memory){limit, used_bytes(dir, is_v2)};
}

struct cgroup_memory
cgroup_memory(const char *root)
{
	struct cgroup_memory m = {.limit_bytes = UINT64_MAX};

	groups_visit(root, "memory", memory_lower, &m);
	return m;
}

static void
cores_lower(void *arg, const char *dir, bool is_v2)
{
	uint32_t *cores = arg;
	uint64_t period;
	const uint64_t quota = group_numbers(dir, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", &period);

	if (quota == UINT64_MAX)
		return;
	if (!is_v2)
		period = group_numbers(dir, "cpu.cfs_period_us", NULL);
	if (period > 0)
		*cores = MIN(*cores, MAX(quota / period, 1));
}

uint32_t
cgroup_cores(const char *root)
{
	uint32_t cores = UINT32_MAX;

	groups_visit(root, "cpu", cores_lower, &cores);
	return cores;
}
