/* Reading the same dkey of many small objects, with one request for each target. */
#ifndef CLIENT_OBJECT_MULTI_GET_H
#define CLIENT_OBJECT_MULTI_GET_H

#include <daos_types.h>

struct dc_multi_get {
	const daos_obj_id_t *oids; /* of replicated objects with one group; no directories */
	uint32_t nr;
	daos_key_t dkey, akeys[2]; /* two arrays of bytes */
	uint32_t lens[2];          /* the most to read of each; the second may be 0 */
	/* Called with the two arrays of object i, each up to its first hole. It must not wait. The
	 * second array is empty if it was left out. */
	void (*fn)(uint32_t i, const d_iov_t arrays[2], void *arg);
	void *arg;
};

/* Call fn for the objects that can be read in that way now. The caller has to fetch the others,
 * and learns of errors only then. */
__attribute__((visibility("default"))) void dc_obj_multi_get(daos_handle_t coh,
							     const struct dc_multi_get *get);

#endif
