/*
 * A target's state for wide arrays, which span many redundancy groups, and the handlers of their
 * requests. README.md defines the terms.
 */
#ifndef SERVER_WIDE_H
#define SERVER_WIDE_H

#include <stdint.h>

#include "base/list.h"
#include "net/rpc/rpc.h"

struct obj_wide {
	struct list locks;         /* append locks that somebody holds or waits for */
	uint32_t waiter_nr;        /* the requests that wait for those locks */
	struct list shared;        /* spread queries, for co_share() */
	uint32_t spread_nr;        /* spread requests under way, or waiting for a shared answer */
	struct span_table *spans;  /* NULL before the first span */
	struct named_table *named; /* NULL before the first named update */
	struct list cuts;          /* truncations that this target leads */
	uint32_t cut_nr, cut_waiter_nr;
	uint64_t cut_fail_nr; /* the truncations that have failed, and may have left their mark */
	/* The next request id for truncations; cut_seq 0: none yet. */
	uint64_t cut_client[2], cut_seq;
};

void obj_wide_init(struct obj_wide *wide);
void obj_wide_fini(struct obj_wide *wide);

struct cont_shard;
struct obj_svc;
/* Check that a snapshot at this epoch would show no unfinished truncation. All transactions up to
 * the epoch must be decided. If there is such a truncation, this resumes it, waits for a while, and
 * may return -DER_AGAIN. */
int co_fn obj_marks_exclude(struct obj_svc *svc, struct cont_shard *cont, uint64_t epoch);

void obj_summary_handle(struct rpc_in *in, void *arg);
void obj_append_lock_handle(struct rpc_in *in, void *arg);
void obj_spread_handle(struct rpc_in *in, void *arg);

#endif
