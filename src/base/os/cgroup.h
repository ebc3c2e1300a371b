/* The memory and the cores that the control groups of this process allow it. */
#ifndef BASE_CGROUP_H
#define BASE_CGROUP_H

#include <stdint.h>

struct cgroup_memory {
	uint64_t limit_bytes; /* the lowest, of its group or one above it; UINT64_MAX: none */
	uint64_t used_bytes;  /* by all processes under that limit, without the page cache */
};

/* Read the limit and the use from the kernel's files below root, which is "" outside of tests. */
struct cgroup_memory cgroup_memory(const char *root);
/* Return how many whole cores of CPU time the control groups allow: at least 1, or UINT32_MAX
 * without a limit. */
uint32_t cgroup_cores(const char *root);
/* Read the number in a file of the kernel. UINT64_MAX: the file is missing, or says "max". */
uint64_t kernel_number(const char *path);

#endif
