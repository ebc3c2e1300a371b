/* Between the files of client/object. */
#ifndef CLIENT_OBJ_INTERNAL_H
#define CLIENT_OBJ_INTERNAL_H

#include "client/object/obj.h"
#include "client/object/obj_layout.h"
#include "proto/object/wide_proto.h"

enum {
	OBJ_PAR_MAX = 32,       /* requests of one operation to different shards at a time */
	INLINE_RECX_MAX = 1024, /* with more extents the description in a reply needs the room */
};

/*
 * One request to a redundancy group, repeated until it has an answer: a change goes to the group's
 * leader, a read to the leader or, when that is not there, to another member. build() appends
 * the message to w and may point tail at further pieces of the body; reply() looks at an answer
 * that is not one of those after which the request is repeated, and returns the result; end()
 * (may be NULL) is called after every attempt. -DER_CSUM: of a change, it arrived damaged whenever
 * it was sent; of a read, no member of the group has an undamaged copy of all of it.
 * -DER_DATA_LOSS: it needs ranks that are gone. -DER_NO_SERVICE: the management service is.
 */
struct obj_rpc {
	struct op *op;
	struct obj *obj;
	uint32_t group;
	const daos_key_t *dkey;         /* NULL: concerns the whole group */
	const struct obj_target *fixed; /* not NULL: asked here, wherever the group is */
	uint32_t fixed_ver; /* of the map that chose it: -DER_STALE when there is a newer one */
	uint32_t opc;
	uint64_t session; /* not 0: it is sent under this one, whatever its job is bound to */
	uint64_t flags;
	struct obj_seen seen;
	bool change;    /* has an identity */
	bool with_cap;  /* the first attempt carries the whole capability too */
	uint32_t among; /* of coded data, if not 0: members of which one has to lead it */
	/* Reads: who can answer; lost: set for build(): members that the one asked is to do
	 * without. */
	enum obj_from from;
	uint32_t member;
	uint32_t lost;
	bool lost_damaged; /* they are there, but what they gave was damaged */
	bool no_wait;      /* -DER_UNREACH when none of them is there */
	bool met_damage;   /* so others are needed */
	/* obj_gone.c: when it was last asked about this, and time since the beginning that does not
	 * count. */
	uint64_t asked_ns, idle_ns;
	uint64_t unanswered_ns; /* of idle_ns: attempts that were held up */
	uint32_t stall_nr;      /* of the xstream, then */
	bool held_up; /* since then one timed out, or was put off after a wait for others */
	/* The last attempt that had to be repeated: where it went, how it ended; 0 = none. */
	uint32_t last_rank;
	int last_rc;
	/* What needs more than its group, or NULL: is one of the others lost (obj_group_lost())? */
	bool (*lost_too)(struct obj_rpc *r, const struct pool_gone *gone);
	/* NULL: one of its own. A change that is sent again in another form keeps its identity. */
	struct op_ident *ident;
	int (*build)(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w);
	int (*reply)(struct obj_rpc *r, int status, const uint8_t *buf, size_t len);
	void (*end)(struct obj_rpc *r);
	const struct iovec *tail;
	uint32_t tail_nr;
	struct rpc_bulk *bulk; /* set by build(), for rpc_call.bulk */
	/* Reads: a reply was not what its checksums say (set by reply(), which then returns
	 * -DER_CSUM); and so the next attempt is to be read from the device (for build()). */
	bool mismatch;
	bool distrust;
	/* Not 0: an attempt that got no final answer may have been executed, at this epoch or
	 * later. The reply to a later attempt then has only an upper bound of the change's epoch.
	 */
	uint64_t doubt_epoch;
	uint64_t data_bytes; /* for the metrics: sent, or received (set by reply()) */
};
int co_fn obj_rpc_run(struct obj_rpc *r);

/* What only removes something must not fail because a tier is full. It ended with rc: wait, and try
 * it once more? (obj_punch.c) */
struct obj_full {
	struct cont *cont;
	struct obj_rpc *punch; /* not NULL: it does not wait if a snapshot has its dkey or object */
	uint64_t until_ns, pause_ms; /* 0 at first */
};
bool co_fn obj_full_again(struct op *op, struct obj_full *full, int rc);

/* What the caller of dc_obj_update_seen() saw (obj_rw_call.c); iod NULL: no such condition. */
int obj_seen_make(const struct obj *obj, const daos_iod_t *iod, const void *bytes,
		  struct obj_seen *ret_seen);

/* Between attempts at r, the first of which began at since_ns: -DER_DATA_LOSS, logged, when only
 * ranks that are gone could answer it, -DER_NO_SERVICE when the management service is gone,
 * -DER_NOMEM or -DER_TIMEDOUT when those who are there do not get it done (obj_gone.c). put_off:
 * somebody is there, but cannot do it yet. Of r only op, obj and what says where it goes need be
 * set. */
int co_fn obj_rpc_hopeless(struct obj_rpc *r, uint64_t since_ns, bool put_off);
/* Is the group lost with those that are gone? If so it is logged. all: every member is needed that
 * the map counts on; among: of these (mask, 0 = all). */
bool obj_group_lost(struct obj *obj, uint32_t group, bool all, uint32_t among,
		    const struct pool_gone *gone);

/* Its extents and single values together. */
uint32_t obj_io_recx_nr(const struct obj_io *io);
/* One update or fetch as one request (obj_rw.c). */
int co_fn obj_rw_send(struct op *op, struct obj *obj, struct obj_io *io, bool change);

/* --- erasure-coded objects (obj_ec.c) --- */

static inline bool
obj_is_ec(const struct obj *obj)
{
	return obj->ec.p > 0;
}

struct ec_code;
/* The code of the object's class, made once. */
int obj_code(struct obj *obj, const struct ec_code **ret_code);
int co_fn obj_ec_update(struct op *op, struct obj *obj, struct obj_io *io);
int co_fn obj_ec_fetch(struct op *op, struct obj *obj, struct obj_io *io);

/* A single value whose parts are on several members (obj_ec_single.c): one version of it. */
struct ec_single {
	struct op *op;
	struct obj *obj;
	const daos_key_t *dkey;
	daos_key_t akey;
	uint64_t epoch, size;
	const struct iovec *iov; /* it goes to byte `off` of this memory */
	uint32_t iov_nr;
	uint64_t off;
};
/* -DER_FETCH_AGAIN: another version has taken its place, or too few members can be asked now.
 * -DER_CSUM: too many parts are damaged; -DER_DATA_LOSS: with those of members that are away. */
int co_fn ec_single_read(const struct ec_single *s);

/* op->epoch becomes the present of an engine that has the dkey (obj_query.c). */
int co_fn obj_epoch_now(struct op *op, struct obj *obj, const daos_key_t *dkey);

/* What a transaction does beneath what is buffered in it (client/tx). */
int co_fn obj_fetch_plain(struct op *op, struct obj *obj, struct obj_io *io);
int co_fn obj_list_keys_plain(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
			      daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor);
int co_fn obj_list_recxs_plain(struct op *op, struct obj *obj, const daos_key_t *dkey,
			       const daos_key_t *akey, daos_size_t *size, uint32_t *nr,
			       daos_recx_t *recxs, daos_anchor_t *anchor);
/* Does any record in the extents of an array exist? (obj_list.c) */
int co_fn obj_has_records(struct op *op, struct obj *obj, daos_key_t *dkey, daos_iod_t *iod,
			  bool *ret_has);
/* Groups, numbered from the home group on, that a listing is to walk. */
void obj_anchor_range(const struct obj *obj, const daos_anchor_t *anchor, uint32_t *ret_first,
		      uint32_t *ret_end);

/* --- groups that were ever used (obj_groups.c); numbered from the home group on --- */

uint32_t obj_group_at(const struct obj *obj, uint32_t number);
uint32_t obj_group_number(const struct obj *obj, uint32_t group);
/* What every object of this kind has. */
struct obj_groups obj_groups_initial(const struct obj *obj);
/* A set as it came in a reply (prefix 0: none is stored). -DER_PROTO. */
int obj_groups_take(const struct obj *obj, const struct obj_groups *got,
		    struct obj_groups *ret_set);
/* Ask for the set. */
int co_fn obj_groups_get(struct op *op, struct obj *obj, struct obj_groups *ret_set,
			 uint64_t *ret_seen);
/* What this client saw last: a guess. */
struct obj_groups obj_groups_guess(struct obj *obj);
void obj_groups_note(struct obj *obj, const struct obj_groups *set);
/* Have the dkey's group in the set: *ret_proof shows it to that group; 0: it needs no proof. */
int co_fn obj_groups_enter(struct op *op, struct obj *obj, const daos_key_t *dkey,
			   uint64_t *ret_proof);
/* Record obj_stored.truncated from a reply of the home group. */
void obj_truncated_note(struct obj *obj, uint64_t truncated);
/* A group refused the proof. UINT64_MAX: the latest one. */
void obj_groups_forget(struct obj *obj, uint64_t proof);
/* The groups of the integer dkeys first .. last are among *ret_from .. *ret_to. */
void obj_groups_span(const struct obj *obj, uint64_t first, uint64_t last, uint32_t *ret_from,
		     uint32_t *ret_to);

/* --- summaries of arrays (obj_summary.c) --- */

/* Does the object keep its set of groups in a summary? */
bool obj_has_summary(const struct obj *obj);
/* A summary's proof holds only under the map under which the client has asked for it. */
static inline uint32_t
obj_map_ver(const struct obj *obj)
{
	return atomic_load(&obj->cont->pool->map_ver);
}
/* verb: SUMMARY_ENTER or SUMMARY_EXTEND, for the dkeys first .. last. */
int co_fn obj_summary_enter(struct op *op, struct obj *obj, enum summary_verb verb, uint64_t first,
			    uint64_t last, uint64_t *ret_proof);
void obj_summary_refused(struct obj *obj, uint64_t proof);
/* The set, by an ordinary fetch at the operation's epoch; prefix 0: no summary is stored. */
int co_fn obj_summary_fetch(struct op *op, struct obj *obj, struct obj_groups *ret_set);
/* Before and after the groups are punched. */
int co_fn obj_summary_close(struct op *op, struct obj *obj, struct summary *ret_summary);
int co_fn obj_summary_drop(struct op *op, struct obj *obj, uint64_t generation);
/* Revoke the proofs up to this one in the groups of a set, and find their last dkey (obj_query.c).
 */
int co_fn obj_query_revoking(struct op *op, struct obj *obj, const struct obj_groups *set,
			     uint64_t proof, uint64_t *ret_dkey);

/* --- the same request to many groups (obj_spread.c) --- */

enum { OBJ_SPREAD_MAX = 12 }; /* requests that a client sends for it while all goes well */
struct obj_spread {
	struct op *op;
	struct obj *obj;
	const struct obj_groups *set;
	const struct obj_groups *except; /* or NULL */
	const uint64_t *dkeys;           /* in place of a set: punch each of these */
	uint32_t dkey_nr;
	struct spread_req req; /* the query or punch; of its head only the flags */
	/* Ask directly the group with this number, or punch the dkey with this index. ident: of a
	 * punch that an engine may have sent already, or NULL. */
	int co_fn (*ask)(struct obj_spread *s, uint32_t number, struct op_ident *ident);
	struct op_ident *home; /* if set, an engine may punch the home group after the others */
	/* Results of the groups that engines have asked. */
	struct obj_query_rep found;
	bool punched; /* something */
	bool home_punched;
};
int co_fn obj_spread_run(struct obj_spread *s);

/* An id of a class whose groups are counted (oid.c). */
daos_obj_id_t oid_make(enum daos_otype_t type, daos_oclass_id_t class, uint64_t lo);
/* The class of one group of replicas that survives so many failures, or as many as any does. */
daos_oclass_id_t oid_class_bearing(uint32_t failure_nr);
/* Group of a dkey. */
uint32_t obj_group_of(const struct obj *obj, const daos_key_t *dkey);
/* The member of a group that orders the changes of a dkey (NULL: of the whole group). */
uint32_t obj_leader_of(const struct obj *obj, const daos_key_t *dkey);
/* Keys of the kind that the object's type asks for. -DER_INVAL. */
int obj_check_dkey(const struct obj *obj, const daos_key_t *dkey);
int obj_check_akey(const struct obj *obj, const daos_key_t *akey);

/* obj_deleg.c: the note that the request carries to this target, if it has one (dc_noted()). */
void obj_note_fill(const struct obj_rpc *r, uint32_t rank, uint32_t index,
		   struct deleg_note *ret_note);
void obj_note_put_off(const struct obj_rpc *r);
/* Will the request carry NOTE_COVERED? */
bool obj_read_is_covered(const struct obj_rpc *r);

/* obj_dir.c: what a request says of its directory, and what the reply has advised. */
void obj_dir_advised(struct obj *obj, uint8_t advice);

/* obj_use.c: dc_cont_token(), and dc_cont_silence() for several clients. ret_machines is as in
 * struct dc_deleg_call, or NULL. */
struct use_clients;
uint64_t cont_token(struct cont *cont);
int co_fn cont_silences(struct op *op, struct cont *cont, struct use_clients *clients,
			uint32_t *ret_ms, char *ret_machines);

#endif
