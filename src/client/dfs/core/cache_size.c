/* The factor by which the process shrinks its caches and buffers (cache_size.h). */
#include "client/dfs/core/cache_size.h"

_Atomic unsigned int dfs_cache_shift;

void
dfs_caches_shrink(unsigned int halving_nr)
{
	dfs_cache_shift = halving_nr;
}
