/* How obj_rpc.c keeps the receipt of the running job, if that has one (receipt.h). */
#ifndef CLIENT_OBJECT_RECEIPT_RPC_H
#define CLIENT_OBJECT_RECEIPT_RPC_H

#include "client/object/obj_internal.h"

/* Return the session for the next attempt, or 0 for the job's own. */
uint64_t co_fn receipt_session(const struct obj_rpc *r);
void receipt_sending(const struct obj_rpc *r, const struct op_ident *ident, uint32_t map_ver);
/* Record a request's result in the receipt. Call it before the client tells the targets that the
 * request is answered (low_seq), after which they forget it. */
void receipt_answered(const struct obj_rpc *r, const struct op_ident *ident, int status);

#endif
