/* A pool's redundancy and usable space, for commands. */
#ifndef CLIENT_POOL_REDUNDANCY_H
#define CLIENT_POOL_REDUNDANCY_H

#include <daos_types.h>

enum { DC_SERVICE_LIMIT_LEN = 1280 };

/* As Mgmt.PoolRedundancy. */
struct dc_redundancy {
	uint32_t rd_fac, domain_nr, data_nr;
	uint64_t usable_bytes;
	char service_limit[DC_SERVICE_LIMIT_LEN];
};

/* Describe the pool with this rd_fac, or with its own if that is 0. */
__attribute__((visibility("default"))) int dc_pool_redundancy(daos_handle_t poh, uint32_t rd_fac,
							      struct dc_redundancy *ret_redundancy);

#endif
