/*
 * The request about file locks (OPC_OBJ_LOCK), which libdaos exports for libdfs. Results are DER
 * codes.
 */
#ifndef CLIENT_OBJ_LOCK_H
#define CLIENT_OBJ_LOCK_H

#include "proto/object/lock_defs.h"

#pragma GCC visibility push(default)

/* Send a request about a file's locks. key is the dkey of the file's entry. */
int dc_obj_lock(daos_handle_t oh, const char *key, const struct lock_req *req,
		struct lock_rep *ret_rep);

#pragma GCC visibility pop

#endif
