/* What the machine and the process's limits allow an engine. Only daos_engine's main() asks. */
#ifndef SERVER_ENGINE_MACHINE_H
#define SERVER_ENGINE_MACHINE_H

#include <stdint.h>

/* Return the machine's memory, or the lowest limit of this process's control groups if that is
 * less. root: "" but in tests. */
uint64_t machine_memory(const char *root);
/* Return the default of `memory_budget`, for one of engine_nr engines. */
uint64_t machine_memory_budget(uint32_t engine_nr, uint32_t target_nr);
/* Return how many more memory mappings the kernel allows this process. */
uint64_t machine_mappings_left(void);
/* Return the open pools that fit the limits of open files and memory mappings, and a budget unless
 * that is 0. The default budget leaves the machine room for more. */
uint32_t machine_pool_max(uint32_t target_nr, uint64_t budget);
/* Tell whether a neighbour table of the kernel has reached half of gc_thresh3. */
bool machine_neighbours_crowded(const char *root);

#endif
