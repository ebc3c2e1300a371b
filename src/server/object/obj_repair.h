/* Repair of damaged values from other copies (obj_repair.c). */
#ifndef SERVER_OBJ_REPAIR_H
#define SERVER_OBJ_REPAIR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "runtime/co.h"

struct obj_svc;
struct pool_shard;
struct rpc_call;
struct rpc_in;
struct vos_csum_event;

struct obj_repair_stats {
	uint64_t wire_nr;     /* updates that arrived damaged */
	uint64_t found_nr;    /* damaged values found here; one may be found again */
	uint64_t repaired_nr; /* made good */
	uint64_t gone_nr;     /* needed no repair any more: overwritten, and seen by no snapshot */
	uint64_t lost_nr;     /* no undamaged copy to be had */
	uint64_t dropped_nr;  /* given up for now, or too many were waiting: found again later */
};

struct obj_repair {
	struct list queue; /* in the order in which they are due */
	uint32_t nr;
	const void *now;     /* the one that is under way, in no list */
	struct list resting; /* nothing can be done about these; in the order in which they end */
	uint32_t rest_nr;
	bool running;
	bool stopping;
	struct rpc_call *asking; /* under way */
	struct co_waitq work;    /* the worker sleeps */
	struct co_waitq ended;   /* it has ended */
	struct obj_repair_stats stats;
};

void obj_repair_init(struct obj_repair *r);
/* VOS has found a value damaged, or received one so. Does not yield. */
void obj_repair_found(struct obj_svc *svc, struct pool_shard *pool,
		      const struct vos_csum_event *ev);
/* End: what is asked for is given up. Before the endpoint is closed. */
void co_fn obj_repair_stop(struct obj_repair *r);
/* OPC_OBJ_COPY. */
void obj_copy_handle(struct rpc_in *in, void *arg);

#endif
