/*
 * Counts the CPU cores that a thread may use, from its affinity, its control group and the
 * machine's load (cores.h).
 */
#include "base/os/cores.h"

#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/cgroup.h"
#include "base/os/text_file.h"

uint32_t
cores_allowed(void)
{
	cpu_set_t sets[8]; /* Linux supports 8,192 CPUs */

	return sched_getaffinity(0, sizeof(sets), sets) == 0 ? CPU_COUNT_S(sizeof(sets), sets) : 1;
}

uint32_t
cores_quota(void)
{
	static _Atomic uint32_t known;

	if (known == 0)
		known = cgroup_cores("");
	return known;
}

uint32_t
cores_idle(void)
{
	char line[128]; /* such as "0.20 0.18 0.12 1/80 11206" */
	char *slash = strchr(text_file_value(line, sizeof(line), "", "/proc/loadavg"), '/');
	long idle_nr;

	if (slash == nullptr)
		return 0;
	*slash = '\0';
	idle_nr = sysconf(_SC_NPROCESSORS_ONLN) - strtol(strrchr(line, ' ') ?: line, nullptr, 10);
	return idle_nr > 0 ? (uint32_t)idle_nr : 0;
}
