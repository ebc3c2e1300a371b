/*
 * A short array has one chunk. The transaction that removes its file also punches the array, on
 * only the members that store it. These functions check such a punch (README.md, "Short arrays").
 */
#ifndef SERVER_OBJECT_WIDE_SHORT_H
#define SERVER_OBJECT_WIDE_SHORT_H

#include "server/object/obj_internal.h"

bool obj_short_punch_valid(const struct cont_shard *cont, const struct obj_punch *m);
/* Check such a punch before this shard prepares it. -DER_MISMATCH: it may leave a part of the
 * array. */
int co_fn obj_short_punch_check(struct obj_svc *svc, const struct rpc_in *in,
				struct cont_shard *cont, const struct obj_head *tx,
				const struct obj_punch *m, uint32_t shard);

#endif
