/* The memory and the cores that control groups leave a process, from files like the kernel's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <ftw.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <cmocka.h>

#include "base/os/cgroup.h"
#include "server/engine/machine.h"

static void
put(const char *root, const char *name, const char *text)
{
	char path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", root, name);
	for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
		*slash = '\0';
		(void)mkdir(path, 0700);
	}
	f = fopen(path, "w");
	assert_non_null(f);
	assert_true(fputs(text, f) >= 0 && fclose(f) == 0);
}

static int
remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
	return remove(path);
}

static void
test_control_groups(void **state)
{
	char root[] = "/tmp/daos-test-machine.XXXXXX";
	uint64_t all;

	assert_non_null(mkdtemp(root));
	all = machine_memory(root);
	assert_true(all > 3000000);
	put(root, "proc/self/cgroup", "0::/system.slice/daos.service\n");
	put(root, "sys/fs/cgroup/system.slice/daos.service/memory.max", "max\n");
	assert_int_equal(machine_memory(root), all);
	put(root, "sys/fs/cgroup/system.slice/memory.max", "3000000\n");
	assert_int_equal(machine_memory(root), 3000000);
	put(root, "sys/fs/cgroup/system.slice/daos.service/memory.high", "2500000\n");
	assert_int_equal(machine_memory(root), 2500000);
	put(root, "sys/fs/cgroup/memory.max", "2000000\n"); /* as in a container */
	assert_int_equal(machine_memory(root), 2000000);
	put(root, "proc/self/cgroup", "5:cpu:/other\n4:memory:/job\n");
	put(root, "sys/fs/cgroup/memory/job/memory.limit_in_bytes", "1000000\n");
	assert_int_equal(machine_memory(root), 1000000);
	assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void
test_cores_of_control_groups(void **state)
{
	char root[] = "/tmp/daos-test-machine.XXXXXX";

	assert_non_null(mkdtemp(root));
	assert_int_equal(cgroup_cores(root), UINT32_MAX);
	put(root, "proc/self/cgroup", "0::/job/step\n");
	put(root, "sys/fs/cgroup/job/step/cpu.max", "max 100000\n");
	assert_int_equal(cgroup_cores(root), UINT32_MAX);
	put(root, "sys/fs/cgroup/job/cpu.max", "175000 50000\n");
	assert_int_equal(cgroup_cores(root), 3);
	put(root, "sys/fs/cgroup/cpu.max", "10000 100000\n");
	assert_int_equal(cgroup_cores(root), 1);
	put(root, "proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/job\n");
	put(root, "sys/fs/cgroup/cpu/other/cpu.cfs_quota_us", "100000\n");
	put(root, "sys/fs/cgroup/cpu/other/cpu.cfs_period_us", "100000\n");
	put(root, "sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "-1\n");
	put(root, "sys/fs/cgroup/cpu/job/cpu.cfs_period_us", "100000\n");
	assert_int_equal(cgroup_cores(root), UINT32_MAX);
	put(root, "sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "200000\n");
	assert_int_equal(cgroup_cores(root), 2);
	assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void
test_neighbours(void **state)
{
	char root[] = "/tmp/daos-test-machine.XXXXXX";

	assert_non_null(mkdtemp(root));
	put(root, "proc/net/stat/arp_cache", "entries  allocs\n00000200 00000001\n");
	assert_false(machine_neighbours_crowded(root)); /* a network namespace hides the limit */
	put(root, "proc/sys/net/ipv4/neigh/default/gc_thresh3", "1024\n");
	assert_true(machine_neighbours_crowded(root));
	put(root, "proc/sys/net/ipv4/neigh/default/gc_thresh3", "65536\n");
	assert_false(machine_neighbours_crowded(root));
	put(root, "proc/net/stat/ndisc_cache", "entries  allocs\n000003ff 00000001\n");
	put(root, "proc/sys/net/ipv6/neigh/default/gc_thresh3", "1024\n");
	assert_true(machine_neighbours_crowded(root));
	assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

/* Connections take half of the limit, and the engine has files of its own. */
static void
test_pools_leave_descriptors(void **state)
{
	struct rlimit old;

	assert_int_equal(getrlimit(RLIMIT_NOFILE, &old), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){128, old.rlim_max}), 0);
	assert_int_equal(machine_pool_max(2, 0), 4);
	assert_int_equal(machine_pool_max(16, 0), 1);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &old), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_control_groups), cmocka_unit_test(test_cores_of_control_groups),
	    cmocka_unit_test(test_pools_leave_descriptors), cmocka_unit_test(test_neighbours)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
