/*
 * The messages for wide files: an array's summary, its append lock, and requests that a target
 * spreads over many groups. They use the codec and the statuses of obj_proto.h.
 */
#ifndef PROTO_WIDE_PROTO_H
#define PROTO_WIDE_PROTO_H

#include "proto/object/obj_proto.h"
#include "proto/object/summary_defs.h"

/*
 * Conditions in obj_head.flags, for an update of one extent of one array. They serve changes at
 * the end of that array, and fail with -DER_NONEXIST.
 */
#define OBJ_COND_AT_END   (1ull << 26) /* the extent begins exactly at the end */
#define OBJ_COND_PAST_END (1ull << 27) /* it begins at the end or beyond it */
/* No record of the extent has changed after obj_head.epoch. */
#define OBJ_COND_UNCHANGED (1ull << 28)
/* With OBJ_COND_PAST_END or OBJ_COND_UNCHANGED: the update writes the last byte of an array that
 * was truncated into a hole, so a quota lets it pass. */
#define OBJ_COND_NEW_END (1ull << 30)
#define OBJ_COND_END_MASK                                                                          \
	(OBJ_COND_AT_END | OBJ_COND_PAST_END | OBJ_COND_UNCHANGED | OBJ_COND_NEW_END)
/* With OBJ_RW_FORMER_END and any number of extents: none of them reaches beyond the array's present
 * end. The leader checks that once, and then stores the update without a condition. */
#define OBJ_COND_INSIDE (1ull << 29)

/*
 * How long a span lasts. A span is the range of cells that a write or truncation in progress covers
 * (server/object/wide/README.md). A call may have to outlast the lease of a failed engine, and
 * others wait just as long for a client that has died in its call.
 *
 * Two messages also use a span to carry the epoch at which a truncation has ended:
 *
 * - A query that names a truncation ends it if its span has no end, and that epoch as its
 *   beginning.
 * - The reply to OBJ_RW_FORMER_END may have that epoch in sizes[1], or UINT64_MAX before the end.
 *   The replies to OPC_OBJ_SUMMARY and OPC_OBJ_GROUPS end with the same on request.
 */
enum { OBJ_SPAN_MS = 10000 };

/* --- OPC_OBJ_SUMMARY, to the leader of the summary object, which the head names --- */

enum summary_verb {
	/* Make the summary cover the groups from `first` to `last` and `dkey`, with a generation
	 * above the request's. */
	SUMMARY_ENTER,
	/* Like SUMMARY_ENTER, but raise a limit that is too low to `dkey`. SUMMARY_ENTER removes
	 * such a limit. */
	SUMMARY_EXTEND,
	SUMMARY_LOWER,   /* set the limit to dkey, and begin lowering */
	SUMMARY_CONFIRM, /* end the lowering that began with this generation */
	SUMMARY_CLOSE,
	SUMMARY_DROP, /* remove the summary if it is closed, and still of this generation */
	/* These two reply without a summary. */
	SUMMARY_TRUNCATE, /* remove the cells from size on */
	SUMMARY_FINISH,   /* go on with the truncation whose mark is stored */
	SUMMARY_VERB_NR,
};
struct summary_req {
	struct obj_head head;
	uint8_t verb;
	uint32_t first, last; /* counted from the home group */
	uint64_t dkey;
	uint64_t generation;
	uint64_t size, chunk_cells; /* of SUMMARY_TRUNCATE */
	bool want_truncated;
};
void summary_req_encode(struct codec_wr *w, const struct summary_req *m);
int summary_req_decode(const uint8_t *buf, size_t len, struct summary_req *ret_m);
/* Encode and decode the reply, which is the summary as it is afterwards. The client checks that it
 * has what it asked for. */
void summary_rep_encode(struct codec_wr *w, const struct summary *s);
int summary_rep_decode(const uint8_t *buf, size_t len, struct summary *ret_s);

/* Encode the stored form of a summary, which does not say whether it is closed. */
void summary_store(const struct summary *s, uint8_t ret_bytes[SUMMARY_BYTES]);
/* Decode a stored summary. Fails with -DER_CSUM, -DER_DF_INCOMPT or -DER_DF_INVAL. */
int summary_load(const uint8_t bytes[SUMMARY_BYTES], struct summary *ret_s);

/* --- OPC_OBJ_APPEND_LOCK, to the same leader. -DER_BUSY: others have it; ask again. --- */

enum { APPEND_LOCK_MAX_MS = 10000 };
struct append_lock_req {
	struct obj_head head;
	uint64_t owner;   /* random, not 0 */
	uint32_t hold_ms; /* take or renew it for so long; 0: release it */
};
void append_lock_req_encode(struct codec_wr *w, const struct append_lock_req *m);
int append_lock_req_decode(const uint8_t *buf, size_t len, struct append_lock_req *ret_m);

/* --- OPC_OBJ_SPREAD, to any target of the pool --- */

/*
 * The target sends the query or the punch once for each entry of groups. The head carries the whole
 * capability. The i-th punch has the sequence number head.seq + i.
 */
struct spread_req {
	bool is_punch;
	uint32_t nr;
	const uint8_t *groups; /* nr numbers of 2 bytes, little-endian */
	const uint8_t *dkeys;  /* an 8-byte dkey for each punch; NULL: they punch the object */
	/* If not 0, the last entry is the home group. It gets a plain punch with this sequence
	 * number, once all others have a final answer. */
	uint64_t home_seq;
	struct obj_query query;
	struct obj_punch punch;
};
enum { SPREAD_AT_ONCE = 32 }; /* groups that the target asks in one round trip */
enum spread_state {
	SPREAD_LEFT, /* it has no final answer; the client has to ask this group itself */
	SPREAD_DONE,
	SPREAD_NONEXIST, /* a conditional punch found nothing */
};
struct spread_rep {
	uint32_t nr;
	const uint8_t *states;      /* enum spread_state */
	struct obj_query_rep found; /* the merged answers of the groups that are done */
};
static inline struct obj_head *
spread_head(struct spread_req *m)
{
	return m->is_punch ? &m->punch.head : &m->query.head;
}
void spread_req_encode(struct codec_wr *w, const struct spread_req *m);
int spread_req_decode(const uint8_t *buf, size_t len, struct spread_req *ret_m);
void spread_rep_encode(struct codec_wr *w, const struct spread_rep *m);
int spread_rep_decode(const uint8_t *buf, size_t len, struct spread_rep *ret_m);

/* Add the answer of another group, or of another data member, to a query with these flags. */
void obj_query_rep_merge(struct obj_query_rep *all, const struct obj_query_rep *one,
			 uint64_t query_flags);

#endif
