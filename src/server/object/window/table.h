/* What a target keeps for windows. See README.md. */
#ifndef SERVER_WINDOW_TABLE_H
#define SERVER_WINDOW_TABLE_H

#include <stdint.h>

#include "base/htable.h"
#include "base/list.h"
#include "net/rpc/rpc.h"

struct obj_staging {
	struct htable parts; /* by the id of their piece */
	struct list by_age;  /* the same, oldest first */
	uint64_t memory_bytes, blk_nr;
	uint64_t memory_max, blk_max; /* beyond these, the oldest parts are dropped */
	struct piece_slot *slots;     /* NULL until a leader needs them */
};

void obj_staging_init(struct obj_staging *staging);
/* Drop all that is staged. The pools are still open. */
void obj_staging_fini(struct obj_staging *staging);

/* The handler of OPC_OBJ_STAGED. */
void obj_staged_handle(struct rpc_in *in, void *arg);

#endif
