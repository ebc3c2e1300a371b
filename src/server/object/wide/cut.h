/* Between the files that carry out a truncation. README.md has the protocol. */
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
	const daos_key_t *dkey; /* it goes to the leader of this, or of the object */
	bool to_member;         /* it goes to this member instead */
	uint32_t member;
	uint64_t wait_ms; /* for the reply; 0: as long as the target is alive, within a bound */
	void (*encode)(struct codec_wr *w, const struct obj_head *head, void *arg);
	int (*reply)(const uint8_t *buf, size_t len, void *arg); /* may be NULL */
	void *arg;
};

/* Send a request once, and return its status. -DER_AGAIN stands for all that another attempt may
 * overcome, and -DER_STALE for a change of the map. */
int co_fn own_call_send(struct own_caller *c, const struct own_call *call);
/* Call fn for each i below nr, with up to par calls at a time, until one fails. */
int co_fn own_each(uint64_t nr, uint32_t par, int co_fn (*fn)(void *arg, uint64_t i), void *arg);

/* --- cut.c: what a truncation sends to the groups --- */

/* A truncation at which this target is working, as the leader of its array. */
struct cut {
	struct list link;
	struct co_waitq ended;
	struct own_caller caller;
	daos_obj_id_t oid; /* of the array */
	struct oclass_shape shape;
	struct mark mark;
	struct obj_groups
	    open_set;         /* of the summary; empty if a punch of the array has closed it */
	uint64_t revoke;      /* the generation of the summary */
	uint64_t spare;       /* tells its second request ids from those of other runs */
	uint64_t progress_ns; /* when a punch last succeeded */
};

/* Tell the groups that the truncation begins, revoke their proofs, and find mark.last. */
int co_fn cut_begin(struct cut *c);
/* Tell them that it has ended, at this epoch or without an effect (0). */
void co_fn cut_end(struct cut *c, uint64_t epoch);
/* Return how many request ids cut_run() uses. */
uint64_t cut_seq_nr(const struct cut *c);
/* Remove the cells, and then the mark. */
int co_fn cut_run(struct cut *c);

#endif
