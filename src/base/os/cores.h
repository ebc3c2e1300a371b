/* The cores that the calling thread can use. */
#ifndef BASE_CORES_H
#define BASE_CORES_H

#include <stdint.h>

/* The cores in the affinity of the calling thread, at least 1. */
[[nodiscard]] uint32_t cores_allowed(void);
/* cgroup_cores() as it was at the first call of this process. */
[[nodiscard]] uint32_t cores_quota(void);
/* The cores of the machine, less the threads that are runnable at this moment. The load average
 * would still count threads that have stopped computing to wait for a checkpoint. */
[[nodiscard]] uint32_t cores_idle(void);

#endif
