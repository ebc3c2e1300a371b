/* What the machine and the process's limits allow an engine. Only daos_engine's main() asks. */
#ifndef SERVER_ENGINE_MACHINE_H
#define SERVER_ENGINE_MACHINE_H

#include <stdint.h>

/* Return the machine's memory, or the lowest limit of this process's control groups if that is
 * less. root is a prefix for the paths of system files, which is empty except in tests. */
uint64_t machine_memory(const char *root);
/* Return the default of `memory_budget`, for one of engine_nr engines. */
uint64_t machine_memory_budget(uint32_t engine_nr, uint32_t target_nr);
/* Return how many more memory mappings the kernel allows this process. */
uint64_t machine_mappings_left(void);
/* Return how many pools may be open at once, within the limits of open files and memory mappings.
 * Unless `budget` is 0, they must also fit into that much memory. Pass 0 for the default budget,
 * which leaves the machine room for more. */
uint32_t machine_pool_max(uint32_t target_nr, uint64_t budget);
/* Tell whether a neighbour table of the kernel has reached half of gc_thresh3. */
bool machine_neighbours_crowded(const char *root);

#endif
