/* What the files of the object service share. */
#ifndef SERVER_OBJ_INTERNAL_H
#define SERVER_OBJ_INTERNAL_H

#include "base/iov.h"
#include "base/log.h"
#include "proto/object/obj_proto.h"
#include "proto/object/obj_text.h"
#include "proto/opcodes.h"
#include "server/object/obj_svc.h"
#include "store/vos/vos.h"

/* What a request has while its handler runs: rpc_in.priv. */
struct obj_frame {
	uint64_t begin_ns;
	struct share_request share;
	struct iovec late_reply; /* a copy, which is sent when share.debt is repaid */
	bool remains;            /* a fetch from a lost group */
	bool of_locks;           /* it changes only locks, which a reader may */
	bool has_body;           /* an update of an entry with the data of a small file */
	bool keeps_inode;        /* of those: it changes nothing that a mount caches */
	bool exempt;             /* see obj_locks_exempt() */
	bool is_piece;           /* an update that is being staged */
	bool has_stalled;        /* of those: its client has not sent the data in time */
	struct cont_update update;
	struct delegs_pass pass;
	const daos_key_t *dkey;
};

/* Before obj_begin(): the request changes nothing else, so it recalls fewer delegations. */
static inline void
obj_changes_only(struct rpc_in *in, const daos_key_t *dkey)
{
	((struct obj_frame *)in->priv)->dkey = dkey;
}

static inline bool
obj_of_remains(const struct rpc_in *in)
{
	return in->opc == OPC_OBJ_FETCH && ((const struct obj_frame *)in->priv)->remains;
}

/* A lost group cannot tell a hole from lost data, nor whether its parity fits its cells. So a fetch
 * from it gives -DER_DATA_LOSS unless it has found plain data for all that it asks. */
int obj_remains_check(const struct obj_rw *m, const uint32_t *piece_nr, const uint64_t *piece_len);

static inline struct share_request *
obj_share(const struct rpc_in *in)
{
	return &((struct obj_frame *)in->priv)->share;
}

/*
 * The beginning of every request: may we serve, is its clock sane, is the capability good for
 * `rights`, is the map current. On 0 the caller ends with cont_leave(). Sets the header of the
 * reply.
 */
int co_fn obj_begin(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head,
		    uint64_t rights, struct cont_shard **ret_cont);
/* The same for a request that is not about the group in its head. */
int co_fn obj_begin_cont(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head,
			 uint64_t rights, struct cont_shard **ret_cont);
/* After that: may this target answer for the shard in the head? */
int obj_shard_check(struct obj_svc *svc, const struct rpc_in *in, const struct obj_head *head,
		    struct cont_shard *cont);
/* The same as obj_begin() for a request of another member of the group, which carries no
 * capability. */
int co_fn obj_member_begin(struct obj_svc *svc, struct rpc_in *in, const uuid_t pool,
			   const uuid_t uuid, const struct obj_head *head,
			   struct cont_shard **ret_cont);
/* The end: the lease must still hold. Sends status and body. */
void obj_reply(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont, int status,
	       const struct iovec *body, uint32_t body_nr);
/* Send the status, with the reply (or NULL) if that is 0, and leave the container if there is one.
 */
void obj_finish(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont, int status,
		const struct codec_wr *reply);
/* obj_count.c: the handler that times the one in arg (struct obj_handler); a reply that is about to
 * leave; the data of a request that has succeeded. */
void obj_count_handle(struct rpc_in *in, void *arg);
void obj_count_reply(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		     int status);
void obj_count_bytes(const struct rpc_in *in, struct cont_shard *cont, uint64_t bytes);
/* What damage refuses is to come again, while the pool's shard may be made anew. */
int obj_unless_anew(const struct cont_shard *cont, int rc);
/*
 * The result of a read that may have met damage: a value is looked after by whoever found it, the
 * index is made anew. Meanwhile data members and copies say -DER_CSUM, and others are asked; those
 * with parity -DER_AGAIN, for what they know perhaps no other single member does.
 */
int obj_read_damaged(struct obj_svc *svc, const struct cont_shard *cont,
		     const struct obj_head *head, int rc);
/* Choose the epoch of a read that asks for it. */
int co_fn obj_read_now(struct obj_svc *svc, struct obj_head *head);
/* Epoch a read was done at, as told to the client. */
uint64_t obj_read_epoch(const struct obj_svc *svc, const struct obj_head *head);

static inline struct vos_oid
obj_oid(const struct obj_head *head)
{
	struct vos_oid oid = {.id = head->oid, .shard = head->shard};

	return oid;
}

/* A client's request waits for its turn. If that takes too long, it fails as rpc_ep_admit(). */
int co_fn obj_queue_wait(struct obj_svc *svc, const struct rpc_in *in, struct byte_sem *queue,
			 uint64_t bytes, uint64_t *ret_taken);
/* Puts off a change that has waited if its client may have ended. */
int co_fn obj_wanted_check(struct obj_svc *svc, const struct rpc_in *in);
/* The same for leading a change of a redundant object. obj_lead_leave() takes the result of the
 * change, and returns the answer. */
struct obj_turn {
	const struct pool_shard *pool;
	uint32_t map_ver; /* when it began to wait */
	uint64_t taken;
	bool waited_long;
};
int co_fn obj_lead_enter(struct obj_svc *svc, const struct rpc_in *in,
			 const struct cont_shard *cont, struct obj_turn *ret_turn);
int obj_lead_leave(struct obj_svc *svc, const struct rpc_in *in, const struct obj_turn *turn,
		   int rc);
/* A change is refused before anybody looked at its identity (for want of space): an earlier
 * attempt, whose answer was lost, may have been done. 0: it was; -DER_AGAIN: it is under way; else
 * `why`, and no copy that comes later is done. */
int co_fn obj_refuse(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
		     int why, uint64_t *ret_epoch);
/* NULL when the operation is not to be recorded. */
const struct vos_opid *obj_opid(const struct obj_head *head, struct vos_opid *buf);

/* --- order of changes of plain objects (obj_flight.c) --- */

struct obj_flight {
	struct list link;
	const struct cont_shard *cont;
	const struct obj_head *head;
	const daos_key_t *dkey; /* NULL: the whole object */
};
/* Gives the change its epoch. On 0: obj_flight_wait() before it enters the index (not 0: it was
 * refused with this before), obj_flight_end() with the result. */
int co_fn obj_flight_begin(struct obj_svc *svc, struct obj_flight *f, uint64_t *ret_epoch);
int co_fn obj_flight_wait(struct obj_svc *svc, const struct obj_flight *f);
void obj_flight_end(struct obj_svc *svc, struct obj_flight *f, int rc);
/* Is one with that identity under way? */
bool obj_flight_of(const struct obj_svc *svc, const struct obj_head *head);

/* --- what is found at an epoch stays so without this member (obj_fence.c) --- */

/* Before a client's read: obj_read_now(), and obj_fence() if it needs one. */
int co_fn obj_read_begin(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			 struct obj_head *head, const daos_key_t *dkey, const daos_key_t *akey);
/* Have the other members put up a fence at the head's epoch, for an akey, a dkey (akey NULL) or the
 * object (both NULL); the head's identity may pass. -DER_AGAIN. */
int co_fn obj_fence(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		    const struct obj_head *head, const daos_key_t *dkey, const daos_key_t *akey);
/* The same for the whole object, after each member has revoked the proofs up to this one. */
int co_fn obj_fence_revoking(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			     const struct obj_head *head, uint64_t proof);
/* obj_fence() on this member. */
int co_fn obj_fence_here(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
			 const daos_key_t *dkey, const daos_key_t *akey);
void obj_fence_handle(struct rpc_in *in, void *arg);

/* --- conditions on a value (obj_seen.c) --- */

/* Does what the client saw hold for a change at this epoch, and stay so? Asked after
 * obj_flight_wait(), or by the leader when it looks at the other conditions. -DER_NONEXIST: no. */
int co_fn obj_seen_holds(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			 const struct obj_head *head, const daos_key_t *dkey, uint64_t epoch);
/* Only the comparison, as of a read at the epoch. */
int co_fn obj_seen_compare(struct vos_cont *vos, const struct obj_head *head,
			   const daos_key_t *dkey, uint64_t epoch, const struct vos_order *order,
			   uint32_t fetch_flags, bool *ret_same);
/* The refusal, or 0 if an earlier copy of the request was committed. */
int co_fn obj_unless_committed(struct cont_shard *cont, const struct obj_head *head, int refusal);

/* --- sets of groups (obj_groups.c) --- */

void obj_group_tab_init(struct obj_group_tab *tab);
/* May this update go into its group? To be asked after its epoch was chosen, without a yield in
 * between. */
bool obj_groups_proven(struct obj_svc *svc, const struct obj_rw *m);
/* A group here is about to be punched: before the epoch is chosen. */
void obj_groups_punched(struct obj_svc *svc, const struct obj_head *head);
/* Refuse proofs up to this one. Returns an epoch at or above that of every update which this target
 * has let in with such a proof. */
uint64_t obj_groups_revoke(struct obj_svc *svc, const struct obj_head *head, uint64_t proof);
/* A member gets an update whose proof the leader has checked. */
void obj_groups_admitted(struct obj_svc *svc, const struct obj_head *head);
/* Held while the object's set or summary is changed. */
struct co_mutex *obj_groups_lock(struct obj_svc *svc, const struct obj_head *head);
/* The stored set, at the epoch of the request; prefix 0: none. */
int co_fn obj_groups_read(struct vos_cont *vos, const struct obj_head *head,
			  struct obj_groups *ret_set);
/* Remove the set unless a group was entered after `seen`. */
int co_fn obj_groups_drop(struct obj_svc *svc, struct vos_cont *vos, const struct obj_head *head,
			  uint64_t seen, bool *ret_stays);

void obj_groups_handle(struct rpc_in *in, void *arg);
/* --- obj_rw.c: of an update --- */
int update_check(const struct obj_rw *m, uint64_t *ret_bytes);
/* Of iod_flags only conditions are a client's to say. */
void obj_rw_from_client(struct obj_rw *m);
/* Bytes of data that belong to the iods. */
int obj_rw_bytes(const struct obj_rw *m, uint64_t *ret_bytes);
/* The buffers of all iods as one list; *ret_own is to be freed (NULL when VOS's own list is used).
 */
int update_iovs(struct vos_update *up, uint32_t iod_nr, const struct iovec **ret_iov,
		uint32_t *ret_nr, struct iovec **ret_own);
/* Bring the data into the buffers. */
int co_fn update_fill(struct rpc_in *in, const struct obj_rw *m, struct vos_update *up,
		      uint64_t bytes);

/* --- obj_direct.c: members pull from the client --- */

/* Leader: can they, each so many ranges of the client's bulk at most? */
bool obj_direct_open(struct obj_svc *svc, const struct rpc_in *in, const struct rpc_bulk_desc *desc,
		     uint32_t range_nr);
/* The same for an update. */
bool obj_direct_possible(struct obj_svc *svc, const struct rpc_in *in, const struct obj_rw *m,
			 uint32_t range_nr);
/* What one is told who gets m. same: the data of m, with the bytes that it must find where others
 * keep them too; NULL if that need not be made sure. */
struct obj_origin obj_direct_origin(const struct rpc_in *in, const struct obj_rw *m,
				    const struct iovec *same, uint32_t same_nr);
/* May the leader pull its own data at the same time as the members, as far as the client goes? */
bool obj_direct_attended(const struct obj_rw *m);
/* It then does so as part of its vote. */
int co_fn obj_direct_pull_own(struct obj_svc *svc, struct rpc_in *in,
			      const struct rpc_bulk_desc *desc, struct vos_update *up,
			      uint32_t iod_nr);
/* How such a change ended. m is NULL for a transaction. */
void obj_direct_ended(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, int rc);
/* Pull from the sender of a request. A piece does not wait for a client that sends nothing, because
 * a client has many of them in flight, and each holds buffers. */
int co_fn obj_pull(struct rpc_in *in, const struct rpc_bulk_desc *desc, uint64_t off,
		   const struct iovec *iov, uint32_t iov_nr);
/* The client of this request has not sent data in time. */
void obj_stall_note(struct obj_svc *svc, const struct rpc_in *in);
/* Has that happened since this request arrived? Then it must not wait for its data too. A client
 * that is only slow repeats it. */
bool obj_stall_concerns(struct obj_svc *svc, const struct rpc_in *in);
/* Member: from the client at uri. -DER_AGAIN: the data have to be relayed. */
int co_fn obj_direct_pull(struct obj_svc *svc, struct rpc_in *in, const char *uri,
			  const struct rpc_bulk_desc *desc, const struct iovec *iov,
			  uint32_t iov_nr);
/* The same as update_fill(), but large data is stored meanwhile. A leader does not use it, because
 * its members would wait for its disk. */
int co_fn update_stream(struct rpc_in *in, const struct obj_rw *m, struct vos_update *up,
			uint64_t bytes);
/* The same of an update with an origin. */
int co_fn obj_direct_fill(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			  struct vos_update *up);

/* --- obj_csum.c: checksums that travel with values --- */
enum { OBJ_SUMS_IN_FIXED = 4 };
/* Of an update: `iods` is for struct vos_io. */
struct obj_sums_in {
	struct vos_iod_sums *iods; /* NULL: none came */
	uint8_t *own;              /* for those in the bulk */
	uint32_t bytes;
	struct vos_iod_sums iods_fixed[OBJ_SUMS_IN_FIXED];
};
int obj_sums_begin(struct obj_sums_in *in, const struct obj_rw *m, uint64_t data_bytes);
/* Get those that are in the bulk. */
int co_fn obj_sums_pull(struct obj_sums_in *in, struct rpc_in *rpc, const struct obj_rw *m);
void obj_sums_end(struct obj_sums_in *in);
/* Of a fetch that was made with VOS_FETCH_NEED_SUMS: the section of the reply; valid while f is.
 * -DER_OVERFLOW: the client left no room for them. */
struct obj_sums_out {
	const uint8_t *first;
	uint32_t *bytes;
	uint32_t bytes_fixed[OBJ_SUMS_IN_FIXED];
};
/* For the reply to this fetch: obj_sums_in_packet(). */
bool obj_sums_stored_suffice(const struct obj_rw *m, const struct vos_cont *vos);
int obj_sums_out(struct obj_sums_out *out, const struct obj_rw *m, struct vos_fetch *f,
		 struct obj_sums *ret_sums);
int co_fn obj_sums_push(struct rpc_in *in, const struct obj_rw *m, const struct obj_sums *sums);
void obj_sums_out_end(struct obj_sums_out *out);

/* --- obj_rw.c: a fetch whose container is entered: to the reply --- */
void co_fn obj_fetch_entered(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			     struct cont_shard *cont);

/* --- obj_dtx.c: changes of redundant objects --- */
/* refusal: not 0 if that is to be the answer, unless the update was done before. */
int co_fn obj_update_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			  struct cont_shard *cont, uint64_t bytes, int refusal,
			  uint64_t *ret_epoch);
int co_fn obj_punch_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_punch *m,
			 struct cont_shard *cont, uint64_t *ret_epoch);
/* dtx_change.would of an update: what is undecided in other hands is waited for. */
int co_fn obj_update_would(struct obj_svc *svc, const struct dtx_change *c, struct vos_update *up,
			   uint64_t epoch);
/* dtx_change.keep of one. */
int co_fn obj_update_keep(struct obj_svc *svc, const struct dtx_change *c, struct vos_update *up,
			  const struct obj_head *head, uint64_t *ret_clock);
/* Receive and stage a piece of an object without redundancy. */
int co_fn obj_plain_stage(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			  struct cont_shard *cont, uint64_t bytes);
/* Answer a leader; leaves the container. clock: for -DER_TX_RESTART. */
void keep_reply(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont, int rc,
		uint64_t clock);

/* What a member must hold (enum vos_hold), as its leader says. */
static inline uint8_t
obj_hold_of(uint32_t rw_flags)
{
	return (uint8_t)((rw_flags & OBJ_RW_HOLD ? VOS_HOLD_HIDDEN : 0) |
			 (rw_flags & OBJ_RW_HOLD_HOLES ? VOS_HOLD_PUNCHED : 0));
}

/* server/ec/request serves the requests for such objects. */
static inline bool
obj_is_ec(daos_obj_id_t oid)
{
	return oclass_is_ec(daos_obj_id2class(oid));
}

/* --- obj_joint.c: what all data members of an erasure-coded object know together --- */
/* Is the shard that of a data member? */
bool obj_joint_needed(const struct cont_shard *cont, const struct obj_head *head);
struct list_out;
int co_fn obj_joint_list(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			 const struct obj_list *m, struct list_out *out);
/*
 * Conditions of a request as of an epoch (UINT64_MAX: now): of an update or a fetch, whose flags
 * are in m; of a punch. 0, -DER_EXIST, -DER_NONEXIST; -DER_AGAIN: a data member is away, too.
 */
int co_fn obj_joint_holds(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			  const struct obj_rw *m, uint64_t epoch);
int co_fn obj_joint_punchable(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			      const struct obj_punch *m, uint64_t epoch);
void obj_list_copy_handle(struct rpc_in *in, void *arg);

void obj_keep_update_handle(struct rpc_in *in, void *arg);
void obj_keep_punch_handle(struct rpc_in *in, void *arg);

/* A change of one copy that came too late (-DER_TX_RESTART), or whose condition depends on what is
 * undecided (-DER_INPROGRESS): its client is to repeat it. */
int co_fn obj_change_again(struct obj_svc *svc, struct cont_shard *cont,
			   const struct vos_conflict *conflict);

/* --- obj_tx.c: explicit transactions --- */
void obj_tx_commit_handle(struct rpc_in *in, void *arg);
void obj_tx_prepare_handle(struct rpc_in *in, void *arg);

/*
 * A read that may meet intents: pass the order to VOS, and do it again as long as obj_read_again()
 * says so. One of the latest state reads past what is undecided, and past what comes after its
 * first look: so it ends beside any number of writers. One at an epoch must be able to be done
 * again with the same result: nothing may be written at or below it any more, and what is undecided
 * there is waited for.
 */
enum { OBJ_IGNORE_MAX = 64 };
struct obj_read_order {
	struct vos_order order;
	bool past;      /* reads past what is undecided */
	uint64_t until; /* it waits no longer */
	uint32_t rounds;
	struct vos_conflict conflict;
	struct vos_dtx_id ignore[OBJ_IGNORE_MAX + VOS_CONFLICT_MAX];
};
static inline bool
obj_read_fixed(const struct obj_head *head)
{
	return head->epoch != 0 && head->epoch != UINT64_MAX;
}
const struct vos_order *obj_read_order(struct obj_read_order *ro, const struct rpc_in *in,
				       const struct obj_head *head);
/* The same for conditions of a change at an epoch, which are read again when it is entered. */
const struct vos_order *obj_would_order(struct obj_read_order *ro, const struct rpc_in *in,
					uint64_t epoch);
/* The newest change of an object shard at or below an epoch; 0: none. */
int co_fn obj_newest_at(struct vos_cont *vos, const struct vos_oid *oid, uint64_t epoch,
			const struct vos_order *order, uint64_t *ret_newest);
bool co_fn obj_read_again(struct obj_svc *svc, struct cont_shard *cont, struct obj_read_order *ro,
			  int *rc);

void obj_update_handle(struct rpc_in *in, void *arg);
/* An update, after obj_begin() and without the reply. */
int co_fn obj_update_entered(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			     struct cont_shard *cont, uint64_t *ret_epoch);
void obj_fetch_handle(struct rpc_in *in, void *arg);
/* A punch, likewise. */
int co_fn obj_punch_entered(struct obj_svc *svc, struct rpc_in *in, const struct obj_punch *m,
			    struct cont_shard *cont, struct obj_punch_rep *rep);
void obj_punch_handle(struct rpc_in *in, void *arg);
void obj_list_handle(struct rpc_in *in, void *arg);
void obj_pipeline_handle(struct rpc_in *in, void *arg);
void obj_anchor_handle(struct rpc_in *in, void *arg);
/* Answer a query that has passed obj_read_begin(). *rep must be zero. */
int co_fn obj_query_admitted(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			     const struct obj_query *m, struct obj_query_rep *rep);
void obj_query_handle(struct rpc_in *in, void *arg);

/* obj_class.c: call it before a request stores a value. -DER_INVAL: the object's class is too weak
 * for the container. -DER_AGAIN. */
int co_fn obj_class_admit(struct obj_svc *svc, struct cont_shard *cont, daos_obj_id_t oid);
/* The same for an update, which stores nothing if it only punches values. */
int co_fn obj_class_admit_update(struct obj_svc *svc, struct cont_shard *cont,
				 const struct obj_rw *m);

/* In the update of an entry, libdfs puts the inode first and the data of a small file last. */
static inline bool
obj_rw_has_body(const struct obj_rw *m)
{
	return m->iod_nr > 1 && m->iods[m->iod_nr - 1].iod_type == DAOS_IOD_ARRAY;
}

#endif
