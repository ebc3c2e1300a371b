/* What libdfs needs to know in order to choose the class, the chunk size and the id of a file. */
#ifndef CLIENT_LIB_PLACEMENT_H
#define CLIENT_LIB_PLACEMENT_H

#include <stdbool.h>
#include <stdint.h>

#include <daos_types.h>

struct dc_placement {
	/* An id gets version 2 of the placement only with OID_FMT_PLACEMENT_MARK. */
	bool needs_mark;
	bool widens_named; /* a directory widens although its class was named */
	uint32_t rd_fac;
	uint32_t class_fac;  /* the failures that default classes tolerate; at least rd_fac */
	uint64_t cell_bytes; /* of erasure codes */
};

#pragma GCC visibility push(default)
/* Return how the container places objects. Neither this nor the next function makes a request. */
struct dc_placement dc_cont_placement(daos_handle_t coh);
/* Rate an array's placement: 0 if its first chunks avoid all targets that are known to be much
 * fuller than the rest. A greater number is worse. */
uint32_t dc_array_crowding(daos_handle_t coh, daos_obj_id_t oid);
#pragma GCC visibility pop

#endif
