/* OPC_OBJ_LOCK, which libdaos exports for libdfs. Results are DER codes. */
#ifndef CLIENT_OBJ_LOCK_H
#define CLIENT_OBJ_LOCK_H

#include "proto/object/lock_defs.h"

#pragma GCC visibility push(default)

/* Does the pool have FEAT_TARGET_LOCKS? */
bool dc_cont_has_target_locks(daos_handle_t coh);
/* May a handle without the right to write take shared locks in it? */
bool dc_cont_has_reader_locks(daos_handle_t coh);
/* Send a request about a file's locks. key is the dkey of the file's entry. */
int dc_obj_lock(daos_handle_t oh, const char *key, const struct lock_req *req,
		struct lock_rep *ret_rep);

#pragma GCC visibility pop

#endif
