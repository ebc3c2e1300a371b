/* What a target keeps for wide objects, and their handlers. See README.md. */
#ifndef SERVER_WIDE_H
#define SERVER_WIDE_H

#include <stdint.h>

#include "base/list.h"
#include "net/rpc/rpc.h"

struct obj_wide {
	struct list locks;         /* append locks that somebody holds or waits for */
	uint32_t waiter_nr;        /* for them */
	struct list shared;        /* spread queries, for co_share() */
	uint32_t spread_nr;        /* under way, or waiting for a shared answer */
	struct span_table *spans;  /* NULL before the first span */
	struct named_table *named; /* NULL before the first named update */
};

void obj_wide_init(struct obj_wide *wide);
void obj_wide_fini(struct obj_wide *wide);

void obj_summary_handle(struct rpc_in *in, void *arg);
void obj_append_lock_handle(struct rpc_in *in, void *arg);
void obj_spread_handle(struct rpc_in *in, void *arg);

#endif
