/* Where the shards of an object are: for the command line, exported by libdaos. */
#ifndef CLIENT_OBJ_SHARDS_H
#define CLIENT_OBJ_SHARDS_H

#include <daos_types.h>

struct obj_shards {
	uint32_t map_ver;
	uint32_t group_nr, group_size;
	struct obj_shard {
		uint32_t rank;
		uint32_t target; /* within the rank */
	} shard[];               /* group after group */
};

/* By the map that the client has; the object need not exist. The caller frees *ret_shards. */
__attribute__((visibility("default"))) int dc_obj_shards(daos_handle_t oh,
							 struct obj_shards **ret_shards);

#endif
