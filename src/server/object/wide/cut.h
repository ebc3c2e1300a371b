/*
 * The leader's side of a truncation: the requests that it sends to the array's groups (README.md,
 * "Truncations"). The stored record of an unfinished truncation is its mark. A proof is what a
 * writer shows to write outside the array's first group.
 */
#ifndef SERVER_WIDE_CUT_H
#define SERVER_WIDE_CUT_H

#include "base/time_units.h"
#include "proto/object/mark_defs.h"
#include "proto/security/capability.h"
#include "server/object/wide/wide_internal.h"

/* --- own_call.c: requests that a target sends in its own name --- */

struct own_caller {
	struct obj_svc *svc;
	struct cont_shard *cont;
	uint32_t map_ver; /* it sends nothing under another map */
	uint8_t cap[CAP_BYTES];
	uint64_t cap_until_ms; /* 0: it has none yet */
};

struct own_call {
	uint32_t opc;
	struct obj_head head; /* the object and the request id */
	uint32_t group;
	const daos_key_t *dkey; /* the request goes to this dkey's leader, or the object's */
	bool to_member;         /* it goes to `member` instead */
	uint32_t member;
	/* How long to wait for the reply. 0: as long as the target is alive, up to a bound. */
	uint64_t wait_ms;
	void (*encode)(struct codec_wr *w, const struct obj_head *head, void *arg);
	int (*reply)(const uint8_t *buf, size_t len, void *arg); /* may be NULL */
	void *arg;
};

/* Send a request once, and return its status. -DER_AGAIN stands for any failure that another
 * attempt may overcome, and -DER_STALE for a change of the map. */
int co_fn own_call_send(struct own_caller *c, const struct own_call *call);
/* Call fn for each i below nr, with up to par calls at a time, until one fails. */
int co_fn own_each(uint64_t nr, uint32_t par, int co_fn (*fn)(void *arg, uint64_t i), void *arg);

/* --- cut.c: what a truncation sends to the groups --- */

/* A truncation that this target is carrying out, as the leader of its array. */
struct cut {
	struct list link;
	struct co_waitq ended;
	struct own_caller caller;
	daos_obj_id_t oid; /* of the array */
	struct oclass_shape shape;
	struct mark mark;
	/* The groups that the array's summary names. It is empty if a punch of the array has closed
	 * the summary. */
	struct obj_groups
	    open_set;         /* of the summary; empty if a punch of the array has closed it */
	uint64_t revoke;      /* the generation of the summary */
	uint64_t spare;       /* random; keeps its fallback request ids apart from other runs' */
	uint64_t progress_ns; /* when a punch last succeeded */
};

/* Tell the groups that the truncation begins, revoke their proofs, and find mark.last. */
int co_fn cut_begin(struct cut *c);
/* Tell the groups that the truncation has ended at this epoch. 0 means that it has had no
 * effect. */
void co_fn cut_end(struct cut *c, uint64_t epoch);
/* Return how many request ids cut_run() uses. */
uint64_t cut_seq_nr(const struct cut *c);
/* Remove the cells, and then the mark. */
int co_fn cut_run(struct cut *c);

#endif
