/* The sizes of many short arrays, with one request for each target. */
#ifndef CLIENT_OBJECT_MULTI_SIZE_H
#define CLIENT_OBJECT_MULTI_SIZE_H

#include <daos_types.h>

struct dc_array_size {
	daos_size_t bytes;
	daos_epoch_t changed;
};

/* Get what dc_array_stat() would, for the arrays of bytes whose data is all in their first chunk.
 * The size of any other is 0, and so is that of one whose target does not answer now. The caller
 * has to ask for those, and learns of errors only then. */
[[gnu::visibility("default")]] void dc_array_multi_size(daos_handle_t coh,
							const daos_obj_id_t *oids, uint32_t nr,
							struct dc_array_size *ret_sizes);

#endif
