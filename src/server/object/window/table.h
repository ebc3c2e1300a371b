/*
 * A target's table of staged data. A long write first stages its pieces, which puts them on the
 * drives where no reader sees them. One transaction, a window, then commits many pieces together
 * (README.md).
 */
#ifndef SERVER_WINDOW_TABLE_H
#define SERVER_WINDOW_TABLE_H

#include <stdint.h>

#include "base/htable.h"
#include "base/list.h"
#include "net/rpc/rpc.h"

struct obj_staging {
	struct htable parts; /* this target's part of each piece, by the piece's id */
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
