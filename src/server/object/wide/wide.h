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
	struct list cuts;          /* truncations that this target leads */
	uint32_t cut_nr, cut_waiter_nr;
	uint64_t cut_fail_nr; /* of those that have ended, and may have left their mark */
	uint64_t cut_client[2], cut_seq; /* the next request id for them; cut_seq 0: none yet */
};

void obj_wide_init(struct obj_wide *wide);
void obj_wide_fini(struct obj_wide *wide);

struct cont_shard;
struct obj_svc;
/* Before a snapshot at this epoch, up to which all is decided. -DER_AGAIN: it would show a
 * truncation in progress. The call has that go on, and waits for it for a while. */
int co_fn obj_marks_exclude(struct obj_svc *svc, struct cont_shard *cont, uint64_t epoch);

void obj_summary_handle(struct rpc_in *in, void *arg);
void obj_append_lock_handle(struct rpc_in *in, void *arg);
void obj_spread_handle(struct rpc_in *in, void *arg);

#endif
